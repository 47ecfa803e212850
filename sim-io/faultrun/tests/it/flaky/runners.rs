//! Real test runners. Each suite has a sound test, a broken one, and one that tosses a coin.

use test_needs::needs;

use super::{GUIDE, assert_repeats, shell, timeline};
use crate::project::Project;

const REFERENCE: &str = include_str!("../../../../docs/reference/test_commands.md");

/// The command in a table of the manual. For Go and Rust, it has faultrun as their runner.
fn documented(runner: &str) -> &'static str {
    let row = format!("| {runner} | `");
    REFERENCE.split_once(&row).or(GUIDE.split_once(&row)).unwrap().1.split('`').next().unwrap()
}

/// One seed is enough for a runner that starts slowly.
#[track_caller]
fn assert_names(project: &Project, line: &str, name: &str, place: &str) {
    let line = line.replace("faultrun test", "faultrun test --seeds 1").replace("PoolTest", "Coin");
    let ended = shell(project, &line).expect(1, &[&format!("the test `{name}` fails"), place, "always"]);
    let kinds = ended.stdout.lines().filter(|line| line.starts_with("1 of 1 run: "));
    assert_eq!(kinds.filter(|line| !line.contains("flaky")).count(), 1, "{}", ended.stdout);
}

#[track_caller]
fn assert_finds_flaky(project: &Project, line: &str) {
    let found = shell(project, line).expect(1, &["100 of 100 runs: the test", "always", "tails"]);
    let replayed = assert_repeats(project, "", timeline(&found)).expect(1, &["flaky` fails"]);
    // The table of checks has the word for its own purpose.
    let names_other_test = replayed.stdout.replace("broken: tests pass", "").contains("broken");
    assert!(!names_other_test && !replayed.stderr.contains("warning"), "{replayed:?}");
    shell(project, &format!("faultrun shrink {}", timeline(&found))).expect(1, &["flaky` fails"]);
}

#[needs(pytest)]
#[test]
#[ignore = "slow"]
fn slow_pytest_and_unittest() {
    let project = Project::empty().with("test_coin.py", include_str!("coin.py"));
    let pytest = format!("PATH=/usr/bin:$PATH {}", documented("pytest"));
    assert_names(&project, &pytest, "test_coin.py::Coin::test_broken", "test_coin.py:7");
    let unittest = "faultrun test python3 -m unittest";
    assert_names(&project, unittest, "test_broken (test_coin.Coin.test_broken)", "line 7");
}

#[needs(python3)]
#[test]
fn a_failed_test_that_leaves_a_thread_waiting_is_no_deadlock() {
    let source = "import threading, unittest\nclass Unit(unittest.TestCase):\n    def test_count(self):\n        \
                  threading.Thread(target=threading.Event().wait).start()\n        self.assertEqual(41001, 41002)";
    let project = Project::empty().with("test_unit.py", source);
    let ended = shell(&project, "faultrun test --seeds 1 python3 -m unittest");
    let ended = ended.expect(1, &["41001 != 41002", "afterwards, the command does not end"]);
    assert!(!ended.stdout.contains("deadlock"), "{}", ended.stdout);
}

#[needs(node)]
#[test]
fn node() {
    let project = Project::empty().with("coin.test.js", include_str!("coin.js"));
    // Node 18 reports no place.
    assert_names(&project, documented("Node"), "broken", "");

    let project = project.with("coin.test.js", "require('node:test')('a', { skip: true }, () => {})");
    shell(&project, "faultrun test --seeds 1 node coin.test.js").expect(3, &["has skipped 1 test"]);
}

#[needs(junit)]
#[test]
#[ignore = "slow"]
fn slow_junit() {
    let project = Project::empty().with("Coin.java", include_str!("Coin.java"));
    let line =
        format!("export CLASSPATH=/usr/share/java/junit4.jar:.; javac Coin.java; {}", documented("JUnit"));
    assert_names(&project, &line, "Coin.broken", "Coin.java:7");
}

#[needs(go)]
#[test]
fn the_program_of_go_test_outlives_its_build() {
    let project =
        Project::empty().with("coin_test.go", include_str!("coin.go")).with("go.mod", "module coin");
    assert_finds_flaky(&project, &documented("Go").replace("test --", "test --faults none --"));
}

#[test]
#[ignore = "slow"]
fn slow_the_variables_of_cargo_are_recorded() {
    let manifest = "package = { name = 'coin', edition = '2021' }\nlib.path = 'coin.rs'";
    let project = Project::empty().with("coin.rs", include_str!("coin.rs.txt")).with("Cargo.toml", manifest);
    assert_finds_flaky(&project, &documented("Rust").replace("test --\"", "test --faults none --\""));
    assert!(!project.path("written").exists());

    // Cargo would not go on to its next target after another status.
    shell(&project, &format!("{} no_such_test", documented("Rust"))).expect(0, &["has run no test"]);
}

#[needs(go)]
#[test]
fn a_timeout_of_go_shows_its_goroutines_and_an_empty_selection_is_no_pass() {
    let source = "package stuck\nimport \"testing\"\nfunc TestStuck(*testing.T) { select {} }";
    let project = Project::empty().with("stuck_test.go", source);
    let line = "go test -v -exec 'faultrun test --seeds 1 --' stuck_test.go";
    let stuck = shell(&project, line)
        .expect(1, &["`TestStuck` fails", "test timed out", "goroutine 1", "stuck_test.go:3"]);
    assert_eq!(stuck.stdout.matches("1 of 1 run: ").count(), 1, "{}", stuck.stdout);
    shell(&project, &format!("{line} -run Other")).expect(1, &["has run no test"]);

    let project =
        project.with("stuck_test.go", &source.replace("*testing.T) { select {}", "t *testing.T) { t.Skip()"));
    shell(&project, &line.replace(" -v", "")).expect(1, &["has skipped 1 test"]);
}
