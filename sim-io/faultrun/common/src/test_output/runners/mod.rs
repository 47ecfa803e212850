//! Finds every failed test in the output of a test runner, with the lines that say why it has failed.
//!
//! The name of a test is the kind of its failure, so only the exact forms of known runners count. Each form has a reader,
//! which usually looks at one line and its surroundings. Some forms are lines of progress, which remain after a hang or a crash.
//!
//! Invariant: the lines keep their indentation. They are not empty, and have no colours or trailing spaces.
//!
//! Not here: the guess for unknown output (`load::tests::report` in crate `faultrun`), and the numbers of tests (`totals`).

mod landmarks;
mod position;
mod quotes;
mod failure;
mod cpp;
mod go;
mod java;
mod javascript;
mod node;
mod php;
mod python;
mod ruby;
mod rust;
mod tap;
mod namesakes;
mod summary;
mod named;
#[cfg(test)]
mod tests;

pub use self::failure::Failure;
pub use self::go::go_dump;
use self::landmarks::Landmarks;
pub use self::named::named_results;
pub(super) use self::namesakes::shared_names;
use self::position::Position;
use self::summary::Summary;
pub(super) use self::summary::pytest_counts;

/// Each failure is compared with those before it.
const MOST_FAILURES: usize = 2_000;

/// A test that a runner reports as failed.
#[derive(PartialEq, Debug)]
pub struct FailedTest<'a> {
    /// The same in every run.
    pub name: String,
    /// The message, and then the place in the user's code. Empty if the runner has printed neither.
    pub reason: Vec<&'a str>,
}

type FailureReader = for<'a> fn(Position<'a, '_>) -> Option<Failure<'a>>;
/// Returns the name of a test that has passed in a later attempt.
type RetryReader = fn(Position<'_, '_>) -> Option<String>;

const FAILURE_READERS: &[FailureReader] = &[
    python::unittest,
    python::unittest_progress,
    go::result,
    go::timeout,
    rust::libtest,
    rust::libtest_progress,
    rust::nextest,
    tap::result,
    node::result,
    javascript::jest,
    javascript::vitest,
    javascript::vitest_progress,
    javascript::mocha,
    javascript::mocha_progress,
    javascript::playwright,
    java::junit4,
    java::junit5,
    java::surefire,
    cpp::ctest,
    cpp::google_test,
    ruby::rspec,
    ruby::minitest,
    ruby::minitest_progress,
    php::phpunit,
];

const RETRY_READERS: &[RetryReader] =
    &[rust::nextest_retry, javascript::playwright_retry, java::surefire_retry, cpp::ctest_retry];

/// Each failed test once. The tests of a runner keep their order.
pub fn failed_tests<'a>(lines: &'a [&'a str]) -> Vec<FailedTest<'a>> {
    failures(lines).into_iter().map(|Failure { name, reason, .. }| FailedTest { name, reason }).collect()
}

/// The same tests as [`failed_tests`], with what the shape of a failure needs.
pub fn failures<'a>(lines: &'a [&'a str]) -> Vec<Failure<'a>> {
    let first_suspect = first_suspect_line(lines);
    let landmarks = Landmarks::default();
    let suspects = quotes::unquoted(lines).filter(|index| *index >= first_suspect);
    let positions = Vec::from_iter(suspects.map(|index| Position::new(lines, index, &landmarks)));

    let mut failures: Vec<Failure<'a>> = Vec::new();
    for failure in python::pytest(&positions, MOST_FAILURES) {
        add(&mut failures, failure);
    }

    let mut distinct_names = namesakes::distinct_names(lines);
    let mut count = 0;
    for at in positions {
        if let Some(name) = RETRY_READERS.iter().find_map(|read| read(at)) {
            failures.retain(|failure| failure.name != name);
        } else if let Some(failure) = FAILURE_READERS.iter().find_map(|read| read(at)) {
            let name = distinct_names.remove(&at.index).unwrap_or(failure.name);
            add(&mut failures, Failure { name, ..failure });
            count += 1;
        }
        if count == MOST_FAILURES {
            break;
        }
    }
    failures
}

/// If all summaries report success, a failure above the last one is only text that a test has printed.
fn first_suspect_line(lines: &[&str]) -> usize {
    let summaries = summary::all(lines);
    let have_all_passed = summaries.iter().all(|(_, summary)| !summary.has_failed());
    summaries.iter().map(|(index, _)| *index).max().filter(|_| have_all_passed).unwrap_or(0)
}

/// A runner names a failed test in its progress, its report and its summary. The fullest reason is kept.
fn add<'a>(failures: &mut Vec<Failure<'a>>, failure: Failure<'a>) {
    match failures.iter_mut().find(|known| known.name == failure.name) {
        Some(known) if failure.reason.len() > known.reason.len() => known.reason = failure.reason,
        None if !failure.name.is_empty() => failures.push(failure),
        _ => {}
    }
}

/// The lines without the output of tests that a runner quotes.
pub(super) fn own_lines<'a>(lines: &'a [&'a str]) -> impl Iterator<Item = &'a str> {
    quotes::unquoted(lines).map(|index| lines[index])
}

/// Whether a runner has come to its end, and has reported a failure there.
pub fn has_failed_summary(lines: &[&str]) -> bool {
    summary::all(lines).iter().any(|(_, summary)| summary.has_failed())
}

/// Whether the summaries of the runners show that they have run only the `failed` tests.
pub fn have_all_failed(lines: &[&str], failed: usize) -> bool {
    let summaries = summary::all(lines);
    let mut tests_run: u64 = 0;
    for (_, summary) in &summaries {
        match *summary {
            Summary::Success { passed: 0 } | Summary::Failure { passed: 0 } => {}
            Summary::FailureAmong { ran } => tests_run = tests_run.saturating_add(ran),
            _ => return false,
        }
    }
    let has_failure = summaries.iter().any(|(_, summary)| summary.has_failed());
    has_failure && tests_run <= failed as u64
}
