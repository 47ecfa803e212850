//! Reads the failures of ctest and GoogleTest.

use super::failure::{Failure, QUOTED_LINES};
use super::position::{Position, is_number, starts_with_any, tail, until};

const NOT_FAILED: [&str; 3] = ["Passed", "Skipped", "Not Run (Disabled)"];

/// `2/6 Test #2: gets ......***Failed    0.01 sec`
struct TestResult<'a> {
    /// A later attempt lacks the count `2/6`.
    is_retry: bool,
    name: &'a str,
    outcome: &'a str,
}

fn test_result(line: &str) -> Option<TestResult<'_>> {
    let (count, rest) = line.strip_suffix(" sec")?.split_once(" Test ")?;
    let (_, rest) = rest.trim_start().strip_prefix('#')?.split_once(": ").filter(|(id, _)| is_number(id))?;
    let (name, rest) = rest.rsplit_once(" ..")?;
    let (outcome, _time) = rest.rsplit_once(' ')?;
    Some(TestResult {
        is_retry: count.trim().is_empty(),
        name,
        outcome: outcome.trim_matches(['.', '*', ' ']),
    })
}

/// With `--output-on-failure`, the output of the test follows. It may be that of another runner.
pub(super) fn ctest<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let TestResult { name, outcome, .. } = test_result(at.line())?;
    if NOT_FAILED.contains(&outcome) {
        return None;
    }

    let ends = ["Start ", "The following tests passed:"];
    let is_end = |line: &str| {
        is_ctest_result(line)
            || is_ctest_summary(line)
            || starts_with_any(line.trim_start(), &ends)
            || is_verbose_start(line)
    };
    let output = until(at.rest(), is_end);
    let inner = super::failed_tests(output);
    let message = match inner.iter().find(|inner| !inner.reason.is_empty()) {
        Some(inner) => inner.reason.clone(),
        None => from_first_error(output).to_vec(),
    };

    // An executable with many tests is one test of ctest.
    let checks = inner.into_iter().flat_map(|test| test.reports).map(|report| report.reason).collect();
    let failure = Failure { checks, ..Failure::new(name).message(message) };
    let is_explained = outcome == "Failed" && !failure.reason.is_empty();
    Some(if is_explained { failure } else { failure.place(Some(outcome)) })
}

/// `test 7`, with `-V`.
fn is_verbose_start(line: &str) -> bool {
    line.strip_prefix("test ").is_some_and(is_number)
}

/// The last lines alone are often a stack, as those of a sanitizer.
fn from_first_error<'a>(output: &'a [&'a str]) -> &'a [&'a str] {
    let is_error = |line: &&str| {
        let line = line.to_lowercase();
        ["error", "fail", "assert", "sanitizer"].iter().any(|word| line.contains(word))
    };
    output.iter().position(is_error).map_or(tail(output, QUOTED_LINES), |error| &output[error..])
}

/// The name of a test that has not failed, and whether it has run.
pub(super) fn ctest_passed(line: &str) -> Option<(&str, bool)> {
    let TestResult { name, outcome, .. } = test_result(line)?;
    NOT_FAILED.contains(&outcome).then_some((name, outcome == "Passed"))
}

pub(super) fn ctest_retry(at: Position<'_, '_>) -> Option<String> {
    let result = test_result(at.line())?;
    (result.is_retry && result.outcome == "Passed").then(|| result.name.to_owned())
}

pub(super) fn is_ctest_start(line: &str) -> bool {
    line.starts_with("Test project /")
}

pub(super) fn is_ctest_summary(line: &str) -> bool {
    line.split_once("% tests passed").is_some_and(|(percent, _)| is_number(percent))
}

pub(super) fn is_ctest_result(line: &str) -> bool {
    test_result(line).is_some()
}

/// `[  FAILED  ] Pool.Gets (3 ms)`, below its messages. The summary repeats it.
pub(super) fn google_test<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let rest = at.line().strip_prefix("[  FAILED  ] ")?;
    let name = rest.split([' ', ',']).next().filter(|name| name.contains('.'))?;

    let marks = ["[ RUN      ]", "[  FAILED  ]", "[  PASSED  ]"];
    let start = at.above().iter().rposition(|line| starts_with_any(line, &marks)).map_or(0, |mark| mark + 1);
    let output = &at.above()[start..];

    let is_place = |line: &str| line.ends_with(": Failure");
    let check = |start: usize| {
        let place = output[start].strip_suffix(": Failure").filter(|place| *place != "unknown file");
        Failure::new(name).message(until(&output[start + 1..], is_place).iter().copied()).place(place).reason
    };
    let checks = Vec::from_iter((0..output.len()).filter(|index| is_place(output[*index])).map(check));
    Some(Failure { reason: checks.first().cloned().unwrap_or_default(), checks, ..Failure::new(name) })
}
