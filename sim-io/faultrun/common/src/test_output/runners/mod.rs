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
mod reports;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

pub use self::failure::Failure;
pub use self::go::go_dump;
use self::landmarks::Landmarks;
pub use self::named::named_results;
pub(super) use self::namesakes::shared_names;
use self::position::Position;
pub use self::reports::Report;
use self::summary::Summary;
pub(super) use self::summary::pytest_counts;

/// Each failure is compared with those before it. Further ones count as unread.
const MOST_FAILURES: usize = 2_000;

/// A test that a runner reports as failed.
#[derive(PartialEq, Debug)]
pub struct FailedTest<'a> {
    /// The same in every run.
    pub name: String,
    /// The message, and then the place in the user's code. Empty if the runner has printed neither.
    pub reason: Vec<&'a str>,
    /// Each way in which it has failed, as in several subtests. The first one has the beginning of `reason`.
    pub reports: Vec<Report<'a>>,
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
    let test = |entries: Vec<Failure<'a>>| {
        let fullest = &entries[fullest(&entries)];
        FailedTest {
            name: fullest.name.clone(),
            reason: fullest.reason.clone(),
            reports: reports::of(fullest, &entries),
        }
    };
    read(lines).tests.into_iter().map(test).collect()
}

/// The same tests as [`failed_tests`], with what the shape of a failure needs.
pub fn failures<'a>(lines: &'a [&'a str]) -> Vec<Failure<'a>> {
    let failure = |mut entries: Vec<Failure<'a>>| {
        let reason = entries[fullest(&entries)].reason.clone();
        Failure { reason, ..entries.swap_remove(0) }
    };
    read(lines).tests.into_iter().map(failure).collect()
}

/// The number of failures that were read, as the totals of a runner count them. `None` if there are too many to read.
pub(super) fn count_failures(lines: &[&str]) -> Option<u64> {
    let Entries { tests, parents, is_cut } = read(lines);
    let is_listed = |entry: &&Failure<'_>| !entry.is_progress && !entry.reason.is_empty();
    let count = |entries: &Vec<Failure<'_>>| {
        let parts = BTreeSet::from_iter(entries.iter().map(|entry| (entry.subtest, entry.is_error)));
        entries.iter().filter(is_listed).count().max(parts.len()) as u64
    };
    (!is_cut).then(|| tests.iter().map(count).sum::<u64>() + parents)
}

/// What the readers have found.
#[derive(Default)]
struct Entries<'a> {
    /// For each name. A runner names a failed test in its progress, its report and its summary, and for each subtest.
    tests: Vec<Vec<Failure<'a>>>,
    /// The number of tests that have failed only by their subtests.
    parents: u64,
    is_cut: bool,
}

impl<'a> Entries<'a> {
    fn add(&mut self, failure: Failure<'a>) {
        match self.tests.iter_mut().find(|entries| entries[0].name == failure.name) {
            Some(entries) => entries.push(failure),
            None if !failure.name.is_empty() => self.tests.push(vec![failure]),
            None => {}
        }
    }
}

fn read<'a>(lines: &'a [&'a str]) -> Entries<'a> {
    let first_suspect = first_suspect_line(lines);
    let landmarks = Landmarks::default();
    let suspects = quotes::unquoted(lines).filter(|index| *index >= first_suspect);
    let positions = Vec::from_iter(suspects.map(|index| Position::new(lines, index, &landmarks)));

    let of_pytest = python::pytest(&positions, MOST_FAILURES);
    let mut entries = Entries { is_cut: of_pytest.len() >= MOST_FAILURES, ..Entries::default() };
    of_pytest.into_iter().for_each(|failure| entries.add(failure));

    let mut distinct_names = namesakes::distinct_names(lines);
    let mut count = 0;
    for at in positions {
        if let Some(name) = RETRY_READERS.iter().find_map(|read| read(at)) {
            entries.tests.retain(|entries| entries[0].name != name);
        } else if let Some(failure) = FAILURE_READERS.iter().find_map(|read| read(at)) {
            let name = distinct_names.remove(&at.index).unwrap_or(failure.name);
            entries.add(Failure { name, ..failure });
            count += 1;
        } else if tap::is_failed(at.line()) || node::may_be_failed_parent(at) {
            entries.parents += 1;
        }
        if count == MOST_FAILURES {
            entries.is_cut = true;
            break;
        }
    }
    entries
}

/// The index of the first entry with the longest reason.
fn fullest(entries: &[Failure<'_>]) -> usize {
    (0..entries.len()).rev().max_by_key(|index| entries[*index].reason.len()).expect("a test has an entry")
}

/// If all summaries report success, a failure above the last one is only text that a test has printed.
fn first_suspect_line(lines: &[&str]) -> usize {
    let summaries = summary::all(lines);
    let have_all_passed = summaries.iter().all(|(_, summary)| !summary.has_failed());
    summaries.iter().map(|(index, _)| *index).max().filter(|_| have_all_passed).unwrap_or(0)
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
