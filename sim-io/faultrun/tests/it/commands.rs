//! `init`, `exec`, and the commands that every simulation has.

use std::process::{Command, Stdio};

use serde_json::Value;
use test_needs::needs;
use test_support::quick_or_full;
use test_support::signals;

use crate::project::Project;

#[needs(python3)]
#[test]
fn the_example_of_init_loses_a_value_until_it_syncs() {
    let project = Project::empty();
    project.run("campaign").expect(2, &["cannot read cluster.yaml", "faultrun init"]);
    project.run("init").expect(0, &["next: faultrun campaign"]);
    // At the quick size, only the test of the tutorial searches.
    let search = || project.run("campaign --faults power_off --jobs 1").expect(1, &["set: lost"]);
    let ended = quick_or_full(false, true).then(search);

    let fixed = project
        .read("server.py")
        .replace("    log.flush()\n", "    log.flush()\n    os.fsync(log.fileno())\n");
    let project = project.with("server.py", &fixed);
    if let Some(ended) = ended {
        project.run(ended.reproduction()).expect(0, &[]);
    }
    project.run("init").expect(2, &["cluster.yaml exists already"]);
    assert_eq!(project.read("server.py"), fixed);
}

#[test]
fn exec_names_a_refused_call_once() {
    for end in ["exit 0", "exit 1", "kill -KILL $$", "sleep 2"] {
        let ended = Project::empty().run(&format!("exec --time 1s -- sh -c 'test -e /proc/zoneinfo; {end}'"));
        assert_eq!(ended.stderr.matches("/proc/zoneinfo").count(), 1, "{end}: {}", ended.stderr);
    }
}

#[test]
fn exec_has_the_output_and_the_status_of_its_program() {
    let project = Project::empty().with("name", "text without a line break");
    let ended = project.run("exec -e A=b -- sh -c 'cat name; echo $A $(date +%Y) >&2; exit 3'");
    assert_eq!(
        (ended.status, &ended.stdout[..], &ended.stderr[..]),
        (3, "text without a line break", "b 2020\n")
    );
    project.run("exec -- sh -c 'echo new >name'").expect(2, &["Read-only file system"]);
    project.run("exec --home -- sh -c 'echo new >name; cat name'").expect(0, &["new"]);
    project.run("exec -- sh -c 'kill -SEGV $$'").expect(139, &["SIGSEGV"]);
    project.run("exec --time 1s -- sleep 2").expect(124, &["--time"]);
    project.run("exec -- no-such-program").expect(127, &["cannot find the program"]);
    assert_eq!(project.read("name"), "text without a line break");
    let random =
        |seed| project.run(&format!("exec --seed {seed} -- od -An -N8 /dev/urandom")).expect(0, &[]).stdout;
    assert_eq!(random(1), random(1));
    assert_ne!(random(1), random(2));
}

#[test]
fn a_program_does_not_inherit_the_signals_of_faultrun() {
    let mut exec = Command::new(env!("CARGO_BIN_EXE_faultrun"));
    exec.args(["exec", "--", "grep", "-E", "^Sig(Blk|Ign)", "/proc/self/status"]).stdin(Stdio::null());
    let output = signals::ignore_and_block(&mut exec).output().unwrap();
    assert_eq!(output.stdout, b"SigBlk:\t0000000000000000\nSigIgn:\t0000000000000000\n", "{output:?}");
}

#[test]
fn histories_and_engines_need_no_cluster_file() {
    let history = r#"{"process":0,"type":"invoke","f":"add","value":7}
{"process":0,"type":"ok","f":"add","value":7}
{"process":0,"type":"invoke","f":"read"}
{"process":0,"type":"ok","f":"read","value":[]}"#;
    let project = Project::empty().with("history.jsonl", history);
    project.run("check-history history.jsonl --model set").expect(1, &["lost"]);
    let ended = project.run("engine --driver /bin/false --seeds 1").expect(1, &["exit status 1"]);
    project.run(ended.reproduction()).expect(1, &["exit status 1"]);
}

const LOCKING: &str =
    "services:\n  s: {command: sh -c 'mkdir lock && sleep 1000'}\nx-faultrun: {client: sleep 2}";

#[test]
fn shards_in_other_folders_add_up_to_one_campaign() {
    let (one, other) = (Project::new(LOCKING), Project::new(LOCKING));
    let campaign = "campaign --seeds 4 --faults no_kill,no_power_off";
    one.run(&format!("{campaign} --shard 1/2 --json 1.json")).expect(0, &[]);
    other.run(&format!("{campaign} --shard 2/2 --json {}", one.path("2.json").display())).expect(0, &[]);
    let digests = |line: &str| {
        serde_json::from_str::<Value>(&one.run(line).expect(0, &[]).stdout).unwrap()["run_digests"].take()
    };
    assert_eq!(digests("merge 1.json 2.json --json -"), digests(&format!("{campaign} --json -")));
    one.run("check-determinism --seeds 1 --faults no_kill,no_power_off").expect(0, &[]);
}

#[test]
fn a_sweep_strikes_between_two_calls_of_a_server() {
    let script = "[ ! -e state ] || [ -s state ] || exit 1; sleep 2.5; echo new >state; sleep 1000";
    let project = Project::new("services:\n  s: {command: sh /cluster/s.sh}\nx-faultrun: {client: sleep 2}")
        .with("s.sh", script);
    project
        .run("sweep 1 --faults kill --no-planned-faults --strike-from 2s")
        .expect(1, &["cannot restart", "create /home/user/state"]);
}

#[test]
fn a_sweep_needs_no_client_and_no_planned_fault() {
    let script = "[ ! -e state ] || [ -s state ] || { echo empty >&2; exit 1; }
        sleep 3; for i in 1 2 3; do echo >$(mktemp -u tmp.XXXXXXXXXX); done; echo new >state; sleep 1000";
    Project::new("services:\n  s: {command: sh /cluster/s.sh, healthcheck: {test: [CMD, 'true']}}")
        .with("s.sh", script)
        .run("sweep 1 --faults kill --no-planned-faults")
        .expect(1, &["\n    empty\n", "truncate /home/user/state", "2/2  process: create /home/user/tmp.# "]);
}

#[test]
fn a_shrunk_failure_replays_and_notices_a_changed_cluster() {
    let project = Project::new(LOCKING);
    let line = format!(
        "campaign --faults no_kill_process --fail-fast --jobs 1 --shrink --shrink-time 5m --corpus found{}",
        quick_or_full(" --shrink-seeds 1", "")
    );
    let ended = project.run(&line).expect(1, &["cannot restart"]);
    assert!(!ended.stdout.contains("time limit"), "{}", ended.stdout);
    let files =
        project.path("found").read_dir().unwrap().map(|entry| entry.unwrap().path().display().to_string());
    let shrunk = files.max_by_key(|name| name.ends_with("-shrunk.json")).unwrap();
    assert_eq!(
        serde_json::from_str::<Value>(&project.read(&shrunk)).unwrap()["plan"]["faults"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
    project.run(&format!("replay {shrunk} --trace")).expect(1, &["s-1 is killed"]);
    project.run(&format!("replay {shrunk} --export out")).expect(1, &[]);
    assert!(project.path("out/s-1/disk/home/user/lock").is_dir());
    let project = project.with("cluster.yaml", &LOCKING.replace("mkdir", "mkdir -p"));
    project.run(&format!("replay {shrunk}")).expect(3, &["cluster.yaml has changed"]);

    // Each timeline of a corpus costs a search of 45 runs, and those around the unshrunk one are long.
    if quick_or_full(true, false) {
        std::fs::remove_file(shrunk.replace("-shrunk", "")).unwrap();
    }
    project.run("campaign --seeds 1 --corpus found").expect(0, &[quick_or_full("1 fixed", "2 fixed")]);

    let project = project.with("cluster.yaml", &LOCKING.replace("{command", "{scale: 2, command"));
    project.run(&format!("replay {shrunk}")).expect(2, &["hosts is 1, and that of the cluster file is 2"]);
}
