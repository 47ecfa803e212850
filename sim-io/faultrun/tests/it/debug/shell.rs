//! Commands and shells at a moment.

use std::fs::File;

use serde_json::json;

use crate::project::{Ended, Project};
use crate::services_with_images::add_image;

const CHANGED: &str = "no longer the recorded run";

/// The server counts seconds in a file, and ends with an error after three.
fn counting() -> Project {
    let cluster = "services:\n  db: {command: sh /cluster/db.sh, environment: [COLOUR=red], working_dir: /data}\n\
                   x-faultrun: {client: sleep 9, faults: none}";
    let script = "trap 'echo yes > signalled' USR1; echo $$ > pid; for n in 0 1 2; do echo $n > count; echo is $n; sleep 1; done; exit 3";
    Project::new(cluster).with("db.sh", script)
}

fn shell(project: Project, options: &str, input: &str) -> Ended {
    let project = project.with("input", input);
    let input = File::open(project.path("input")).unwrap();
    project.command(&format!("debug 1 {options}")).stdin(input).output().unwrap().into()
}

#[test]
fn a_command_sees_the_host_as_it_is_at_the_moment() {
    let project = counting();
    for (at, count) in [("500ms", "0\n"), ("1.5s", "1\n"), ("failure", "2\n"), ("end", "2\n")] {
        let ended =
            project.run(&format!("debug 1 --host db --at {at} -- cat count")).expect(0, &["stopped at "]);
        assert_eq!(ended.stdout, count, "{at}");
        assert!(!ended.stderr.contains(CHANGED), "{}", ended.stderr);
    }
    project
        .run("debug 1 -- sh -c 'echo $COLOUR $PWD $HOSTNAME; exit 7'")
        .expect(7, &["red /data db-1", "exits with"]);
    project
        .run("debug 1 -- missing")
        .expect(127, &["cannot start `missing` on db-1: No such file or directory"]);
}

#[test]
fn after_an_exit_a_command_is_told_the_moment_before_it() {
    let project = counting().with("db.sh", "sleep 3; echo lost >&2; exit 3");
    let said = project.run("debug 1 -- true").expect(0, &["exit status 3\n", "--core and --gdb show"]).stderr;
    let before =
        said.split_once("has already ended; `").and_then(|(_, rest)| rest.split_once('`')).expect(&said).0;
    let said = project.run(&format!("debug 1 {before} --host db -- true")).expect(0, &[]).stderr;
    assert!(!said.contains("note: "), "{said}");
}

#[test]
fn a_record_is_a_moment_on_its_host() {
    let project = counting();
    let records = project.run("replay 1 --trace --all --format json").stdout;
    let record: serde_json::Value =
        serde_json::from_str(records.lines().find(|it| it.contains("is 1")).unwrap()).unwrap();
    let at = format!("debug 1 --at '#{}'", record["record"]);
    assert_eq!(project.run(&format!("{at} -- cat count")).stdout, "1\n");
    project.run(&format!("{at} --stacks")).expect(0, &["db.sh", "in write"]);
}

#[test]
fn servers_stand_still_until_a_command_does_more_than_look() {
    let looks = shell(
        counting(),
        "--at 999ms",
        "cat count\nls -R /usr/lib/x* > /dev/null 2>&1 | head -1\ncat count\n",
    );
    assert_eq!(looks.stdout, "0\n0\n");
    assert!(!looks.stderr.contains(CHANGED), "{}", looks.stderr);
    let sleeps = shell(counting(), "--at 500ms", "cat count\nsleep 1\ncat count\n");
    assert_eq!(sleeps.expect(0, &["the command sleeps, so the servers go on", CHANGED]).stdout, "0\n1\n");
    shell(counting(), "--at 500ms", "rm count\n").expect(0, &["the command changes files", CHANGED]);
    shell(counting(), "--at 500ms", "echo > new\n").expect(0, &["the command changes files"]);
    shell(counting(), "--at 500ms", "kill -USR1 $(cat pid)\nsleep 1\ncat signalled\n")
        .expect(0, &["sends a signal", "yes"]);
    shell(counting().with("db.sh", "sleep 9999"), "--at 500ms", "sleep 1000\n")
        .expect(124, &["still runs after ten minutes"]);
    shell(counting(), "--at 500ms", "sleep 1000\n").expect(2, &["db-1 has gone down"]);
}

#[test]
fn a_command_can_ask_a_server() {
    let ended = super::crashing("loop", 500).run("debug 1 --host client-1 --at 100ms -- ./c client -1");
    ended.expect(0, &["opens a connection, so the servers go on"]);
}

/// Runs `cat` on a host that `fault` has just struck, which the log tells by `sign`.
fn just_after(fault: &str, sign: &str) -> Ended {
    let project = counting()
        .edited("faults: none", &format!("faults: [{fault}]"))
        .with("db.sh", "echo kept > file; exec sleep 1000");
    let command = (1..=20).find_map(|seed| {
        let log = project.run(&format!("logs {seed}")).stdout;
        let line = log.lines().find(|line| line.contains("db-1") && line.ends_with(sign))?;
        let ms: f64 = line.split_once("ms")?.0.trim().parse().ok()?;
        Some(format!("debug {seed} --at {:.3}ms -- cat file", ms + 0.001))
    });
    project.run(&command.unwrap())
}

#[test]
fn a_host_that_is_down_shows_its_disk() {
    assert_eq!(just_after("kill", "killed").expect(0, &["db-1 is down at this moment"]).stdout, "kept\n");
}

#[test]
fn a_command_says_that_it_ends_a_pause() {
    let note = "db-1 is paused at this moment; the command ends that pause";
    assert_eq!(just_after("pause", "paused").expect(0, &[note]).stdout, "kept\n");
}

#[test]
fn an_image_without_tools_gets_those_of_this_machine() {
    let project =
        Project::new("services:\n  db: {image: base, user: db}\nx-faultrun: {client: sleep 1, faults: none}");
    add_image(&project, "base", &json!({"Cmd": ["sleep", "1000"], "Env": ["PATH=/bin"]}));
    let ended =
        shell(project, "--at end", "ls /data\nid -un\necho a b | awk '{print $2}'\ncommand -v sleep ls\n");
    assert!(ended.stdout.starts_with("seed\ndb\nb\n/bin/sleep\n"), "{ended:?}");
    assert!(!ended.stderr.contains(CHANGED), "{}", ended.stderr);
}
