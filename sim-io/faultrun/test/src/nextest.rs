//! Starts the tests of `cargo nextest run` without nextest, each in a process of its own, one after another.
//!
//! In each run, nextest starts cargo twice and each executable twice more, which takes far longer than most tests. It still makes the
//! run that lists the tests, so its own filters choose them, and the runs in which they may disturb each other.
//!
//! Invariant: if a test could notice the difference, or the configuration changes its result, nextest runs it.

use std::fs;
use std::path::Path;

use super::builds::{self, Executable, Step};
use super::tokio_tasks::has_constant;

/// Parts of the keys that prepare, wrap, repeat or end a test. The others only choose tests, limit their number, or shape the output.
const NEEDS_NEXTEST: [&str; 5] = ["script", "setup", "retries", "timeout", "run-extra-args"];
const PREFIX: &str = "NEXTEST_";

/// The test executables of the `typed` command, without arguments. Empty if its tests need nextest.
pub(super) fn executables(typed: &Step) -> Vec<Executable> {
    let read = |folder: &Path| fs::read_to_string(folder.join(".config/nextest.toml")).ok();
    let is_configured = typed.folder.ancestors().filter_map(read).any(|text| sets(&text, &NEEDS_NEXTEST));
    if is_configured || typed.environment.keys().any(|name| name.starts_with(PREFIX)) {
        return Vec::new();
    }

    // nextest has built them, so it can still run them if cargo fails here.
    let mut executables = builds::executables_of_nextest(typed).unwrap_or_default();
    let needs_nextest =
        |step: &Step| !step.runner.is_empty() || has_constant(&step.folder.join(&step.words[0]), PREFIX);
    if executables.iter().any(|executable| needs_nextest(&executable.step)) {
        return Vec::new();
    }
    for Executable { step, .. } in &mut executables {
        step.words.truncate(1);
        for (name, value) in [("NEXTEST", "1"), ("NEXTEST_EXECUTION_MODE", "process-per-test")] {
            step.environment.insert(name.to_owned(), value.to_owned());
        }
    }
    executables
}

fn sets(configuration: &str, keys: &[&str]) -> bool {
    let mut settings = configuration.lines().filter(|line| !line.trim_start().starts_with('#'));
    settings.any(|line| keys.iter().any(|key| line.contains(key)))
}

/// The process of one test, with the arguments that nextest gives it.
pub(super) fn start_of(executable: &Step, test: &str) -> Step {
    let mut step = executable.clone();
    step.words.extend(["--exact", test, "--nocapture"].map(str::to_owned));
    step
}
