//! The timeline of a test after edits of its code, and in other checkouts.

use test_needs::needs;
use test_support::quick_or_full;

use super::{shell, timeline};
use crate::project::Project;

const RACE: &str = r#"
#include <pthread.h>
#include <stdio.h>
volatile int hits;
// FUNCTIONS
void *count(void *unused) {
    hits = hits + 1;
    return unused;
}
int main(void) {
    pthread_t a, b;
    pthread_create(&a, 0, count, 0), pthread_create(&b, 0, count, 0);
    pthread_join(a, 0), pthread_join(b, 0);
    return hits != 2;
}
"#;
const INCREMENT: &str = "hits = hits + 1;";
const ATOMIC: &str = "__sync_fetch_and_add(&hits, 1);";
const BUILD: &str = "cc -g -pthread race.c -o race";

/// Runs `search`, and saves its failure as `failures/bug.json`.
fn with_shrunk_failure(project: Project, search: &str) -> Project {
    let found = shell(&project, search).expect(1, &[]);
    let shrink = format!("mkdir failures; faultrun shrink {} --out failures/bug.json", timeline(&found));
    shell(&project, &shrink).expect(1, &[]);
    project
}

fn race() -> Project {
    let project = Project::empty().with("race.c", RACE);
    with_shrunk_failure(project, &format!("{BUILD}; mkdir .git; faultrun test --jobs 1 --fail-fast ./race"))
}

fn rebuilt(project: Project, source: &str) -> Project {
    let project = project.with("race.c", source);
    shell(&project, BUILD).expect(0, &[]);
    project
}

#[test]
fn a_shrunk_race_survives_edits_until_it_is_fixed() {
    let project = race();
    assert!(project.read("failures/bug.json").contains(r#""function": "count""#));
    let check = "faultrun replay failures/bug.json --nearby";

    let unrelated = RACE.replace("// FUNCTIONS", "int other(int a) { return a * hits + 7; }");
    let project = rebuilt(project, &unrelated);
    shell(&project, "faultrun replay failures/bug.json").expect(1, &["still occurs"]);

    let project = rebuilt(project, &RACE.replace(INCREMENT, &format!("puts(\"one more\"); {INCREMENT}")));
    shell(&project, check).expect(1, &["a preemption in `count` (race.c:7)", "still fails"]);

    // The stored hold is counted from the end of its function.
    let longer = RACE
        .replace(INCREMENT, &format!("static volatile int other; {} {INCREMENT}", "other++; ".repeat(20)));
    let project = rebuilt(project, &longer);
    shell(&project, check).expect(1, &["1 of 1 fail"]);

    let in_helper = RACE.replace(INCREMENT, "add();").replace("// FUNCTIONS", "void add(void) { hits++; }");
    let project = rebuilt(project, &in_helper);
    shell(&project, check).expect(1, &["still fails"]);

    let project = rebuilt(project, &RACE.replace(INCREMENT, ATOMIC));
    shell(&project, check).expect(0, &["runs that reached the place"]);
    shell(&project, "faultrun test --seeds 2 --corpus failures ./race").expect(0, &["0 failed, 1 fixed"]);

    shell(&project, "faultrun replay .faultrun/*.json --nearby")
        .expect(3, &["does not say which preemptions"]);

    // As in a file of an earlier release.
    let mut old: serde_json::Value = serde_json::from_str(&project.read("failures/bug.json")).unwrap();
    old.as_object_mut().unwrap().remove("held_lines");
    let project = project.with("old.json", &old.to_string());
    shell(&project, "faultrun replay old.json --nearby").expect(3, &["does not say which preemptions"]);

    let project = rebuilt(project, &RACE.replace(INCREMENT, ATOMIC).replace("count", "renamed"));
    shell(&project, check).expect(3, &["not injected: a preemption", "only 0 reached", "undecided"]);
    shell(&project, "faultrun test --seeds 2 --corpus failures ./race")
        .expect(3, &["proves no fix", "0 fixed"]);
}

#[test]
fn a_corpus_gets_the_new_failures_of_a_test() {
    let project = rebuilt(Project::empty(), RACE);
    let found = shell(&project, "faultrun test --fail-fast --corpus failures ./race").expect(1, &[]);
    assert!(timeline(&found).starts_with("failures/"), "{found:?}");

    shell(&project, "faultrun test --seeds 1 --corpus failures ./race")
        .expect(1, &["1 of 1 corpus timeline failed"]);
}

#[test]
fn a_timeline_tests_the_checkout_in_which_it_lies() {
    let (first, second) = (race(), Project::empty());
    shell(&first, &format!("cp -r . {}", second.path("").display())).expect(0, &[]);
    let first = rebuilt(first, &RACE.replace(INCREMENT, ATOMIC));

    let replay =
        |of: &Project| format!("faultrun replay {} --nearby", of.path("failures/bug.json").display());
    shell(&first, &replay(&second)).expect(1, &[]);
    shell(&second, &replay(&first)).expect(0, &[]);
}

#[test]
fn a_colleague_replays_it_with_other_tools() {
    let tool = |user: &str, status: u8| {
        format!(
            "mkdir -p {user}/bin {user}/repo/.git; printf '#!/bin/sh\\nexit {status}' >{user}/bin/tool; chmod +x {user}/bin/tool;"
        )
    };
    let as_user = |user: &str| format!("cd {user}/repo; HOME=$(dirname $PWD) PATH=$(dirname $PWD)/bin:$PATH");
    let project = Project::empty();

    shell(&project, &format!("{} {} faultrun test --seeds 1 tool", tool("ann", 1), as_user("ann")))
        .expect(1, &[]);
    let replay = format!(
        "{} cp -r ann/repo bob; {} faultrun replay .faultrun/tool-1.json",
        tool("bob", 0),
        as_user("bob")
    );
    shell(&project, &replay).expect(3, &["no longer occurs"]);
}

#[test]
fn a_timeline_has_no_variable_that_its_test_does_not_need() {
    let project = Project::empty();
    let found = shell(&project, "EMPLOYER=acme USER=ann faultrun test --seeds 1 false").expect(1, &[]);
    let stored = project.read(timeline(&found));
    assert!(!stored.contains("EMPLOYER") && !stored.contains("USER"), "{stored}");

    let replayed = shell(&project, &format!("OTHER=1 faultrun replay {}", timeline(&found))).expect(1, &[]);
    assert_eq!(replayed.stderr, "");
}

/// Saves the failure of `command` as `failures/bug.json`, and as `old.json` in the form of an earlier release.
fn with_failed_test(project: Project, command: &str) -> Project {
    let search = format!("faultrun test --seeds 1 --faults none -- {command}");
    let found = shell(&project, &search).expect(1, &[]);
    shell(&project, &format!("mkdir failures; mv {} failures/bug.json", timeline(&found))).expect(0, &[]);

    let old = crate::fixes::without_broken_check(&project.read("failures/bug.json"));
    project.with("old.json", &old)
}

fn suite(output: &str, status: u8) -> String {
    format!("printf -- '{output}\\n'; exit {status}")
}

#[test]
fn a_test_that_is_skipped_renamed_or_deleted_is_not_fixed() {
    let project = Project::empty().with("suite.sh", &suite("1..2\nok 1 - adds\nnot ok 2 - ids differ", 1));
    let mut project = with_failed_test(project, "sh suite.sh");

    for (output, status) in [
        ("1..2\nok 1 - adds\nok 2 - ids differ # SKIP", 3),
        ("1..2\nok 1 - adds\nok 2 - ids exist", 3),
        ("1..1\nok 1 - adds", 3),
        ("no runner", 3),
        ("1..2\nok 1 - ids differ\nok 2 - adds # SKIP", 0),
    ] {
        project = project.with("suite.sh", &suite(output, 0));
        let says =
            if status == 0 { "not found" } else { "only 0 showed that the test `ids differ` was judged" };
        for file in ["failures/bug.json", "old.json"] {
            shell(&project, &format!("faultrun replay {file} --nearby 1")).expect(status, &[says]);
        }
    }

    let project = project.with("suite.sh", &suite("1..1\nok 1 - adds", 0));
    shell(&project, "faultrun test --seeds 1 --corpus failures sh suite.sh")
        .expect(3, &["`ids differ`", "0 fixed"]);
}

/// Checks the stored failure with each passing output of `suite.sh`.
#[track_caller]
fn expect_after_edits(mut project: Project, file: &str, edits: &[(&str, i32)]) -> Project {
    for (output, status) in edits {
        println!("the suite prints {output:?}");
        project = project.with("suite.sh", &suite(output, 0));
        let says = if *status == 0 { "not found" } else { "runner" };
        shell(&project, &format!("faultrun replay {file} --nearby 1")).expect(*status, &[says]);
    }
    project
}

fn failed_suite(script: &str) -> Project {
    with_failed_test(Project::empty().with("suite.sh", script), "sh suite.sh")
}

#[test]
fn totals_alone_prove_no_fix() {
    let unnamed = failed_suite(&suite("1 failed, 1 passed in 0.1s", 1));
    expect_after_edits(unnamed, "failures/bug.json", &[("2 passed in 0.1s", 3)]);

    // The runner has stopped at its first failure.
    let named = failed_suite(&suite("FAILED t.py::test_ids - assert 1\n1 failed in 0.1s", 1));
    let edits = [
        ("1 passed in 0.1s", 3),
        ("t.py\n  test_ids_exist: fine\n2 passed in 0.1s", 3),
        ("t.py\n  test_ids: left out\n1 passed, 1 skipped in 0.1s", 3),
        ("t.py\n  test_ids: fine\n2 passed in 0.1s", 0),
    ];
    let project = expect_after_edits(named, "failures/bug.json", &edits);

    let wrapper = "[ -n \"$PYTEST_ADDOPTS\" ] && echo t.py::test_ids PASSED; echo 1 passed in 0.1s";
    shell(&project.with("suite.sh", wrapper), "faultrun replay failures/bug.json --nearby 1").expect(0, &[]);
}

#[test]
fn after_a_crash_or_a_hang_the_unfinished_test_must_pass() {
    const FIXED: &str = "--- PASS: TestIds (0.00s)\nPASS";

    for end in ["kill -SEGV $$", "sleep 1d"] {
        let project = failed_suite(&format!("echo '=== RUN   TestIds'; {end}"));
        let edits = [("--- PASS: TestOther (0.00s)\nPASS", 3), ("no runner", 3), (FIXED, 0)];
        let project = expect_after_edits(project, "failures/bug.json", &edits);
        expect_after_edits(project, "old.json", &[(FIXED, 3)]);
    }

    let silent = failed_suite("kill -SEGV $$");
    expect_after_edits(silent, "failures/bug.json", &[(FIXED, 3), ("a plain program", 0)]);
}

#[test]
fn a_defect_in_one_run_of_five_is_fixed_only_if_all_suspects_pass() {
    let script = |lots: &str, defect: &str| {
        format!(
            "echo 1..2; echo ok 1 - adds; if [ $(od -An -N1 -tu1 /dev/urandom) {lots} ]; then {defect}; else echo ok 2 - ids; fi"
        )
    };
    let project = Project::empty().with("suite.sh", &script("-lt 51", "kill -SEGV $$"));
    let mut project =
        with_shrunk_failure(project, "faultrun test --jobs 1 --fail-fast --faults none sh suite.sh");

    // The stored run passes, and others fail, openly or behind a pipe.
    for (defect, status) in [("kill -SEGV $$", 1), ("echo not ok 2 - ids", 3)] {
        project = project.with("suite.sh", &script("-gt 204", defect));
        shell(&project, "faultrun replay failures/bug.json --nearby 25 --jobs 1").expect(status, &[]);
    }

    let edits = [
        ("1..2\nok 1 - adds\nok 2 - other", 3),
        ("1..2\nok 1 - adds\nok 2 - ids # SKIP", 3),
        ("1..3\nok 1 - adds\nok 2 - new\nok 3 - ids", 0),
    ];
    expect_after_edits(project, "failures/bug.json", &edits);
}

#[test]
fn a_quiet_runner_is_asked_for_the_names_of_its_tests() {
    let failing = suite("FAILED t.py::test_ids - assert 1\n1 failed in 0.1s", 1);
    let mut project = with_failed_test(Project::empty().with("pytest", &failing), "sh pytest");

    for (name, status) in [("test_other", 3), ("test_ids", 0)] {
        let runner = format!("[ \"$1\" = --verbosity=1 ] && echo t.py::{name} PASSED; echo 1 passed in 0.1s");
        project = project.with("pytest", &runner);
        for file in ["failures/bug.json", "old.json"] {
            shell(&project, &format!("faultrun replay {file} --nearby 1")).expect(status, &[]);
        }
    }
}

const PYTHON: &str = r#"
import contextlib, threading
stock, lock, start = [2], contextlib.nullcontext(), threading.Barrier(2)
def less(number):
    return number - 1
def take():
    start.wait()
    with lock:
        stock[0] = less(stock[0])
threads = [threading.Thread(target=take) for _ in range(2)]
[thread.start() for thread in threads]
[thread.join() for thread in threads]
assert stock == [0]
"#;

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_race_in_python_is_found_again_by_its_function() {
    let first_seed = quick_or_full(32, 1);
    let search = format!("faultrun test --seeds {first_seed}..501 --jobs 1 --fail-fast python3 -IS race.py");
    let project = with_shrunk_failure(Project::empty().with("race.py", PYTHON), &search);
    assert!(project.read("failures/bug.json").contains(r#""file": "race.py""#));
    let check = "faultrun replay failures/bug.json --nearby";

    let project =
        project.with("race.py", &PYTHON.replace("    with lock", "    print(sorted([3, 1]))\n    with lock"));
    shell(&project, check).expect(1, &[]);
    let project = project.with("race.py", &PYTHON.replace("contextlib.nullcontext", "threading.Lock"));
    shell(&project, &format!("{check} {}", quick_or_full("12", "")))
        .expect(0, &["runs that reached the place"]);
}

/// Its second test does `UNLUCKY` in about one run of four.
const COIN: &str = "echo 1..2; echo ok 1 - steady
if [ $(od -An -N1 -tu1 /dev/urandom) -lt 60 ]; then UNLUCKY; else echo ok 2 - pays; fi";

#[test]
fn a_test_that_skips_itself_where_it_failed_is_not_fixed() {
    let with = |project: Project, unlucky| project.with("t.sh", &COIN.replace("UNLUCKY", unlucky));
    let project = with(Project::empty(), "echo not ok 2 - pays; exit 1");
    let mut project = with_shrunk_failure(project, "faultrun test --faults none --seeds 20 sh t.sh");

    for (unlucky, status) in [("echo 'ok 2 - pays # SKIP'", 3), ("echo ok 2 - pays", 0)] {
        project = with(project, unlucky);
        shell(&project, "faultrun replay failures/bug.json --nearby").expect(status, &[]);
    }
}

#[test]
fn a_runner_that_ends_early_behind_a_pipe_is_no_pass() {
    for (script, status) in [
        (&*COIN.replace("UNLUCKY", "exit 9"), 3),
        ("echo '=== test session starts ==='; exit 9", 3),
        ("printf ..; kill -SEGV $$", 3),
        ("sh -c 'kill -SEGV $$'; echo 1..1; echo ok 1 - dies", 0),
    ] {
        let project = Project::empty().with("t.sh", script);
        shell(&project, "faultrun test --seeds 12 sh -c 'sh t.sh | cat'").expect(status, &[]);
    }
}

#[test]
fn a_silent_runner_that_sometimes_dies_in_the_pipeline_of_a_script_is_no_pass() {
    let runner =
        "[ $(od -An -N1 -tu1 /dev/urandom) -ge 60 ] || case $1 in crash) kill -SEGV $$;; *) exit $1; esac";
    for (script, status) in [
        ("echo 3 passed in 0.01s; sh runner crash | grep -v noise; true", 3),
        ("echo 3 passed in 0.01s; (sh runner crash; exit $?) 2>&1 | tee log", 3),
        ("sh runner 2 | tee log | tail -1", 3),
        ("sh runner crash; last=$(sh runner 2 | tail -1); grep absent runner | cat; yes | head -1", 0),
    ] {
        let project = Project::empty().with("runner", runner).with("t.sh", &format!("#!/bin/sh\n{script}"));
        let ended = shell(&project, "chmod +x t.sh; faultrun test --seeds 12 --faults none ./t.sh")
            .expect(status, &[]);
        assert_eq!(ended.stdout.contains("behind a pipe"), status == 3, "{ended:?}");
    }
}
