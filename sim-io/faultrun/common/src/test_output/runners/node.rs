//! Reads the errors that Node prints, and the reporter `spec` of `node --test`.

use super::failure::Failure;
use super::landmarks::Landmark;
use super::position::{Position, is_number, starts_with_any, until};

/// Begins a suite. The result of that suite ends it.
pub(super) const HEADING: &str = "▶ ";
const FAILED: &str = "✖ ";
const MARKS: [&str; 5] = [FAILED, "✔ ", "﹣ ", "⚠ ", HEADING];

static SUITE: Landmark = Landmark::Keyed(|line| line.trim_start().strip_prefix(HEADING));
static FAILURE: Landmark = Landmark::Keyed(|line| line.trim_start().strip_prefix(FAILED));

/// `✖ gets (1.5ms)`. The summary repeats it below its place, and above its error. Older releases give the first line its error too.
pub(super) fn result<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let test = at.line().trim_start().strip_prefix(FAILED)?;
    let place = Some(at.previous()).filter(|line| is_place(line));
    let timed = without_time(test);
    let error = at.nested();

    let is_excused = timed.is_none() && test.contains(" # ");
    let is_parent = match error.first() {
        Some(line) => blames_subtests(line),
        None => timed.is_some_and(|name| at.earlier_with(&SUITE, name).is_some()),
    };
    if is_excused || is_parent || place.is_none() && timed.is_none() {
        return None;
    }

    let failure = Failure::new(timed.unwrap_or(test));
    if error.iter().all(|line| line.trim_start() == "'test failed'") {
        let first = place.and_then(|_| at.earlier_with(&FAILURE, test)).unwrap_or(at);
        if let errors @ [_, ..] = &errors_of_process(first)[..] {
            return Some(failure.message(errors.iter().copied()));
        }
    }
    let failure = with_error(failure, error);
    Some(if own_frames(error).next().is_none() { failure.place(place) } else { failure })
}

/// Node reports a whole file whose process has crashed, below the output of that process.
fn errors_of_process<'a>(at: Position<'a, '_>) -> Vec<&'a str> {
    if !at.previous().starts_with("Node.js v") {
        return Vec::new();
    }
    let output = at.above().iter().rev().take_while(|line| !starts_with_any(line.trim_start(), &MARKS));
    output.copied().filter(|line| line.contains("Error")).collect()
}

/// Whether `line` says where the next test of the summary is.
pub(super) fn is_place(line: &str) -> bool {
    line.starts_with("test at ")
}

/// Whether these lines are of `spec`. Mocha has the same mark for a test that passes.
pub(super) fn is_of_spec(lines: &[&str]) -> bool {
    let is_failure = |line: &str| line.strip_prefix(FAILED).and_then(without_time).is_some();
    lines.iter().any(|line| starts_with_any(line, &[HEADING, "ℹ tests "]) || is_failure(line))
}

/// The name of a test or a suite with any result. `line` has no indentation.
pub(super) fn ended_name(line: &str) -> Option<&str> {
    let test = MARKS.iter().find_map(|mark| line.strip_prefix(mark))?;
    let timed = without_time(test.find("ms) # ").map_or(test, |time| &test[..time + "ms)".len()]));
    // A test that was cancelled before it began has no time.
    timed.or((line.starts_with(FAILED) && test != "failing tests:").then_some(test))
}

fn without_time(test: &str) -> Option<&str> {
    let (name, time) = test.strip_suffix("ms)")?.rsplit_once(" (")?;
    time.parse::<f64>().is_ok().then_some(name)
}

/// `error` has a message, perhaps an excerpt of the source, and a stack.
pub(super) fn with_error<'a>(failure: Failure<'a>, error: &'a [&'a str]) -> Failure<'a> {
    let message = until(error, |line| is_frame(line) || is_source(line));
    failure.message(message.iter().copied()).stack(own_frames(error))
}

fn own_frames<'a>(error: &'a [&'a str]) -> impl Iterator<Item = &'a str> {
    let frames = error.iter().filter(|line| is_frame(line) && is_own_frame(line));
    // The properties of the error follow its last frame.
    frames.map(|frame| frame.trim_end_matches(" {"))
}

fn is_frame(line: &str) -> bool {
    line.starts_with(' ') && starts_with_any(line.trim_start(), &["at ", "❯ "])
}

pub(super) fn is_own_frame(frame: &str) -> bool {
    let column = frame.trim_end_matches([')', ' ', '{']).rsplit(':').next();
    column.is_some_and(is_number) && !frame.contains("node_modules/") && !frame.contains("node:")
}

/// `> 3 | expect(a).toBe(b)`
fn is_source(line: &str) -> bool {
    line.split_once('|').is_some_and(|(number, _)| is_number(number.trim_matches([' ', '>'])))
}

/// Whether `line` may be the result of a test that has failed only by its subtests. The totals count those, too.
pub(super) fn may_be_failed_parent(at: Position<'_, '_>) -> bool {
    let line = at.line().trim_start();
    // Older releases end a parent with its heading.
    let name = line.strip_prefix(FAILED).or(line.strip_prefix(HEADING)).and_then(without_time);
    name.is_some_and(|name| at.earlier_with(&SUITE, name).is_some() || blames_subtests(at.next()))
}

fn blames_subtests(error: &str) -> bool {
    error.ends_with(" subtest failed'") || error.ends_with(" subtests failed'")
}
