//! The folders of this crate import only those below them.

#[test]
fn the_sources_keep_their_layers() {
    let layers = ["model", "file", "services", "load", "faults", "judge", "setup", "images", "commands"];
    test_support::layers::assert_kept(env!("CARGO_MANIFEST_DIR"), &layers);
}

#[test]
fn the_supervisor_and_its_checks_do_not_ask_for_the_load() {
    let sources = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let files = std::fs::read_dir(sources.join("services")).unwrap().map(|entry| entry.unwrap().path());
    for file in files.filter(|path| !path.is_dir()).chain([sources.join("judge/services.rs")]) {
        let text = std::fs::read_to_string(&file).unwrap();
        assert!(!text.contains(".load") && !text.contains("Load::"), "{file:?}");
    }
}
