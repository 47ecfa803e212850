//! The modules of this crate import only those below them.

#[test]
fn the_sources_keep_their_layers() {
    let layers = [
        "command",
        "secrets",
        "flags",
        "native",
        "programs",
        "opened",
        "devices",
        "signals",
        "status",
        "test_output",
    ];
    test_support::layers::assert_kept(env!("CARGO_MANIFEST_DIR"), &layers);
}
