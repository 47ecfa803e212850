//! Reads the failures of PHPUnit.

use super::failure::Failure;
use super::landmarks::Landmark;
use super::position::{Position, is_number, numbered, starts_with_any, until};

static HEADING: Landmark = Landmark::Any(|line| starts_with_any(line, &["There was ", "There were "]));

/// `1) PoolTest::testGets`, below `There was 1 failure:`. Risky and skipped tests have lists of the same form.
pub(super) fn phpunit<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let test = entry(at.line())?;
    let heading = at.earlier(&HEADING)?.line();
    if !["failure:", "failures:", "error:", "errors:"].contains(&heading.splitn(4, ' ').last()?) {
        return None;
    }

    let report =
        until(at.below(), |line| entry(line).is_some() || ["--", "FAILURES!", "ERRORS!"].contains(&line));
    let is_frame = |line: &str| line.rsplit_once(".php:").is_some_and(|(_, number)| is_number(number));
    let frames = report.iter().copied().filter(|line| is_frame(line) && !line.contains("/vendor/"));
    // The values of a data set follow the name.
    let name = test.split(" (").next()?;
    Some(Failure::new(name).message(until(report, is_frame).iter().copied()).stack(frames))
}

fn entry(line: &str) -> Option<&str> {
    numbered(line)
        .filter(|test| !line.starts_with(' ') && test.split(' ').next().is_some_and(|it| it.contains("::")))
}
