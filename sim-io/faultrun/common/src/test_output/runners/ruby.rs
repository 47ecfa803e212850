//! Reads the failures of RSpec and minitest.

use super::failure::Failure;
use super::landmarks::Landmark;
use super::position::{Position, indentation, numbered, starts_with_any, until};

static ENTRY: Landmark = Landmark::Keyed(numbered);

/// `rspec ./pool_spec.rb:4 # Pool gets`, in the list below the reports.
pub(super) fn rspec<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let (location, name) = at.line().strip_prefix("rspec ")?.split_once(" # ")?;
    if !location.contains(".rb") {
        return None;
    }

    let report = at.since(at.earlier_with(&ENTRY, name));
    let report = until(report, |line| indentation(line) <= 2);
    let is_frame = |line: &str| line.trim_start().starts_with("# ");
    let frames = report.iter().copied().filter(|line| is_frame(line) && !is_library(line));

    // The report begins with the source of the expectation.
    let message = match until(report, is_frame) {
        [source, rest @ ..] if source.contains("Failure/Error: ") && !rest.is_empty() => rest,
        all => all,
    };
    let frames = frames.map(|frame| frame.trim_start_matches([' ', '#']));
    Some(Failure::new(name).label(location).message(message.iter().copied()).stack(frames))
}

/// `PoolTest#test_gets [pool_test.rb:4]:`, below `1) Failure:`. Rails omits the number.
pub(super) fn minitest<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let test = at.line().strip_suffix(':').filter(|test| test.contains("#test_"))?;
    if !["Failure:", "Error:"].contains(&without_number(at.previous())) {
        return None;
    }
    let (name, place) = match test.strip_suffix(']').and_then(|rest| rest.rsplit_once(" [")) {
        Some((name, place)) => (name, Some(place)),
        None => (test, None),
    };

    let is_end = |line: &str| {
        ["Failure:", "Error:", "Skipped:"].contains(&without_number(line))
            || line.contains(" assertions, ")
            || starts_with_any(line, &["bin/rails test ", "rails test "])
    };
    let report = until(at.below(), is_end);
    let is_frame = |line: &str| line.starts_with("    ") && line.contains(":in ");
    let frames = report.iter().copied().filter(|line| is_frame(line) && !is_library(line));
    Some(
        Failure::new(name)
            .message(until(report, is_frame).iter().copied())
            .stack(place.into_iter().chain(frames)),
    )
}

/// `PoolTest#test_gets = 0.01 s = F`
pub(super) fn minitest_progress<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let timed = at.line().strip_suffix(" s = F").or(at.line().strip_suffix(" s = E"))?;
    let (name, _) = timed.rsplit_once(" = ").filter(|(name, _)| name.contains("#test_"))?;
    Some(Failure::new(name).of_progress())
}

fn without_number(line: &str) -> &str {
    numbered(line).unwrap_or(line)
}

fn is_library(frame: &str) -> bool {
    ["/gems/", "/lib/ruby/", "<internal:"].iter().any(|part| frame.contains(part))
}
