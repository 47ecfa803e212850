//! A start that is slow or stuck shows the state of its hosts: while it runs, after a signal, and in its failure.

use std::io::{BufRead, BufReader, Read};
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, ExitStatus, Stdio};

use test_needs::needs;

use crate::project::Project;

/// It reads a file of `/proc` that is not simulated.
const DB: &str = "cat /proc/zoneinfo 2>/dev/null; echo 'recovering the log'; mkfifo /tmp/never";
/// After a second of virtual time, it makes calls without end.
const BUSY: &str = "sleep 1; while :; do echo x >/dev/null; done";

fn cluster(db: &str, keys: &str) -> Project {
    let services = "\
services:
  db:
    command: sh /cluster/db.sh
    healthcheck: {test: [CMD, 'false'], interval: 500ms, retries: 1000}
  web: {command: sleep 1000, depends_on: {db: {condition: service_healthy}}}";
    Project::new(&format!("{services}\nx-faultrun: {{client: sleep 1, clients: 1, faults: none, {keys}}}"))
        .with("db.sh", &format!("{DB}\n{db}"))
}

/// Runs a command until its standard error has `sign`, and interrupts it. Returns the later output of both streams.
fn interrupted(project: &Project, line: &str, sign: &str) -> (ExitStatus, String) {
    let plain = project.command(line);
    let mut command = test_support::signals::command(plain.get_program());
    command.args(plain.get_args()).current_dir(project.path(".")).env("XDG_CACHE_HOME", project.cache());
    command.env("SIM_PROGRESS_AFTER", "0").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let (mut errors, mut text) = (BufReader::new(child.stderr.take().unwrap()), String::new());
    while !text.contains(sign) {
        assert!(errors.read_line(&mut text).unwrap() > 0, "no `{sign}` in:\n{text}");
    }
    assert!(Command::new("kill").args(["-INT", &child.id().to_string()]).status().unwrap().success());
    text.clear();
    errors.read_to_string(&mut text).unwrap();
    let output = child.wait_with_output().unwrap();
    (output.status, text + &String::from_utf8(output.stdout).unwrap())
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(text.contains(part), "no `{part}` in:\n{text}"));
}

#[test]
fn the_pilot_run_shows_what_each_host_waits_for() {
    let project = cluster(&format!("cat /tmp/never & {BUSY}"), "");
    let (status, text) = interrupted(&project, "campaign", "its health check ends with");
    assert_eq!(status.code(), Some(3), "{text}");
    assert_has(
        &text[text.find("calibration run: interrupted after ").expect(&text)..],
        &[
            " s simulated)\n  db-1 waits for its health check: its health check ends with exit status 1\n",
            "): openat on /tmp/never\n",
            "    refused system calls (not simulated): /proc/zoneinfo\n",
            "    last printed:\n      recovering the log\n",
            "  web-1 waits for db-1 to be healthy (`depends_on`)\n",
            "  client-1 waits for db-1, web-1 to be healthy\n",
        ],
    );
}

#[test]
fn prepare_shows_its_output() {
    let project = cluster(BUSY, "prepare: {db: sh /cluster/db.sh}");
    let (status, text) = interrupted(&project, "replay 1", "recovering the log");
    assert_eq!(status.signal(), Some(2), "{text}");
    assert_has(&text, &["`prepare`: interrupted after ", "  db-1 is up\n", "recovering the log"]);
}

#[test]
fn a_campaign_that_is_interrupted_before_its_first_seed_leaves_no_green_report() {
    let project = Project::new("services:\n  db: {command: sleep 1000}");
    project.run("campaign --seeds 1 --faults none --junit r.xml").expect(0, &[]);
    let project = cluster(BUSY, "prepare: {db: sh /cluster/db.sh}").with("r.xml", &project.read("r.xml"));
    let (status, text) = interrupted(&project, "campaign --junit r.xml --html r.html", "recovering the log");
    assert_eq!(status.code(), Some(3), "{text}");
    assert_has(&text, &["`prepare`: interrupted after ", "interrupted: no seeds run"]);
    assert_has(&project.read("r.xml"), &["<error message=\"no result: the command was interrupted"]);
    assert_has(&project.read("r.html"), &["Not a pass:</strong> no result: "]);
}

/// With `slow.json`, a timeline whose run does not end.
fn slow_timeline() -> Project {
    let project = Project::new(
        "services:\n  db: {command: sh /cluster/db.sh}\nx-faultrun: {client: sleep 1, faults: none}",
    );
    let project = project.with("db.sh", "sleep 1000");
    let timeline = project.run("replay 1 --plan").stdout;
    project.with("slow.json", &timeline).with("db.sh", &format!("{DB}\n{BUSY}"))
}

#[test]
fn replay_and_logs_show_a_slow_run() {
    let project = slow_timeline();
    for command in ["replay", "logs"] {
        let (status, text) = interrupted(&project, &format!("{command} slow.json"), "recovering the log");
        assert_eq!(status.signal(), Some(2), "{text}");
        assert_has(&text, &[&format!("{command}: interrupted after "), "  db-1 has no open port yet\n"]);
    }
}

#[test]
fn looking_changes_no_run_and_quiet_prevents_it() {
    let project = cluster("sleep 1000", "start_timeout: 3s");
    let [shown, quiet] = ["replay 1", "replay 1 --quiet"]
        .map(|line| project.command(line).env("SIM_PROGRESS_AFTER", "0").output().unwrap());
    assert_has(
        &String::from_utf8_lossy(&shown.stderr),
        &["trying the services without faults: still running after ", "replay: still running after "],
    );
    assert_eq!((quiet.stdout, String::from_utf8_lossy(&quiet.stderr)), (shown.stdout, "".into()));
    let campaign = project.command("campaign --quiet").env("SIM_PROGRESS_AFTER", "0").output().unwrap();
    assert!(campaign.stderr.starts_with(b"error: "), "{campaign:?}");
}

#[test]
fn a_start_that_fails_has_the_waits_and_the_refused_calls() {
    let notes = [
        "the processes of db-1:\n    cat (process 1000): openat on /tmp/never",
        "refused system calls (not simulated) of db-1: /proc/zoneinfo",
    ];
    let project = cluster("exec cat /tmp/never", "start_timeout: 2s");
    project
        .run("campaign")
        .expect(2, &["not ready within 2s", "help: for all logs: faultrun logs 1"])
        .expect(2, &notes);
    let project = project.edited("retries: 1000", "retries: 1");
    project.run("campaign").expect(2, &["db-1 is unhealthy", "recovering the log"]).expect(2, &notes);
}

#[needs(python3)]
#[test]
fn a_wait_names_its_peer() {
    const CLUSTER: &str = "\
services:
  db: {command: python3 -S /cluster/db.py, healthcheck: {test: [CMD, 'true'], interval: 100ms}}
  web: {command: python3 -S /cluster/web.py, depends_on: {db: {condition: service_healthy}}, healthcheck: {test: [CMD, 'false'], interval: 5s}}
x-faultrun: {client: sleep 1, faults: none, start_timeout: 3s}";
    const LISTENS: &str = "import _socket, select\ns = _socket.socket(); s.bind(('', 80)); s.listen()\n";
    let mut project = Project::new(CLUSTER).with("db.py", &format!("{LISTENS}select.select([], [], [])"));
    for (wait, call) in [
        ("select.select([s, c], [], [])", "select"),
        ("e = select.epoll(); e.register(s); e.register(c, select.EPOLLIN); e.poll()", "epoll"),
        ("p = select.poll(); p.register(s); p.register(c, select.POLLIN); p.poll()", "poll"),
    ] {
        project = project
            .with("web.py", &format!("{LISTENS}c = _socket.socket(); c.connect(('db-1', 80))\n{wait}"));
        project.run("campaign").expect(2, &[call, " on port 80, db-1:80"]);
    }
}

#[test]
fn prepare_that_does_not_end_says_why() {
    let project = cluster("exec cat /tmp/never", "prepare: {db: sh /cluster/db.sh}");
    let parts = [
        "does not end within 300s",
        "openat on /tmp/never",
        "db-1 last printed:\n    recovering the log",
        "/proc/zoneinfo",
    ];
    for command in ["campaign", "logs 1"] {
        project.run(command).expect(2, &parts);
    }
}

#[test]
fn the_limit_for_a_hang_reaches_prepare_and_the_pilot_run() {
    const COUNTS: &str = "i=0; while :; do i=$((i + 1)); done";
    let hangs = "without a system call for 1 s of real time";
    let project = cluster(COUNTS, "prepare: {db: sh /cluster/db.sh}");
    project
        .run("replay 1 --hung-after-s 1")
        .expect(2, &["`prepare` of db-1 hangs: ", hangs, "recovering the log"]);
    cluster(COUNTS, "").run("campaign --hung-after-s 1").expect(2, &["does not serve", hangs]);
}

#[test]
fn a_check_of_determinism_can_make_two_runs_and_shows_its_progress() {
    let project =
        Project::new("services:\n  db: {command: sleep 1000}\nx-faultrun: {client: sleep 1, faults: none}");
    let output = project
        .command("check-determinism --seeds 2 --twice --jobs 1")
        .env("SIM_PROGRESS_AFTER", "0")
        .output();
    crate::project::Ended::from(output.unwrap()).expect(
        0,
        &[
            "2 seeds, 4 runs: repeating the seed",
            "1 of 2 seeds checked; seed 2: run 2 of 2 (repeating the seed)",
        ],
    );
}

#[test]
fn a_signal_ends_a_check_of_determinism_in_the_middle_of_a_run() {
    // Only the run of a seed has the final check.
    let project = Project::new(
        "services:\n  db: {command: sleep 1000}\nx-faultrun: {client: 'true', faults: none, check: sh check.sh}",
    );
    let project = project.with("check.sh", &format!("echo checking; {BUSY}"));
    let (status, text) = interrupted(&project, "check-determinism --seeds 2 --jobs 1", "      checking");
    assert_eq!(status.code(), Some(3), "{text}");
    assert_has(&text, &["check-determinism: interrupted after ", "interrupted: 0 of 2 seeds checked"]);
    assert!(!text.contains("nondeterministic"), "{text}");
}

#[test]
fn threads_that_have_long_been_idle_show_their_calls() {
    let db =
        "for i in $(seq 20); do cat /tmp/never & done; sleep 1; seq 500 | while read x; do :; done; wait";
    let output = cluster(db, "start_timeout: 2s").command("campaign").output().unwrap();
    let text = String::from_utf8_lossy(&output.stderr);
    assert_has(&text, &["): openat on /tmp/never\n"]);
    assert!(!text.contains("runs without a system call"), "{text}");
}
