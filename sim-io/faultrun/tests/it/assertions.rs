//! Assertions from imitations of the Antithesis SDKs. `sdk.c` names the behaviour of each; `.ci/long sdks` runs the real ones.

use std::fs;
use std::process::Command;
use std::sync::LazyLock;

use crate::project::{Ended, Project};

const FAILURE: &str = r#"on db-1: assert_always! "it holds""#;
const FALSE_LINE: &str = r#"{"antithesis_assert":{"assert_type":"always","condition":false,"hit":true,"message":"it holds","must_hit":true}}"#;

/// A cluster whose one server is `script`, with the program `sdk` in its folder. `more` continues the service.
fn cluster(script: &str, more: &str) -> Project {
    static SDK: LazyLock<Vec<u8>> = LazyLock::new(|| {
        let folder = Project::empty().with("sdk.c", include_str!("sdk.c"));
        let mut cc = Command::new("cc");
        assert!(
            cc.args(["-w", "-pthread", "-osdk", "sdk.c"])
                .current_dir(folder.path("."))
                .status()
                .unwrap()
                .success()
        );
        fs::read(folder.path("sdk")).unwrap()
    });
    let file = format!(
        "x-faultrun:\n  client: sleep 1\n  faults: none\nservices:\n  db:\n    command: sh /cluster/db.sh\n{more}"
    );
    let project = Project::new(&file).with("db.sh", &format!("line='{FALSE_LINE}'\n{script}"));
    // A child writes it: a descriptor of this process could reach the children of other tests, and make the file busy.
    fs::write(project.path("bytes"), &*SDK).unwrap();
    assert!(
        Command::new("install")
            .args(["bytes", "sdk"])
            .current_dir(project.path("."))
            .status()
            .unwrap()
            .success()
    );
    project
}

fn run(script: &str) -> Ended {
    cluster(script, "").run("campaign --seeds 1")
}

#[track_caller]
fn passes_without_a_note(ended: Ended) {
    let ended = ended.expect(0, &["no failure"]);
    assert!(!ended.stdout.contains("Antithesis"), "{}", ended.stdout);
}

#[test]
fn each_way_of_writing_gives_the_verdict_of_its_condition() {
    let behaviours = [
        "buffered",
        "musl",
        "threads",
        "parts",
        "truncates",
        "sets_variable",
        "sets_variable_and_buffers",
        "killed",
    ];
    for behaviour in behaviours {
        run(&format!("/cluster/sdk {behaviour} false")).expect(1, &[FAILURE, r#"{"mean":-nan}"#]);
    }
    passes_without_a_note(run(&format!(
        "for b in {}; do /cluster/sdk $b [1] & done; wait",
        behaviours.join(" ")
    )));
}

#[test]
fn a_program_that_starts_without_the_variables_gets_them_back() {
    for env in ["-i", "ANTITHESIS_SDK_LOCAL_OUTPUT="] {
        run(&format!("env {env} /cluster/sdk buffered null")).expect(1, &[FAILURE]);
    }
    let script = r#"printf '#!/bin/sh\necho "$1 $A $ANTITHESIS_OUTPUT_DIR" >&2; exit 3' >s; chmod +x s; env -i A=b ./s a"#;
    run(script).expect(2, &["a b /dev/shm"]);
    assert_eq!(Project::empty().run("exec -- env -i /usr/bin/env").expect(0, &[]).stdout, "");
}

#[test]
fn a_service_gets_its_own_file_and_its_assertions_count() {
    let own = |path| format!("    environment: {{ANTITHESIS_SDK_LOCAL_OUTPUT: {path}}}\n");
    for path in ["own.jsonl", "/dev/stdout", "/dev/null"] {
        cluster("/cluster/sdk buffered false", &own(path)).run("campaign --seeds 1").expect(1, &[FAILURE]);
    }
    let reads_it =
        "/cluster/sdk buffered true & sleep 0.1; test -f own && grep -q 'it holds' own && wait; exit 3";
    passes_without_a_note(cluster(reads_it, &own("own")).run("campaign --seeds 1"));
    let logs = "echo started >/dev/stdout; /cluster/sdk threads true";
    passes_without_a_note(cluster(logs, &own("/dev/stdout")).run("campaign --seeds 1"));
    run("ANTITHESIS_SDK_LOCAL_OUTPUT=/tmp/own /cluster/sdk killed false").expect(1, &[FAILURE]);
}

#[test]
fn a_write_that_fails_loses_no_assertion() {
    let script = "trap '' XFSZ; ulimit -f 1; ANTITHESIS_SDK_LOCAL_OUTPUT=own /cluster/sdk threads";
    run(&format!("{script} false")).expect(1, &[FAILURE]);
    let retries = r#"export ANTITHESIS_SDK_LOCAL_OUTPUT=own
        printf '{"antithesis_setup":"%0999d"}\n' 0 | sh -c "trap '' XFSZ; ulimit -f 1; cat >own"; sleep 9"#;
    passes_without_a_note(run(retries));
}

#[test]
fn a_standard_stream_in_the_file_is_no_terminal() {
    passes_without_a_note(run(
        r#"{ test -t 1 && echo colours; echo '{}'; } >>$ANTITHESIS_OUTPUT_DIR/sdk.jsonl; sleep 9"#,
    ));
}

#[test]
fn output_that_cannot_be_read_is_reported() {
    let writes = |text: &str| run(&format!("printf \"{text}\" >>$ANTITHESIS_SDK_LOCAL_OUTPUT; sleep 9"));
    writes("hello").expect(3, &["undecided", "cannot read the assertions of db-1", "`hello`"]);
    writes("{$line\\n").expect(1, &[FAILURE]);
    writes("{").expect(0, &["note: an Antithesis SDK on db-1 left a line unfinished 1 time"]);
    run("/cluster/sdk clears_variables false").expect(3, &["an Antithesis SDK on db-1 opened no output"]);
    run("ANTITHESIS_SDK_LOCAL_OUTPUT=/missing/own /cluster/sdk buffered false")
        .expect(3, &["undecided", "db-1 cannot open /missing/own"]);
}

#[test]
fn no_power_loss_can_come_between_an_assertion_and_its_delivery() {
    passes_without_a_note(run("ANTITHESIS_SDK_LOCAL_OUTPUT=own /cluster/sdk takes_no_time true"));
}

#[test]
fn assertions_count_in_prepare_and_in_clients() {
    let project = cluster("sleep 9", "")
        .with("fails.sh", &format!("echo '{FALSE_LINE}' >$ANTITHESIS_SDK_LOCAL_OUTPUT"));
    let file = project.read("cluster.yaml");
    let project = project.with("cluster.yaml", &file.replace("sleep 1", "sh fails.sh"));
    project.run("campaign --seeds 1").expect(1, &["it holds\n  on client-1"]);
    let prepares = file.replace("sleep 1", "sleep 1\n  prepare: {db: sh /cluster/fails.sh}");
    project
        .with("cluster.yaml", &prepares)
        .run("campaign --seeds 1")
        .expect(2, &["`prepare` of db-1 fails", FAILURE]);
}
