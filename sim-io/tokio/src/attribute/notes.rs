//! Tells the reader of a report where the node of a body differs from the real machine, if that may have decided the verdict.

use std::path::PathBuf;
use std::time::SystemTime;

use sim_io::Simulation;
use sim_io::runtime::verdict::{Failure, RunReport};
use sim_runner::refused::print_for_test;
use sim_runner::testing::Test;
use sim_world::circumstances::calendar;

const SHOWN_FILES: usize = 3;

/// Enough for the settings and fixtures of a test. One that walks a folder uses many more.
const SHOWN_COPIES: usize = 20;

const READABLE: &str = "a body gets copies only of readable files, folders and links";

/// The verdict depends on these files, which another machine may lack.
pub(super) fn tell_of_copied_files(test: &Test, files: &[PathBuf]) {
    if files.is_empty() {
        return;
    }
    let mut names = Vec::from_iter(files.iter().take(SHOWN_COPIES).map(|file| file.display().to_string()));
    if files.len() > SHOWN_COPIES {
        names.push(format!("and {} more", files.len() - SHOWN_COPIES));
    }
    let names = names.join(", ");
    print_for_test(&test.path(), &format!("note: the body has used copies of real files: {names}"));
}

pub(super) const OF_LACKING_SERVER: &str = "\n  note: the body has missed a server or a host name. It reaches none of the real machine\
     \n  help: start that server in the body. For real sockets and real files, use `#[tokio::test]`, or `#[sim_io::test]` if it needs \
     no runtime. `SIM_TOKIO=native` runs a test without `seeds` once in that way";

pub(super) const OF_SIM_IO: &str = "\n  note: the body calls `sim-io`, which does not work beside threads or in a node process\
     \n  help: use `#[sim_io::test]`, under which the files, sockets and threads of `std` are real";

pub(super) fn is_due_to_sim_io(failure: &Failure) -> bool {
    failure.details().has_lacked_world
}

pub(super) fn of_lacking_files(files: &[PathBuf]) -> String {
    if files.is_empty() {
        return String::new();
    }
    format!("\n  note: the test has looked for {}, which the simulation lacks: {READABLE}", listed(files))
}

/// The jobs have taken turns only at their waits, for the reason `why`.
pub(super) fn warn_of_jobs(test: &Test, why: &str) {
    print_for_test(
        &test.path(),
        &format!("warning: not covered: races between jobs of `spawn_blocking`: {why}"),
    );
}

/// A test may pass only because it has not found a file.
pub(super) fn warn_of_lacking_files(test: &Test, files: &[PathBuf]) {
    if !files.is_empty() {
        let files = listed(files);
        print_for_test(&test.path(), &format!("warning: the simulation lacks {files}: {READABLE}"));
    }
}

/// Whether a failure speaks of a missing file, which the real machine has. The error has passed through the user's panic, and is only text.
pub(super) fn is_due_to_lacking_file(failure: &Failure, files: &[PathBuf]) -> bool {
    let has = |words: &str| failure.evidence.contains(words);
    files.iter().any(|file| has("NotFound") || has("No such file") || has(&file.to_string_lossy()))
}

/// The latest first.
fn listed(files: &[PathBuf]) -> String {
    let names = Vec::from_iter(files.iter().rev().take(SHOWN_FILES).map(|file| file.to_string_lossy()));
    names.join(", ")
}

/// Has `run` run a failing seed again on the real date.
#[expect(clippy::disallowed_methods, reason = "the real date decides only this note")]
pub(super) fn of_date(simulation: Simulation, run: impl FnOnce(Simulation) -> RunReport) -> String {
    let Ok(now) = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH) else { return String::new() };
    if run(simulation.start_time(SystemTime::UNIX_EPOCH + now)).findings.first().is_some() {
        return String::new();
    }

    let (year, month, day) = calendar::date(now);
    format!(
        "\n  note: this seed passes on today's date. The simulation has a fixed one, by default 2020-01-01\
         \n  help: add `start_date = \"{year}-{month:02}-{day:02}\"` to the attribute"
    )
}
