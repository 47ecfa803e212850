//! The user does not wait in vain: finds and warnings are printed at once, and builds and spins end.

use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use crate::project::{Ended, Project};

#[test]
fn each_failed_test_is_printed_once_with_a_command_that_repeats_it() {
    let project =
        Project::empty().with("tests.sh", "echo 1..2; echo not ok 1 - pays; echo not ok 2 - ships; exit 1");
    let mut command = project.command("test --seeds 2 --jobs 1 sh tests.sh hunter2-token");
    let ended = Ended::from(command.env("API_TOKEN", "hunter2-token").output().unwrap()).expect(1, &[]);

    for test in ["pays", "ships"] {
        let find = format!("found in seed 1: invariant: test\n  the test `{test}` fails");
        assert!(ended.stderr.contains(&find), "{ended:?}");
    }
    let again = "test --seeds 1..2 -- sh tests.sh '${FAULTRUN_SECRET_1}'";
    assert_eq!(["found in", again].map(|part| ended.stderr.matches(part).count()), [2, 2], "{ended:?}");
    project.run(again).expect(2, &["export FAULTRUN_SECRET_1=VALUE"]);
    let output = project.command(again).env("FAULTRUN_SECRET_1", "hunter2-token").output().unwrap();
    Ended::from(output).expect(1, &["`ships` fails"]);
}

#[test]
fn a_campaign_that_cannot_pass_says_so_before_its_report() {
    let warnings = |ended: Ended| ended.stderr.matches("warning: this campaign can").count();
    for (result, status, count) in [("not ok", 3, 1), ("ok", 0, 0)] {
        let line = format!("test --seeds 3 sh -c 'echo 1..1; echo {result} 1 - pays'");
        assert_eq!(warnings(Project::empty().run(&line).expect(status, &[])), count);
    }

    for (known, status, count) in [("", 3, 1), ("'undecided: tests pass'", 0, 0)] {
        let keys = format!("tests: echo 2 skipped in 0.01s, faults: none, known: [{known}]");
        let project =
            Project::new(&format!("services: {{db: {{command: sleep 1d}}}}\nx-faultrun: {{{keys}}}"));
        assert_eq!(warnings(project.run("campaign --seeds 1").expect(status, &[])), count);
    }
}

#[test]
fn the_time_covers_a_build() {
    let project = Project::empty().with("cargo", "#!/bin/sh\nexec sleep 60").with("Cargo.toml", "");
    fs::set_permissions(project.path("cargo"), fs::Permissions::from_mode(0o755)).unwrap();

    let path = format!("{}:/usr/bin:/bin", project.path("").display());
    let output = project.command("test --time 1ms cargo test").env("PATH", path).output().unwrap();
    Ended::from(output).expect(3, &["`--time` ran out before the search began, while building the tests"]);
}

/// Its arguments are the way to wait, and the number and the microseconds of the sleeps that it waits for.
const SPIN_BESIDE_POLLER: &str = "
#include <pthread.h>
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>
volatile int done;
char **words;
pthread_mutex_t lock;
void take_turn(void) { if (*words[1] == 'l') pthread_mutex_lock(&lock), pthread_mutex_unlock(&lock); }
void *poller(void *_) {
    for (int left = atoi(words[2]); left; left--) usleep(atoi(words[3])), take_turn();
    done = 1;
    return 0;
}
int main(int _, char **given) {
    pthread_t thread;
    words = given;
    pthread_create(&thread, 0, poller, 0);
    if (*words[1] == 'j') pthread_join(thread, 0);
    while (!done) if (*words[1] == 'y') sched_yield(); else take_turn();
}";

#[test]
fn an_endless_spin_beside_a_poller_is_hung_but_a_long_wait_is_not() {
    let project = Project::empty().with("unit.c", SPIN_BESIDE_POLLER);
    crate::debug::compile(&project, "cc -g -pthread -o unit unit.c");
    let run = |arguments| project.run(&format!("test --seeds 1 --hung-after-s 1 ./unit {arguments}"));

    for endless in ["spin -1 1000", "yield -1 100"] {
        run(endless).expect(1, &["hung", "a thread has spun for", "unit.c:"]);
    }
    for correct in ["spin 100 1000000", "join 25000 1000"] {
        run(correct).expect(0, &[]);
    }
}

#[test]
fn a_spinner_that_shares_a_lock_is_not_searched_for_after_each_poll() {
    let project = Project::empty().with("unit.c", SPIN_BESIDE_POLLER);
    crate::debug::compile(&project, "cc -O1 -pthread -o unit unit.c");
    project.run("test --seeds 1 --json r.json ./unit lock 1000 1000").expect(0, &[]);

    let result: serde_json::Value = serde_json::from_str(&project.read("r.json")).unwrap();
    let spins = result["coverage"]["threads held in a spin"].as_u64().unwrap();
    assert!(spins < 300, "{spins}");
}

#[test]
fn a_hang_names_the_tests_that_had_failed() {
    let project =
        Project::empty().with("t.sh", "echo 1..2; echo not ok 1 - pays; while :; do i=$((i + 1)); done");
    project
        .run("test --seeds 1 --hung-after-s 1 --junit j.xml sh t.sh")
        .expect(1, &["hung", "before that, the test `pays` has failed"]);
    assert!(project.read("j.xml").contains(r#"name="pays" time="0"><failure"#));
}

#[test]
fn an_abandoned_run_keeps_its_failed_tests() {
    let script = "echo 1..2; echo $* 1 - pays; while :; do i=$((i + 1)); done";
    let project = Project::empty().with("t.sh", script);

    let interrupted = |result: &str| {
        // With `env`, no run for a build comes first.
        let mut command = project.command(&format!("test --seeds 5..6 --junit j.xml env sh t.sh {result}"));
        command.env("SIM_PROGRESS_AFTER", "0").stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();

        let mut status = BufReader::new(child.stderr.take().unwrap()).lines();
        assert!(status.any(|line| line.unwrap().contains("running seed 5")));
        Command::new("sh").args(["-c", &format!("kill -INT {}", child.id())]).status().unwrap();
        Ended::from(child.wait_with_output().unwrap())
    };

    interrupted("not ok").expect(1, &["the test `pays` fails", "from seed 5", "pays-5.json"]);
    assert!(project.read("j.xml").contains(r#"name="pays" time="0"><failure"#));

    interrupted("ok").expect(3, &[]);
    let xml = project.read("j.xml");
    assert!(xml.contains("<error ") && !xml.contains("not covered"), "{xml}");
}
