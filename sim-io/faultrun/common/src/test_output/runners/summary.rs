//! Reads the line with which a runner ends: whether a test has failed, and whether another one has passed.

use super::landmarks::Landmarks;
use super::position::{Position, head, is_number, starts_with_any, tail};
use super::{cpp, quotes, rust, tap};
use crate::test_output::counts::{after, before, words};

#[derive(Copy, Clone)]
pub(super) enum Summary {
    Success {
        passed: u64,
    },
    Failure {
        passed: u64,
    },
    /// The runner counts each failed subtest, so the passed tests do not follow from its totals.
    FailureAmong {
        ran: u64,
    },
    /// The runner has no totals.
    UncountedFailure,
}

impl Summary {
    pub(super) fn new(has_failed: bool, passed: u64) -> Self {
        if has_failed { Self::Failure { passed } } else { Self::Success { passed } }
    }

    pub(super) fn has_failed(self) -> bool {
        !matches!(self, Self::Success { .. })
    }

    /// `all` includes the tests that have failed or were skipped.
    fn of_total(all: u64, failed: u64, skipped: u64) -> Self {
        Self::new(failed > 0, all.saturating_sub(failed).saturating_sub(skipped))
    }
}

type Reader = fn(Position<'_, '_>) -> Option<Summary>;

const READERS: [Reader; 13] =
    [pytest, unittest, go, cargo, node, jest, mocha, playwright, junit, junit5, ctest, google_test, ruby];

/// The summaries of all runners in the output, each with the index of its line.
pub(super) fn all(lines: &[&str]) -> Vec<(usize, Summary)> {
    let landmarks = Landmarks::default();
    let read = |index| {
        let at = Position::new(lines, index, &landmarks);
        Some((index, READERS.iter().find_map(|read| read(at))?))
    };
    quotes::unquoted(lines).filter_map(read).chain(tap::summary(lines)).collect()
}

/// The sum of the numbers that precede the `labels`, or 0.
fn count(line: &str, labels: &[&str]) -> u64 {
    before(line, labels).unwrap_or(0)
}

/// The counts in `== 1 failed, 2 passed in 0.12s ==`.
pub(crate) fn pytest_counts(line: &str) -> Option<&str> {
    let line = line.trim_matches(['=', ' ']);
    let (counts, time) =
        line.split_once(" in ").filter(|_| line.starts_with(|it: char| it.is_ascii_digit()))?;
    time.split(' ').next()?.strip_suffix('s')?.parse::<f64>().ok()?;
    before(counts, &["passed", "failed", "error", "errors", "skipped", "xfailed", "xpassed"]).map(|_| counts)
}

fn pytest(at: Position<'_, '_>) -> Option<Summary> {
    let counts = pytest_counts(at.line())?;
    let failed = count(counts, &["failed", "error", "errors"]);
    Some(Summary::new(failed > 0, count(counts, &["passed", "xfailed", "xpassed"])))
}

/// `Ran 3 tests in 0.001s`, above `OK` or `FAILED (failures=1)`.
fn unittest(at: Position<'_, '_>) -> Option<Summary> {
    let ran = before(at.line().strip_prefix("Ran ")?, &["test", "tests"])?;
    let has_passed = starts_with_any(at.next(), &["OK", "NO TESTS"]);
    Some(if has_passed { Summary::Success { passed: ran } } else { Summary::FailureAmong { ran } })
}

/// The last line of an executable or a package.
fn go(at: Position<'_, '_>) -> Option<Summary> {
    let line = at.line();
    if line == "FAIL" || line.starts_with("FAIL\t") {
        return Some(Summary::UncountedFailure);
    }
    // Other programs print `PASS`, too.
    let ends_executable = line == "PASS" && at.previous().trim_start().starts_with("--- ");
    (ends_executable || line.starts_with("ok  \t")).then_some(Summary::Success { passed: 1 })
}

/// `test result: FAILED. 1 passed; 1 failed`, or the summary of nextest.
fn cargo(at: Position<'_, '_>) -> Option<Summary> {
    let line = at.line();
    if line.starts_with("test result: ") || rust::is_nextest_summary(line) {
        let has_failed = line.contains("FAILED") || count(line, &["failed", "timed", "exec"]) > 0;
        return Some(Summary::new(has_failed, count(line, &["passed"])));
    }
    let has_crashed =
        line.contains("error: test failed, to rerun") && !at.previous().starts_with("test result: ");
    has_crashed.then_some(Summary::UncountedFailure)
}

/// `ℹ pass 1`, above `ℹ fail 1` and `ℹ cancelled 0`.
fn node(at: Position<'_, '_>) -> Option<Summary> {
    let passed = at.line().strip_prefix("ℹ pass ")?.parse().ok()?;
    let has_failed =
        head(at.rest(), 2).iter().any(|line| after(line, "fail").or(after(line, "cancelled")) > Some(0));
    Some(Summary::new(has_failed, passed))
}

/// `Tests: 1 failed, 1 passed, 2 total`, below the same for files. Vitest has a similar form.
fn jest(at: Position<'_, '_>) -> Option<Summary> {
    let files = at.previous();
    let is_summary = starts_with_any(files, &["Test Suites: ", " Test Files "]);
    is_summary.then(|| Summary::new(count(files, &["failed"]) > 0, count(at.line(), &["passed"])))
}

/// The number in `  3 passing (9ms)`.
pub(super) fn mocha_passed(line: &str) -> Option<u64> {
    line.trim_start().split_once(" passing (")?.0.parse().ok()
}

/// The numbers of pending and of failing tests follow, unless they are 0.
fn mocha(at: Position<'_, '_>) -> Option<Summary> {
    let passed = mocha_passed(at.line())?;
    Some(Summary::new(head(at.rest(), 2).iter().any(|line| count(line, &["failing"]) > 0), passed))
}

/// `  1 failed`, `  1 flaky` and `  3 passed (2s)` are separate lines.
fn playwright(at: Position<'_, '_>) -> Option<Summary> {
    let (number, outcome) = at.line().strip_prefix("  ")?.split_once(' ')?;
    let passed = number.parse().ok()?;
    if outcome == "failed" {
        return Some(Summary::Failure { passed: 0 });
    }
    (outcome == "flaky" || outcome.starts_with("passed (")).then_some(Summary::Success { passed })
}

/// The totals of JUnit 4, Surefire and PHPUnit. Surefire also prints those of each class, before any retry.
fn junit(at: Position<'_, '_>) -> Option<Summary> {
    let line = at.line();
    if line.starts_with("OK (") {
        return Some(Summary::Success { passed: before(line, &["test", "tests"])? });
    }

    let is_java =
        line.contains("Tests run: ") && line.contains(" Failures: ") && !line.contains("Time elapsed");
    let is_php = line.starts_with("Tests: ") && line.contains(", Assertions: ");
    let label = if is_java { "run" } else { is_php.then_some("Tests")? };
    let number = |label| after(line, label).unwrap_or(0);
    Some(Summary::of_total(
        after(line, label)?,
        number("Failures").saturating_add(number("Errors")),
        number("Skipped"),
    ))
}

/// `[ 1 tests failed ]`, the last line of a table.
fn junit5(at: Position<'_, '_>) -> Option<Summary> {
    /// The row of the failed containers is so far above.
    const ROWS: usize = 6;

    at.line().strip_prefix("[ ").filter(|row| row.contains(" tests failed "))?;
    let number = |row: &str, what| words(row).first().filter(|_| row.contains(what))?.parse::<u64>().ok();
    let mut rows = tail(at.before(), ROWS).iter().copied().chain([at.line()]);
    let has_failed = rows.any(|row| number(row, " failed ") > Some(0));
    Some(Summary::new(has_failed, number(at.previous(), " tests successful ")?))
}

/// `50% tests passed, 1 tests failed out of 2`
fn ctest(at: Position<'_, '_>) -> Option<Summary> {
    let line = Some(at.line()).filter(|line| cpp::is_ctest_summary(line))?;
    let failed = line.split_once(", ").map_or(0, |(_, rest)| count(rest, &["tests"]));
    let skipped =
        at.below().iter().filter(|line| line.starts_with('\t') && line.contains(" (Skipped)")).count();
    Some(Summary::of_total(after(line, "of")?, failed, skipped as u64))
}

/// `[  PASSED  ] 1 test.`, between the numbers of all tests and of the skipped ones.
fn google_test(at: Position<'_, '_>) -> Option<Summary> {
    let number = |line: &str, mark| line.strip_prefix(mark)?.split(' ').next()?.parse::<u64>().ok();
    let passed = number(at.line(), "[  PASSED  ] ")?;
    let all = number(at.previous(), "[==========] ")?;
    let skipped = number(at.next(), "[  SKIPPED ] ").unwrap_or(0);
    Some(Summary::new(all > passed.saturating_add(skipped), passed))
}

/// `4 examples, 2 failures, 1 pending`, or `4 runs, 1 assertions, 1 failures, 1 errors, 1 skips`.
fn ruby(at: Position<'_, '_>) -> Option<Summary> {
    let line = at.line();
    let (all, rest) = line.split_once(' ').filter(|(all, _)| is_number(all))?;
    if !starts_with_any(rest, &["example, ", "examples, ", "runs, "]) {
        return None;
    }
    let failed = before(rest, &["failure", "failures", "errors"])?;
    Some(Summary::of_total(all.parse().ok()?, failed, count(rest, &["pending", "skips"])))
}
