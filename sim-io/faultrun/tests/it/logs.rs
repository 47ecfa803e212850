//! The command `logs`.

use std::process::Stdio;

use serde_json::Value;

use crate::project::{Ended, Project};

/// `web` fails after three seconds, in the middle of a line.
fn failing() -> Project {
    const CLUSTER: &str = "\
services:
  db: {command: sh /cluster/db.sh, deploy: {replicas: 2}}
  web: {command: sh /cluster/web.sh}
x-faultrun: {client: sleep 5, clients: 1, faults: none}
";
    Project::new(CLUSTER)
        .with("db.sh", "echo ready; sleep 2.5; printf 'a\\tlate\\033[2J\\n'; sleep 1000")
        .with("web.sh", "sleep 1; echo serving; sleep 2; printf 'Out of luck' >&2; exit 7")
}

fn lines(project: &Project, options: &str) -> Vec<Value> {
    let ended = project.run(&format!("logs {options} --format json"));
    assert!(ended.status < 2, "{ended:?}");
    ended.stdout.lines().map(|line| serde_json::from_str(line).expect(line)).collect()
}

fn column<'a>(lines: &'a [Value], key: &str) -> Vec<&'a str> {
    lines.iter().map(|line| line[key].as_str().unwrap_or("-")).collect()
}

#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    let places: Vec<_> = parts
        .iter()
        .map(|part| text.find(part).unwrap_or_else(|| panic!("no `{part}` in:\n{text}")))
        .collect();
    assert!(places.is_sorted(), "{text}");
}

#[test]
fn the_log_has_all_hosts_in_order_and_ends_with_the_failure() {
    let project = failing();
    let hint = project.run("replay 1").expect(1, &[]).stdout;
    assert!(hint.lines().any(|line| line.starts_with("  logs: ") && line.ends_with(" logs 1")), "{hint}");
    project.run("campaign --seeds 1").expect(1, &["\n  logs: ", " logs 1\n"]);

    let text = project.run("logs 1").expect(1, &[]).stdout;
    assert_in_order(
        &text,
        &[
            "     0.000ms #0      db-1      node    started",
            "db-2      stdout  ready",
            "web-1     stdout  serving",
            "db-1      stdout  a\tlate\\u{1b}[2J",
            "web-1     stderr  Out of luck",
            "web-1     exit    sh (process 1000) exited with status 7",
            "-         failure crash: a server exited: web-1 exits with exit status 7",
        ],
    );
    let all = lines(&project, "1");
    assert_eq!(column(&all, "kind").last(), Some(&"failure"));
    assert!(all.iter().map(|line| (line["time_ns"].as_u64(), line["record"].as_u64())).is_sorted());
    assert!(column(&all, "text").contains(&"a\tlate\u{1b}[2J"));

    project.run("replay 1 --export out");
    let exported = project.read("out/web-1/log.txt");
    assert_in_order(
        &exported,
        &["------  started", "stderr  Out of luck", "------  sh (process 1000) exited with status 7"],
    );
}

#[test]
fn filters_choose_hosts_kinds_and_texts() {
    let project = failing();
    for (options, hosts) in [
        ("--host db --grep READY", &["db-1", "db-2"][..]),
        ("--host db-2,web --kind stdout", &["db-2", "db-2", "web-1"]),
        ("--host n3 --kind stderr --kind exit", &["web-1", "web-1"]),
        ("--host db-1 --grep luck --grep ready", &["-", "db-1"]),
    ] {
        let lines = lines(&project, &format!("1 {options}"));
        let mut found = column(&lines, "host");
        found.sort_unstable();
        assert_eq!(found, hosts, "{options}");
    }
    project
        .run("logs 1 --host dbs")
        .expect(2, &["error: unknown host `dbs`\nhelp: ", "db-1, db-2, web-1, client-1"]);
    project.run("logs 1 --kind xyz").expect(2, &["possible values: stdout, stderr"]);
}

#[test]
fn printed_times_and_records_are_bounds() {
    let project = failing();
    let text = project.run("logs 1 --grep serving").stdout;
    let [time, record, ..] = text.split_whitespace().collect::<Vec<_>>()[..] else { panic!("{text}") };
    for bound in [time, record] {
        let lines = lines(&project, &format!("1 --from '{bound}' --until '{bound}' --kind stdout"));
        assert_eq!(column(&lines, "text"), ["serving"], "{bound}");
    }
    assert_eq!(column(&lines(&project, "1 --last 100ms --kind stdout,stderr"), "text"), ["Out of luck"]);
    project.run("logs 1 --from 2s --until 1s").expect(2, &["`--from` is after `--until`"]);
    project.run("logs 1 --from 52").expect(2, &["expected a time with a unit"]);
}

#[test]
fn system_calls_stand_at_their_places_and_change_nothing() {
    let project = failing();
    let (plain, mut traced) = (lines(&project, "1"), lines(&project, "1 --strace"));
    let of_web = lines(&project, "1 --strace --host web --kind stdout,exit");
    assert!(column(&of_web, "host").iter().all(|host| *host == "web-1"));
    assert_in_order(
        &column(&of_web, "text").join("\n"),
        &[
            "execve(",
            "\nserving\n",
            r#"[1000] write(1, "serving\n", 8) = 8"#,
            "exit_group(7)",
            "exited with status 7",
        ],
    );
    traced.retain(|line| line["kind"] != "call");
    assert_eq!(traced, plain);
}

#[test]
fn faults_and_operations_have_a_beginning_and_an_end() {
    let project =
        Project::scripted("workload: set, operations: 4", "case $line in *read*) ok [];; *) ok;; esac");
    let project = project.edited("faults: none", "faults: [pause]");
    let text = project.run("logs 1").expect(1, &[]).stdout;
    assert_in_order(&text, &["client-1  op      invokes read", "client-1  op      read -> ok"]);
    assert_in_order(&text, &["fault   begins: idle-1 ", "idle-1    node    paused", "fault   ends: idle-1 "]);
    let of_client = lines(&project, "1 --host client");
    assert!(column(&of_client, "kind").contains(&"fault") && !column(&of_client, "host").contains(&"idle-1"));
}

#[test]
fn a_long_value_is_complete() {
    let project = Project::scripted(
        "workload: set, operations: 2",
        "case $line in *read*) ok [$(seq -s, 500 700)];; *) ok;; esac",
    );
    project
        .run("logs 1 --kind op --grep 600,601")
        .expect(1, &["op      read -> ok [500,501,", ",699,700]\n"]);
}

#[test]
fn a_crash_has_its_signal_also_in_a_child() {
    let project = failing().with("web.sh", "sh -c 'kill -ABRT $$'; kill -SEGV $$");
    let exits = project.run("logs 1 --kind exit --host web").stdout;
    assert_in_order(
        &exits,
        &[
            "(process 1001) was killed by signal 6 (SIGABRT)",
            "(process 1000) was killed by signal 11 (SIGSEGV)",
        ],
    );
}

#[test]
fn a_closed_pipe_is_quiet() {
    let project = failing();
    let mut child =
        project.command("logs 1 --quiet").stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    let ended = Ended::from(child.wait_with_output().unwrap());
    assert_eq!((ended.status, &ended.stderr[..]), (1, ""));
}

#[test]
fn a_beginning_after_the_last_line_is_explained() {
    let project = failing();
    for from in ["1h", "'#99999'"] {
        let note = "`--from` is after the last line of the run, which is at 3000.";
        assert_eq!(project.run(&format!("logs 1 --from {from}")).expect(1, &[note]).stdout, "");
    }
    let filtered = project.run("logs 1 --from 1s --grep absent");
    assert!(!filtered.stderr.contains("`--from`"), "{filtered:?}");
}
