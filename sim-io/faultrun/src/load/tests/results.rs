//! Tells the check of a fix which tests a command has run.
//!
//! Not here: what follows from that (`test_results` in crate `sim-io`).

use std::path::Path;

use sim_io::test_results::{NamedResult, TestCounts, TestLog, TestResults};
use sim_runtime::{Handle, secrets};

use super::{runners, totals};
use crate::model::cluster::Words;

/// Whether the run needs the output of its tests for [`record`].
pub(crate) fn is_wanted() -> bool {
    TestLog::of(&Handle::current()).is_wanted.get()
}

/// Records the output of the command that decides `check`. `shape` is that of its failure, if one stands for all failed tests.
pub(crate) fn record(check: &'static str, lines: &[String], shape: Option<&str>) {
    if !is_wanted() {
        return;
    }

    let lines = Vec::from_iter(lines.iter().map(String::as_str));
    let secrets = secrets::current();
    let masked = |text: &str| secrets.masked(text).into_owned();

    // A report names a failed assertion before an error.
    let mut failures = runners::failures(&lines);
    failures.sort_by_key(|failure| failure.is_error);
    let failed_names =
        failures.iter().map(|failure| failure.name.as_str()).filter(|name| is_lasting_name(name));

    let mut named = runners::named_results(&lines);
    named.extend(failed_names.clone().map(|name| NamedResult {
        name: name.to_owned(),
        is_partial: false,
        is_judged: true,
    }));
    for result in &mut named {
        result.name = masked(&result.name);
    }

    let failed = failed_names.map(|name| (masked(shape.unwrap_or(name)), masked(name))).collect();
    let counts =
        totals::of_output(&lines).map(|totals| TestCounts { ran: totals.ran, skipped: totals.skipped });
    TestLog::of(&Handle::current()).commands.borrow_mut().push(TestResults { check, counts, named, failed });
}

/// A runner names a file or a hook only if it fails, and the name of a documentation test has a line number that edits change.
fn is_lasting_name(name: &str) -> bool {
    const SOURCES: [&str; 7] = ["py", "js", "mjs", "cjs", "jsx", "ts", "tsx"];

    let is_file = name.rsplit_once('.').is_some_and(|(_, extension)| SOURCES.contains(&extension));
    let is_hook = name.starts_with("setUp") || name.starts_with("tearDown") || name.contains("\" hook");
    !is_file && !is_hook && !name.contains(" (line ")
}

/// `command`, with the flag that makes its runner name each test if the run asks for that.
pub(crate) fn with_names(command: &[String]) -> Words {
    let mut words = command.to_vec();
    if !TestLog::of(&Handle::current()).wants_names.get() {
        return words;
    }

    let has = |runner: &str| command.iter().any(|word| Path::new(word).ends_with(runner));
    if has("pytest") {
        words.push("--verbosity=1".to_owned());
    } else if has("unittest") || (has("go") && has("test")) {
        words.push("-v".to_owned());
    } else if has("jest") {
        words.push("--verbose".to_owned());
    } else if command.first().is_some_and(|program| Path::new(program).extension() == Some("test".as_ref())) {
        words.push("-test.v=true".to_owned());
    }
    words
}
