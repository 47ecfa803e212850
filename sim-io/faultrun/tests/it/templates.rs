//! The test templates of Antithesis.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use test_needs::needs;

use crate::project::Project;

const SIGNAL: &str =
    r#"echo '{"antithesis_setup": {"status": "complete"}}' >>$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"#;

/// Each command is a path below the project, and shell code. The folders `db` and `tests` are the test folders of those services.
fn project(commands: &[(&str, &str)]) -> Project {
    let project = Project::empty()
        .with("start.sh", &format!("sleep 3; : >/tmp/started; {SIGNAL}; exec sleep 1d"))
        .with(
            "compose.yaml",
            "
services:
  db:
    command: socat TCP-L:80,fork,reuseaddr OPEN:/dev/null
    volumes: ['./db:/opt/antithesis/test/v1']
  tests:
    command: sh /cluster/start.sh
    volumes: ['./tests:/opt/antithesis/test/v1']
x-faultrun: {duration: 2s}
",
        );
    ["db", "tests"].into_iter().for_each(|folder| fs::create_dir(project.path(folder)).unwrap());
    for (name, script) in commands {
        let path = project.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, format!("#!/bin/sh -e\n{script}\n")).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    project
}

fn edited(project: Project, old: &str, new: &str) -> Project {
    let file = project.read("compose.yaml").replace(old, new);
    project.with("compose.yaml", &file)
}

/// Each command notes its start and its end in one file.
fn logging(seconds: &str) -> String {
    format!("name=${{0#*/v1/}}; echo \"+$name\" >>/tmp/log; sleep {seconds}; echo \"-$name\" >>/tmp/log")
}

#[needs(socat)]
#[test]
#[ignore = "slow"]
fn slow_commands_run_when_their_prefixes_say() {
    // The last command fails, so that its output shows the log.
    let last = "echo \"LOG $(tr '\\n' ' ' </tmp/log)!${0#*/v1/} END\" >&2; exit 1";
    let (first, quick, slow) =
        (format!("test -e /tmp/started; {}", logging("0.5")), logging("0.3"), logging("3"));
    let project = project(&[
        ("tests/a/first_1", &first),
        ("tests/a/first_2", &first),
        ("tests/a/parallel_driver_p", &quick),
        ("tests/a/serial_driver_s", &quick),
        ("tests/a/finally_f", last),
        ("tests/b/singleton_driver_o", &slow),
        ("tests/b/anytime_c", &logging("1.5")),
        ("tests/b/eventually_e", last),
        ("tests/b/finally_f", last),
    ]);
    let seeds = 30;
    let ended =
        project.run(&format!("campaign --seeds {seeds} --jobs 1 --faults kill --json -")).expect(1, &[]);
    let result: serde_json::Value = serde_json::from_str(&ended.stdout).unwrap();
    let (mut seen, mut overlaps) = (String::new(), false);
    assert_eq!(result["failures"].as_array().unwrap().len(), seeds, "{result}");
    for failure in result["failures"].as_array().unwrap() {
        let evidence = failure["evidence"].as_str().unwrap();
        let log = evidence.split_once("LOG ").expect(evidence).1.split_once(" END").expect(evidence).0;
        let (events, mut running): (Vec<_>, Vec<&str>) =
            (log.split(' ').map(|event| event.split_at(1)).collect(), Vec::new());
        let starts =
            |part: &str| events.iter().filter(|(sign, name)| *sign == "+" && name.contains(part)).count();
        assert!(events.iter().all(|(_, name)| name[..2] == events[0].1[..2]), "one template: {log}");
        assert_eq!(starts("first_") + starts("singleton_"), 1, "{log}");
        for (at, (sign, name)) in events.iter().enumerate() {
            match *sign {
                "-" => drop(running.remove(running.iter().position(|other| other == name).unwrap())),
                "+" => running.push(name),
                _ => assert_eq!(running.is_empty(), name.contains("finally_"), "{log}"),
            }
            assert!(!name.contains("first_") || at < 2, "{log}");
            assert!(running.len() < 2 || !running.contains(&"a/serial_driver_s"), "{log}");
            overlaps |= running.starts_with(&["a/parallel_driver_p"; 2]);
        }
        seen += log;
    }
    assert!(overlaps, "{seen}");
    for name in [
        "a/first_1",
        "a/first_2",
        "a/serial_driver_s",
        "a/finally_f",
        "b/anytime_c",
        "b/eventually_e",
        "b/finally_f",
    ] {
        assert!(seen.contains(name), "no {name} in {seen}");
    }
}

#[needs(socat)]
#[test]
fn a_command_runs_in_its_own_service_and_a_killed_one_rules_out_finally() {
    let project = project(&[
        ("db/main/singleton_driver_wait", "test $HOSTNAME = db-1; sleep 100"),
        ("tests/main/anytime_look", "test $HOSTNAME = tests-1; . ${0%/*}/helper_lib; sleep 1"),
        ("tests/main/helper_lib", ":"),
        ("tests/main/finally_fail", "false"),
        ("tests/main/README", ""),
        ("tests/unused/first_only", "false"),
        ("tests/parallel_driver_misplaced", "false"),
    ]);
    let ended = project.run("campaign --seeds 3..4 --faults kill").expect(
        3,
        &[
            "no `finally_` command ran, because another test command had been killed",
            "test commands run on `tests`, where no port is open",
            "main/finally_fail:1 (assertion never reached",
            "main/README of `tests` is not run",
            "the test template `unused` is not run",
            "v1/parallel_driver_misplaced of `tests` is not run: commands belong in a folder",
        ],
    );
    assert!(!ended.stderr.contains("helper_lib of") && !ended.stdout.contains("stored data"), "{ended:?}");
    project
        .run("replay 1 --faults none")
        .expect(1, &["main/finally_fail on tests-1 ends with exit status 1"]);
    edited(project, "duration: 2s", "client: 'true'")
        .run("replay 1")
        .expect(0, &["`main` is not run, since there is a key `client`"]);
}

#[needs(socat)]
#[test]
#[ignore = "slow"]
fn slow_a_driver_fails_under_faults_with_its_status() {
    let project = project(&[("tests/main/parallel_driver_ask", "socat -u /dev/null TCP:db:80")]);
    let ended =
        project.run("campaign --faults kill --jobs 1").expect(1, &["test command: ", "Connection refused"]);
    project.run(ended.reproduction()).expect(1, &["parallel_driver_ask on tests-1"]);
}

#[needs(socat)]
#[test]
fn a_template_that_cannot_check_anything_is_no_pass() {
    let endless = project(&[("tests/main/serial_driver_loop", "sleep 1d")]).with("start.sh", "sleep 1d");
    endless
        .run("campaign --seeds 1")
        .expect(3, &["no command of the template `main` ran to its end", "no service sent `setup_complete`"]);
    endless.with("start.sh", SIGNAL).run("campaign").expect(2, &["`tests` has exited", "sleep infinity"]);
    project(&[("tests/main/first_fail", "exit 4"), ("tests/main/anytime_a", ":")])
        .run("campaign")
        .expect(2, &["first_fail on tests-1 ends with exit status 4"]);
}

#[needs(socat)]
#[test]
fn a_driver_that_does_not_end_is_no_pass_unless_another_command_judges_its_work() {
    let endless = ("tests/main/serial_driver_loop", "sleep 1d");
    let replay = |other| project(&[endless, (other, ":")]).run("replay 1 --faults none");

    replay("tests/main/anytime_look").expect(3, &["serial_driver_loop still ran at `recovery_timeout`"]);
    replay("tests/main/eventually_look").expect(0, &[]);
}
