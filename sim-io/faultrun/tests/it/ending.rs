//! Commands end early if the cluster cannot start, or if a run overruns `--time`.

use std::{fs, thread};

use test_needs::needs;

use crate::project::{Ended, Project};

#[test]
fn no_command_passes_after_a_failed_pilot_run() {
    let project = Project::new("services: {web: {command: sh -c 'exit 3'}}");
    for line in ["replay 1 --plan", "sweep 1", "explore", "check-determinism", "bench"] {
        project.run(line).expect(2, &["even without faults", "exit status 3"]);
    }
    // These show the failure itself.
    for line in ["replay 1", "logs 1"] {
        project.run(line).expect(1, &["exit status 3"]);
    }

    // A seed tries again, and would pass.
    let project =
        Project::new("services: {web: {command: sleep 1d}}\nx-faultrun: {tests: sh t.sh, faults: none}")
            .with("t.sh", "! mkdir /tmp/tried");
    for line in ["replay 1", "logs 1", "shrink 1"] {
        project.run(line).expect(2, &["even without faults"]);
    }
}

/// A service that runs `before` in the first start, which is in 2019, and `later` in all other runs.
fn dated(before: &str, later: &str) -> Ended {
    Project::new("services: {app: {command: sh /cluster/app.sh, restart: always}}")
        .with("app.sh", &format!("if [ $(date +%Y) = 2019 ]; then {before}; else {later}; fi"))
        .run("campaign --seeds 1 --faults none")
}

#[test]
fn the_pilot_run_starts_a_program_once_if_it_exits_as_in_the_first_start() {
    const FAILS: &str = "echo error: a module is missing; exit 1";

    let counts_starts = format!("mkdir /tmp/started || echo started again; {FAILS}");
    let ended = dated(FAILS, &counts_starts).expect(2, &["a module is missing", "it has exited 6 times"]);
    assert!(!ended.stderr.contains("started again"), "{ended:?}");

    dated(FAILS, "mkdir once && exit 2; sleep 1d").expect(0, &[]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_an_endless_run_ends_with_its_processes() {
    const NEVER_READY: &str = r#"
services:
  app: {command: python3 -S /cluster/endless.py, healthcheck: {test: "false", start_period: 1h}}
x-faultrun: {start_timeout: 1h}
"#;
    let check = |line: &str, message: &str| {
        let project =
            Project::new(NEVER_READY).with("endless.py", "import time\nwhile True: time.sleep(1e-6)");
        project.run(line).expect(3, &[message]);

        // The kernel ends them just after their parent.
        let folder = project.path("").canonicalize().unwrap();
        let is_left =
            |process: fs::DirEntry| fs::read_link(process.path().join("cwd")).is_ok_and(|cwd| cwd == folder);
        let are_gone = |_| {
            thread::sleep(std::time::Duration::from_millis(100));
            !fs::read_dir("/proc").unwrap().flatten().any(is_left)
        };
        assert!((0..300).any(are_gone), "{line}");
    };
    thread::scope(|scope| {
        scope.spawn(|| check("test --jobs 1 --time 1s python3 -S endless.py", "`--time`"));
        check("campaign --time 1s", "`--time` ran out before the search began, while ");
    });
}
