//! Each way in which a service can be broken or only slow, under each kind of load. The load never changes the verdict.

mod one_in_five;
mod unchecked;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::sync::LazyLock;

use serde_json::{Value, json};
use sim_runtime::rng::hash_name;
use test_support::quick_or_full;

use crate::project::{Ended, Project};

/// Further keys of the service `db`, and of `x-faultrun`. No load uses the service `app`.
const LOADS: [(&str, &str); 4] = [
    ("", ""),
    (", volumes: ['./v1:/opt/antithesis/test/v1']", ""),
    ("", ", client: sleep 3"),
    ("", ", client: 'sh ids.sh {index}', workload: unique-ids, clients: 1, operations: 4"),
];

/// For the scripts of services. `first` succeeds once.
const FUNCTIONS: &str = r#"
tool() { /cluster/tool "$@"; }
first() { [ ! -e started ] && : >started; }
die() { echo "$1" >&2; exit 1; }
count() { n=0; [ -e count ] && read -r n <count; echo $((n += 1)) >count; }
"#;

static TOOL: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let folder = Project::empty().with("tool.c", include_str!("tool.c"));
    let status =
        Command::new("cc").args(["-w", "tool.c", "-o", "tool"]).current_dir(folder.path("")).status();
    assert!(status.unwrap().success());
    fs::read(folder.path("tool")).unwrap()
});

/// The scripts and further keys of the services `app` and `db`.
#[derive(Copy, Clone)]
struct Row {
    app: &'static str,
    keys: &'static str,
    /// As `check.sh`.
    check: &'static str,
    db: &'static str,
    keys_of_db: &'static str,
    faults: &'static str,
}

fn row(app: &'static str, keys: &'static str) -> Row {
    Row { app, keys, check: "", db: "tool serve", keys_of_db: "", faults: "kill:app" }
}

const ALWAYS: &str = "restart: always";
const CHECKED: &str = "healthcheck: {test: . /cluster/check.sh, interval: 5s}";

impl Row {
    fn project(self, (of_db, of_test): (&str, &str)) -> Project {
        let Self { keys, keys_of_db, faults, .. } = self;
        let project = Project::new(&format!(
            "services:
  db: {{command: sh /cluster/db.sh{of_db}, {keys_of_db}}}
  app: {{command: sh /cluster/app.sh, {keys}}}
x-faultrun: {{duration: 6s, faults: [{faults}]{of_test}}}"
        ));
        fs::create_dir_all(project.path("v1/main")).unwrap();
        let script = |text| format!("#!/bin/sh{FUNCTIONS}{text}\n").into_bytes();
        let ids = r#"while read -r line; do echo "{\"type\":\"ok\",\"value\":$((id += 1))}"; done"#;
        let set_up = r#"echo '{"antithesis_setup":{"status":"complete"}}' >>"$ANTITHESIS_SDK_LOCAL_OUTPUT""#;
        let db = format!("{set_up}\n{}", self.db);
        let scripts = [
            ("app.sh", self.app),
            ("db.sh", &db),
            ("check.sh", self.check),
            ("ids.sh", ids),
            ("v1/main/singleton_driver_a", ""),
            ("v1/main/eventually_b", ""),
        ];
        for (name, contents) in
            scripts.map(|(name, text)| (name, script(text))).into_iter().chain([("tool", TOOL.clone())])
        {
            fs::write(project.path(name), contents).unwrap();
            fs::set_permissions(project.path(name), Permissions::from_mode(0o755)).unwrap();
        }
        project
    }

    /// At the quick size, a row runs without a load and under one other, which follows from its scripts.
    fn loads(self) -> Vec<(&'static str, &'static str)> {
        let other = 1 + hash_name(&[self.app, self.db, self.check].concat()) as usize % (LOADS.len() - 1);
        quick_or_full(&[LOADS[0], LOADS[other]][..], &LOADS).to_vec()
    }

    /// Under each of its loads, a campaign has this exit status and output, and the same kind of failure.
    #[track_caller]
    fn expect(self, status: i32, parts: &[&str]) {
        let seeds = if status == 0 { quick_or_full(2, 16) } else { 16 };
        let kinds = Vec::from_iter(self.loads().into_iter().map(|load| {
            println!("load: {load:?}");
            let project = self.project(load);
            project
                .run(&format!("campaign --seeds {seeds} --jobs 1 --fail-fast --json r.json"))
                .expect(status, parts);
            (status == 1).then(|| {
                let result: Value = serde_json::from_str(&project.read("r.json")).unwrap();
                result["failures"][0].get("fingerprint").unwrap().clone()
            })
        }));
        assert!(kinds.iter().all(|kind| *kind == kinds[0]), "{kinds:?}");
    }
}

const DB: u16 = 1;
const APP: u16 = 2;
/// The application starts again while the database is down.
const OVERLAPPING: [(u16, u64, u64); 2] = [(DB, 30, 35), (APP, 31, 32)];

/// Runs seed 2 with only these faults: a host, and the seconds at which it is killed and restarted.
fn with_kills(project: Project, kills: [(u16, u64, u64); 2]) -> Ended {
    const SECOND: u64 = 1_000_000_000;
    let mut timeline: Value = serde_json::from_str(&project.run("replay 2 --plan").stdout).unwrap();
    let fault = |(node, from, until): (u16, u64, u64)| {
        let what = json!({"kill": {"target": {"nodes": [node]}}});
        json!({"id": node, "when": {"at": {"at_ns": from * SECOND}}, "what": what, "lasts_us": (until - from) * 1_000_000})
    };
    (timeline["plan"]["faults"], timeline["plan"]["heal_at_ns"]) =
        (json!(kills.map(fault)), json!(60 * SECOND));
    project.with("kills.json", &timeline.to_string()).run("replay kills.json")
}

#[test]
fn never_starts() {
    row("die 'bad option'", "").expect(2, &["app-1 cannot start", "bad option"]);
    row("die 'bad option'", ALWAYS).expect(2, &["app-1 is not healthy: it exits with", "bad option"]);
    row("tool serve 25; die 'no licence'", ALWAYS).expect(2, &["app-1 keeps failing", "no licence"]);
}

#[test]
#[ignore = "slow"]
fn slow_never_opens_a_published_port() {
    row("first || export PORT=81; tool serve", "ports: [80]").expect(1, &["it listened on port 80 before"]);
    row("tool serve", "ports: ['80:8080']")
        .expect(2, &["app-1 does not listen on its published port 8080", "it listens on port 80"]);
    row("tool serve", "ports: [70-90, 443, 53/udp]").expect(0, &["nothing listened on port 443 of `app`"]);
}

#[test]
#[ignore = "slow"]
fn slow_exits() {
    row("first || die 'stale lock'; tool serve", "").expect(1, &["app-1 cannot restart", "stale lock"]);
    row("tool serve 20", "ports: [80]").expect(1, &["app-1 exits with exit status 0"]);
    row("first || kill -SEGV $$; tool serve", ALWAYS).expect(1, &["SIGSEGV"]);
}

#[test]
fn ends_with_0_and_stays_down() {
    Row { faults: "kill:db", ..row("sleep 1; tool hold db", "restart: on-failure") }
        .expect(1, &["app-1 exits with exit status 0", "it was failing to reach db-1"]);
}

#[test]
#[ignore = "slow"]
fn slow_crashes_quickly() {
    let parts = ["app-1 keeps exiting with exit status 1: stale lock", "app-1 is not healthy: it exits"];
    row("first || die 'stale lock'; tool serve", ALWAYS).expect(1, &parts);
    row("first && sleep 1d; echo 'already running'", ALWAYS)
        .expect(1, &["it exits with exit status 0", "already running"]);
}

#[test]
#[ignore = "slow"]
fn slow_crashes_slowly() {
    for script in
        ["first && sleep 1d; sleep 3; die 'gave up'", "first && tool serve; tool serve 150; die 'gave up'"]
    {
        row(script, ALWAYS).expect(1, &["app-1 is not healthy: it exits with exit status 1", "gave up"]);
    }
}

#[test]
#[ignore = "slow"]
fn slow_flaps() {
    let restarted = row("first || : >restarted; sleep 1d", CHECKED);
    Row {
        check: "[ ! -e restarted ] || { count; [ $((n % 10)) = 0 ]; }",
        keys: "healthcheck: {test: . /cluster/check.sh}",
        ..restarted
    }
    .expect(1, &["app-1 is not healthy", "its health flaps"]);
    Row { check: "count; [ $((n % 3)) = 0 ]", ..restarted }
        .expect(0, &["app failed a check after it had recovered"]);
    row("first && tool serve; while :; do tool serve 20; sleep 40; done", "")
        .expect(1, &["port 80", "its health flaps"]);
}

#[test]
#[ignore = "slow"]
fn slow_hangs() {
    row("sleep 20; first && tool serve; sleep 1d", "")
        .expect(1, &["app-1 is not healthy: it listened on port 80"]);
    Row { check: "[ ! -e restarted ] || sleep 1d", ..row("first || : >restarted; tool serve", CHECKED) }
        .expect(1, &["its health check takes more than 30s"]);
}

#[test]
fn crashes_after_it_has_reached_its_peer() {
    let script =
        "until tool ask db 2>/dev/null; do sleep 1; done; count; [ $n = 2 ] && die 'bad state'; sleep 1d";
    let project = Row { faults: "kill, isolate", ..row(script, "") }.project(LOADS[0]);
    let ended = project.run("campaign --seeds 8 --jobs 1").expect(1, &["bad state"]);
    assert!(!ended.stdout.contains("tried again"), "{}", ended.stdout);
    row(script, "").expect(1, &["app-1 cannot restart", "bad state"]);
}

#[test]
#[ignore = "slow"]
fn slow_is_slow() {
    row("sleep 100; tool serve", "ports: [80]").expect(0, &["faults: kill"]);
    let expiring = "first && tool serve; [ -s since ] || date +%s >since; [ $(($(date +%s) - $(cat since))) -gt 200 ] || die locked; tool serve";
    row(expiring, ALWAYS).expect(0, &["app was restarted after `locked"]);
}

#[test]
#[ignore = "slow"]
fn slow_is_a_job() {
    row("sleep 100", "").expect(0, &[]);
    Row { faults: "kill", ..row("tool serve 8", "") }
        .expect(0, &["not checked: jobs under faults: `app` had exited with status 0"]);
    row("sleep 20", ALWAYS).expect(0, &["app exited by itself"]);
}

#[test]
#[ignore = "slow"]
fn slow_exits_while_its_peer_is_away() {
    let tried = "app could not restart while other services were away, and was tried again after `the database is away";
    let connects = Row {
        db: "sleep 0.3; tool serve",
        faults: "kill",
        ..row("tool ask db || exit; sleep 1d", "depends_on: [db]")
    };
    let is_refused = Row {
        db: ": >loading; (sleep 12; rm loading) & tool serve",
        keys_of_db: CHECKED,
        check: "[ ! -e loading ]",
        keys: "depends_on: {db: {condition: service_healthy}}",
        ..connects
    };
    let holds = Row { app: "tool hold db; die 'connection lost'", keys: ALWAYS, ..connects };
    for (row, note) in [(connects, tried), (is_refused, tried), (holds, "app was restarted after")] {
        for load in row.loads() {
            with_kills(row.project(load), OVERLAPPING).expect(0, &[note]);
        }
    }
}

#[test]
fn no_fault_of_the_network_makes_a_restart_fail() {
    let connects = Row { faults: "default", ..row("tool ask db || exit; exec sleep 1d", "depends_on: [db]") };
    connects
        .project(LOADS[0])
        .run(&format!("campaign --jobs 1 --seeds {}", quick_or_full(20, 400)))
        .expect(0, &["tried again", "first in seed "]);
}

#[test]
fn a_loop_costs_few_starts_and_the_last_is_at_the_time_limit() {
    let project = row("echo \"starts at $(date +%M)\"; first || die 'stale lock'; tool serve", ALWAYS)
        .project(LOADS[0]);
    project.run("campaign --seeds 1 --verbose").expect(1, &["no recovery from a kill was seen"]);
    let logs = project.run("logs 1 --grep 'starts at'").stdout;
    let minutes: Vec<_> = logs.lines().filter_map(|line| Some(line.split_once("starts at ")?.1)).collect();
    assert!(minutes.len() <= 8 && minutes.last() == Some(&"05"), "{logs}");
}

#[test]
fn failed_checks_of_a_dependency_are_counted() {
    let start = |check, keys_of_db| {
        let row = Row {
            check,
            keys_of_db,
            faults: "none",
            ..row("sleep 1d", "depends_on: {db: {condition: service_healthy}}")
        };
        row.project(LOADS[0]).run("replay 1")
    };
    let keys = "healthcheck: {test: . /cluster/check.sh, interval: 2s, timeout: 10s, retries: 5}";
    start("count; [ $n -gt 4 ] || sleep 1d", keys).expect(0, &[]);
    start("count; [ $n -gt 5 ] || sleep 1d", keys)
        .expect(1, &["db-1 is unhealthy, and another service depends on it"]);
    let keys = "healthcheck: {test: . /cluster/check.sh, interval: 2s, start_period: 20s, retries: 1}";
    start("count; [ $n -gt 9 ]", keys).expect(0, &[]);
    start("count; [ $n -gt 11 ]", keys).expect(1, &["db-1 is unhealthy"]);
}

#[test]
fn a_server_may_end_after_an_operator_command() {
    let project = row("mkfifo removed; /cluster/tool serve & read -r line <removed; kill $!", "");
    let project = Row { faults: "none", ..project }
        .project(("", ", operator: {remove: {command: sh -c 'echo >removed', service: app}}"));
    project.run("campaign --seeds 2 --jobs 1").expect(0, &["app exited by itself"]);
}

#[test]
fn a_busy_service_is_watched_for_a_minute_in_some_seeds_and_the_others_say_so() {
    let busy = "for second in $(seq 40); do sleep 0.5; sleep 0.5; done; die 'gave up'";
    let project = row("first && sleep 1d; . /cluster/check.sh", "");
    let project = Row { check: busy, ..project }.project(LOADS[0]);
    project.run("replay 1").expect(1, &["gave up"]);
    project.run("replay 2").expect(0, &["observed for less than a minute"]);
}

#[test]
fn a_name_that_does_not_resolve_excuses_a_restart() {
    let app = row("tool ask db || exit; sleep 1d", "image: base, depends_on: [db]");
    let project = Row { faults: "kill", ..app }.project(LOADS[0]);
    crate::services_with_images::add_image(&project, "base", &json!({}));
    with_kills(project, OVERLAPPING).expect(0, &["tried again after `unknown host"]);
}

#[test]
fn exits_with_0_do_not_make_a_broken_service_a_job() {
    let campaign = |row: Row| row.project(LOADS[0]).run("campaign --jobs 1 --seeds 4 --fail-fast");
    campaign(row("echo detached", "restart: always, healthcheck: {test: 'false'}"))
        .expect(2, &["it exits with exit status 0"]);
    let slow = row("first && tool serve; tool serve 70; echo 'fatal: corrupt index'", ALWAYS);
    campaign(slow).expect(1, &["it exits with exit status 0", "corrupt index"]);
    let silent = row("first && echo 'error: long ago' && sleep 1d; true", "");
    campaign(silent).expect(1, &["exit status 0\n  note: if this"]);
    let early = row("tool ask db || exit 0; first && sleep 1d; echo 'already running'", ALWAYS);
    campaign(Row { db: "sleep 1; tool serve", ..early }).expect(1, &["already running"]);
}

#[test]
fn a_health_check_does_not_excuse_an_exit_long_after_a_restart() {
    let app =
        "first && tool serve; /cluster/tool serve & sleep 16; tool hold db; kill $!; die 'connection lost'";
    let project = Row { faults: "kill", ..row(app, CHECKED) }.project(LOADS[0]);
    with_kills(project, [(APP, 20, 21), (DB, 50, 51)]).expect(1, &["app-1 exits with", "connection lost"]);
}

#[test]
fn fewer_starts_change_no_verdict() {
    let expiring = "first && tool serve; [ -s since ] || date +%s >since; [ $(($(date +%s) - $(cat since))) -gt 60 ] || die locked; tool serve";
    row(expiring, "restart: 'on-failure:5'")
        .project(LOADS[0])
        .run("replay 1")
        .expect(1, &["used up the restarts"]);
    let client = "sleep 7; for try in $(seq 15); do ./tool ask app && exit; sleep 10; done; exit 1";
    let project = row(expiring, ALWAYS).project(("", ", client: sh client.sh")).with("client.sh", client);
    project.run("campaign --jobs 1 --seeds 2").expect(0, &["app was restarted after `locked"]);
}

#[test]
fn a_health_check_that_passes_early_lets_a_client_meet_the_first_start() {
    let project = row("sleep 20; tool serve", CHECKED)
        .project(("", ", client: sh -c './tool ask db && ! ./tool ask app'"));
    project.run("replay 1 --faults none").expect(0, &[]);
}
