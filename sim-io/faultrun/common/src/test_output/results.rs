//! Tells the check of a fix which tests a command has run.
//!
//! Not here: what follows from that (`test_results` in crate `sim-io`).

use std::collections::BTreeSet;

use sim_runtime::{Handle, secrets};
use sim_world::test_results::{NamedResult, TestCounts, TestLog, TestResults};

use super::{naming, runners, totals};
use crate::command::Words;

/// Whether the run needs the output of its tests for [`record`].
pub fn is_wanted() -> bool {
    TestLog::of(&Handle::current()).is_wanted.get()
}

/// Notes that `command` is about to decide `check`. Returns it with the flag that names each test, if the run asks for that.
pub fn begin(check: &'static str, command: &[String]) -> Words {
    let log = TestLog::of(&Handle::current());
    if log.is_wanted.get() {
        let mut commands = log.commands.borrow_mut();
        commands.retain(|results| results.lines.is_some());

        let is_runner = naming::of_runner(command).is_some();
        commands.push(TestResults { check, command: command.to_vec(), is_runner, ..TestResults::default() });
    }

    if log.wants_names.get() { naming::verbose(command) } else { command.to_vec() }
}

/// The variables that do the same for a runner behind a script or `make`. They extend those of `environment`.
pub fn variables<'a>(
    environment: impl IntoIterator<Item = (&'a String, &'a String)> + Copy,
) -> Vec<(&'static str, String)> {
    let extended = |(name, flags): (&'static str, &str)| {
        let own = environment.into_iter().find(|(other, _)| *other == name).map_or("", |(_, value)| value);
        (name, format!("{own} {flags}"))
    };
    let wants_names = TestLog::of(&Handle::current()).wants_names.get();
    naming::VARIABLES.into_iter().filter(|_| wants_names).map(extended).collect()
}

/// Records the output of the command that decides `check`. `shape` is that of its failure, if one stands for all failed tests.
pub fn record(check: &'static str, lines: &[String], shape: Option<&str>) {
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
    let mut ended = BTreeSet::from_iter(named.iter().map(|result| result.name.as_str()));
    // Tests of one name begin under that name, and have longer ones in `named`.
    ended.extend(runners::shared_names(&lines));
    let begun = lines.iter().filter_map(|line| naming::begun_test(line));
    let unfinished = BTreeSet::from_iter(begun.filter(|name| !ended.contains(name)).map(masked));

    for result in &mut named {
        result.name = masked(&result.name);
    }

    let failed = failed_names.map(|name| (masked(shape.unwrap_or(name)), masked(name))).collect();
    let counts =
        totals::of_output(&lines).map(|totals| TestCounts { ran: totals.ran, skipped: totals.skipped });
    let unfinished = Vec::from_iter(unfinished);
    let lines = Some(lines.iter().copied().map(masked).collect());

    let log = TestLog::of(&Handle::current());
    let mut commands = log.commands.borrow_mut();
    let started = commands.pop_if(|results| results.lines.is_none()).unwrap_or_default();
    commands.push(TestResults { check, lines, counts, named, failed, unfinished, ..started });
}

/// The tests whose beginning is in `lines`, and whose result is not.
pub fn unfinished_tests(lines: &[&str]) -> Vec<String> {
    let mut ended = BTreeSet::from_iter(runners::named_results(lines).into_iter().map(|result| result.name));
    ended.extend(runners::failures(lines).into_iter().map(|failure| failure.name));
    ended.extend(runners::shared_names(lines).into_iter().map(str::to_owned));

    let begun = lines.iter().filter_map(|line| naming::begun_test(line));
    begun.filter(|name| !ended.contains(*name)).map(str::to_owned).collect()
}

/// Adds tests that do not end to the latest record. The shape of such a failure is the name of its test.
pub fn add_hung_tests(names: &[String]) {
    let log = TestLog::of(&Handle::current());
    let mut commands = log.commands.borrow_mut();
    let Some(results) = commands.last_mut() else { return };

    for name in names.iter().map(|name| secrets::current().masked(name).into_owned()) {
        results.failed.push((name.clone(), name.clone()));
        results.named.push(NamedResult { name, is_partial: false, is_judged: false });
    }
}

/// A runner names a file or a hook only if it fails, and the name of a documentation test has a line number that edits change.
fn is_lasting_name(name: &str) -> bool {
    const SOURCES: [&str; 7] = ["py", "js", "mjs", "cjs", "jsx", "ts", "tsx"];

    let is_file = name.rsplit_once('.').is_some_and(|(_, extension)| SOURCES.contains(&extension));
    let is_hook = name.starts_with("setUp") || name.starts_with("tearDown") || name.contains("\" hook");
    !is_file && !is_hook && !name.contains(" (line ")
}
