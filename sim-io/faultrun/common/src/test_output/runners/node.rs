//! Reads the errors that Node prints, and the reporter `spec` of `node --test`.

use super::failure::Failure;
use super::position::{Position, is_number, starts_with_any, until};

/// `✖ gets (1.5ms)`, above its error. The summary repeats it below its place.
pub(super) fn result<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let test = at.line().trim_start().strip_prefix("✖ ")?;
    let place = Some(at.previous()).filter(|line| line.starts_with("test at "));
    let timed = test.strip_suffix("ms)").and_then(|rest| rest.rsplit_once(" ("));
    let error = at.nested();

    let is_excused = timed.is_none() && test.contains(" # ");
    let is_parent = error
        .first()
        .is_some_and(|line| line.ends_with(" subtest failed'") || line.ends_with(" subtests failed'"));
    let is_in_progress = timed.is_some() && !error.is_empty();
    let is_result = place.is_some() || is_in_progress;
    if is_excused || is_parent || !is_result {
        return None;
    }

    let failure = with_error(Failure::new(timed.map_or(test, |(name, _)| name)), error);
    Some(if own_frame(error).is_none() { failure.place(place) } else { failure })
}

/// `error` has a message, perhaps an excerpt of the source, and a stack.
pub(super) fn with_error<'a>(failure: Failure<'a>, error: &'a [&'a str]) -> Failure<'a> {
    let message = until(error, |line| is_frame(line) || is_source(line));
    failure.message(message.iter().copied()).place(own_frame(error))
}

fn own_frame<'a>(error: &[&'a str]) -> Option<&'a str> {
    let frame = error.iter().find(|line| is_frame(line) && is_own_frame(line))?;
    // The properties of the error follow its last frame.
    Some(frame.trim_end_matches(" {"))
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
