//! Reads the number of failures in the totals of a runner, and compares it with the failures that have a name.
//!
//! Each form is one line, since a pipe such as `| tail -1` may have removed the rest. Only the exact forms of known runners count,
//! because a plain program may also count errors.

use super::counts::{after, before, words};
use super::runners::{count_failures, own_lines};

/// Whether the runners count more failures than [`failed_tests`](super::runners::failed_tests) has read.
pub fn has_unread_failures(lines: &[&str]) -> bool {
    let own = Vec::from_iter(own_lines(lines));
    let counted = own.iter().filter_map(|line| failures_in(line)).fold(0, u64::saturating_add);

    // Go has no totals, but each failed package has a failure.
    let is_package = |line: &&str| line.starts_with("FAIL\t") || line.starts_with("ok  \t");
    let mut failed_packages =
        own.split_inclusive(is_package).filter(|part| part[part.len() - 1].starts_with("FAIL\t"));
    let has_unread_package = failed_packages.any(|part| count_failures(part) == Some(0));
    // An executable of cargo has ended without its totals.
    let has_crashed = own.windows(2).any(|pair| {
        pair[1].starts_with("error: test failed, to rerun") && !pair[0].starts_with("test result: ")
    });

    has_unread_package || has_crashed || count_failures(lines).is_none_or(|read| counted > read)
}

/// Whether `line` has the totals of a runner, with a failure among them.
pub(super) fn counts_failure(line: &str) -> bool {
    failures_in(line).is_some()
}

/// The number of failures in such a line. It is 0 if the line has no number of tests, or if another line repeats that.
fn failures_in(line: &str) -> Option<u64> {
    let is_indented = line.starts_with("  ");
    let line = line.trim();
    let precedes = |labels: &[&str]| before(line, labels).filter(|count| *count > 0);
    let follows = |labels: &[&str]| {
        let counts = labels.iter().filter_map(|label| after(line, label));
        counts.reduce(u64::saturating_add).filter(|count| *count > 0)
    };

    match words(line)[..] {
        // unittest
        ["FAILED", "failures" | "errors" | "unexpected" | "skipped" | "expected", ..] => {
            let counts = line.strip_prefix("FAILED (")?.trim_end_matches(')').split(", ");
            let failed =
                counts.filter(|count| !count.starts_with("skipped") && !count.starts_with("expected"));
            Some(
                failed.filter_map(|count| count.split_once('=')?.1.parse().ok()).fold(0, u64::saturating_add),
            )
        }
        // Go
        ["FAIL", ..] => line.starts_with("FAIL\t").then_some(0),
        // libtest, nextest
        ["test", "result", "FAILED", ..] => precedes(&["failed"]).or(Some(0)),
        ["Summary", ..] => precedes(&["failed", "timed", "exec"]).filter(|_| line.contains(" run: ")),
        // Node, tape
        [.., "fail" | "cancelled", _] if line.starts_with(['ℹ', '#']) => follows(&["fail", "cancelled"]),
        // Jest, Vitest
        ["Tests", _, "failed", ..] => precedes(&["failed"]),
        ["Test", "Suites" | "Files", _, "failed", ..] => precedes(&["failed"]).map(|_| 0),
        ["Errors", _, "error" | "errors"] if is_indented => precedes(&["error", "errors"]),
        // Mocha, Playwright
        [_, "failing" | "failed"] => precedes(&["failing", "failed"]).filter(|_| is_indented),
        [_, "error" | "errors", "was" | "were", "not", "a", "part", ..] => precedes(&["error", "errors"]),
        // JUnit 4, Surefire, PHPUnit. Surefire prints the totals of a class before it repeats its failed tests.
        ["Tests", "run", _, "Failures", ..]
        | [_, "Tests", "run", _, "Failures", ..]
        | ["Tests", _, "Assertions", ..] => {
            follows(&["Failures", "Errors"]).filter(|_| !line.contains("Time elapsed"))
        }
        // JUnit 5
        [_, "tests" | "containers", "failed"] => {
            precedes(&["tests", "containers"]).filter(|_| line.starts_with('['))
        }
        // CTest
        [_, "tests", "passed", failed, "tests", "failed", "out", "of", _] => {
            failed.parse().ok().filter(|count| *count > 0)
        }
        // GoogleTest
        ["FAILED", _, "test" | "tests", "listed", "below"] => Some(0),
        [_, "FAILED", "TEST" | "TESTS"] => precedes(&["FAILED"]),
        // dotnet
        ["Failed", "Failed", _, "Passed", ..] | ["Test", "summary", "total", _, "failed", ..] => {
            follows(&["Failed", "failed"])
        }
        // RSpec, Minitest
        [_, "example" | "examples", _, "failure" | "failures", ..] | [_, "runs", _, "assertions", ..] => {
            precedes(&["failure", "failures", "error", "errors"])
        }
        // ExUnit, Bats
        [_, "test" | "tests", _, "failure" | "failures", ..]
        | [_, "doctest" | "doctests" | "property" | "properties", ..] => {
            precedes(&["failure", "failures", "invalid"])
        }
        _ if is_of_pytest(line) => {
            before(&line.replace("subtests failed", "failed"), &["failed", "error", "errors"])
                .filter(|count| *count > 0)
        }
        _ => None,
    }
}

/// `== 1 failed, 2 passed in 0.12s ==`
fn is_of_pytest(line: &str) -> bool {
    const FIRST: [&str; 10] = [
        "failed",
        "passed",
        "skipped",
        "deselected",
        "xfailed",
        "xpassed",
        "warning",
        "warnings",
        "error",
        "errors",
    ];

    let counts = super::runners::pytest_counts(line).unwrap_or_default();
    words(counts).get(1).is_some_and(|word| FIRST.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_totals_of_each_runner_fail_unless_they_count_no_failure() {
        for form in [
            "@ failed, 1 passed in 0.02s",
            "=== 1 passed, @ errors in 61.20s (0:01:01) ===",
            "     Summary [ 0.1s] 3 tests run: 1 passed, @ failed",
            "ℹ fail @",
            "# cancelled @",
            "Tests:       @ failed, 1 passed, 3 total",
            " Test Files  @ failed | 1 passed (3)",
            "  @ failing",
            "  @ failed",
            "Tests run: 3,  Failures: @",
            "[ERROR] Tests run: 3, Failures: 0, Errors: @, Skipped: 0",
            "Tests: 3, Assertions: 3, Failures: @.",
            "[         @ tests failed          ]",
            "33% tests passed, @ tests failed out of 3",
            "Failed!  - Failed: @, Passed: 1, Skipped: 0, Total: 3",
            "3 examples, @ failures",
            "3 runs, 3 assertions, 0 failures, @ errors, 0 skips",
            "1 doctest, 3 tests, @ failures",
        ] {
            assert!(counts_failure(&form.replace('@', "2")), "{form}");
            assert!(!counts_failure(&form.replace('@', "0")), "{form}");
        }
        for line in
            ["FAILED (errors=1)", "FAIL\tpool\t0.1s", "test result: FAILED. 1 passed", " 1 FAILED TEST"]
        {
            assert!(counts_failure(line), "{line}");
        }
    }

    #[test]
    fn other_counts_are_no_failed_tests() {
        for line in [
            "9 sent, 2 failed in 0.1s",
            "2 failed",
            "1 passed, 1 xfailed in 0.1s",
            "OK (expected failures=1)",
        ] {
            assert!(!counts_failure(line), "{line}");
        }
    }
}
