//! Reads the tests that a runner names although they have not failed. Each has the name that its failure would have.

use sim_world::test_results::NamedResult;

use super::position::{is_number, starts_with_any};
use super::{cpp, namesakes, quotes, rust, tap};

/// Returns the name of a test, and whether a failure of it would have counted.
type Reader = fn(&str) -> Option<(&str, bool)>;

const READERS: [Reader; 8] =
    [tap::passed, go, libtest, rust::nextest_passed, pytest, unittest, cpp::ctest_passed, google_test];

/// The tests that have passed, or were skipped or excused.
pub fn named_results(lines: &[&str]) -> Vec<NamedResult> {
    let read = |line: &str| {
        let whole = READERS.iter().find_map(|read| read(line));
        let (name, is_judged) = whole.or_else(|| marked(line.trim_start()))?;
        Some(NamedResult { name: name.to_owned(), is_partial: whole.is_none(), is_judged })
    };

    let mut results: Vec<NamedResult> = Vec::new();
    let mut distinct_names = namesakes::distinct_names(lines);
    for index in quotes::unquoted(lines) {
        let line = lines[index];
        if let Some(result) = read(line) {
            let name = distinct_names.remove(&index).unwrap_or(result.name);
            results.push(NamedResult { name, ..result });
        } else if line.rsplit(" ... ").next().is_some_and(is_excused_by_unittest)
            && !starts_with_any(line, &["setUp", " "])
            && let Some(last) = results.last_mut()
        {
            last.is_judged = false;
        }
    }
    results
}

/// `--- PASS: TestGet (0.01s)`
fn go(line: &str) -> Option<(&str, bool)> {
    let (outcome, rest) = line.trim_start().strip_prefix("--- ")?.split_once(": ")?;
    ["PASS", "SKIP"].contains(&outcome).then_some((rest.split_once(" (")?.0, outcome == "PASS"))
}

/// `test gets ... ok`
fn libtest(line: &str) -> Option<(&str, bool)> {
    let (test, outcome) = line.strip_prefix("test ")?.split_once(" ... ")?;
    (outcome == "ok" || outcome.starts_with("ignored")).then(|| (rust::without_mode(test), outcome == "ok"))
}

/// `test_pool.py::test_get PASSED [ 50%]`. With xdist and in the summary, the outcome is first.
fn pytest(line: &str) -> Option<(&str, bool)> {
    let line = if line.starts_with("[gw") { line.splitn(3, "] ").last()? } else { line };
    ["PASSED", "SKIPPED", "XFAIL", "XPASS"].into_iter().find_map(|outcome| {
        let (before, after) = line.split_once(outcome)?;
        let test = if before.is_empty() { after.strip_prefix(' ')? } else { before.strip_suffix(' ')? };

        // With `-vv`, the file that defines an inherited test follows.
        let name = test.split(" <- ").next()?;
        name.contains("::").then_some((name, outcome == "PASSED"))
    })
}

/// `test_get (pool.Pool.test_get) ... ok`. A docstring or the output of the test puts the outcome on a later line.
fn unittest(line: &str) -> Option<(&str, bool)> {
    let (name, outcome) = line.split_once(" ... ").unwrap_or((line, ""));
    let (method, class) = name.strip_suffix(')')?.split_once(" (")?;
    let is_test = method.starts_with("test") && !method.contains(' ') && !class.contains(' ');
    is_test.then(|| (name, !is_excused_by_unittest(outcome)))
}

fn is_excused_by_unittest(outcome: &str) -> bool {
    starts_with_any(outcome, &["skipped '", "skipped \"", "expected failure"])
}

/// `[       OK ] Pool.Gets (3 ms)`
fn google_test(line: &str) -> Option<(&str, bool)> {
    let passed = line.strip_prefix("[       OK ] ");
    let name = passed.or(line.strip_prefix("[  SKIPPED ] "))?.split(' ').next()?;
    Some((name, passed.is_some()))
}

/// `✔ gets (1.5ms)`, of Node, Jest, Vitest, Mocha and Playwright.
fn marked(line: &str) -> Option<(&str, bool)> {
    let passed = ["✔ ", "✓ "].iter().find_map(|mark| line.strip_prefix(mark));
    let skipped = || ["﹣ ", "⚠ ", "○ skipped ", "↓ ", "- "].iter().find_map(|mark| line.strip_prefix(mark));
    let test = passed.or_else(skipped)?;

    // Node puts the reason for which it excuses a test after its time.
    let excused = test.find("ms) # ").map(|time| &test[..time + "ms)".len()]);
    let test = excused.unwrap_or(test);
    let is_file = test
        .rsplit_once(" (")
        .and_then(|(_, rest)| rest.split_once(" test"))
        .is_some_and(|it| is_number(it.0));

    let is_time =
        |text: &str| text.ends_with('s') && text.trim_end_matches(['m', 's', ' ']).parse::<f64>().is_ok();
    let timed = test.strip_suffix(')').map_or(test.rsplit_once(' '), |rest| rest.rsplit_once(" ("));
    let name = timed.filter(|(_, time)| is_time(time)).map_or(test, |(name, _)| name);
    (!is_file).then_some((name.rsplit(" › ").next()?, passed.is_some() && excused.is_none()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_passed_test_is_told_from_a_skipped_one() {
        for (name, passed, skipped) in [
            ("a b", "ok 2 - a b", "ok 2 - a b # SKIP no database"),
            ("a b", "    ok 2 a b in 3ms", "not ok 2 a b # TODO"),
            ("TestA/b", "    --- PASS: TestA/b (0.00s)", "    --- SKIP: TestA/b (0.00s)"),
            ("a::b", "test a::b - should panic ... ok", "test a::b ... ignored, slow"),
            ("a::b", "  PASS [   0.025s] (1/5) pool a::b", "  SKIP [   0.000s] pool a::b"),
            ("t.py::a[b c]", "t.py::a[b c] PASSED  [ 50%]", "t.py::a[b c] XFAIL (flaky) [ 50%]"),
            ("t.py::a", "[gw0] [ 50%] PASSED t.py::a", "t.py::a <- base.py SKIPPED (no)"),
            ("test_a (t.T)", "test_a (t.T) ... ok", "test_a (t.T) ... skipped 'no'"),
            ("test_a (t.T)", "test_a (t.T)\nAdds. ... ok", "test_a (t.T)\nAdds. ... skipped 'no'"),
            ("a", "1/2 Test #1: a ....   Passed    0.01 sec", "1/2 Test #1: a ....***Skipped   0.01 sec"),
            ("A.B", "[       OK ] A.B (3 ms)", "[  SKIPPED ] A.B (0 ms)"),
            ("a b", "✔ a b (1.5ms)", "✔ a b (1.5ms) # TODO"),
            ("a b", "✔ a b (1.5ms)", "⚠ a b (1.5ms) # TODO"),
            ("a b", " ✓ v.test.js (1 test) 2ms\n    ✓ a b (2 ms)", "    ○ skipped a b"),
        ] {
            for (output, is_judged) in [(passed, true), (skipped, false)] {
                let results = named_results(&Vec::from_iter(output.lines()));
                let read = Vec::from_iter(results.iter().map(|result| (&*result.name, result.is_judged)));
                assert_eq!(read, [(name, is_judged)], "{output}");
            }
        }
    }
}
