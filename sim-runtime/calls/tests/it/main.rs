//! The integration tests of this crate, as one executable.

mod semaphore;
mod locks;
mod fairness;
mod refusals;
mod tokens;
mod delivery;
mod panics;
mod declarations;
mod deaths;
mod replays;
mod reports;
mod long_searches;
mod tokio_sync;
#[cfg(feature = "tokio")]
mod tasks;
#[cfg(feature = "tokio")]
mod pipes;
#[cfg(feature = "tokio")]
mod tutorial;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::{Command, Stdio};

use sim_calls::Search;

/// The report of a search that does not pass.
#[track_caller]
fn report(search: Search) -> String {
    let Err(report) = catch_unwind(AssertUnwindSafe(|| search.run())) else { panic!("the search passes") };
    *report.downcast().expect("a report is text")
}

/// The kinds of failure in a report.
fn kinds(report: &str) -> Vec<&str> {
    let headings = report.lines().filter(|line| line.starts_with("seed "));
    headings.map(|line| line.split_once(": ").unwrap().1.split(" (").next().unwrap()).collect()
}

/// The steps of the first story, without comments.
fn steps(report: &str) -> Vec<&str> {
    let story = report.lines().skip(2).take_while(|line| line.starts_with("    "));
    story.map(|line| line.split("//").next().unwrap().trim()).filter(|step| !step.is_empty()).collect()
}

/// The report in the `output` of a test. A slow search prints its first failure before that.
fn last_report(output: &str) -> &str {
    let early = output.rfind("has a first failure");
    let rest = early.map_or(output, |start| output[start..].split_once("\n\n").expect(output).1);
    &rest[rest.find("seed ").expect(output)..]
}

/// Runs an ignored test of this executable. Returns whether it passes, and all that it prints.
fn run_test(name: &str, variables: &[(&str, &str)]) -> (bool, String) {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([name, "--exact", "--ignored", "--nocapture"]).stdin(Stdio::null());
    let output = command
        .env_remove("SIM_SEED")
        .env_remove("SIM_SEEDS")
        .env_remove("SIM_SEARCH_TIME")
        .envs(variables.iter().copied())
        .output()
        .unwrap();

    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(text.contains("running 1 test"), "{text}");
    (output.status.success(), text)
}
