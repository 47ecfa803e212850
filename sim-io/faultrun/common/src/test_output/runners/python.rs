//! Reads the failures of pytest and unittest.

use std::collections::BTreeMap;

use super::failure::Failure;
use super::position::{Position, is_number, starts_with_any, until};
use super::summary::pytest_counts;

const SUBFAILED: &str = "SUBFAILED";

/// The summary or the progress of `-v` has the names, and the reports have the reasons. So this reads all lines.
pub(super) fn pytest<'a>(lines: &[Position<'a, '_>], limit: usize) -> Vec<Failure<'a>> {
    let outcomes: Vec<Outcome<'a>> = lines.iter().filter_map(|at| outcome(at.line())).take(limit).collect();
    let reports = reports(lines, limit);
    let by_title = by_title(&reports);

    // Subtests without parameters have the same title, and their reports are in the same order.
    let mut repeats = BTreeMap::new();
    let with_own_report = |outcome: &Outcome<'a>| {
        let key = (outcome.name, outcome.subtest, outcome.is_error, outcome.is_progress);
        let earlier = *repeats.entry(key).and_modify(|count| *count += 1).or_insert(0);
        of_outcome(outcome, report_of(outcome, earlier, &by_title))
    };
    let mut failures: Vec<Failure<'a>> = outcomes.iter().filter_map(with_own_report).collect();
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

fn of_outcome<'a>(outcome: &Outcome<'a>, report: &'a [&'a str]) -> Option<Failure<'a>> {
    let &Outcome { name, subtest, is_error, is_progress, message } = outcome;
    let is_file = !name.contains("::");
    if is_file && report.is_empty() {
        return None;
    }

    let failure = with_report(Failure { is_error, subtest, is_progress, ..Failure::new(name) }, report);
    Some(if failure.reason.is_empty() { failure.message([message]) } else { failure })
}

/// `FAILED test_pool.py::Pool::test_get - assert 1 == 2`
struct Outcome<'a> {
    name: &'a str,
    /// As in `[message] (size=2)`.
    subtest: Option<&'a str>,
    is_error: bool,
    is_progress: bool,
    /// pytest cuts it to the width of the terminal.
    message: &'a str,
}

fn outcome(line: &str) -> Option<Outcome<'_>> {
    // xdist begins with `[gw0] [ 50%] `.
    let is_of_xdist = line.starts_with("[gw");
    let line = if is_of_xdist { line.splitn(3, "] ").last()? } else { line };
    let outcome = summary_line(line).or_else(|| progress_line(line))?;
    let Outcome { name, is_error, .. } = outcome;

    let file = name.split("::").next()?;
    let is_test = name.contains("::") && file.contains('.');
    let is_module = is_error && file.rsplit('.').next() == Some("py");
    let is_sentence = file.contains(' ') && !name.contains(".py::");
    let is_name = (is_test || is_module) && !is_sentence;
    is_name.then_some(Outcome { is_progress: outcome.is_progress || is_of_xdist, ..outcome })
}

/// `FAILED test_pool.py::test_get - assert 0`, or `SUBFAILED(size=2) test_pool.py::test_get - assert 0`.
fn summary_line(line: &str) -> Option<Outcome<'_>> {
    let (subtest, rest) = match line.strip_prefix(SUBFAILED) {
        Some(rest) => {
            let (subtest, _) = rest[..rest.find(".py::")?].rsplit_once(' ')?;
            (Some(subtest), &rest[subtest.len() + 1..])
        }
        None => (None, line.strip_prefix("FAILED ").or(line.strip_prefix("ERROR "))?),
    };

    let (mut name, mut message) = rest.split_once(" - ").unwrap_or((rest, ""));
    let ends_within_parameters = name.contains('[') && !name.ends_with(']');
    if ends_within_parameters {
        let end = rest.find("] - ").map_or(rest.len(), |bracket| bracket + 1);
        (name, message) = (&rest[..end], rest[end..].trim_start_matches([' ', '-']));
    }
    Some(Outcome { name, subtest, is_error: line.starts_with("ERROR"), is_progress: false, message })
}

/// `test_pool.py::test_get FAILED [ 50%]`
fn progress_line(line: &str) -> Option<Outcome<'_>> {
    let line = if line.ends_with(']') { line.rsplit_once(" [")?.0.trim_end() } else { line };
    let (name, subtest) = match line.split_once(SUBFAILED) {
        Some((name, subtest)) => (name.strip_suffix(' ')?, Some(subtest)),
        None => (line.strip_suffix(" FAILED").or(line.strip_suffix(" ERROR"))?, None),
    };
    let outcome =
        Outcome { name, subtest, is_error: line.ends_with(" ERROR"), is_progress: true, message: "" };
    name.split(' ').next()?.contains("::").then_some(outcome)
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

/// The reports with each title.
type ByTitle<'a, 'r> = BTreeMap<&'a str, Vec<&'r Report<'a>>>;

fn by_title<'a, 'r>(reports: &'r [Report<'a>]) -> ByTitle<'a, 'r> {
    let mut all = ByTitle::new();
    reports.iter().for_each(|report| all.entry(report.title).or_default().push(report));
    all
}

/// So many `earlier` outcomes are the same.
fn report_of<'a>(outcome: &Outcome<'a>, earlier: usize, reports: &ByTitle<'a, '_>) -> &'a [&'a str] {
    let (file, test) = outcome.name.split_once("::").unwrap_or((outcome.name, outcome.name));
    let (function, parameters) = test.split_at(test.find('[').unwrap_or(test.len()));
    let mut title = function.replace("::", ".") + parameters;
    title.extend(outcome.subtest.into_iter().flat_map(|subtest| [" ", subtest]));

    // A test can fail, and its teardown too. Tests in several files can have the same title, and a report usually mentions its file.
    let other_part = if outcome.is_error { "FAILURES" } else { "ERRORS" };
    let mut alike =
        reports.get(title.as_str()).into_iter().flatten().filter(|report| report.part != other_part);
    let has_file =
        |report: &&&Report<'_>| report.lines.iter().any(|line| line.split(':').next() == Some(file));
    alike
        .clone()
        .filter(has_file)
        .take(earlier + 1)
        .last()
        .or(alike.next())
        .map_or(&[], |report| report.lines)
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
    let frames = own_frames(report, is_place);
    failure.message(errors).stack(frames)
}

/// Those of the last exception that has any, the innermost first.
fn own_frames<'a>(trace: &[&'a str], is_frame: impl Fn(&&str) -> bool) -> impl Iterator<Item = &'a str> {
    let is_link =
        |line: &&str| starts_with_any(line, &["During handling of the above", "The above exception was"]);
    let of_exception = |lines: &[&'a str]| {
        Vec::from_iter(lines.iter().rev().copied().filter(|line| is_frame(line) && !is_library(line)))
    };
    trace.rsplit(is_link).map(of_exception).find(|frames| !frames.is_empty()).into_iter().flatten()
}

fn is_library(frame: &str) -> bool {
    ["site-packages/", "dist-packages/", "/lib/python", "<frozen "].iter().any(|part| frame.contains(part))
}

/// The interpreter prints the innermost frame last, and the message below it.
fn with_traceback<'a>(failure: Failure<'a>, trace: &'a [&'a str]) -> Failure<'a> {
    let is_frame = |line: &&str| line.starts_with("  File ");
    let last_frame = trace.iter().rposition(is_frame).unwrap_or(0);
    let message = trace[last_frame..].iter().copied().skip_while(|line| line.starts_with(' '));
    let frames = own_frames(trace, is_frame);
    failure.message(message).stack(frames)
}

/// `FAIL: test_get (pool.Pool.test_get)`, below a rule.
pub(super) fn unittest<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    // Unexpected successes share one rule.
    let is_title = starts_with_any(at.previous(), &["=====", "UNEXPECTED SUCCESS: "]);
    let (word, test) = at.line().split_once(": ").filter(|_| is_title)?;
    let failure = of_unittest(word, test)?;

    let is_rule = |line: &&str| starts_with_any(line, &["=====", "-----"]);
    if word == "UNEXPECTED SUCCESS" {
        return Some(failure.message([word]));
    }
    Some(with_traceback(failure, at.below().split(is_rule).nth(1).unwrap_or_default()))
}

/// `test_get (pool.Pool.test_get) ... FAIL`
pub(super) fn unittest_progress<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let (test, word) = at.line().trim_start().rsplit_once(" ... ")?;
    let (method, _) = test.split_once(" (")?;
    of_unittest(word, test)
        .map(Failure::of_progress)
        .filter(|_| method.starts_with("test") && !method.contains(' '))
}

fn of_unittest<'a>(word: &str, test: &'a str) -> Option<Failure<'a>> {
    let is_failure = ["FAIL", "ERROR", "UNEXPECTED SUCCESS"].contains(&word) && test.contains(" (");
    // The parameters of a subtest follow the name.
    let name = test.split_inclusive(')').next().filter(|_| is_failure)?;
    let subtest = Some(test[name.len()..].trim()).filter(|parameters| !parameters.is_empty());
    Some(Failure { is_error: word == "ERROR", subtest, ..Failure::new(name) })
}
