//! Finds every failed test in the output of a test runner, with the lines that say why it has failed.
//!
//! The name of a test is the kind of its failure, so only the exact forms of known runners count. `report` guesses
//! more freely, and would take `FAIL: lost 3 updates` for a name.

const QUOTED_LINES: usize = 6;
/// A failure's report is searched this far.
const REPORT_LINES: usize = 400;
/// A run reports no more.
const MOST_TESTS: usize = 1_000;

#[derive(PartialEq, Debug)]
pub(crate) struct FailedTest<'a> {
    pub(crate) name: String,
    pub(crate) reason: Vec<&'a str>,
}

/// A line with its surroundings.
#[derive(Copy, Clone)]
struct Position<'a> {
    before: &'a [&'a str],
    line: &'a str,
    after: &'a [&'a str],
}

type Reader = fn(Position<'_>) -> Option<FailedTest<'_>>;

const READERS: [Reader; 8] = [pytest, unittest, tap, node, junit4, junit5, go, libtest];

pub(crate) fn failed_tests<'a>(lines: &'a [&'a str]) -> Vec<FailedTest<'a>> {
    let read = |(at, line): (usize, &&'a str)| {
        let after = &lines[at + 1..lines.len().min(at + REPORT_LINES)];
        READERS.iter().find_map(|read| read(Position { before: &lines[..at], line, after }))
    };
    let mut tests: Vec<FailedTest<'_>> = Vec::new();
    for test in lines.iter().enumerate().filter_map(read).take(MOST_TESTS) {
        if tests.iter().all(|other| other.name != test.name) {
            tests.push(test);
        }
    }
    tests
}

/// Whether the runner's totals show that it has run only the `failed` tests.
pub(crate) fn have_all_failed(lines: &[&str], failed: usize) -> bool {
    let of_pytest = [" failed in ", " error in ", " errors in "].map(|end| format!("{failed}{end}"));
    let totals = [
        &format!("Ran {failed} test"),
        &format!("Tests run: {failed},"),
        "0 tests successful",
        "test result: FAILED. 0 passed",
    ];
    let is_total = |line: &str| {
        totals.into_iter().chain(of_pytest.iter().map(String::as_str)).any(|it| line.starts_with(it))
    };
    let is_tap = lines.iter().any(|line| line.starts_with("TAP version"));
    lines.iter().any(|line| is_total(line.trim_start_matches(['=', '[', ' '])))
        || is_tap && !lines.iter().any(|line| plain(line).starts_with("ok "))
}

/// The error with which Go has ended a program outside a test, and its goroutines.
pub(crate) fn go_dump<'a>(lines: &'a [&'a str]) -> Option<&'a [&'a str]> {
    let is_error = |line: &&str| {
        line.starts_with("fatal error: ") || line.starts_with("panic: ") && !line.contains("[recovered")
    };
    let dump = &lines[lines.iter().rposition(is_error)?..];
    dump.iter().any(|line| line.starts_with("goroutine ")).then(|| &dump[..dump.len().min(REPORT_LINES)])
}

fn failed<'a>(name: impl Into<String>, reason: impl Iterator<Item = &'a &'a str>) -> Option<FailedTest<'a>> {
    let reason = reason.map(|line| plain(line).trim()).take(QUOTED_LINES).collect();
    Some(FailedTest { name: name.into(), reason }).filter(|test| !test.name.is_empty())
}

/// The lines after the last one that `is_title`.
fn section<'a>(lines: &'a [&'a str], is_title: impl Fn(&str) -> bool) -> &'a [&'a str] {
    lines.iter().rposition(|line| is_title(line)).map_or(&[], |at| &lines[at + 1..])
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// The lines that are indented below this one.
fn nested<'a>(at: Position<'a>) -> &'a [&'a str] {
    &at.after[..at.after.iter().take_while(|line| indentation(line) > indentation(at.line)).count()]
}

/// `FAILED test_pool.py::Pool::test_get - assert 1 == 2`
fn pytest(at: Position<'_>) -> Option<FailedTest<'_>> {
    let rest = at.line.strip_prefix("FAILED ").or(at.line.strip_prefix("ERROR "))?;
    let (name, message) = rest.split_once(" - ").unwrap_or((rest, ""));
    let title = format!(" {} _", name.split_once(".py::")?.1.replace("::", "."));
    let is_title = |line: &str| line.starts_with('_') && !line.starts_with("_ _");
    let report = section(at.before, |line| is_title(line) && line.contains(&title));
    let report = report.iter().take_while(|line| !is_title(line) && !line.starts_with(['=', '-']));
    let place = report.clone().filter(|line| !line.starts_with([' ', 'E']) && line.contains(".py:")).last();
    let errors = report.filter(|line| line.starts_with("E ") || line.starts_with("> "));
    let mut test = failed(name, place.into_iter().chain(errors))?;
    test.reason.extend((test.reason.is_empty() && !message.is_empty()).then_some(message));
    Some(test)
}

/// `FAIL: test_get (pool.Pool.test_get)`, below a rule.
fn unittest(at: Position<'_>) -> Option<FailedTest<'_>> {
    let name = at.line.strip_prefix("FAIL: ").or(at.line.strip_prefix("ERROR: "))?;
    at.before.last().filter(|rule| rule.starts_with("=====") && name.contains(" ("))?;
    let is_rule = |line: &&str| line.starts_with("=====") || line.starts_with("-----");
    let trace = at.after.split(is_rule).nth(1).unwrap_or_default();
    let frame = trace.iter().rposition(|line| line.starts_with("  File ")).unwrap_or(0);
    // The parameters of a subtest follow.
    failed(name.split_inclusive(')').next()?, trace[frame..].iter())
}

/// Node quotes the TAP of a test file as comments.
fn plain(line: &str) -> &str {
    line.trim_start_matches([' ', '#'])
}

/// `not ok 7 - gets`
fn tap(at: Position<'_>) -> Option<FailedTest<'_>> {
    let rest = plain(at.line).strip_prefix("not ok ")?;
    let (number, name) = rest.split_once(' ').unwrap_or((rest, rest));
    number.parse::<u32>().ok().filter(|_| !name.contains("# TODO"))?;
    let is_end =
        |line: &&str| ["...", "ok ", "not ok ", "stack:", "1.."].iter().any(|it| plain(line).starts_with(it));
    let report = at.after.split(is_end).next()?;
    let has = |text| report.iter().any(|line| line.contains(text));
    let of_file = at.before.iter().rev().take_while(|line| line.starts_with('#'));
    if has("'subtestsFailed'")
        || has("exitCode:") && of_file.clone().any(|line| plain(line).starts_with("not ok "))
    {
        return None;
    }
    if has("exitCode:") && of_file.clone().any(|line| line.contains("Error")) {
        return failed(name.trim_start_matches("- "), of_file.filter(|line| line.contains("Error")));
    }
    let routine = ["---", "duration_ms:", "type:", "failureType:", "error: |", "code:", "name:", "operator:"];
    let reason = report.iter().filter(|line| !routine.iter().any(|it| plain(line).starts_with(it)));
    failed(name.trim_start_matches("- "), reason)
}

/// `✖ gets (1.5ms)`, below its place in the summary of Node's reporter `spec`.
fn node(at: Position<'_>) -> Option<FailedTest<'_>> {
    let name = at.line.strip_prefix("✖ ")?;
    let place = at.before.last().filter(|line| line.starts_with("test at "))?;
    let message = nested(at).iter().take_while(|line| !line.trim_start().starts_with("at "));
    let name = name.rsplit_once(" (").filter(|_| name.ends_with("ms)")).map_or(name, |(name, _)| name);
    failed(name, [place].into_iter().chain(message))
}

/// `1) gets(com.example.PoolTest)`
fn junit4(at: Position<'_>) -> Option<FailedTest<'_>> {
    let (_, name) = at.line.split_once(") ").filter(|(number, _)| number.parse::<u32>().is_ok())?;
    let (method, class) = name.strip_suffix(')')?.rsplit_once('(')?;
    at.after.iter().find(|line| line.starts_with("\tat "))?;
    java(class, method, at.after)
}

/// `MethodSource [className = 'com.example.PoolTest', methodName = 'gets', ..]`
fn junit5(at: Position<'_>) -> Option<FailedTest<'_>> {
    let rest = at.line.trim_start().strip_prefix("MethodSource [className = '")?;
    let (class, rest) = rest.split_once("', methodName = '")?;
    java(class, rest.split('\'').next()?, at.after)
}

fn java<'a>(class: &str, method: &str, trace: &'a [&'a str]) -> Option<FailedTest<'a>> {
    let frame = trace.iter().find(|line| line.contains(class) && line.contains(".java:"));
    failed(format!("{class}.{method}"), trace.first().into_iter().chain(frame))
}

/// `--- FAIL: TestGet (0.01s)`. With `-v`, its messages come before.
fn go(at: Position<'_>) -> Option<FailedTest<'_>> {
    let (name, _) = at.line.trim_start().strip_prefix("--- FAIL: ")?.split_once(" (")?;
    if nested(at).iter().any(|line| line.contains("--- FAIL: ")) {
        return None;
    }
    let verbose =
        section(at.before, |line| line.starts_with("=== ") && line.rsplit(' ').next() == Some(name));
    let messages: Vec<_> =
        verbose.iter().take_while(|line| line.starts_with(' ')).chain(nested(at)).collect();
    let panic = at.after.get(nested(at).len()).filter(|line| line.starts_with("panic: "));
    let earlier = messages.len().saturating_sub(QUOTED_LINES);
    failed(name, panic.into_iter().chain(messages.into_iter().skip(earlier)))
}

/// An indented name in the list between `failures:` and the totals.
fn libtest(at: Position<'_>) -> Option<FailedTest<'_>> {
    let name = at.line.strip_prefix("    ")?;
    let is_outside = |line: &&&str| !line.starts_with("    ");
    at.after.iter().find(is_outside).filter(|line| line.starts_with("test result: FAILED"))?;
    let (thread, title) = (format!("thread '{name}' "), format!("---- {name} stdout"));
    let report = match at.before.iter().rposition(|line| line.contains(&thread)) {
        Some(panic) => &at.before[panic..],
        None => section(at.before, |line| line.starts_with(&title)),
    };
    let ends = ["---- ", "failures:", "note: run with", "stack backtrace:", "test "];
    failed(name, report.iter().take_while(|line| !ends.iter().any(|end| line.starts_with(end))))
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    /// Output, its failed tests with their reasons, and whether no other test has run.
    const SAMPLES: [(&str, &str, bool); 10] = [
        ("FAIL: lost 3 (of 4)|FAILED to bind|1) stop(all)|not ok at all", "", false),
        ("FAILED t.py::a[1] - assert 0|== 1 failed in 1s ==", "t.py::a[1]: assert 0", true),
        (
            "_ ERROR at setup of a _|E  Gone|==|ERROR t.py::a|1 passed, 1 error in 1s",
            "t.py::a: E  Gone",
            false,
        ),
        ("======|FAIL: a (T.a) (n=1)|------|Gone|------|Ran 1 test in 1s", "a (T.a): Gone", true),
        (
            "TAP version 13|# not ok 7 a|#  actual: 1|# ok 8|not ok 1 - t.js|  exitCode: 1",
            "a: actual: 1",
            false,
        ),
        ("TAP version 13|not ok 1 - a|not ok 2 - b # TODO", "a: ", true),
        ("✖ a (1ms)|test at t.js:6|✖ a (1ms)|  Gone|    at f", "a: test at t.js:6, Gone", false),
        (
            " MethodSource [className = 'T', methodName = 'a']| => Gone|[  0 tests successful ]",
            "T.a: => Gone",
            true,
        ),
        ("=== RUN   TestA|    a_test.go:7: gone|--- FAIL: TestA (0s)", "TestA: a_test.go:7: gone", false),
        ("---- a stdout ----|Gone|failures:|    a|test result: FAILED. 0 passed", "a: Gone", true),
    ];

    #[test]
    fn failed_tests_and_their_reasons_are_found() {
        for (output, expected, is_all) in SAMPLES {
            let lines = Vec::from_iter(output.split('|'));
            let tests = failed_tests(&lines);
            let found = tests.iter().map(|test| format!("{}: {}", test.name, test.reason.join(", ")));
            assert_eq!(
                (&*String::from_iter(found), have_all_failed(&lines, tests.len())),
                (expected, is_all)
            );
        }
    }

    #[test]
    fn any_output_gives_names_and_short_reasons() {
        let mut random = Stream::derive(1, "output of runners");
        let pieces =
            Vec::from_iter(SAMPLES.iter().flat_map(|it| it.0.split_inclusive([' ', '|'])).chain(["é"]));
        for _ in 0..5_000 {
            let sample = random.pick(&SAMPLES).0.split_inclusive([' ', '|']);
            let output: String =
                sample.map(|it| if random.below(6) == 0 { *random.pick(&pieces) } else { it }).collect();
            for test in failed_tests(&Vec::from_iter(output.split('|'))) {
                assert!(!test.name.is_empty() && test.reason.len() <= QUOTED_LINES, "{output}");
            }
        }
    }
}
