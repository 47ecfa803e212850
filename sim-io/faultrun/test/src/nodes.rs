//! The tests that have tried to start a node of their own simulation, which cannot run within this one.
//!
//! A test with the attribute ends by itself before that (`sim_runner::nested`). A plain test goes on, and usually fails. That failure says
//! nothing about the test, so it counts as skipped.
//!
//! Invariant: the command then passes only if its runner has run all other tests, and counts no other failure.

use std::path::Path;

use sim_runtime::check::Why;

use super::builds::Step;
use super::harness::{self, Harness};
use super::verdict::Verdict;

/// What is left of a process without such tests.
pub(super) enum Rest {
    /// Those tests have not changed its result.
    Unchanged,
    /// It has failed only for those tests. The rest of its output can quote other totals than this line.
    Passed {
        totals: String,
    },
    Unknown,
}

/// Removes the verdicts on the `tests` with nodes from those on `step`, which has printed `lines`. `None` is a test that no name identifies.
pub(super) fn excuse(
    verdicts: &mut Vec<Verdict>,
    tests: &[Option<String>],
    step: &Step,
    harness: Option<Harness>,
    lines: &[&str],
) -> Rest {
    let Some(tests) = tests.iter().map(Option::as_deref).collect::<Option<Vec<_>>>() else {
        verdicts.clear();
        return Rest::Unknown;
    };
    let excused = verdicts.extract_if(.., |it| tests.iter().any(|test| is_named(&it.shape, test))).count();
    if excused == 0 {
        return Rest::Unchanged;
    }

    match runner_of(step, harness).and_then(|runner| runner.totals_of_whole_run(lines)) {
        Some(_) if !verdicts.is_empty() => Rest::Unchanged,
        Some((totals, failed)) if failed == excused => Rest::Passed { totals: totals.to_owned() },
        _ => Rest::Unknown,
    }
}

/// nextest puts the name of the executable before that of a test.
fn is_named(printed: &str, test: &str) -> bool {
    printed.rsplit(' ').next() == Some(test)
}

/// `None` if `step` is more than a runner. cargo or a script would do less after a failure.
fn runner_of(step: &Step, harness: Option<Harness>) -> Option<Harness> {
    if harness::is_nextest(&step.words) {
        return Some(Harness::Nextest);
    }
    let is_test =
        harness.is_some() || sim_runtime::cargo::folder_of_tests(Path::new(&step.words[0])).is_some();
    (is_test && step.runner.is_empty()).then_some(Harness::Libtest)
}

/// For [`Rest::Unknown`].
pub(super) fn why_unknown() -> Why {
    Why::with_help(
        "a test has tried to start a node, which cannot run within this simulation, and the other tests have no certain result",
        "give that test the attribute `#[sim_tokio::test]`, or leave it out of the command; run it with plain `cargo test`",
    )
}

#[cfg(test)]
mod tests {
    use faultrun_common::test_output::Success;
    use faultrun_common::test_output::runners::failed_tests;

    use super::*;
    use crate::verdict::of_test;

    /// The number of tests that have run under nextest, if it has failed only for the test `node`.
    fn tests_if_passed(summary: &str) -> Option<u64> {
        let quoted = "    test result: FAILED. 0 passed; 1 failed; 0 ignored; 0 measured; 0 filtered out; finished in 0.00s";
        let summary = format!("     Summary [   0.012s] {summary}, 0 skipped");
        let lines = ["        FAIL [   0.004s] (1/2) one::it node", quoted, &summary];
        let step = Step {
            runner: Vec::new(),
            words: ["cargo", "nextest", "run"].map(str::to_owned).into(),
            folder: "/".into(),
            environment: Default::default(),
            is_doc_tests: false,
        };

        let mut verdicts = Vec::from_iter(failed_tests(&lines).into_iter().map(|test| of_test(test, None)));
        match excuse(&mut verdicts, &[Some("node".to_owned())], &step, None, &lines) {
            Rest::Passed { totals } => Some(Success::of_output(&[totals]).totals.unwrap().ran),
            Rest::Unchanged | Rest::Unknown => None,
        }
    }

    #[test]
    fn only_a_whole_run_without_another_failure_passes() {
        assert_eq!(tests_if_passed("1 test run: 0 passed, 1 failed"), Some(1));
        assert_eq!(tests_if_passed("1/2 tests run: 0 passed, 1 failed"), None);
        assert_eq!(tests_if_passed("2 tests run: 0 passed, 2 failed"), None);
        assert_eq!(tests_if_passed("2 tests run: 0 passed, 1 failed, 1 timed out"), None);
    }
}
