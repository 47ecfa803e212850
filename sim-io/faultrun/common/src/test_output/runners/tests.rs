//! Holds the readers to the output of runners.
//!
//! A sample begins with `## ` and its command. The lines that begin with `=> ` say what must be read: each test with
//! its reason, and whether no test has passed. The samples are trimmed real output, except those in `written.txt`.

use sim_runtime::rng::Stream;

use super::failure::QUOTED_LINES;
use super::*;
use crate::test_output::has_unread_failures;

const FILES: [&str; 9] = [
    include_str!("samples/cpp.txt"),
    include_str!("samples/go.txt"),
    include_str!("samples/java.txt"),
    include_str!("samples/javascript.txt"),
    include_str!("samples/php.txt"),
    include_str!("samples/python.txt"),
    include_str!("samples/ruby.txt"),
    include_str!("samples/rust.txt"),
    include_str!("samples/written.txt"),
];

struct Sample {
    command: &'static str,
    expected: Vec<&'static str>,
    output: Vec<&'static str>,
}

fn samples() -> Vec<Sample> {
    let sample = |text: &'static str| {
        let (command, rest) = text.split_once('\n').unwrap();
        let (expected, output) = rest.lines().partition(|line| line.starts_with("=> "));
        Sample { command, expected, output }
    };
    FILES.iter().flat_map(|file| file.split("\n## ")).map(sample).collect()
}

fn read(output: &[&str]) -> Vec<String> {
    let tests = failed_tests(output);

    let mut found = Vec::new();
    for test in &tests {
        found.push(format!("=> {}", test.name));
        found.extend(test.reason.iter().map(|line| format!("=>     {line}")));
    }
    if have_all_failed(output, tests.len()) {
        found.push("=> (no test has passed)".to_owned());
    }
    found
}

#[test]
fn failed_tests_and_their_reasons_are_found() {
    for Sample { command, expected, output } in samples() {
        assert_eq!(read(&output), expected, "{command}");
    }
}

#[test]
fn totals_count_no_failure_that_was_repeated_or_quoted() {
    for Sample { command, output, .. } in samples() {
        let counts_failure = own_lines(&output).any(crate::test_output::failed_totals::counts_failure);
        assert!(!counts_failure || has_failed_summary(&output), "{command}");
    }
}

#[test]
fn each_failure_that_a_runner_counts_is_read() {
    for Sample { command, output, .. } in samples().into_iter().filter(|it| !it.command.contains("crash")) {
        assert!(!has_unread_failures(&output) || failed_tests(&output).is_empty(), "{command}");
    }
}

#[test]
fn a_counted_failure_without_a_name_is_unread() {
    for totals in [
        "== @ failed, 1 passed in 0.1s ==",
        "FAILED (errors=@, expected failures=7)",
        "test result: FAILED. 1 passed; @ failed; 0 ignored",
        "     Summary [ 0.1s] 3 tests run: 1 passed, @ timed out",
        "# fail @",
        "Tests:       @ failed, 1 passed, 3 total",
        "     Errors  @ errors",
        "  @ failing",
        "  @ failed",
        "[ERROR] Tests run: 3, Failures: 0, Errors: @, Skipped: 0",
        "[         @ containers failed     ]",
        "33% tests passed, @ tests failed out of 3",
        " @ FAILED TESTS",
        "3 examples, 0 failures, @ errors occurred outside of examples",
        "Tests: 3, Assertions: 3, Failures: @.",
    ] {
        let is_unread = |count| has_unread_failures(&["not ok 1 - a", &totals.replace('@', count)]);
        assert!(!is_unread("1") && is_unread("2"), "{totals}");
    }

    let package = ["--- FAIL: TestA (0s)", "--- FAIL: TestB (0s)", "FAIL\tpool\t0.1s"];
    assert!(!has_unread_failures(&package));
    assert!(has_unread_failures(&[&package[..], &["FAIL\tshop [build failed]"]].concat()));
    assert!(has_unread_failures(&["not ok 1 - a"; MOST_FAILURES + 1]));
}

#[test]
fn each_failed_check_of_a_test_has_a_report() {
    for (output, expected) in [
        ("--- FAIL: TestA (0s)|    a_test.go:3: one|        more|    a_test.go:4: two", 2),
        ("--- FAIL: TestA (0s)|    a_test.go:3: own|    --- FAIL: TestA/b (0s)|        a_test.go:4: two", 2),
        (
            "[ RUN      ] A.B|a.cc:3: Failure|one|a.cc:4: Failure|two|[  FAILED  ] A.B (0 ms)|[  FAILED  ] A.B",
            2,
        ),
        ("FAILED t.py::a - assert 0|ERROR t.py::a - OSError|SUBFAILED[x - y] (i=1) t.py::a - assert 0", 3),
        (
            "= FAILURES =|_ a (<subtest>) _|E x|t.py:1: A|_ a (<subtest>) _|E x|t.py:2: A|SUBFAILED(<subtest>) t.py::a|SUBFAILED(<subtest>) t.py::a",
            2,
        ),
        ("t.py::a FAILED [100%]|FAILED t.py::a - assert 0", 1),
    ] {
        let lines = Vec::from_iter(output.split('|'));
        assert_eq!(
            Vec::from_iter(failed_tests(&lines).iter().map(|test| test.reports.len())),
            [expected],
            "{output}"
        );
    }
}

#[test]
fn a_runner_that_passes_hides_no_failure_of_another() {
    let names = |output: &[&str]| Vec::from_iter(failed_tests(output).into_iter().map(|test| test.name));
    let success = ["test result: ok. 1 passed; 0 failed"];

    for Sample { command, output, .. } in samples() {
        assert_eq!(names(&[&success, &output[..]].concat()), names(&output), "{command}");
        let has_summary = !command.contains("crash") && !command.contains("without a summary");
        if has_summary {
            assert_eq!(names(&[&output[..], &success].concat()), names(&output), "{command}");
        }
    }
}

#[test]
fn any_output_gives_names_and_short_reasons() {
    let mut random = Stream::derive(1, "output of runners");
    let samples = samples();
    let lines: Vec<&str> = samples.iter().flat_map(|sample| sample.output.clone()).collect();
    let pieces = lines.iter().flat_map(|line| line.split_inclusive(' '));
    let pieces: Vec<&str> = pieces.chain(["é", "\n", "18446744073709551615 "]).collect();

    for _ in 0..2_000 {
        let mut text = String::new();
        for line in &random.pick(&samples).output {
            match random.below(12) {
                0 => continue,
                1 => text.extend([*random.pick(&lines)]),
                2 => text.extend(line.chars().take(random.below(40) as usize)),
                3 | 4 => text.extend(
                    line.split_inclusive(' ')
                        .map(|it| if random.below(4) == 0 { *random.pick(&pieces) } else { it }),
                ),
                _ => text.push_str(line),
            }
            text.push('\n');
        }

        let output: Vec<&str> = text.lines().collect();
        let tests = failed_tests(&output);
        assert!(
            tests.iter().all(|test| !test.name.is_empty() && test.reason.len() <= QUOTED_LINES),
            "{text}"
        );
        assert!(!have_all_failed(&output, 0) || have_all_failed(&output, tests.len()), "{text}");
        let longer_names = Vec::from_iter(namesakes::distinct_names(&output).into_values());
        let is_known = |name: &String| text.contains(name) || longer_names.contains(name);
        assert!(named_results(&output).iter().all(|result| is_known(&result.name)), "{text}");
        assert!(tests.iter().all(|test| !test.reports.is_empty()), "{text}");
        has_unread_failures(&output);
        assert!(go_dump(&output).is_none_or(|dump| !dump.is_empty()), "{text}");
    }
}

#[test]
fn a_parent_with_many_subtests_is_no_failure() {
    let passed = ["    --- PASS: TestA/fine (0s)"; 500];
    let output = [&["--- FAIL: TestA (0s)"], &passed[..], &["    --- FAIL: TestA/last (0s)"]].concat();
    assert_eq!(read(&output), ["=> TestA/last"]);
}

/// Each of these lines makes a reader look for a distant one. A search for each line would exceed the time limit of a test.
#[test]
fn long_output_that_resembles_failures_is_read() {
    let block = [
        " ❯ a.test.js (1 test | 1 failed)",
        "   × a",
        "    1) step",
        "    ✔ step",
        "  ● step",
        "1) A::b",
        "test a ... FAILED",
        "  1) step:",
        "     message",
    ];
    let output = [&block.repeat(10_000)[..], &[" Test Files  1 failed"]].concat();
    let output = [&output[..], &["  1 passing (1ms)"]].concat();
    assert_eq!(failed_tests(&output), []);
}

#[test]
fn tests_of_one_name_are_told_apart_whichever_fails() {
    for (output, expected) in [
        (
            "# Subtest: a|  RESULT 1 - x|ok 1 - a|# Subtest: b|  RESULT 1 - x|ok 2 - b",
            &["a > x", "b > x"][..],
        ),
        ("  RESULT 1 - x|ok 1 - a|  RESULT 1 - x|ok 2 - b", &["x (1)", "x (2)"]),
        ("ok 1 - x|RESULT 2 - x", &["x (2)"]),
        ("# Subtest: x|  RESULT 1 - x|RESULT 1 - x", &["x"]),
        ("RESULT 1 - x|RESULT 1 - x", &["x"]),
    ] {
        let failing = output.replace("RESULT", "not ok");
        let lines = Vec::from_iter(failing.split('|'));
        assert_eq!(Vec::from_iter(failed_tests(&lines).into_iter().map(|test| test.name)), expected);

        let passed = named_results(&Vec::from_iter(output.replace("RESULT", "ok").split('|')));
        assert!(expected.iter().all(|name| passed.iter().any(|result| result.name == *name)), "{output}");
    }
}

#[test]
fn tests_of_one_name_are_told_apart_in_the_default_output_of_node() {
    let output = "▶ a|  ✔ x (1ms)|✔ a (2ms)|▶ b|  ? x (1ms)|? b (2ms)|ℹ tests 2";

    let failing = output.replace('?', "✖") + "|✖ failing tests:|test at t.js:2:1|✖ x (1ms)|  Error: lost";
    assert_eq!(
        read(&Vec::from_iter(failing.split('|'))),
        ["=> b > x", "=>     Error: lost", "=>     test at t.js:2:1"]
    );

    let passed = named_results(&Vec::from_iter(output.replace('?', "✔").split('|')));
    assert_eq!(Vec::from_iter(passed.iter().map(|result| &result.name)), ["a > x", "a", "b > x", "b"]);
}
