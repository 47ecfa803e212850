//! `known` in a cluster file.

use crate::project::Project;

const CLUSTER: &str =
    "services:\n  s: {command: sleep 1d}\nx-faultrun:\n  faults: none\n  client: 'true'\n  check: ls /none\n";

#[test]
fn the_advice_of_a_report_marks_its_failure() {
    let project = Project::new(CLUSTER);
    let ended = project.run("campaign --seeds 2").expect(1, &[]);
    let advice = ended.stdout.lines().find_map(|line| line.strip_prefix("  to mark it as known: add `"));
    let key = advice.and_then(|advice| advice.strip_suffix("` to `x-faultrun`")).expect(&ended.stdout);
    let project = project.with("cluster.yaml", &format!("{CLUSTER}  {key}"));
    project
        .run("campaign --seeds 2 --fail-fast --jobs 1")
        .expect(0, &["KNOWN  seed 1 (and 1 more): ", "no new failure"]);
    project.run("replay 1").expect(1, &["marked as known"]);
}

#[test]
fn an_empty_pattern_is_an_error() {
    for value in ["['']", "[a, ' ']", "[~]", "''"] {
        let project = Project::new(&format!("{CLUSTER}  known: {value}"));
        project.run("campaign").expect(2, &["cluster.yaml:7: invalid value of `known`", "\nhelp: "]);
    }
}

/// The service runs `script` after some seconds, and exits.
fn exiting(script: &str, known: &str) -> Project {
    let cluster =
        "services:\n  s: {command: sh /cluster/s.sh}\nx-faultrun:\n  faults: none\n  client: sleep 9\n";
    Project::new(&format!("{cluster}  {known}")).with("s.sh", &format!("sleep 5; {script}; exit 3"))
}

fn raise(why: &str) -> String {
    format!(r"printf 'Traceback (most recent call last):\n\traise OSError(why)\nOSError: {why}\n' >&2")
}

#[test]
fn the_advice_for_an_exit_has_only_its_cause() {
    let key = r#"known: ["a server exited: s: OSError no lock (exit status 3)"]"#;
    let report = [key, "if this exit is intended", "it printed:\n    OSError: no lock 7\n"];
    exiting(&raise("no lock 7"), "").run("campaign --seeds 1").expect(1, &report);
    exiting(&raise("no lock 8"), key).run("replay 1").expect(1, &["marked as known"]);
    exiting(&raise("no lock"), "known: ['raise OSError(why)']")
        .run("replay 1")
        .expect(1, &["marked as known"]);
    exiting(&raise("no lock table"), key).run("replay 1").expect(1, &["to mark it as known"]);
}

#[test]
fn no_pattern_is_proposed_without_a_cause() {
    let silent = exiting("true", "").run("campaign --seeds 1").expect(1, &["exit status 3"]).stdout;
    assert!(!silent.contains("known"), "{silent}");
    let crash = exiting("echo GET /cart; kill -SEGV $$", "").run("replay 1").expect(1, &["SIGSEGV"]).stdout;
    assert!(!crash.contains("known") && !crash.contains("intended"), "{crash}");
}

#[test]
fn patterns_that_bafe595_proposed_still_match() {
    for (script, cause) in [
        ("echo pid file exists >&2", "exit status"),
        (&raise("locked"), "raise"),
        (r#"echo '{"level":"fatal","msg":"locked"}'"#, ""),
        ("echo error: no plugin; for i in 1 2 3 4 5 6 7; do echo bad row; done", "error no plugin"),
    ] {
        let key = format!("known: ['a server exited: s: {cause}']");
        exiting(script, &key).run("replay 1").expect(1, &["marked as known"]);
    }
    let other = exiting("echo error: corrupt >&2", "known: ['a server exited: s: exit status']");
    other.run("replay 1").expect(1, &["to mark it as known"]);

    let (fails, locks) = ("echo no order >&2; exit 3", "mkdir lock || exit 3; sync; sleep 1d");
    for (service, keys, script, pattern) in [
        (
            "sleep 1d",
            "faults: none, client: sh /cluster/s.sh",
            fails,
            "the client's exit status: exit status",
        ),
        ("sleep 1d", "faults: none, client: 'true', check: sh /cluster/s.sh", fails, "check: Some(3)"),
        ("sh /cluster/s.sh", "faults: [kill]", locks, "a server cannot restart: s: exit status"),
        ("sh /cluster/s.sh, restart: always", "faults: [kill]", locks, "recovery: s is not healthy"),
    ] {
        let cluster =
            format!("services:\n  s: {{command: {service}}}\nx-faultrun: {{{keys}, known: [{pattern:?}]}}");
        Project::new(&cluster).with("s.sh", script).run("replay 1").expect(1, &["marked as known"]);
    }
}

#[test]
fn a_pattern_that_covers_several_kinds_gets_a_warning() {
    let script = "[ $(od -An -N1 -tu1 /dev/urandom) -lt 128 ] && echo pid file exists || echo disk is full";
    let project = exiting(script, "known: ['s: exit status']");
    project
        .run("campaign --seeds 8")
        .expect(3, &["`s: exit status` covers 2 kinds", "earlier releases called this"]);
}
