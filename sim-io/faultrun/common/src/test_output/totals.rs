//! Reads from the output of a test runner how many tests it has run, and how many it has skipped. A failed test has run.
//!
//! Only the exact forms of known runners count, so that a plain program is never taken for an empty suite.

use serde::{Deserialize, Serialize};
use sim_process::without_colours;

use super::counts::{after, before, words};

/// What a test runner reports when it succeeds.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TestTotals {
    /// The number of tests that have run.
    pub ran: u64,
    /// The number of tests that were skipped.
    pub skipped: u64,
}

/// Reads the line at a place in the output.
type Reader = fn(&Output<'_>, usize) -> Option<TestTotals>;

const READERS: [Reader; 8] =
    [empty_suite, pytest, unittest, tap, ctest, single_count, outcomes, all_and_skipped];

const NONE: TestTotals = TestTotals { ran: 0, skipped: 0 };

/// Lines that are not empty, and the facts about all of them that readers need.
struct Output<'a> {
    lines: Vec<&'a str>,
    has_tap_plan: bool,
    has_tap_subtests: bool,
    has_verbose_pass: bool,
}

/// The sums over all runners in the output. `None` if it shows no runner.
pub(crate) fn of_output(lines: &[impl AsRef<str>]) -> Option<TestTotals> {
    let plain: Vec<_> = lines.iter().map(|line| without_colours(line.as_ref())).collect();
    let lines: Vec<&str> = plain.iter().map(|line| line.trim()).filter(|line| !line.is_empty()).collect();
    let output = Output {
        has_tap_plan: lines.iter().any(|line| tap_plan(line).is_some()),
        has_tap_subtests: lines.iter().any(|line| line.starts_with("# Subtest")),
        has_verbose_pass: lines.iter().any(|line| line.ends_with(" ... ok")),
        lines,
    };

    let totals = (0..output.lines.len()).filter_map(|at| READERS.iter().find_map(|read| read(&output, at)));
    totals.chain(go(&output.lines)).reduce(sum)
}

fn sum(first: TestTotals, second: TestTotals) -> TestTotals {
    TestTotals {
        ran: first.ran.saturating_add(second.ran),
        skipped: first.skipped.saturating_add(second.skipped),
    }
}

fn one_test(is_skipped: bool) -> TestTotals {
    TestTotals { ran: (!is_skipped).into(), skipped: is_skipped.into() }
}

fn empty_suite(output: &Output<'_>, at: usize) -> Option<TestTotals> {
    const SENTENCES: [&str; 7] = [
        "no tests ran in ",             // pytest
        "No tests found, exiting",      // Jest
        "No test files found, exiting", // Vitest
        "No tests executed!",           // PHPUnit
        "No tests were found!!!",       // CTest
        "[INFO] No tests to run.",      // Maven
        "[INFO] Tests are skipped.",    // Maven
    ];
    let line = output.lines[at].trim_start_matches(['=', ' ']);
    SENTENCES.iter().any(|sentence| line.starts_with(sentence)).then_some(NONE)
}

/// `== 1 passed, 2 skipped in 0.12s ==`
fn pytest(output: &Output<'_>, at: usize) -> Option<TestTotals> {
    const RAN: [&str; 4] = ["passed", "failed", "xfailed", "xpassed"];
    const NOT_RUN: [&str; 3] = ["skipped", "deselected", "collected"];
    const OTHERS: [&str; 4] = ["warning", "warnings", "test", "tests"];

    let (counts, time) = output.lines[at].trim_matches(['=', ' ']).split_once(" in ")?;
    time.split(' ').next()?.strip_suffix('s')?.parse::<f64>().ok()?;

    let words = words(counts);
    let is_known =
        |word: &&str| word.parse::<u64>().is_ok() || NOT_RUN.contains(word) || OTHERS.contains(word);
    let has_run_none = words.iter().all(is_known) && words.iter().any(|word| NOT_RUN.contains(word));
    let ran = before(counts, &RAN).or(has_run_none.then_some(0))?;
    let totals = TestTotals { ran, skipped: before(counts, &["skipped"]).unwrap_or(0) };
    counts.starts_with(|letter: char| letter.is_ascii_digit()).then_some(totals)
}

/// `Ran 3 tests in 0.001s`, and then `OK (skipped=2)`.
fn unittest(output: &Output<'_>, at: usize) -> Option<TestTotals> {
    let all = before(output.lines[at].strip_prefix("Ran ")?, &["test", "tests"])?;
    let verdict = output
        .lines
        .get(at + 1)
        .filter(|line| ["OK", "NO TESTS", "FAILED ("].iter().any(|it| line.starts_with(it)))?;
    let skipped = after(verdict, "skipped").unwrap_or(0);

    // A skipped class or subtest counts as skipped, but not as a test. The marks above the rule show whether another has passed.
    let marks = at.checked_sub(2).map_or("", |place| output.lines[place]);
    let has_dot = marks.contains('.') && marks.chars().all(|mark| ".sx".contains(mark));
    let has_pass = all > 0 && (has_dot || output.has_verbose_pass);
    Some(TestTotals { ran: all.saturating_sub(skipped).max(has_pass.into()), skipped })
}

fn tap_plan(line: &str) -> Option<u64> {
    line.strip_prefix("1..")?.split(' ').next()?.parse().ok()
}

/// `ok 7 - gets # SKIP`, of Node, Bats and others.
fn tap(output: &Output<'_>, at: usize) -> Option<TestTotals> {
    /// Node gives the type of a result within so many lines.
    const REPORT_LINES: usize = 4;

    let line = output.lines[at];
    if tap_plan(line) == Some(0) {
        return Some(NONE);
    }
    let result = line.trim_prefix("not ");
    result.strip_prefix("ok ").filter(|_| output.has_tap_plan)?.split(' ').next()?.parse::<u64>().ok()?;

    let is_skipped = ["# skip", "# todo"].iter().any(|directive| line.to_lowercase().contains(directive));
    let follows_subtests = output.has_tap_subtests && at > 0 && tap_plan(output.lines[at - 1]).is_some();
    let is_suite = output.lines[at..].iter().take(REPORT_LINES).any(|line| *line == "type: 'suite'");
    Some(if (follows_subtests || is_suite) && !is_skipped { NONE } else { one_test(is_skipped) })
}

/// The name of a test, and whether it was skipped.
fn go_result(line: &str) -> Option<(&str, bool)> {
    let (outcome, rest) = line.strip_prefix("--- ")?.split_once(": ")?;
    let (name, _) = rest.split_once(" (")?;
    ["PASS", "FAIL", "SKIP"].contains(&outcome).then_some((name, outcome == "SKIP"))
}

/// `ok  \tpool\t(cached)`: Go has only repeated the output of an earlier run.
pub(super) fn is_cached_package(line: &str) -> bool {
    line.starts_with("ok  \t") && line.contains("\t(cached)")
}

/// The totals of each executable of Go. Without `-v`, Go only tells whether a package has tests.
fn go(lines: &[&str]) -> Vec<TestTotals> {
    const NO_TESTS: &str = "testing: warning: no tests to run";

    let is_package = |line: &str| line.starts_with("ok  \t") || line.ends_with("\t[no test files]");
    // Other programs print `PASS`, too.
    let is_go = lines.iter().any(|line| *line == NO_TESTS || go_result(line).is_some() || is_package(line));
    let is_last_line = |at: usize| {
        let next = lines[at + 1..].iter().find(|line| !line.starts_with("coverage: "));
        is_go && !next.is_some_and(|line| line.starts_with("ok  \t"))
    };

    let mut executables = Vec::new();
    let mut current: Option<TestTotals> = None;
    for (at, &line) in lines.iter().enumerate() {
        if let Some((name, is_skipped)) = go_result(line) {
            let next = lines.get(at + 1).and_then(|line| go_result(line));
            let has_subtests = next.is_some_and(|(next, _)| next.starts_with(&format!("{name}/")));
            let test = if has_subtests { NONE } else { one_test(is_skipped) };
            current = Some(sum(current.unwrap_or(NONE), test));
        } else if line == NO_TESTS {
            current.get_or_insert(NONE);
        } else if is_package(line) || line == "PASS" && is_last_line(at) {
            let has_run_none = is_cached_package(line)
                || line.ends_with("[no tests to run]")
                || line.ends_with("[no test files]");
            let totals = current.take().unwrap_or(one_test(false));
            executables.push(if has_run_none { NONE } else { totals });
        }
    }
    executables.extend(current);
    executables
}

/// `100% tests passed, 0 tests failed out of 3`. That includes the skipped tests, but not the disabled ones.
fn ctest(output: &Output<'_>, at: usize) -> Option<TestTotals> {
    let is_summary = |line: &str| line.starts_with("100% tests passed");
    let all = after(Some(output.lines[at]).filter(|line| is_summary(line))?, "of")?;

    let following = output.lines[at + 1..].iter().take_while(|line| !is_summary(line));
    let not_run = following.skip_while(|line| **line != "The following tests did not run:");
    let count = |outcome| not_run.clone().filter(|line| line.contains(outcome)).count() as u64;
    let skipped = count(" (Skipped)");
    Some(TestTotals { ran: all.saturating_sub(skipped), skipped: skipped + count(" (Disabled)") })
}

/// Lines with one number.
fn single_count(output: &Output<'_>, at: usize) -> Option<TestTotals> {
    let line = output.lines[at];
    let (count, is_skipped) = match (line.chars().next()?, &words(line)[..]) {
        // Node
        ('ℹ', [.., "pass" | "fail" | "cancelled", count]) => (*count, false),
        ('ℹ', [.., "skipped", count]) => (*count, true),
        // JUnit 5, GoogleTest
        ('[', [count, "tests", "successful" | "failed"] | ["PASSED", count, "test" | "tests"]) => {
            (*count, false)
        }
        ('[', [count, "tests", "skipped" | "aborted"] | ["SKIPPED", count, "test" | "tests", ..]) => {
            (*count, true)
        }
        // JUnit 4, PHPUnit
        (_, ["OK", count, "test" | "tests", ..]) if line.starts_with("OK (") => (*count, false),
        // Mocha
        (_, [count, "passing", _]) if line.ends_with(')') => (*count, false),
        (_, [count, "failing"])
            if output.lines[at.saturating_sub(2)..at].iter().any(|it| it.contains(" passing (")) =>
        {
            (*count, false)
        }
        (_, [count, "pending"]) if at > 0 && output.lines[at - 1].contains(" passing (") => (*count, true),
        _ => return None,
    };
    let count = count.parse().ok()?;
    Some(if is_skipped { TestTotals { skipped: count, ..NONE } } else { TestTotals { ran: count, ..NONE } })
}

/// Lines with the numbers of passed and of skipped tests.
fn outcomes(output: &Output<'_>, at: usize) -> Option<TestTotals> {
    let line = output.lines[at];
    let is_dotnet = line.contains("! ") && line.contains("- Failed:");
    if is_dotnet {
        let ran = after(line, "Passed")?.saturating_add(after(line, "Failed")?);
        return Some(TestTotals { ran, skipped: after(line, "Skipped")? });
    }

    let is_rust =
        line.starts_with("test result: ") || line.starts_with("Summary [") && line.contains(" run: ");
    let is_jest = line.starts_with("Tests: ") && line.ends_with(" total");
    let is_vitest = line.starts_with("Tests  ") && line.ends_with(')');
    if !(is_rust || is_jest || is_vitest) {
        return None;
    }
    let ran = before(line, &["passed", "failed", "measured"]);
    let skipped = before(line, &["skipped", "ignored", "todo"]);
    ran.or(skipped).map(|_| TestTotals { ran: ran.unwrap_or(0), skipped: skipped.unwrap_or(0) })
}

/// Lines whose total includes the skipped tests.
fn all_and_skipped(output: &Output<'_>, at: usize) -> Option<TestTotals> {
    let line = output.lines[at];
    let (all, skipped) = match words(line)[..] {
        // Maven
        [.., "Tests", "run", _, "Failures", _, "Errors", _, "Skipped", _]
        | [.., "Tests", "run", _, "Failures", _, "Errors", _, "Skipped", _, "Flakes", _] => {
            (after(line, "run")?, after(line, "Skipped"))
        }
        // JUnit 4
        ["Tests", "run", all, "Failures", _] => (all.parse().ok()?, None),
        // PHPUnit
        ["Tests", _, "Assertions", ..] => (after(line, "Tests")?, after(line, "Skipped")),
        // RSpec, ExUnit, Minitest
        [all, "example" | "examples" | "test" | "tests", _, "failure" | "failures", ..]
        | [all, "runs", _, "assertions", ..] => {
            (all.parse().ok()?, before(line, &["pending", "skipped", "excluded", "skips"]))
        }
        _ => return None,
    };
    let skipped = skipped.unwrap_or(0);
    Some(TestTotals { ran: all.saturating_sub(skipped), skipped })
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    /// Output, with the tests that ran and those that were skipped.
    const SAMPLES: &[(&str, u64, u64)] = &[
        ("=== 2 skipped, 1 warning in 0.01s ===", 0, 2),
        ("\x1b[32m1 passed\x1b[0m, 2 skipped in 61.20s (0:01:01)", 1, 2),
        ("3 tests collected in 0.01s", 0, 0),
        ("== no tests ran in 0.01s ==", 0, 0),
        ("ss|-----|Ran 2 tests in 0.000s||OK (skipped=2)", 0, 2),
        ("s.|-----|Ran 1 test in 0.000s||OK (skipped=1)", 1, 1),
        ("Ran 0 tests in 0.000s|OK", 0, 0),
        ("1..2|ok 1 a|ok 2 b # skip no database", 1, 1),
        ("# Subtest: all|  ok 1 - a # SKIP|  1..1|ok 1 - all|1..1", 0, 1),
        ("1..0 # SKIP no database", 0, 0),
        ("ℹ tests 2|ℹ pass 0|ℹ skipped 2", 0, 2),
        ("--- PASS: TestA (0s)|  --- SKIP: TestA/b (0s)|PASS|ok  \tpool\t0.1s", 0, 1),
        ("?   \tcmd\t[no test files]|ok  \tpool\t0.1s", 1, 0),
        ("testing: warning: no tests to run|PASS", 0, 0),
        ("testing: warning: no tests to run|PASS|PASS", 1, 0),
        ("--- PASS: TestA (0s)|PASS|--- PASS: TestA (0s)|--- SKIP: TestB (0s)|PASS|ok  \tpool\t0.1s", 2, 1),
        ("ok  \tpool\t(cached)|ok  \tcmd\t(cached)\tcoverage: 50.0% of statements", 0, 0),
        ("--- PASS: TestA (0s)|PASS|coverage: 50.0% of statements|ok  \tpool\t(cached)", 0, 0),
        ("--- PASS: TestA (0s)|PASS|ok  \tpool\t(cached)|--- PASS: TestB (0s)|PASS|ok  \tcmd\t0.1s", 1, 0),
        ("100% tests passed, 0 tests failed out of 2", 2, 0),
        (
            "100% tests passed out of 3|The following tests did not run:|\t9 - a (Skipped)|\t10 - b (Disabled)",
            2,
            2,
        ),
        ("test result: ok. 3 passed; 0 failed; 1 ignored|test result: ok. 2 passed; 0 failed", 5, 1),
        ("[WARNING] Tests run: 1, Failures: 0, Errors: 0, Skipped: 0, Flakes: 1", 1, 0),
        ("test result: ok. 0 passed; 0 failed; 2 ignored; 0 measured; finished in 0.00s", 0, 2),
        ("test result: ok. 3 passed; 0 failed|running 0 tests|test result: ok. 0 passed; 0 failed", 3, 0),
        ("Summary [ 0.1s] 2 tests run: 2 passed, 1 skipped", 2, 1),
        ("1 failed, 1 passed, 1 skipped in 0.02s", 2, 1),
        ("Ran 3 tests in 0.000s|FAILED (failures=4, skipped=1)", 2, 1),
        ("1..2|ok 1 a|not ok 2 b", 2, 0),
        ("test result: FAILED. 1 passed; 1 failed; 1 ignored", 2, 1),
        ("  1 passing (1ms)|  1 pending|  1 failing", 2, 1),
        ("Tests run: 2,  Failures: 1", 2, 0),
        ("3 examples, 1 failure, 1 pending", 2, 1),
        ("OK (0 tests)", 0, 0),
        ("[  1 tests skipped ]|[  1 tests aborted ]|[  0 tests successful ]", 0, 2),
        ("[WARNING] Tests run: 2, Failures: 0, Errors: 0, Skipped: 2", 0, 2),
        ("Tests:       2 skipped, 2 total", 0, 2),
        ("  Tests  2 passed (2)", 2, 0),
        ("  0 passing (1ms)|  2 pending", 0, 2),
        ("3 examples, 0 failures, 2 pending", 1, 2),
        ("2 runs, 0 assertions, 0 failures, 0 errors, 2 skips", 0, 2),
        ("Tests: 2, Assertions: 0, Skipped: 2.", 0, 2),
        ("[  PASSED  ] 0 tests.|[  SKIPPED ] 1 test, listed below:", 0, 1),
        ("Skipped! - Failed: 0, Passed: 0, Skipped: 2, Total: 2", 0, 2),
    ];

    fn totals(output: &str) -> Option<TestTotals> {
        of_output(&Vec::from_iter(output.split('|')))
    }

    #[test]
    fn the_totals_of_each_runner_are_read() {
        for &(output, ran, skipped) in SAMPLES {
            assert_eq!(totals(output), Some(TestTotals { ran, skipped }), "{output}");
        }
    }

    #[test]
    fn a_plain_program_has_no_totals() {
        for output in ["", "OK|PASS|ok 1", "3 copied, 2 skipped in 0.1s", "0 pending", "Ran 0 migrations|OK"]
        {
            assert_eq!(totals(output), None, "{output}");
        }
    }

    #[test]
    fn no_other_output_hides_a_test_that_ran() {
        let mut random = Stream::derive(1, "totals of runners");
        let pieces = SAMPLES.iter().flat_map(|sample| sample.0.split_inclusive([' ', '|']));
        let pieces: Vec<_> = pieces.chain(["18446744073709551615 "]).collect();

        for _ in 0..2_000 {
            let noise: String = (0..random.below(12)).map(|_| *random.pick(&pieces)).collect();
            assert!(
                totals(&format!("{noise}|1 passed in 0.1s")).is_some_and(|totals| totals.ran > 0),
                "{noise}"
            );
        }
    }
}
