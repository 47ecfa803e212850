//! The modules of this crate import only those that `lib.rs` declares before them.

#[test]
fn the_sources_keep_their_layers() {
    let declared =
        |line: &'static str| line.trim_start_matches("pub ").strip_prefix("mod ")?.strip_suffix(';');
    let layers: Vec<_> = include_str!("../../src/lib.rs").lines().filter_map(declared).collect();
    test_support::layers::assert_kept(env!("CARGO_MANIFEST_DIR"), &layers);
}
