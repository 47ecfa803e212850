//! Reads the failures of pytest and unittest.

use std::collections::BTreeMap;

use super::failure::Failure;
use super::position::{Position, is_number, starts_with_any, until};
use super::summary::pytest_counts;

/// The summary or the progress of `-v` has the names, and the reports have the reasons. So this reads all lines.
pub(super) fn pytest<'a>(lines: &[Position<'a, '_>], limit: usize) -> Vec<Failure<'a>> {
    let outcomes: Vec<Outcome<'a>> = lines.iter().filter_map(|at| outcome(at.line())).take(limit).collect();
    let reports = reports(lines, limit);
    let by_title = by_title(&reports);

    let mut failures: Vec<Failure<'a>> =
        outcomes.iter().filter_map(|outcome| of_outcome(outcome, &by_title)).collect();
    // An option such as `-rs` leaves only the titles, which lack the file.
    for (part, is_error) in [("FAILURES", false), ("ERRORS", true)] {
        if outcomes.iter().all(|outcome| outcome.is_error != is_error) {
            let unnamed = reports.iter().filter(|report| report.part == part);
            failures.extend(
                unnamed.map(|report| {
                    with_report(Failure { is_error, ..Failure::new(report.title) }, report.lines)
                }),
            );
        }
    }
    failures
}

fn of_outcome<'a>(outcome: &Outcome<'a>, reports: &ByTitle<'a>) -> Option<Failure<'a>> {
    let &Outcome { name, is_error, message } = outcome;
    let report = report_of(name, reports);
    let is_file = !name.contains("::");
    if is_file && report.is_empty() {
        return None;
    }

    let failure = with_report(Failure { is_error, ..Failure::new(name) }, report);
    Some(if failure.reason.is_empty() { failure.message([message]) } else { failure })
}

/// `FAILED test_pool.py::Pool::test_get - assert 1 == 2`
struct Outcome<'a> {
    name: &'a str,
    is_error: bool,
    /// pytest cuts it to the width of the terminal.
    message: &'a str,
}

fn outcome(line: &str) -> Option<Outcome<'_>> {
    // xdist begins with `[gw0] [ 50%] `.
    let line = if line.starts_with("[gw") { line.splitn(3, "] ").last()? } else { line };
    let (word, name, message) = summary_line(line).or_else(|| progress_line(line))?;

    let file = name.split("::").next()?;
    let is_test = name.contains("::") && file.contains('.');
    let is_module = word == "ERROR" && file.rsplit('.').next() == Some("py");
    let is_sentence = file.contains(' ') && !name.contains(".py::");
    let is_name = (is_test || is_module) && !is_sentence;
    is_name.then_some(Outcome { name, is_error: word == "ERROR", message })
}

/// The outcome, the name and the message.
fn summary_line(line: &str) -> Option<(&str, &str, &str)> {
    let (word, rest) = line.split_once(' ').filter(|(word, _)| ["FAILED", "ERROR"].contains(word))?;
    let (name, message) = rest.split_once(" - ").unwrap_or((rest, ""));

    let ends_within_parameters = name.contains('[') && !name.ends_with(']');
    if !ends_within_parameters {
        return Some((word, name, message));
    }
    let end = rest.find("] - ").map_or(rest.len(), |bracket| bracket + 1);
    Some((word, &rest[..end], rest[end..].trim_start_matches([' ', '-'])))
}

/// `test_pool.py::test_get FAILED [ 50%]`
fn progress_line(line: &str) -> Option<(&str, &str, &str)> {
    let line = if line.ends_with(']') { line.rsplit_once(" [")?.0.trim_end() } else { line };
    let (name, word) = line.rsplit_once(' ').filter(|(_, word)| ["FAILED", "ERROR"].contains(word))?;
    name.split(' ').next()?.contains("::").then_some((word, name, ""))
}

/// The `text` of `== text ==`.
fn heading(line: &str) -> Option<&str> {
    between(line, '=')
}

/// The test in `__ Pool.test_get __`, or in `__ ERROR at setup of Pool.test_get __`.
fn title(line: &str) -> Option<&str> {
    let title = between(line, '_').filter(|title| !title.starts_with("_ "))?;
    let errors = ["ERROR at setup of ", "ERROR at teardown of ", "ERROR collecting "];
    Some(errors.iter().find_map(|error| title.strip_prefix(error)).unwrap_or(title))
}

fn between(line: &str, rule: char) -> Option<&str> {
    line.strip_prefix(rule)?.strip_suffix(rule)?.trim_matches(rule).strip_prefix(' ')?.strip_suffix(' ')
}

pub(super) fn is_capture_title(line: &str) -> bool {
    between(line, '-').is_some_and(|title| title.starts_with("Captured "))
}

pub(super) fn ends_capture(line: &str) -> bool {
    title(line).is_some() || heading(line).is_some() || pytest_counts(line).is_some()
}

/// The lines below `__ Pool.test_get __`.
struct Report<'a> {
    title: &'a str,
    /// The heading above it. Empty if the start of the output is lost.
    part: &'a str,
    lines: &'a [&'a str],
}

fn reports<'a>(lines: &[Position<'a, '_>], limit: usize) -> Vec<Report<'a>> {
    let mut part = "";
    let read = |at: &Position<'a, '_>| {
        part = heading(at.line()).unwrap_or(part);
        let title = title(at.line()).filter(|_| ["FAILURES", "ERRORS", ""].contains(&part))?;
        let lines = until(at.rest(), |line| is_capture_title(line) || ends_capture(line));
        Some(Report { title, part, lines })
    };
    lines.iter().filter_map(read).take(limit).collect()
}

/// The first report with each title, and with each title and file.
type ByTitle<'a> = BTreeMap<&'a str, BTreeMap<Option<&'a str>, &'a [&'a str]>>;

/// Tests in several files can have the same title. A report usually mentions its file.
fn by_title<'a>(reports: &[Report<'a>]) -> ByTitle<'a> {
    let mut all = ByTitle::new();
    for report in reports {
        let by_file = all.entry(report.title).or_default();
        for file in report.lines.iter().map(|line| line.split(':').next()).chain([None]) {
            by_file.entry(file).or_insert(report.lines);
        }
    }
    all
}

fn report_of<'a>(name: &'a str, reports: &ByTitle<'a>) -> &'a [&'a str] {
    let (file, test) = name.split_once("::").unwrap_or((name, name));
    let (function, parameters) = test.split_at(test.find('[').unwrap_or(test.len()));
    let title = function.replace("::", ".") + parameters;

    let Some(by_file) = reports.get(title.as_str()) else { return &[] };
    by_file.get(&Some(file)).unwrap_or(&by_file[&None])
}

fn with_report<'a>(failure: Failure<'a>, report: &'a [&'a str]) -> Failure<'a> {
    let errors: Vec<&str> = report.iter().filter_map(|line| line.strip_prefix("E ")).collect();
    if errors.is_empty() {
        return with_traceback(failure, report);
    }

    let is_place = |line: &&str| {
        let number = line.split_once(".py:").and_then(|(_, rest)| rest.split(':').next());
        number.is_some_and(is_number) && !starts_with_any(line, &[" ", "E ", "> "])
    };
    let place = report.iter().copied().filter(is_place).rfind(|line| !is_library(line));
    failure.message(errors).place(place)
}

fn is_library(frame: &str) -> bool {
    ["site-packages/", "dist-packages/", "/lib/python", "<frozen "].iter().any(|part| frame.contains(part))
}

/// The interpreter prints the innermost frame last, and the message below it.
fn with_traceback<'a>(failure: Failure<'a>, trace: &'a [&'a str]) -> Failure<'a> {
    let is_frame = |line: &&str| line.starts_with("  File ");
    let last_frame = trace.iter().rposition(is_frame).unwrap_or(0);
    let message = trace[last_frame..].iter().copied().skip_while(|line| line.starts_with(' '));
    let place = trace.iter().copied().filter(is_frame).rfind(|line| !is_library(line));
    failure.message(message).place(place)
}

/// `FAIL: test_get (pool.Pool.test_get)`, below a rule.
pub(super) fn unittest<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let (word, test) = at.line().split_once(": ").filter(|_| at.previous().starts_with("====="))?;
    let failure = of_unittest(word, test)?;

    let is_rule = |line: &&str| starts_with_any(line, &["=====", "-----"]);
    Some(with_traceback(failure, at.below().split(is_rule).nth(1).unwrap_or_default()))
}

/// `test_get (pool.Pool.test_get) ... FAIL`
pub(super) fn unittest_progress<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let (test, word) = at.line().trim_start().rsplit_once(" ... ")?;
    let (method, _) = test.split_once(" (")?;
    of_unittest(word, test).filter(|_| method.starts_with("test") && !method.contains(' '))
}

fn of_unittest<'a>(word: &str, test: &str) -> Option<Failure<'a>> {
    let is_failure = ["FAIL", "ERROR"].contains(&word) && test.contains(" (");
    // The parameters of a subtest follow the name.
    let name = test.split_inclusive(')').next().filter(|_| is_failure)?;
    Some(Failure { is_error: word == "ERROR", ..Failure::new(name) })
}
