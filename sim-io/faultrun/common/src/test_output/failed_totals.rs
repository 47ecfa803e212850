//! Finds a line of totals that counts a failed test.
//!
//! Each form is one line, since a pipe such as `| tail -1` may have removed the rest. Only the exact forms of known runners count,
//! because a plain program may also count errors.

use super::counts::{after, before, words};

/// Whether `line` has the totals of a runner, with a failure among them.
pub(super) fn counts_failure(line: &str) -> bool {
    let is_indented = line.starts_with("  ");
    let line = line.trim();
    let precedes = |labels: &[&str]| before(line, labels) > Some(0);
    let follows = |labels: &[&str]| labels.iter().any(|label| after(line, label) > Some(0));

    match words(line)[..] {
        // unittest
        ["FAILED", "failures" | "errors" | "unexpected" | "skipped" | "expected", ..] => {
            line.starts_with("FAILED (")
        }
        // Go
        ["FAIL", ..] => line.starts_with("FAIL\t"),
        // libtest, nextest
        ["test", "result", "FAILED", ..] => true,
        ["Summary", ..] => line.contains(" run: ") && precedes(&["failed", "timed", "exec"]),
        // Node, tape
        [.., "fail" | "cancelled", _] if line.starts_with(['ℹ', '#']) => follows(&["fail", "cancelled"]),
        // Jest, Vitest
        ["Tests", _, "failed", ..] | ["Test", "Suites" | "Files", _, "failed", ..] => precedes(&["failed"]),
        // Mocha, Playwright
        [_, "failing" | "failed"] => is_indented && precedes(&["failing", "failed"]),
        // JUnit 4, Surefire, PHPUnit. Surefire prints the totals of a class before it repeats its failed tests.
        ["Tests", "run", _, "Failures", ..]
        | [_, "Tests", "run", _, "Failures", ..]
        | ["Tests", _, "Assertions", ..] => {
            !line.contains("Time elapsed") && follows(&["Failures", "Errors"])
        }
        // JUnit 5
        [_, "tests" | "containers", "failed"] => line.starts_with('[') && precedes(&["tests", "containers"]),
        // CTest
        [_, "tests", "passed", failed, "tests", "failed", "out", "of", _] => failed != "0",
        // GoogleTest
        ["FAILED", _, "test" | "tests", "listed", "below"] | [_, "FAILED", "TEST" | "TESTS"] => true,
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
        _ => is_of_pytest(line) && precedes(&["failed", "error", "errors"]),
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
