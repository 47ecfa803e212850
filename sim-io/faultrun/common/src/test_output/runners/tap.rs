//! Reads the Test Anything Protocol, which `node --test`, Bats and others print.

use super::failure::Failure;
use super::landmarks::Landmark;
use super::node::is_own_frame;
use super::position::{Position, indentation, is_number, starts_with_any, until};
use super::summary::Summary;

/// Lines of a report that say nothing about the failure, or are only the key of the next lines.
const ROUTINE: [&str; 9] =
    ["---", "duration_ms:", "type:", "failureType:", "error: |", "code:", "name:", "operator:", "Subtest:"];
/// Of Node, tape and Bats.
const PLACES: [&str; 3] = ["location: ", "at: ", "(in test file "];

static FAILURE: Landmark = Landmark::Any(|line| failed_name(line.trim_start()).is_some());

/// Node 18 quotes the TAP of a test file as comments.
fn plain(line: &str) -> &str {
    line.trim_start_matches([' ', '#'])
}

fn failed_name(line: &str) -> Option<&str> {
    let (name, is_judged) = test(line.strip_prefix("not ok ")?)?;
    is_judged.then_some(name)
}

/// The name of a test that has not failed, and whether it was judged.
pub(super) fn passed(line: &str) -> Option<(&str, bool)> {
    match plain(line).strip_prefix("not ok ") {
        Some(rest) => test(rest).filter(|(_, is_judged)| !is_judged),
        None => test(plain(line).strip_prefix("ok ")?),
    }
}

/// The number and the name of a test with any result.
pub(super) fn numbered_name(line: &str) -> Option<(u64, &str)> {
    let rest = line.trim_prefix("not ").strip_prefix("ok ")?;
    let (name, _) = test(rest).filter(|(name, _)| !name.is_empty())?;
    Some((rest.split(' ').next()?.parse().ok()?, name))
}

/// Reads the `rest` of a line after `ok`. A test without a description has only its number.
fn test(rest: &str) -> Option<(&str, bool)> {
    let (number, description) = rest.split_once(' ').unwrap_or((rest, rest));
    let lower_case = description.to_ascii_lowercase();
    let excuse = lower_case.find("# todo").or(lower_case.find("# skip"));
    let description = excuse.map_or(description, |start| description[..start].trim_end());

    let name = description.trim_start_matches("- ").split(" # time=").next()?;
    // `bats --timing`
    let timed = name.strip_suffix("ms").and_then(|rest| rest.rsplit_once(" in "));
    let name = timed.filter(|(_, time)| is_number(time)).map_or(name, |(name, _)| name);
    is_number(number).then_some((name, excuse.is_none()))
}

/// `not ok 7 - gets`
pub(super) fn result<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let name = failed_name(plain(at.line()))?;
    let failure = Failure::new(name).label(name);
    let report = until(at.below(), |line| starts_with_any(plain(line), &["...", "ok ", "not ok ", "1.."]));
    let has = |text| report.iter().any(|line| line.contains(text));
    // Node says whether a parent has an error of its own.
    let is_only_parent = if has("failureType:") { has("'subtestsFailed'") } else { has_failed_subtest(at) };
    if is_only_parent {
        return None;
    }

    // Node reports a whole file whose process has failed, below the output of that process.
    if has("exitCode:") {
        let comments = at.before().iter().rev().take_while(|line| line.starts_with('#'));
        let output = comments.map(|line| plain(line));
        if output.clone().any(|line| line.starts_with("not ok ")) {
            return None;
        }
        if output.clone().any(|line| line.contains("Error")) {
            return Some(failure.message(output.filter(|line| line.contains("Error"))));
        }
    }

    let (fields, stack) = report.split_at(until(report, |line| plain(line).starts_with("stack:")).len());
    let fields = fields.iter().map(|line| plain(line)).filter(|line| !starts_with_any(line, &ROUTINE));
    let (places, message): (Vec<_>, Vec<_>) = fields.partition(|line| starts_with_any(line, &PLACES));
    let frames = Vec::from_iter(stack.iter().map(|line| plain(line)).filter(|line| is_own_frame(line)));
    let failure = failure.message(message);
    Some(if frames.is_empty() {
        failure.place(places.first().copied())
    } else {
        failure.stack(frames.into_iter())
    })
}

/// Whether it is the result of a failed test. If [`result`] passes over it, that has failed only by its subtests.
pub(super) fn is_failed(line: &str) -> bool {
    failed_name(plain(line)).is_some()
}

/// Subtests are indented. They precede their parent, or follow it between braces.
fn has_failed_subtest(at: Position<'_, '_>) -> bool {
    let depth = indentation(at.line());
    let is_deeper = |other: &Position<'_, '_>| indentation(other.line()) > depth;
    // After such a line, the failure belongs to another test, or was quoted in a report.
    let is_end = |line: &str, child: Position<'_, '_>| {
        indentation(line) < indentation(child.line())
            && starts_with_any(line.trim_start(), &["ok ", "not ok ", "...", "}"])
    };

    let precedes = |child| !at.since(Some(child)).iter().rev().any(|line| is_end(line, child));
    let follows = |child: Position<'_, '_>| {
        let between = child.before()[at.index + 1..].iter().filter(|line| indentation(line) <= depth);
        let mut outer = between.map(|line| line.trim_start());
        let is_open = at.line().ends_with(" {") || outer.next() == Some("{");
        is_open && outer.all(|line| line != "}")
    };

    let is_quoted = at.line().trim_start().starts_with('#');
    let is_parent = || {
        at.earlier(&FAILURE).filter(is_deeper).is_some_and(precedes)
            || at.later(&FAILURE).filter(is_deeper).is_some_and(follows)
    };
    !is_quoted && is_parent()
}

/// TAP has no line with totals, and its plan can be first. So this counts the results, and returns the index of the last one.
pub(super) fn summary(lines: &[&str]) -> Option<(usize, Summary)> {
    let is_start =
        |line: &&str| line.starts_with("TAP version") || line.strip_prefix("1..").is_some_and(is_number);
    let start = lines.iter().position(is_start)?;

    let is_pass = |line: &&str| plain(line).starts_with("ok ") && !line.starts_with("ok  \t");
    let passed = lines.iter().copied().filter(is_pass).count() as u64;
    let has_failed = lines.iter().any(|line| failed_name(line.trim_start()).is_some());
    Some((lines.iter().rposition(is_pass).unwrap_or(start), Summary::new(has_failed, passed)))
}
