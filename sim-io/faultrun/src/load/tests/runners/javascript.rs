//! Reads the failures of Jest, Vitest, Mocha and Playwright.

use super::failure::Failure;
use super::node::with_error;
use super::position::{Position, indentation, is_number, numbered, starts_with_any, until};
use super::summary::mocha_passed;

/// `  ● pool › gets`, below `FAIL pool.test.js`.
pub(super) fn jest(at: Position<'_>) -> Option<Failure<'_>> {
    // Warnings have a second space.
    let title =
        at.line().strip_prefix("  ● ").filter(|title| *title != "Console" && !title.starts_with(' '))?;
    // With colours, the word has a space on either side.
    let mut headers = at.before().iter().rev().map(|line| line.strip_prefix(' ').unwrap_or(line));
    let header = headers.find(|line| starts_with_any(line, &["FAIL ", "PASS "]))?;
    let file = header.strip_prefix("FAIL ")?.trim_start().split(" (").next()?;

    let name = if title == "Test suite failed to run" { file } else { title };
    let label = if title.contains(" › ") { title } else { file };
    Some(with_error(Failure::new(name).label(label), at.nested()))
}

/// ` FAIL  pool.test.js > pool > gets`. Tests with the same error are listed together above it.
pub(super) fn vitest(at: Position<'_>) -> Option<Failure<'_>> {
    const PREFIX: &str = " FAIL  ";

    let test = at.line().strip_prefix(PREFIX)?;
    at.above().iter().rfind(|line| !line.starts_with(PREFIX)).filter(|line| line.starts_with('⎯'))?;
    // A file that cannot be loaded is `pool.test.js [ pool.test.js ]`.
    let name = test.rsplit_once(" [ ").filter(|_| !test.contains(" > ")).map_or(test, |(file, _)| file);

    let others = until(at.below(), |line| !line.starts_with(PREFIX)).len();
    let error = until(&at.below()[others..], |line| line.starts_with('⎯'));
    Some(with_error(Failure::new(name).label(test), error))
}

/// `   × pool > gets 22ms`, below ` ❯ pool.test.js (5 tests | 1 failed) 65ms`.
pub(super) fn vitest_progress(at: Position<'_>) -> Option<Failure<'_>> {
    let test = at.line().strip_prefix("   × ")?;
    let header = at.above().iter().rev().find_map(|line| line.strip_prefix(" ❯ "))?;
    let (file, _) = header.split_once(" (").filter(|(_, counts)| counts.contains(" failed"))?;
    if at.rest().iter().any(|line| line.starts_with(" Test Files ")) {
        return None;
    }

    let test = test.split(" (retry x").next()?;
    let timed = test.strip_suffix("ms").and_then(|rest| rest.rsplit_once(' '));
    let test = timed.filter(|(_, time)| is_number(time)).map_or(test, |(test, _)| test);
    let message = at.nested().iter().filter_map(|line| line.trim_start().strip_prefix("→ "));
    Some(Failure::new(format!("{file} > {test}")).message(message))
}

/// `  1) pool`, with a line for each inner suite and for the test. The last title ends with a colon.
///
/// The name has spaces between the titles, as `--grep` expects.
pub(super) fn mocha(at: Position<'_>) -> Option<Failure<'_>> {
    const MESSAGE_INDENTATION: usize = 5;

    let mut titles = vec![mocha_entry(at.line())?];
    let mut report = at.below();
    while let [title, rest @ ..] = report
        && indentation(title) == MESSAGE_INDENTATION + 2 * titles.len()
    {
        titles.push(title.trim_start());
        report = rest;
    }
    let test = titles.last()?.strip_suffix(':')?;
    report.first().filter(|message| indentation(message) >= MESSAGE_INDENTATION)?;
    at.before()
        .iter()
        .rev()
        .find(|line| line.trim_start().strip_suffix(" failing").is_some_and(is_number))?;

    let name = titles.join(" ");
    let failure = Failure::new(name.strip_suffix(':')?).label(test);
    Some(with_error(failure, until(report, |line| mocha_entry(line).is_some())))
}

fn mocha_entry(line: &str) -> Option<&str> {
    numbered(line).filter(|_| indentation(line) == 2)
}

/// `    1) gets`, below its suites in the reporter `spec`.
///
/// Any program can print a numbered list. So a test must have passed, and the report must be missing.
pub(super) fn mocha_progress(at: Position<'_>) -> Option<Failure<'_>> {
    let test = numbered(at.line())?;
    let mut depth = indentation(at.line());
    let is_pass = |line: &&str| indentation(line) >= 4 && starts_with_any(line.trim_start(), &["✔ ", "✓ "]);
    if depth < 4 || !at.above().iter().chain(at.below()).any(is_pass) {
        return None;
    }
    if at.rest().iter().any(|line| mocha_passed(line).is_some()) {
        return None;
    }

    let mut titles = vec![test];
    let mut earlier = at.before().iter().rev();
    while depth > 2 {
        depth -= 2;
        titles.insert(0, earlier.find(|line| indentation(line) == depth)?.trim_start());
    }
    Some(Failure::new(titles.join(" ")).label(test))
}

/// `  1) pool.spec.js:2:1 › gets ────`
pub(super) fn playwright(at: Position<'_>) -> Option<Failure<'_>> {
    let title = mocha_entry(at.line()).filter(|title| title.contains(" › "))?;
    let has_place = |part: &str| part.rsplit(':').take(2).all(is_number) && part.contains(':');
    title.split(" › ").find(|part| has_place(part))?;
    Some(with_error(Failure::new(without_rule(title)).label(title), at.nested()))
}

/// A test in the list below `  1 flaky`.
pub(super) fn playwright_retry(at: Position<'_>) -> Option<String> {
    let title = at.line().strip_prefix("    ").filter(|title| title.contains(" › "))?;
    let heading = at.above().iter().rfind(|line| !line.starts_with("    "))?;
    heading.trim_start().strip_suffix(" flaky").is_some_and(is_number).then(|| without_rule(title).to_owned())
}

fn without_rule(title: &str) -> &str {
    title.trim_end_matches(['─', ' '])
}
