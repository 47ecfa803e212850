//! What a search says while it builds, and when its time has run out.

use super::shell;
use crate::project::Project;

const MANIFEST: &str = "package = { name = 'unit', edition = '2021' }\nlib.path = 'unit.rs'";

/// The build script ends only once faultrun has spoken of it, which it could not see from within the simulation.
#[test]
fn a_build_shows_its_progress_without_a_terminal_and_also_with_jobs() {
    let script = r#"fn main() {
        while !std::fs::read_to_string("printed").unwrap().contains("building the tests: still running") {
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
    }"#;
    let project = Project::empty()
        .with("Cargo.toml", MANIFEST)
        .with("unit.rs", "#[test] fn a() {}")
        .with("build.rs", script);

    let line = "SIM_PROGRESS_AFTER=0 timeout 200 faultrun test --seeds 1 -- cargo test -j1 --lib 2>printed";
    shell(&project, line).expect(0, &["no failure in 1 run"]);
    assert!(project.path("target/debug").is_dir());
}

#[test]
#[ignore = "slow"]
fn slow_the_test_that_uses_up_the_time_is_named() {
    let source = "#[test] fn quick() {}
        #[test] fn starts_threads_for_ever() { loop { std::thread::spawn(|| ()).join().unwrap() } }";
    let project = Project::empty().with("unit.rs", source);

    let line = "rustc --test unit.rs && faultrun test --jobs 1 --time 2s ./unit";
    let ended = shell(&project, line).expect(3, &["still running then: `starts_threads_for_ever`;"]);
    assert!(!ended.stdout.contains("has not varied"), "a note is about runs that have ended: {ended:?}");
}
