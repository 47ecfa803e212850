//! A saved failure with other programs, variables and files.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::Value;

use crate::project::Project;

const CLUSTER: &str = "
services:
  s: {command: sleep 1d}
x-faultrun:
  faults: none
  client: job ${LIMIT:-1} ${OTHER:-1}
  prepare: {s: sh /cluster/prepare.sh}
";

/// The job reads files that the cluster file does not name, and fails unless one of them or its first argument is 2.
const JOB: &str = "#!/bin/sh\nls -l . lib; . lib/rules.sh; . ./.env.local; . ./key; . node_modules/left/index.sh; [ $1 = 2 -o $rule = 2 ]";

fn project() -> Project {
    let mut project = Project::new(CLUSTER).with("prepare.sh", ". /cluster/lib/schema.sh");
    for folder in ["old", "new", "lib", "node_modules/left"] {
        fs::create_dir_all(project.path(folder)).unwrap();
    }
    for (name, text, mode) in [
        ("old/job", JOB, 0o755),
        ("new/job", "#!/bin/sh", 0o755),
        ("lib/rules.sh", "rule=1", 0o644),
        ("lib/schema.sh", "", 0o644),
        ("lib/unused.sh", "", 0o644),
        ("node_modules/left/index.sh", "", 0o644),
        (".env.local", "PIN=1234", 0o644),
        ("key", "KEY=1234", 0o600),
    ] {
        project = project.with(name, text);
        fs::set_permissions(project.path(name), fs::Permissions::from_mode(mode)).unwrap();
    }
    project.run("campaign --seeds 1 --path old --set OTHER=5 --corpus found").expect(1, &[]);
    let saved = project.path("found").read_dir().unwrap().next().unwrap().unwrap();
    fs::rename(saved.path(), project.path("bug.json")).unwrap();
    project
}

fn json(project: &Project, name: &str) -> Value {
    serde_json::from_str(&project.read(name)).unwrap()
}

#[test]
fn path_and_set_change_the_flags_of_a_timeline() {
    let project = project();
    let changed = "the flags have changed (was `--set OTHER=5 --path old`, is `--set OTHER=5 --path new`)";
    project
        .run("replay bug.json --path new")
        .expect(3, &["no longer occurs", changed, "bug.json --path new --nearby"]);
    project.run("replay bug.json --path new --nearby 2").expect(0, &["0 of 2 fail"]);
    project.run("replay bug.json --set LIMIT=2").expect(3, &["is `--set OTHER=5 --set LIMIT=2 --path old`"]);
    project.run("replay bug.json --set OTHER=6 --nearby 1").expect(1, &["the recorded failure still occurs"]);
    assert_eq!(
        json(&project, "nearby-bug.json")["arguments"],
        serde_json::json!(["--set", "OTHER=6", "--path", "old"])
    );
    project.run("replay bug.json --path new --plan").expect(0, &["\"new\""]);
    project.run("replay bug.json --set LIMT=2").expect(2, &["names no variable"]);
    project
        .run("replay bug.json --path new --faults kill")
        .expect(2, &["`--faults kill` cannot be combined", "\nhelp: "]);
}

#[test]
fn a_replay_names_the_files_that_its_run_reads_and_that_have_changed() {
    let (first, project) = (project(), Project::empty());
    let recorded = json(&first, "bug.json")["files_read"].take();
    assert_eq!([&recorded["./.env.local"], &recorded["./key"]], ["secret"; 2], "{recorded}");
    let changes = |project: &Project, status| {
        project.run("replay bug.json --json result.json").expect(status, &[]);
        let result = json(project, "result.json");
        assert_eq!(result["recorded_failure_occurs"], status == 1);
        let changes = result["changed_inputs"].as_array().unwrap().iter();
        changes
            .map(|change| change.as_str().unwrap().split(" (").next().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(changes(&first, 1), [""; 0], "with the result of `prepare` from the cache");

    for entry in first.path("").read_dir().unwrap().flatten() {
        fs::rename(entry.path(), project.path(entry.file_name().to_str().unwrap())).unwrap();
    }
    let project = project.with("lib/unused.sh", "# new").with("key", "KEY=5678");
    assert_eq!(changes(&project, 1), [""; 0], "in another folder");
    let project = project
        .with("lib/rules.sh", "rule=2")
        .with("lib/schema.sh", "# new")
        .with("node_modules/left/index.sh", "# new");
    let expected = ["./lib/rules.sh", "./lib/schema.sh", "./node_modules/left"]
        .map(|name| format!("{name} has changed"));
    assert_eq!(changes(&project, 3), expected);
}

/// `timeline` as release 89ce7dbb has written it.
pub(crate) fn without_broken_check(timeline: &str) -> String {
    let mut old: Value = serde_json::from_str(timeline).unwrap();
    old.as_object_mut().unwrap().remove("broken_check").unwrap();
    old.to_string()
}

#[test]
fn a_final_check_that_is_removed_is_not_fixed() {
    let cluster = |check: &str| {
        format!(
            "services: {{s: {{command: sleep 1d}}}}\nx-faultrun: {{faults: none, recovery_timeout: 1s, client: 'true', {check}}}"
        )
    };
    let project = Project::new(&cluster("check: 'false'"));
    project.run("campaign --seeds 1 --corpus found").expect(1, &[]);
    let saved = project.path("found").read_dir().unwrap().next().unwrap().unwrap();
    let saved = fs::read_to_string(saved.path()).unwrap();
    let mut project = project.with("bug.json", &saved).with("old.json", &without_broken_check(&saved));

    for (check, status, says) in [("", 3, "the check \"final check\""), ("check: 'true'", 0, "not found")] {
        project = project.with("cluster.yaml", &cluster(check));
        for file in ["bug.json", "old.json"] {
            project.run(&format!("replay {file} --nearby 1")).expect(status, &[says]);
        }
    }
}

#[test]
fn shrink_does_not_say_that_an_undecided_run_passes() {
    let cluster = "services: {s: {command: sleep 1d}}\nx-faultrun: {faults: none, tests: sh suite.sh}";
    let project = Project::new(cluster).with("suite.sh", "echo 1..1; echo not ok 1 - adds");
    project.run("shrink 1").expect(3, &["seed 1 is undecided", "adds"]);
    project.with("suite.sh", "echo 1..1; echo ok 1 - adds").run("shrink 1").expect(2, &["seed 1 passes"]);
}
