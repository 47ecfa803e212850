//! The folders of this crate import only those below them.

#[test]
fn the_sources_keep_their_layers() {
    let layers = [
        "plan", "openapi", "context", "client", "checks", "items", "discover", "learn", "judge", "writes",
        "pairs", "run",
    ];
    test_support::layers::assert_kept(env!("CARGO_MANIFEST_DIR"), &layers);
}

#[test]
fn no_modules_import_each_other_in_a_circle() {
    test_support::layers::assert_no_circle(env!("CARGO_MANIFEST_DIR"));
}
