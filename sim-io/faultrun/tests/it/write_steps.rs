//! Faults between the steps of a write: in campaigns, in sweeps of upgrades, and in the search around a stored failure.

use std::process::Command;

use test_support::quick_or_full;

use crate::project::Project;

const CLUSTER: &str = r#"
services:
  store: {command: /cluster/store, volumes: [/data]}
x-faultrun: {client: "bash client.sh {server}", workload: set, clients: 1, operations: 30, disk: posix, duration: 1s, settle: 500ms}
"#;

const CLIENT: &str = r#"
while read -r request; do
    if { echo "${request//[!0-9]/}" >&3 && read -r -t 1 values <&3; } 2>/dev/null 3<>"/dev/tcp/$1/7000"; then
        echo "{\"type\": \"ok\", \"value\": [${values%,}]}"
    else
        echo '{"type": "info"}'
    fi
done
"#;

const ATOMIC: &str = r#"store("new", 1), rename("new", "values")"#;
const REMOVE_THEN_RENAME: &str = r#"store("new", 1), unlink("values"), rename("new", "values")"#;
const BACKUP_THEN_RENAME: &str = r#"store("new", 1), rename("values", "backup"), rename("new", "values")"#;
const TRUNCATE_THEN_WRITE: &str = r#"store("values", 1)"#;
const RENAME_BEFORE_SYNC: &str = r#"store("new", 0), rename("new", "values")"#;

fn store(steps: &str) -> Project {
    let project = Project::new(CLUSTER).with("client.sh", CLIENT).with("store.c", include_str!("store.c"));
    build(&project, steps);
    project
}

fn build(project: &Project, steps: &str) {
    let mut compiler = Command::new("cc");
    compiler
        .args(["-w", &format!("-DSTEPS={steps}"), "store.c", "-o", "store"])
        .current_dir(project.path(""));
    assert!(compiler.status().unwrap().success());
}

#[test]
fn seed_11_interrupts_each_step_of_a_write() {
    for steps in [REMOVE_THEN_RENAME, BACKUP_THEN_RENAME, TRUNCATE_THEN_WRITE, RENAME_BEFORE_SYNC] {
        store(steps).run("replay 11").expect(1, &["set", "lost"]);
    }

    let atomic = store(ATOMIC);
    atomic.run("replay 11 --plan").expect(0, &["\"steps\"", "io: rename /data/values"]);
    atomic.run("replay 11").expect(0, &[]);
    atomic.run("replay 11 --plan --faults pause").expect(0, &["\"mixed\""]);
}

#[test]
#[ignore = "slow"]
fn slow_a_search_moves_a_kill_whose_call_is_gone() {
    let project =
        store(REMOVE_THEN_RENAME).edited("operations: 30", quick_or_full("operations: 6", "operations: 30"));
    project.run("sweep 1 --no-planned-faults --strike kill --runs 24 --fail-fast").expect(1, &[]);
    let found = project.path("swept").read_dir().unwrap().next().unwrap().unwrap();
    std::fs::create_dir(project.path("failures")).unwrap();
    std::fs::rename(found.path(), project.path("failures/bug.json")).unwrap();
    let stored = project.read("failures/bug.json");

    build(&project, BACKUP_THEN_RENAME);
    let missed = "not injected: store-1 is killed";
    project.run("replay failures/bug.json").expect(3, &[missed, "check: ", "bug.json --nearby"]);
    project.run("replay failures/bug.json --nearby").expect(1, &["still fails", "nearby-bug.json"]);
    project.run("replay nearby-bug.json").expect(1, &["lost"]);
    for _ in 0..2 {
        project
            .run("campaign --seeds 1 --corpus failures")
            .expect(1, &["failures/nearby-bug.json", "0 fixed"]);
    }
    assert_eq!(project.path("failures").read_dir().unwrap().count(), 2);
    assert_eq!(project.read("failures/bug.json"), stored);

    build(&project, ATOMIC);
    project
        .run("replay failures/bug.json --nearby")
        .expect(0, &["not found in 45 runs that reached the place"]);
}

/// The new version runs `migration` on the file `data`, which has `old` and must then have `new`.
fn upgrade(migration: &str) -> Project {
    let script = format!(
        r#"[ -e made ] || {{ echo old >data; sync; true >made; sync; }}
        read -r version <data; [ "$version" = old ] || [ "$version" = new ] || {{ echo "error: the data is gone"; exit 1; }}
        [ "$version" = "$1" ] || {{ {migration}; sync data .; }}
        exec sleep 999999"#
    );
    let cluster = "services: {web: {command: sh /cluster/app.sh old}}\n\
        x-faultrun: {disk: posix, first_start: saved, upgrade: {web: {command: sh /cluster/app.sh new}}}";
    Project::new(cluster).with("app.sh", &script)
}

#[test]
fn the_sweep_of_an_upgrade_strikes_between_changes_of_files_and_tries_the_worst_disk() {
    let gone = ["the data is gone"];
    upgrade("mv data backup; sed s/old/new/ backup >data")
        .run("sweep 1 --strike kill --fail-fast")
        .expect(1, &gone);

    let unsynced = upgrade("echo new >next; mv next data");
    for seed in [1, 2, 5, 6] {
        unsynced.run(&format!("sweep {seed} --strike power_off --fail-fast")).expect(1, &gone);
    }
    upgrade("echo new >next; sync next; mv next data").run("sweep 1").expect(0, &[]);
}
