//! Most seeds begin with the disks that the first start of the whole stack has left.

use test_needs::needs;

use super::{TOKEN, WEB, assert_lacks, document, stack, web, with_kill};

const UNSETTLED: &str = "each seed makes the first start";

#[test]
fn only_one_seed_in_eight_migrates_and_sets_up() {
    let services = "
  web:
    command: sh -c '[ -e migrated ] || { echo migrating; touch migrated; }; exec sleep 1d'
    depends_on: [db]
  db: {command: sleep 1d}";
    let project =
        stack(services, "setup: sh -c 'echo registering; echo key-of-ann >/tmp/key', tests: cat /tmp/key");
    assert_lacks(&project.run("logs 1").expect(0, &["key-of-ann"]), &["migrating", "registering"]);
    for seed in [4, 14] {
        project.run(&format!("logs {seed}")).expect(0, &["migrating", "registering", "key-of-ann"]);
    }
    let project = project.edited("tests:", "first_start: saved, tests:");
    assert_lacks(&project.run("logs 4").expect(0, &["key-of-ann"]), &["migrating", "registering"]);
}

#[test]
fn failures_of_first_starts_are_listed_apart_and_end_no_campaign() {
    // A random number tells the service which seed it is in.
    let script = "number=$(od -An -N8 -tx8 /dev/urandom); echo number $number; sleep 5; . /cluster/bugs.sh; exec sleep 1d";
    let project =
        stack("\n  web: {command: sh /cluster/web.sh}", "").with("web.sh", script).with("bugs.sh", "");
    let bugs = [(4, "half installed"), (6, "out of order")].map(|(seed, message)| {
        let logs = project.run(&format!("logs {seed} --faults none")).stdout;
        let number = &logs.split_once("number ").expect(&logs).1[..16];
        format!("[ $number = {number} ] && echo {message} >&2 && exit 1\n")
    });
    let ended = project
        .with("bugs.sh", &bugs.concat())
        .run("campaign --jobs 1 --faults none")
        .expect(1, &["2 of 6 runs failed", "1 of them only in first starts"]);
    let (settled, first) = ended.stdout.split_once("only in seeds that make the first start:").unwrap();
    assert!(settled.contains("out of order") && first.contains("half installed"), "{}", ended.stdout);
}

#[needs(python3)]
#[test]
fn what_a_clean_restart_breaks_is_found_from_empty_disks() {
    let project = web("fragile", "operations: 4, start_timeout: 30s");
    with_kill(&project, WEB).expect(1, &["gets status 500; it had status 200 before", UNSETTLED]);
}

#[needs(python3)]
#[test]
fn writes_that_a_clean_restart_breaks_are_still_checked() {
    let project = web("document", "operations: 4").with("openapi.json", &document(&["locked"]));
    with_kill(&project, WEB).expect(1, &["POST /api/locked at web-1:8000 gets status 500", UNSETTLED]);
}

#[needs(python3)]
#[test]
fn a_setup_that_a_clean_restart_loses_is_found() {
    let keys = format!("operations: 4, start_timeout: 30s, http: {{login: {TOKEN}, setup: [/signup]}}");
    let project = stack("\n  web: {command: sh -c 'rm -f log; exec SERVER token signup'}", &keys);
    with_kill(&project, WEB).expect(1, &["the login at web-1:8000 fails", UNSETTLED]);
}
