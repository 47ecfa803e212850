//! Reads the failures of Jest, Vitest, Mocha and Playwright.

use super::failure::Failure;
use super::landmarks::Landmark;
use super::node::with_error;
use super::position::{Position, indentation, is_number, numbered, starts_with_any, until};
use super::summary::mocha_passed;

static JEST_FILE: Landmark =
    Landmark::Any(|line| starts_with_any(without_padding(line), &["FAIL ", "PASS "]));
static VITEST_FILE: Landmark = Landmark::Any(|line| line.starts_with(" ❯ "));
static VITEST_SUMMARY: Landmark = Landmark::Any(|line| line.starts_with(" Test Files "));
static MOCHA_PASS: Landmark =
    Landmark::Any(|line| indentation(line) >= 4 && starts_with_any(line.trim_start(), &["✔ ", "✓ "]));
static MOCHA_SUMMARY: Landmark = Landmark::Any(|line| mocha_passed(line).is_some());
static MOCHA_FAILING: Landmark =
    Landmark::Any(|line| line.trim_start().strip_suffix(" failing").is_some_and(is_number));
static INDENTATION: Landmark = Landmark::Keyed(|line| Some(&line[..indentation(line)]));
static UNINDENTED: Landmark = Landmark::Any(|line| !line.starts_with("    "));

/// With colours, the first word has a space on either side.
fn without_padding(line: &str) -> &str {
    line.trim_prefix(' ')
}

/// `  ● pool › gets`, below `FAIL pool.test.js`.
pub(super) fn jest<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    // Warnings have a second space.
    let title =
        at.line().strip_prefix("  ● ").filter(|title| *title != "Console" && !title.starts_with(' '))?;
    let header = without_padding(at.earlier(&JEST_FILE)?.line());
    let file = header.strip_prefix("FAIL ")?.trim_start().split(" (").next()?;

    let name = if title == "Test suite failed to run" { file } else { title };
    let label = if title.contains(" › ") { title } else { file };
    Some(with_error(Failure::new(name).label(label), at.nested()))
}

/// ` FAIL  pool.test.js > pool > gets`. Tests with the same error are listed together above it.
pub(super) fn vitest<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    const PREFIX: &str = " FAIL  ";
    static OTHER: Landmark = Landmark::Any(|line| !line.starts_with(PREFIX));

    let test = at.line().strip_prefix(PREFIX)?;
    at.earlier(&OTHER).filter(|rule| rule.line().starts_with('⎯'))?;
    // A file that cannot be loaded is `pool.test.js [ pool.test.js ]`.
    let name = test.rsplit_once(" [ ").filter(|_| !test.contains(" > ")).map_or(test, |(file, _)| file);

    let others = until(at.below(), |line| !line.starts_with(PREFIX)).len();
    let error = until(&at.below()[others..], |line| line.starts_with('⎯'));
    Some(with_error(Failure::new(name).label(test), error))
}

/// `   × pool > gets 22ms`, below ` ❯ pool.test.js (5 tests | 1 failed) 65ms`.
pub(super) fn vitest_progress<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let test = at.line().strip_prefix("   × ")?;
    let header = at.earlier(&VITEST_FILE).filter(|file| file.is_near(at))?.line().strip_prefix(" ❯ ")?;
    let (file, _) = header.split_once(" (").filter(|(_, counts)| counts.contains(" failed"))?;
    if at.later(&VITEST_SUMMARY).is_some() {
        return None;
    }

    let test = test.split(" (retry x").next()?;
    let timed = test.strip_suffix("ms").and_then(|rest| rest.rsplit_once(' '));
    let test = timed.filter(|(_, time)| is_number(time)).map_or(test, |(test, _)| test);
    let message = at.nested().iter().filter_map(|line| line.trim_start().strip_prefix("→ "));
    Some(Failure::new(format!("{file} > {test}")).message(message).of_progress())
}

/// `  1) pool`, with a line for each inner suite and for the test. The last title ends with a colon.
///
/// The name has spaces between the titles, as `--grep` expects.
pub(super) fn mocha<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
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
    at.earlier(&MOCHA_FAILING)?;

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
pub(super) fn mocha_progress<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let test = numbered(at.line())?;
    let mut depth = indentation(at.line());
    let mut passes = [at.earlier(&MOCHA_PASS), at.later(&MOCHA_PASS)].into_iter().flatten();
    if depth < 4 || !passes.any(|pass| pass.is_near(at)) {
        return None;
    }
    if at.later(&MOCHA_SUMMARY).is_some() {
        return None;
    }

    let mut titles = vec![test];
    let mut suite = at;
    while depth > 2 {
        depth -= 2;
        suite = suite.earlier_with(&INDENTATION, &" ".repeat(depth))?;
        titles.insert(0, suite.line().trim_start());
    }
    Some(Failure::new(titles.join(" ")).label(test).of_progress())
}

/// `  1) pool.spec.js:2:1 › gets ────`
pub(super) fn playwright<'a>(at: Position<'a, '_>) -> Option<Failure<'a>> {
    let title = mocha_entry(at.line()).filter(|title| title.contains(" › "))?;
    let has_place = |part: &str| part.rsplit(':').take(2).all(is_number) && part.contains(':');
    title.split(" › ").find(|part| has_place(part))?;
    Some(with_error(Failure::new(without_rule(title)).label(title), at.nested()))
}

/// A test in the list below `  1 flaky`.
pub(super) fn playwright_retry(at: Position<'_, '_>) -> Option<String> {
    let title = at.line().strip_prefix("    ").filter(|title| title.contains(" › "))?;
    let heading = at.earlier(&UNINDENTED)?.line();
    heading.trim_start().strip_suffix(" flaky").is_some_and(is_number).then(|| without_rule(title).to_owned())
}

fn without_rule(title: &str) -> &str {
    title.trim_end_matches(['─', ' '])
}
