//! Reads the failures of libtest and nextest. A test has the same name under both.

use super::failure::{Failure, QUOTED_LINES};
use super::landmarks::Landmark;
use super::position::{Position, is_number, section, starts_with_any, tail, until};

static UNINDENTED: Landmark = Landmark::Any(|line| !line.starts_with("    "));
static START: Landmark = Landmark::Any(|line| line.starts_with("running "));
static TEST: Landmark = Landmark::Any(|line| started_test(line).is_some());
static CAPTURE: Landmark = Landmark::Keyed(|line| line.strip_prefix("---- ")?.strip_suffix(" stdout ----"));
/// By the name of the thread.
static PANIC: Landmark =
    Landmark::Keyed(|line| is_panic(line).then_some(line.split_once("thread '")?.1.split_once("' ")?.0));

/// An indented name in the list between `failures:` and the totals.
pub(super) fn libtest<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let name = at.line().strip_prefix("    ")?;
    at.later(&UNINDENTED).filter(|end| end.line().starts_with("test result: FAILED"))?;

    let ends_report = |line: &str| is_capture_title(line) || ends_capture(line);
    let captured = until(at.since(at.earlier_with(&CAPTURE, name)), ends_report);
    Some(if captured.is_empty() { of_uncaptured(name, at) } else { with_output(name, captured) })
}

/// `test gets ... FAILED`, or `gets --- FAILED` with `-q`.
pub(super) fn libtest_progress<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let start = at.line().strip_suffix("FAILED")?;
    at.earlier(&START)?;

    let test = if start.is_empty() {
        // With one thread and `--nocapture`, the output of the test is between its name and its result.
        started_test(at.earlier(&TEST).filter(|test| test.is_near(at))?.line())?
    } else if let Some(test) = start.strip_suffix(" --- ") {
        test
    } else {
        start.strip_prefix("test ")?.strip_suffix(" ... ")?
    };

    Some(of_uncaptured(without_mode(test), at).of_progress())
}

fn started_test(line: &str) -> Option<&str> {
    Some(line.strip_prefix("test ")?.split_once(" ...")?.0)
}

pub(super) fn without_mode(test: &str) -> &str {
    let modes = [" - should panic", " - compile fail", " - compile"];
    modes.iter().find_map(|mode| test.strip_suffix(mode)).unwrap_or(test)
}

pub(super) fn is_capture_title(line: &str) -> bool {
    line.starts_with("---- ") && line.ends_with(" stdout ----")
}

pub(super) fn ends_capture(line: &str) -> bool {
    line == "failures:" || line == "successes:" || line.starts_with("test result: ")
}

/// The output of all tests is mixed, so only a panic of the test's own thread counts.
fn of_uncaptured<'a>(name: &str, at: Position<'a, '_>) -> Failure<'a> {
    at.earlier_with(&PANIC, name)
        .map_or_else(|| Failure::new(name), |panic| with_panic(name, &at.before()[panic.index..]))
}

/// `output` is that of one test.
fn with_output<'a>(name: &str, output: &'a [&'a str]) -> Failure<'a> {
    if let Some(panic) = own_panic(name, output).or_else(|| output.iter().position(|line| is_panic(line))) {
        return with_panic(name, &output[panic..]);
    }

    let output = until(output, |line| line.trim_start() == "Stack backtrace:");
    let error = output.iter().rposition(|line| line.trim_start().starts_with("Error: "));
    let message = error.map_or(tail(output, QUOTED_LINES), |error| &output[error..]);
    Failure::new(name).message(message.iter().copied())
}

fn own_panic(name: &str, output: &[&str]) -> Option<usize> {
    let thread = format!("thread '{name}' ");
    output.iter().rposition(|line| line.contains(&thread) && is_panic(line))
}

fn is_panic(line: &str) -> bool {
    line.contains("thread '") && line.contains(" panicked at ")
}

/// `panic` begins with `thread 'gets' (7) panicked at src/lib.rs:2:9:`. The number of the thread varies.
fn with_panic<'a>(name: &str, panic: &'a [&'a str]) -> Failure<'a> {
    let ends = ["---- ", "failures:", "note: run with", "stack backtrace:", "test ", "thread '"];
    let is_end = |line: &str| starts_with_any(line.trim_start(), &ends) || line.ends_with("FAILED");
    let place = panic[0].find("panicked at ").map(|start| panic[0][start..].trim_end_matches(':'));
    Failure::new(name).message(until(&panic[1..], is_end).iter().copied()).place(place)
}

/// `TRY 2 FAIL [   0.025s] (1/5) pool tests::gets`
struct Status<'a> {
    is_retry: bool,
    outcome: &'a str,
    name: &'a str,
}

fn status(line: &str) -> Option<Status<'_>> {
    let (words, rest) = line.trim_start().split_once(" [")?;
    let (time, rest) = rest.split_once("s] ")?;
    time.trim_start_matches([' ', '>']).parse::<f64>().ok()?;

    let retried = words.strip_prefix("TRY ").and_then(|rest| rest.split_once(' '));
    let outcome = retried.filter(|(attempt, _)| is_number(attempt)).map_or(words, |(_, outcome)| outcome);
    let test = if rest.starts_with('(') { rest.split_once(") ")?.1 } else { rest };
    let (_binary, name) = test.split_once(' ')?;
    Some(Status { is_retry: retried.is_some(), outcome, name: name.trim_start() })
}

pub(super) fn nextest<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    // After `TRY`, an outcome has a short form.
    const FAILED: [&str; 10] =
        ["FAIL", "FAIL + LEAK", "FL+LK", "LEAK-FAIL", "LKFAIL", "XFAIL", "TIMEOUT", "TMT", "ABRT", "SEGV"];

    let Status { outcome, name, .. } = status(at.line())?;
    if !FAILED.contains(&outcome) && !starts_with_any(outcome, &["SIG", "ABORT"]) {
        return None;
    }

    let is_end =
        |line: &str| is_nextest_status(line) || starts_with_any(line, &["──────", "  Cancel", "error: "]);
    let output = until(at.below(), is_end);
    let stderr = section(output, |line| line.starts_with("  stderr ─") || line.contains(" STDERR: "));
    let failure = with_output(name, stderr);
    Some(if outcome == "FAIL" { failure } else { failure.message([outcome]) })
}

/// The name of a test that has not failed, and whether it has run.
pub(super) fn nextest_passed(line: &str) -> Option<(&str, bool)> {
    let Status { outcome, name, .. } = status(line)?;
    ["PASS", "LEAK", "SKIP"].contains(&outcome).then_some((name, outcome != "SKIP"))
}

pub(super) fn nextest_retry(at: Position<'_, '_>) -> Option<String> {
    let status = status(at.line())?;
    (status.is_retry && ["PASS", "LEAK"].contains(&status.outcome)).then(|| status.name.to_owned())
}

pub(super) fn is_nextest_start(line: &str) -> bool {
    line.starts_with("    Starting ") && line.contains(" across ") && line.contains(" binar")
}

pub(super) fn is_nextest_summary(line: &str) -> bool {
    line.trim_start().starts_with("Summary [") && line.contains(" run: ")
}

pub(super) fn is_nextest_status(line: &str) -> bool {
    status(line).is_some()
}
