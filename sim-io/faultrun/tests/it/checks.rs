//! Each load has its checks, and one that cannot judge is no pass.

use serde_json::Value;

use crate::project::Project;

const CAMPAIGN: &str = "campaign --seeds 1 --json result.json";

/// A quiet service, with these `keys` of `x-faultrun`.
fn cluster(keys: &str) -> Project {
    Project::new(&format!("services: {{db: {{command: sleep 1d}}}}\nx-faultrun: {{faults: none, {keys}}}"))
}

/// The names of the checks that were in `state` in some run of `result.json`.
pub fn names(project: &Project, state: &str) -> Vec<String> {
    let result: Value = serde_json::from_str(&project.read("result.json")).unwrap();
    let rows = result["checks"].as_array().unwrap().iter().filter(|row| row[state] != 0);
    rows.map(|row| row["name"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_pass_lists_the_checks_of_its_load() {
    let ids = Project::scripted("workload: unique-ids, max_latency: 1s", "n=$((n + 1)); ok $n");
    for (project, held) in [
        (cluster("check: 'true'"), "final check, services stay healthy"),
        (cluster("client: 'true'"), "client succeeds, services stay healthy"),
        (cluster("tests: 'true'"), "services stay healthy, tests pass"),
        (ids, "clients are answered, history, latency, services stay healthy"),
    ] {
        project.run(CAMPAIGN).expect(0, &[]);
        assert_eq!(names(&project, "held").join(", "), held);
    }
}

#[test]
fn a_failure_breaks_only_its_own_check() {
    let refuses_writes = "case $line in *read*) ok [] ;; *) fail ;; esac";
    for (project, broken) in [
        (cluster("check: 'false'"), "final check"),
        (cluster("check: sleep 1d"), "final check"),
        (cluster("client: 'false'"), "client succeeds"),
        (cluster("client: sleep 1d"), "client succeeds"),
        (cluster("").edited("sleep 1d", "sh -c 'sleep 30; exit 1'"), "services stay healthy"),
        (Project::scripted("workload: set, recovery_timeout: 1s", "ok []"), "history"),
        (Project::scripted("workload: set, recovery_timeout: 1s", refuses_writes), "clients are answered"),
    ] {
        project.run(CAMPAIGN).expect(1, &[]);
        assert_eq!(names(&project, "broken"), [broken], "{}", project.read("cluster.yaml"));
    }
}

#[test]
fn a_suite_that_runs_no_test_is_no_pass_unless_that_is_accepted() {
    for (key, check) in [("tests", "tests pass"), ("client", "client succeeds")] {
        let project = cluster(&format!("known: [], {key}: echo 2 skipped in 0.01s"));
        let accepted = format!("known: [\"undecided: {check}\"]");
        project.run("replay 1").expect(3, &["has skipped 2 tests, and run none", &accepted]);

        let project = project.edited("known: []", &accepted);
        for line in [CAMPAIGN, "replay 1", "explore --runs 1"] {
            project.run(line).expect(0, &[]);
        }
        assert_eq!(names(&project, "undecided"), [check]);
    }
}

#[test]
fn an_idle_run_can_be_accepted_but_no_failure() {
    let project = cluster("known: []").edited("sleep 1d", "'true'");
    project.run(CAMPAIGN).expect(3, &["all services had exited"]);

    let project = project.edited("[]", "['undecided: services stay healthy']");
    project.run(CAMPAIGN).expect(0, &[]);
    project.edited("'true'", "sh -c 'sleep 30; exit 1'").run(CAMPAIGN).expect(1, &[]);
}

#[test]
fn tests_must_not_keep_skipping_themselves_after_the_faults() {
    // The pilot run has the first two runs of the suite, and seed 2 has twelve before its faults end.
    let skipping_until = |last_run: u32| {
        let suite = format!(
            "echo >>/tmp/runs; runs=$(wc -l </tmp/runs)
            if [ $runs -gt 2 -a $runs -le {last_run} ]; then echo 1 passed, 1 skipped in 1s; else echo 2 passed in 1s; fi"
        );
        cluster("tests: sh suite.sh").with("suite.sh", &suite).run("replay 2")
    };
    skipping_until(14).expect(0, &[]);
    skipping_until(999).expect(3, &["skips 1 test that it ran without them"]);
}

#[test]
fn a_repeated_command_must_run_a_test_if_it_is_a_runner() {
    let project = Project::empty();
    let printing = |output: &str| project.run(&format!("test --seeds 2 printf '{output}\\n'"));

    printing("Ran 1 test in 0.0s\\nOK (skipped=1)")
        .expect(3, &["has skipped 1 test, and run none", "not a pass"]);
    printing("test result: ok. 0 passed; 0 failed").expect(3, &["has run no test"]);
    printing("Ran 2 tests in 0.0s\\nOK (skipped=1)").expect(0, &["the command skipped 1 test"]);
    printing("nothing to do").expect(0, &["2 exit codes"]);
}

#[test]
fn a_command_that_hides_the_exit_status_of_its_runner_is_no_pass() {
    const SUITE: &str = "(echo '--- FAIL: TestGet (0.00s)'; exit 1) | cat";
    const WHY: &str = "exits with 0, but prints that the test `TestGet` has failed";

    Project::empty().with("suite.sh", SUITE).run("test --seeds 2 sh suite.sh").expect(3, &[WHY]);
    for key in ["tests", "client"] {
        cluster(&format!("{key}: sh suite.sh")).with("suite.sh", SUITE).run("replay 2").expect(3, &[WHY]);
    }
}

#[test]
fn a_client_that_crashes_behind_a_pipe_is_no_pass() {
    let project = cluster("client: sh suite.sh").with("suite.sh", "sh -c 'kill -SEGV $$' | tee /tmp/log");
    project.run("replay 2").expect(3, &["dies of SIGSEGV behind a pipe"]);
}
