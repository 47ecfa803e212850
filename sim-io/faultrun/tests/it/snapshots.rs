//! Runs that begin at a snapshot are those from zero.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::Value;

use crate::project::{Ended, Project};

const CLUSTER: &str = r#"
services:
  app: {command: /cluster/server}
x-faultrun: {client: sh -c 'sleep 3', clients: 1, faults: [pause, kill]}
"#;

fn project() -> Project {
    let project = Project::new(CLUSTER).with("server.c", include_str!("snapshots.c"));
    let mut compiler = Command::new("cc");
    compiler.args(["server.c", "-o", "server", "-pthread", "-lm"]).current_dir(project.path(""));
    assert!(compiler.status().unwrap().success());
    project
}

/// Runs the command with snapshots on two workers, and without on one.
fn compared(project: &Project, line: &str) -> Ended {
    let [warm, cold] = [("1", 2), ("0", 1)].map(|(snapshots, jobs)| {
        let mut command = project.command(&format!("{line} --jobs {jobs} --json -"));
        Ended::from(command.env("SIM_SNAPSHOTS", snapshots).output().unwrap())
    });
    let result = |ended: &Ended| {
        let mut result: Value = serde_json::from_str(&ended.stdout).expect(&ended.stderr);
        // With two workers, shrinking makes some runs ahead.
        for key in ["wall_ms", "seeds_per_second", "runs", "tried"] {
            result[key].take();
        }
        result
    };
    assert_eq!(result(&warm), result(&cold));
    warm
}

#[test]
fn a_branch_has_the_threads_children_and_memory_of_its_snapshot() {
    let project = project();
    compared(&project, "campaign --seeds 27..35")
        .expect(0, &["7 runs began at a snapshot", "estimate: about ", "by phase: ", "by service: app "]);
    compared(&project, "sweep 3 --no-planned-faults --runs 4").expect(0, &[]);
    let with = |value| {
        Ended::from(project.command("campaign --seeds 1").env("SIM_SNAPSHOTS", value).output().unwrap())
    };
    with("0").expect(0, &["0 runs began at a snapshot"]);
    with("no").expect(2, &["invalid SIM_SNAPSHOTS `no`: expected 0 or 1"]);
}

#[test]
fn failures_are_reported_and_shrunk_as_without_snapshots() {
    let project = project().edited("/cluster/server", "sh -ec 'mkdir lock; exec /cluster/server'");
    let project = project.edited("[pause, kill]", "[kill]");
    compared(&project, "campaign --seeds 2").expect(1, &["2 runs began at a snapshot", "cannot restart"]);
    compared(&project, "shrink 1 --out small.json").expect(1, &["1 fault"]);
}

#[test]
fn a_state_that_cannot_be_copied_falls_back_with_a_note() {
    let note = "runs without a snapshot, which is slower: a process has shared memory that it cannot write";
    let ended = compared(&project().edited("/server", "/server sealed"), "campaign --seeds 2");
    assert_eq!(ended.expect(0, &["0 runs began at a snapshot"]).stderr.matches(note).count(), 1);
}

/// The processes that run in the real folder of `project`, with their parents and names.
fn processes_of(project: &Project) -> Vec<(String, String, String)> {
    let describe = |entry: fs::DirEntry| {
        fs::read_link(entry.path().join("cwd")).ok().filter(|folder| *folder == project.path(""))?;
        let status = fs::read_to_string(entry.path().join("stat")).ok()?;
        let fields = Vec::from_iter(status.split(' ').map(str::to_owned));
        Some((fields[0].clone(), fields[3].clone(), fields[1].clone()))
    };
    fs::read_dir("/proc").unwrap().flatten().filter_map(describe).collect()
}

fn eventually<T>(find: impl Fn() -> Option<T>) -> T {
    let pause = || std::thread::sleep(Duration::from_millis(10));
    (0..20_000).find_map(|_| find().ok_or_else(pause).ok()).expect("it has not happened")
}

#[test]
fn no_process_outlives_a_campaign_and_the_loss_of_a_snapshot_changes_nothing() {
    let project = project();
    // The snapshot is the only child that has children.
    let snapshot_of = |campaign: u32| {
        let all = processes_of(&project);
        let has_copies = |id: &String| all.iter().filter(|it| it.1 == *id && it.2 == "(server)").count() >= 4;
        all.iter().find(|it| it.1 == campaign.to_string() && has_copies(&it.0)).map(|it| it.0.clone())
    };
    let start = |seeds| {
        let mut command = project.command(&format!("campaign --jobs 1 --seeds {seeds}"));
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    };
    let mut endless = start(100_000);
    eventually(|| snapshot_of(endless.id()));
    endless.kill().unwrap();
    endless.wait().unwrap();
    eventually(|| processes_of(&project).is_empty().then_some(()));

    let disturbed = start(11);
    let snapshot = eventually(|| snapshot_of(disturbed.id()));
    assert!(Command::new("sh").args(["-c", "kill -9 $0", &snapshot]).status().unwrap().success());
    let usual = project.run("campaign --seeds 11").stdout;
    let digest = usual.lines().find(|line| line.starts_with("digest")).unwrap();
    Ended::from(disturbed.wait_with_output().unwrap()).expect(0, &[digest, "runs without a snapshot"]);
    eventually(|| processes_of(&project).is_empty().then_some(()));
}
