//! The end of the report, and the file of known failures.

use serde_json::Value;
use test_needs::needs;

use super::shell;
use crate::manual::{assert_prints, blocks};
use crate::project::{Ended, Project};
use crate::released::released;

const CI_GUIDE: &str = include_str!("../../../../docs/guides/ci.md");
const FILE: &str = "faultrun-known.txt";

/// A test fails if the number of its random byte is odd.
const SOURCE: &str = "use std::io::Read;

fn is_odd(number: usize) -> bool {
    let mut bytes = [0; 2];
    std::fs::File::open(\"/dev/urandom\").unwrap().read_exact(&mut bytes).unwrap();
    bytes[number] % 2 == 1
}

#[test]
fn gets() {
    assert_eq!(is_odd(0), false);
    // second assertion
}

#[test]
fn gets_many() {
    // other test
}
";

/// The lines that the report offers for the file.
fn offered(ended: &Ended) -> String {
    let (_, rest) = ended.stdout.split_once(&format!("{FILE}:\n")).expect(&ended.stdout);
    rest.split_inclusive('\n').take_while(|line| line.starts_with("  ")).collect()
}

/// A script that prints these lines of TAP, and fails.
fn failing(tap: &str) -> Project {
    Project::empty().with("tap", tap).with("check", "cat tap; false")
}

#[test]
fn a_known_test_fails_the_command_only_in_a_new_way() {
    let search = |project: &Project, flags: &str| {
        shell(project, &format!("rustc --test unit.rs && faultrun test --seeds 16 {flags} ./unit"))
    };
    let project = Project::empty().with("unit.rs", SOURCE);
    let found = search(&project, "").expect(1, &[]);

    let end = Vec::from_iter(found.stdout.lines().rev().take(2));
    assert!(end[1].starts_with("failed: gets: ") && end[1].ends_with("; at unit.rs:11"), "{end:?}");
    let pattern = "the test `gets` fails at `assert_eq!(is_odd(0), false);`: assertion left right failed";
    assert_eq!(offered(&found), format!("  {pattern}\n"));

    // An edit above the assertion changes its line.
    let file = format!("# A comment\n\n{}the test `gone` fails\n", offered(&found));
    let project = project.with(FILE, &file).with("unit.rs", &format!("\n{SOURCE}"));
    let stale = "the known failure `the test `gone` fails` did not occur";
    search(&project, "--fail-fast --json all.json --junit all.xml")
        .expect(0, &["\nknown: gets: ", "no new failure in 16 runs", stale]);

    let result: Value = serde_json::from_str(&project.read("all.json")).unwrap();
    assert_eq!(result["tests"][0]["known"], pattern);
    assert!(result["tests"][0]["timeline"].is_null());
    assert!(project.read("all.xml").contains(r#"name="gets" time="0"><skipped message="known: "#));

    // The new assertions have the message of the known one.
    let assertion = "assert_eq!(is_odd(1), false);";
    let planted = SOURCE.replace("// second assertion", assertion).replace("// other test", assertion);
    search(&project.with("unit.rs", &planted), "")
        .expect(1, &["\nknown: gets: ", "\nfailed: gets: ", "\nfailed: gets_many: "]);
}

#[test]
fn a_known_failure_keeps_its_message_beside_a_hang() {
    let search =
        |project: &Project| shell(project, "rustc --test unit.rs && faultrun test --seeds 24 ./unit");
    let source = SOURCE.replace("// other test", "if is_odd(1) { loop { std::thread::park() } }");
    let project = Project::empty().with("unit.rs", &source);

    let found = search(&project).expect(1, &[]);
    let lines = offered(&found);
    let of_test = Vec::from_iter(lines.lines().filter(|line| line.contains("`gets`")));
    assert!(matches!(of_test[..], [line] if line.contains("assert_eq!")), "{}", found.stdout);

    let project = project.with(FILE, of_test[0]);
    let ended = search(&project).expect(1, &["\nknown: gets: "]);
    assert!(!ended.stdout.contains("\nfailed: gets: "), "{}", ended.stdout);

    // With a hang in every run, another message is still new.
    let source =
        source.replace("if is_odd(1)", "").replace("// second assertion", "assert!(is_odd(1), \"new\");");
    let ended = search(&project.with("unit.rs", &source)).expect(1, &["\nknown: gets: ", "\nfailed: gets: "]);
    assert!(offered(&ended).contains("`: new\n"), "{}", ended.stdout);
}

#[test]
fn the_line_for_a_failure_without_its_message_accepts_no_other() {
    let source =
        "#[test] fn gets() -> Result<(), u8> { Err(7) } #[test] fn waits() { loop { std::thread::park() } }";
    let project = Project::empty().with("unit.rs", source);
    let found = shell(&project, "rustc --test unit.rs && faultrun test --seeds 2 ./unit").expect(1, &[]);
    assert!(offered(&found).contains("the test `gets` fails: its runner has not ended"), "{}", found.stdout);
}

#[test]
fn a_known_failure_does_not_hide_a_line_that_looks_the_same() {
    let source = "#[test] fn gets() {
        let get = |name| std::env::args().all(|it| it != name).then_some(());
        get(\"--show-output\")
            .unwrap();
        get(\"--include-ignored\")
            .unwrap();
        let value = get(\"--test\");
        value.unwrap();
        let value = get(\"--exact\");
        value.unwrap();
    }";
    let project = Project::empty().with("unit.rs", source);
    shell(&project, "rustc --test unit.rs").expect(0, &[]);
    let search = |flag: &str| shell(&project, &format!("faultrun test --seeds 1 -- ./unit {flag}"));

    let chain = offered(&search("--show-output").expect(1, &["at `get(\"--show-output\").unwrap();`: "]));
    let plain = offered(&search("--test").expect(1, &["at `value.unwrap();`: "]));
    std::fs::write(project.path(FILE), chain + &plain).unwrap();

    search("--test").expect(0, &[]);
    search("--include-ignored").expect(1, &[]);
    search("--exact").expect(1, &["at `value.unwrap();` (2): "]);
}

#[test]
fn a_known_test_does_not_hide_one_of_the_same_name_in_another_executable() {
    let manifest = "package = { name = 'unit', edition = '2021' }
        test = [{ name = 'a', path = 'a.rs' }, { name = 'b', path = 'b.rs' }]";
    let project = Project::empty()
        .with("Cargo.toml", manifest)
        .with("a.rs", "#[test] fn gets() { panic!(\"old\") }")
        .with("b.rs", "#[test] fn gets() { panic!(\"new\") }");
    let search = |project: &Project, targets: &str| {
        shell(project, &format!("faultrun test --seeds 2 -- cargo test {targets}"))
    };

    let old = offered(&search(&project, "--test a").expect(1, &[]));
    let both =
        search(&project.with(FILE, &old), "--tests").expect(1, &["\nknown: gets: ", "\nfailed: gets: "]);
    assert!(offered(&both).ends_with(": new\n"), "{both:?}");
}

#[test]
fn a_known_failure_that_stops_the_runner_is_no_pass() {
    let project = failing("1..2\nok 1 - steady\nnot ok 2 - broken\n").with(FILE, "the test `broken` fails");
    shell(&project, "faultrun test --seeds 3 sh check").expect(0, &["known: broken: 3 of 3 runs"]);
    shell(&project, "faultrun test --seeds 3 sh check --bail").expect(3, &["cut 3 of 3 runs short"]);

    // It names no test, so it may have ended anywhere.
    let found = shell(&project, "faultrun test --seeds 3 cat missing").expect(1, &[]);
    shell(&project.with(FILE, &offered(&found)), "faultrun test --seeds 3 cat missing")
        .expect(3, &["cut 3 of 3"]);
}

#[test]
fn the_file_serves_the_folders_of_its_repository_and_no_run_sees_it() {
    let project = failing("1..2\nok 1 - steady\nnot ok 2 - broken\n").with(FILE, "the test `broken` fails");
    let below = "mkdir -p below && cp tap check below && cd below && faultrun test --seeds 1 sh check";
    shell(&project, below).expect(1, &[]);
    shell(&project, &format!("mkdir .git; {below}")).expect(0, &[]);
    shell(&project, &format!("faultrun test --seeds 1 sh -c '! ls | grep {FILE}'")).expect(0, &[]);
}

#[test]
fn the_guide_leads_from_a_failed_job_to_one_that_passes() {
    let part = CI_GUIDE.split_once("## Flaky tests").unwrap().1;
    let mut shown = blocks(part).filter(|(language, _)| *language == "console");
    let (command, report) = shown.next().unwrap().1.strip_prefix("$ ").unwrap().split_once('\n').unwrap();

    let manifest =
        "package = { name = 'unit', edition = '2021' }\nlib = { path = 'unit.rs', doctest = false }";
    let project = Project::empty().with("Cargo.toml", manifest).with("unit.rs", SOURCE);
    let command = command.replace("100000", "20");
    let found = shell(&project, &command).expect(1, &[]);
    assert_prints(&found, report);

    // The corpus has the failure too.
    shell(&project.with(FILE, &offered(&found)), &command).expect(0, &["known: gets: "]);
}

#[needs(python3)]
#[test]
fn the_file_of_release_3337ca0a_still_accepts_its_failure() {
    let stored = |name: &str| std::fs::read_to_string(released("3337ca0a/bank").join(name)).unwrap();
    let project = Project::empty().with("test_bank.py", &stored("test_bank.py")).with(FILE, &stored(FILE));
    shell(&project, "faultrun test --seeds 2 -- python3 -m unittest -v").expect(0, &["known: test_transfer"]);
}

#[needs(python3)]
#[test]
fn a_known_check_hides_no_other_call_of_its_helper_and_no_other_subtest() {
    let source = "import os, unittest
class Bank(unittest.TestCase):
    def check(self, got, want):
        self.assertEqual(got, want, os.path.abspath('data'))
    def test_transfer(self):
        self.check(os.path.exists('broken'), False)
        self.check(1, 2)
    def test_sizes(self):
        for size in 'ab':
            with self.subTest(size=size):
                self.assertTrue(size == 'b' and not os.path.exists('broken'))
";
    let search = |project: &Project| shell(project, "faultrun test --seeds 1 -- python3 -m unittest");
    let project = Project::empty().with("test_bank.py", source);
    let lines = offered(&search(&project).expect(1, &["at `self.check(1, 2)`, in `self.assertEqual("]));
    assert!(lines.contains(": AssertionError data\n") && lines.contains("for `(size='a')`"), "{lines}");

    let project = project.with(FILE, &lines);
    search(&project).expect(0, &[]);
    let project = project.with("broken", "");
    search(&project).expect(1, &["\nfailed: test_transfer", "\nfailed: test_sizes", "\nknown: test_sizes"]);

    // Earlier releases have offered the statement in the helper.
    let former = "fails at `self.assertEqual(got, want, os.path.abspath('data'))`: AssertionError";
    let former = format!("the test `test_transfer (test_bank.Bank.test_transfer)` {former}");
    search(&project.with(FILE, &former)).expect(1, &["\nknown: test_transfer"]);
}

#[test]
fn a_known_check_hides_no_other_without_a_stack() {
    let go = "func TestA(t *testing.T) {\nt.Log(\"begins\")\nt.Error(\"old\")\nt.Error(\"new\")\n}";
    let rust = "fn check(got: u8) {\nassert_eq!(got, 0);\n}\n#[test]\nfn gets() {}";
    let of_go = "--- FAIL: TestA (0s)\n    a_test.go:2: begins\n    a_test.go:3: old\n";
    let of_rust =
        "running 1 test\nthread 'gets' panicked at unit.rs:2:1:\nfailed\n left: 1\ntest gets ... FAILED\n";

    for (old, new) in
        [(of_go, format!("{of_go}    a_test.go:4: new\n")), (of_rust, of_rust.replace("left: 1", "left: 10"))]
    {
        let search = |project: &Project| shell(project, "faultrun test --seeds 1 sh check");
        let project = failing(old).with("a_test.go", go).with("unit.rs", rust);
        let lines = offered(&search(&project).expect(1, &[]));
        assert_eq!(lines.lines().count(), 1, "{lines}");

        let project = project.with(FILE, &lines);
        search(&project).expect(0, &[]);
        search(&project.with("tap", &new)).expect(1, &["\nfailed: "]);
    }
}

#[test]
fn a_known_failure_in_a_helper_with_alike_calls_is_no_pass() {
    let output = "running 1 test\nthread 'gets' panicked at unit.rs:2:1:\nfailed\n left: 0\n right: 1\ntest gets ... FAILED\n";
    let search = |project: &Project| shell(project, "faultrun test --seeds 1 sh check");
    let with_calls = |calls: &str| {
        let source = format!(
            "fn check(got: u8, want: u8) {{\nassert_eq!(got, want);\n}}\n#[test]\nfn gets() {{\n{calls}\n}}"
        );
        failing(output).with("unit.rs", &source)
    };
    let known = offered(&search(&with_calls("check(a(), 1);")).expect(1, &[]));

    for calls in ["check(a(), 1);", "check(a(), 1);\ncheck(b(), 2);"] {
        search(&with_calls(calls).with(FILE, &known)).expect(0, &[]);
    }
    for calls in ["check(get(1), 1);\ncheck(get(2), 1);", "check(a(), 1);\ncheck(b(), c());"] {
        search(&with_calls(calls).with(FILE, &known))
            .expect(3, &["another call of that helper", "#[track_caller]"]);
        search(&with_calls(calls).with(FILE, "the test `gets` fails")).expect(0, &[]);
    }
}

#[test]
fn a_known_failure_of_tap_needs_a_plan() {
    let search = |tap: &str| {
        let project = failing(&format!("ok 1 - steady\nnot ok 2 - broken\n{tap}"));
        shell(&project.with(FILE, "the test `broken` fails"), "faultrun test --seeds 1 sh check")
    };
    search("1..2\n").expect(0, &[]);
    for rest in ["", "Bail out!\n1..2\n", "1..2\nok 1 - of another script\n"] {
        search(rest).expect(3, &["cut 1 of 1"]);
    }
}

#[test]
fn a_known_failure_explains_only_itself() {
    let search = |output: &str| {
        shell(&failing(output).with(FILE, "the test `t.py::old` fails"), "faultrun test --seeds 1 sh check")
    };
    let old = "FAILED t.py::old - assert 0\n";
    search(&format!("{old}1 failed, 1 passed in 0.1s\n")).expect(0, &[]);

    let subtest = "SUBFAILED(size=2) t.py::sizes - assert 0\n";
    search(&format!("{old}{subtest}2 failed, 1 passed in 0.1s\n")).expect(1, &["\nfailed: t.py::sizes"]);
    let unread = search(&format!("{old}2 failed, 1 passed in 0.1s\n")).expect(1, &["counts more failures"]);
    assert!(!unread.stdout.contains("to accept"), "{unread:?}");
    search(&format!("== test session starts ==\n{old}")).expect(3, &["cut 1 of 1"]);
}

#[test]
fn the_file_may_have_a_byte_order_mark() {
    let project = failing("1..2\nok 1 - steady\nnot ok 2 - café\n");
    let text = "\u{feff}the test `café` fails\r\n";
    let utf_16 = |bytes: fn(u16) -> [u8; 2]| Vec::from_iter(text.encode_utf16().flat_map(bytes));
    for bytes in [text.into(), utf_16(u16::to_le_bytes), utf_16(u16::to_be_bytes)] {
        std::fs::write(project.path(FILE), bytes).unwrap();
        shell(&project, "faultrun test --seeds 1 sh check").expect(0, &["known: café"]);
    }
}

/// The runner `old` has a known failure, and a child that fails. `good` passes, and `lint` fails without naming a test.
fn with_commands() -> Project {
    let project = Project::empty()
        .with("old", "#!/bin/sh\n./lint; echo 1..2; echo ok 1 - steady; echo not ok 2 - broken; exit 1")
        .with("good", "#!/bin/sh\nexit 0")
        .with("lint", "#!/bin/sh\nexit 1")
        .with(FILE, "the test `broken` fails\n");
    shell(&project, "chmod +x old good lint").expect(0, &[]);
    project
}

fn run_script(project: &Project, script: &str) -> Ended {
    std::fs::write(project.path("script"), script).unwrap();
    shell(project, "faultrun test --seeds 1 sh script")
}

#[test]
fn a_known_failure_hides_no_other_command_that_fails() {
    let project = with_commands();
    let pattern = "the command `sh lint` ends with status 1";
    for script in ["./old; ./lint", "./old; exec ./lint", "./lint || rc=1; ./old || rc=1; exit $rc"] {
        assert_eq!(offered(&run_script(&project, script).expect(1, &[])).trim(), pattern, "{script}");
    }
    run_script(&project, "./old; exit 2").expect(1, &["`sh script` ends with status 2"]);

    let project = project.with(FILE, &format!("the test `broken` fails\n{pattern}"));
    run_script(&project, "./old; ./lint").expect(0, &[]);
}

#[test]
fn a_script_that_may_have_stopped_at_a_known_failure_is_no_pass() {
    let project = with_commands();
    let accepted = "undecided: all commands run";
    for script in [
        "./old && ./good",
        "set -e\n./old\n./good",
        "set -e; trap ./good EXIT; ./old; ./good",
        "for it in old good; do ./$it || exit; done",
        "timeout 9 sh -c './old && ./good'",
        "./old > log && ./good; rc=$?; cat log; exit $rc",
        "out=$(./old) && ./good; echo \"$out\"; exit 1",
        "cp old pytest; out=$(./pytest && ./good); echo \"$out\"; exit 1",
    ] {
        run_script(&project, script).expect(3, &["may have left out commands", accepted]);
    }

    let project = project.with(FILE, &format!("the test `broken` fails\n{accepted}"));
    run_script(&project, "./old && ./good").expect(0, &[]);
    run_script(&project, "./old && ./good; ./lint").expect(1, &[]);
}

#[test]
fn a_script_that_has_run_all_its_commands_passes_with_a_known_failure() {
    let project = with_commands();
    for script in [
        "env A=1 timeout 9 sh -c ./old",
        "set -e; cd .; ./good && ./old",
        "./old || rc=1; ./good || rc=1; exit $rc",
        "./lint || true; ./old",
        "if ./good; then exec ./old; fi",
        "./old > log; rc=$?; cat log; exit $rc",
        "printf '1..2\\nok 1 - steady\\nnot ok 2 - broken\\n' | sed \"$(echo)\"; exit 1",
    ] {
        run_script(&project, script).expect(0, &["known: broken"]);
    }
}

#[needs(python3)]
#[test]
fn a_program_that_repeats_the_results_of_its_child_is_a_script() {
    let driver = "import subprocess, sys
for step in ['./old', './good']:
    ended = subprocess.run(step, capture_output=True, text=True)
    print(ended.stdout)
    if ended.returncode: sys.exit(1)";
    let project = with_commands().with("driver.py", driver);
    run_script(&project, "exec python3 driver.py").expect(3, &["may have left out commands"]);

    // This one is a runner, whose test has a child with other results.
    let runner = "import subprocess, sys
subprocess.run('echo not ok 1 - inner; exit 1', shell=True, capture_output=True)
print('1..2\\nok 1 - steady\\nnot ok 2 - broken')
sys.exit(1)";
    run_script(&project.with("runner.py", runner), "exec python3 runner.py").expect(0, &["known: broken"]);
}

#[needs(python3)]
#[test]
fn a_program_that_prints_the_report_file_of_its_child_is_a_script() {
    let child = "import json
json.dump({'steady': 'passed', 'broken': 'failed'}, open('report.json', 'w'))";
    let driver = "import json, subprocess, sys
subprocess.run([sys.executable, 'child.py'])
print('1..2')
for number, (name, result) in enumerate(json.load(open('report.json')).items(), 1):
    print('ok' if result == 'passed' else 'not ok', number, '-', name)
    if result != 'passed': sys.exit(1)
subprocess.run('./lint', check=True)";
    let project = with_commands().with("child.py", child).with("driver.py", driver);
    run_script(&project, "exec python3 driver.py").expect(3, &["may have left out commands"]);
}

/// Maven needs plugins from the internet, so a program of C stands for it.
#[test]
fn maven_must_have_skipped_no_module_and_no_phase() {
    let search = |goal: &str, state: &str| {
        let output = format!(
            "[ERROR] shop.PoolTest.gets -- Time elapsed: 0.1 s <<< FAILURE!\njava.lang.AssertionError: wrong\n\
             [ERROR] Tests run: 2, Failures: 1, Errors: 0, Skipped: 0\n[INFO] web ...... {state}\n[INFO] BUILD FAILURE\n"
        );
        let project = Project::empty()
            .with(
                "maven.c",
                &format!("#include <stdio.h>\nint main(void) {{ fputs({output:?}, stdout); return 1; }}"),
            )
            .with(FILE, "the test `shop.PoolTest.gets` fails");
        let java = format!("./java org.codehaus.plexus.classworlds.launcher.Launcher {goal}");
        shell(&project, &format!("cc maven.c -o java && faultrun test --seeds 1 sh -c 'exec {java}'"))
    };
    search("test", "SUCCESS").expect(0, &["known: "]);
    search("test", "SKIPPED").expect(3, &["may have left out commands"]);
    search("verify", "SUCCESS").expect(3, &["may have left out commands"]);
}
