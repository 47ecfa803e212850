//! Each workload on a correct server and on one that forgets writes, and clients that break the protocol.

use test_needs::needs;

use crate::project::Project;

/// The client exits when its connection ends, which makes the outcome of its operation unknown.
pub fn store() -> Project {
    let cluster = r#"
services:
  store:
    command: python3 /cluster/store.py ${WORKLOAD} ${MODE:-correct}
x-faultrun:
  client: socat -T1 -t0 - TCP:{server}:7000,connect-timeout=1
  workload: ${WORKLOAD}
  clients: 2
  operations: 25
  settle: 1s
"#;
    Project::new(cluster).with("store.py", include_str!("store.py"))
}

/// Every fourth seed has probes.
#[needs(python3, socat)]
#[test]
#[ignore = "slow"]
fn slow_a_correct_server_passes_each_workload_under_faults() {
    // These two seeds of the first lap have probes.
    let seeds = [4, 8].into_iter().cycle();
    for (seed, workload) in seeds.zip(["register", "set", "counter", "queue", "bank", "list-append"]) {
        let line = format!("campaign --seeds {seed}..{} --set WORKLOAD={workload}", seed + 1);
        let shown =
            ["faults: ", r#""custom fault: probing": 1"#, "operations completed", "no failure in 1 run"];
        store().run(&format!("{line} --verbose --json -")).expect(0, &shown);
    }
}

#[needs(python3, socat)]
#[test]
#[ignore = "slow"]
fn slow_each_workload_notices_forgotten_writes() {
    for (workload, failure) in [
        ("register", "cas-register: not-linearizable"),
        ("set", "set: lost"),
        ("counter", "counter: "),
        ("queue", "total-queue: lost"),
        ("bank", "bank: wrong-total"),
        ("list-append", "durability: lost"),
    ] {
        store()
            .run(&format!("campaign --seeds 1 --faults none --set MODE=lossy --set WORKLOAD={workload}"))
            .expect(1, &[failure]);
    }
}

#[needs(python3, socat)]
#[test]
fn the_power_fails_between_an_answer_and_the_end_of_its_sync() {
    const MOMENT: &str = "write acknowledged during a sync";
    let (project, flags) = (store(), "--faults power_off --set WORKLOAD=set");
    // Other power losses can lose a write too, so the timeline keeps only those that wait for this moment.
    let plan = project.run(&format!("replay 11 --plan {flags}")).stdout;
    let mut timeline: serde_json::Value = serde_json::from_str(&plan).unwrap();
    let faults = timeline["plan"]["faults"].as_array_mut().unwrap();
    faults.retain(|fault| fault["when"]["point"]["name"] == MOMENT);
    let project = project.with("early.json", &timeline.to_string());
    project.run(&format!("replay early.json {flags} --set MODE=early")).expect(1, &["set: lost"]);

    let correct = project.run(&format!("campaign --seeds 11..12 {flags} --json -")).expect(0, &[]);
    assert!(!format!("{}{}", correct.stdout, correct.stderr).contains(MOMENT), "{correct:?}");
}

#[test]
fn a_cluster_that_does_not_recover_in_the_pilot_run_gets_the_time_of_its_start() {
    let cluster = "
services:
  once:
    command: sh -c 'rm -f /tmp/is-up; sleep 2; mkdir /started && touch /tmp/is-up; sleep 1000'
    healthcheck: {test: test -e /tmp/is-up, interval: 1s}
x-faultrun: {client: sh client.sh, clients: 1, workload: set, recovery_timeout: 5s, faults: kill}";
    let project = Project::scripted("", r#"ok "[]""#).with("cluster.yaml", cluster);
    let stalled = "no write is acknowledged after a kill of all hosts";
    let expected = ["ready after 3.00 s", stalled, "each run has 18."];
    project.run("campaign --seeds 1 --verbose").expect(1, &expected);
    let exiting = project.edited("is-up; sleep 1000", "is-up && sleep 1000");
    exiting.run("campaign --seeds 1 --verbose").expect(1, &expected);
}

#[test]
fn a_seed_kills_all_hosts_as_soon_as_they_are_ready() {
    // The server is healthy at 3 s, and completes its files 0.2 s later. Other faults begin after that.
    let cluster = "
services:
  store:
    command: sh -ec 'test -e /complete || mkdir /begun; sleep 2.5; touch /tmp/is-up; sleep 0.7; touch /complete; sleep 1000'
    healthcheck: {test: test -e /tmp/is-up, interval: 1s}
x-faultrun: {client: sh client.sh, clients: 1, workload: unique-ids, recovery_timeout: 9s, duration: 4s, faults: kill}";
    let project = Project::scripted("", "ok $((n += 1))").with("cluster.yaml", cluster);
    project
        .run("campaign --seeds 3")
        .expect(1, &["FAIL  seed 2: a server cannot restart", "File exists", "1 of 3 runs failed"]);
    let timeline = project.run("replay 2 --plan").stdout;
    let project = project.with("early.json", &timeline);
    project.run("replay early.json").expect(1, &["File exists"]);
    project.run("replay 2 --faults pause").expect(0, &[]);
    project.edited("mkdir", "mkdir -p").run("replay early.json").expect(0, &[]);
}

#[needs(python3, socat)]
#[test]
fn probes_are_operations_of_the_history() {
    let project = store();
    project
        .run("campaign --seeds 8..9 --faults pause --set WORKLOAD=register --json result.json")
        .expect(0, &[]);
    let result: serde_json::Value = serde_json::from_str(&project.read("result.json")).unwrap();
    let count = |counter: &str| result["coverage"][counter].as_u64().expect(counter);
    assert!(count("probing: writes acknowledged") > 0 && count("probing: reads answered") > 0, "{result}");
    project.run("replay 8 --faults pause --set WORKLOAD=register --export out").expect(0, &[]);
    assert!(project.read("out/history.edn").contains(" 99"));
}

/// A set whose client runs `answer` for each request, which is in `$line`.
fn scripted(answer: &str) -> Project {
    Project::scripted("workload: set, start_timeout: 10s, recovery_timeout: 10s", answer)
}

const OK: &str = r#"echo '{"type":"ok","value":[]}'"#;

#[test]
fn a_client_that_breaks_the_protocol_is_told_how() {
    for (answer, complaint) in [
        (r#"echo '{"type":"okay"}'"#, "unknown variant `okay`, expected one of `ok`, `fail`, `info`"),
        (
            r#"echo '{"type":"ok"}'"#,
            r#"answers `{"f":"read"}` with `{"type":"ok"}`: expected a `value` with a list of integers"#,
        ),
        (r#"echo '{"type":"ok","value":["7"]}'"#, "a list of integers"),
        (r#"echo "{'type': 'ok'}""#, "key must be a string"),
        ("echo working on it", "no answer within 5s (`operation_timeout`)"),
        ("echo no such module >&2; exit 7", "exit status 7; it printed:\nno such module"),
    ] {
        scripted(answer)
            .run("campaign")
            .expect(2, &["the cluster does not serve, even without faults", complaint]);
    }
    let broken = scripted("echo starting >&2; exit 1");
    broken.run("replay 1 --export out").expect(1, &["not ready within 10s"]);
    assert!((2..20).contains(&broken.read("out/client-1/log.txt").matches("starting").count()));
    scripted(&format!("{OK}; {OK}")).run("campaign").expect(1, &["without a request"]);
}

#[test]
fn a_campaign_in_which_almost_nothing_is_acknowledged_is_not_a_pass() {
    // Only the write after the faults succeeds.
    let answer = r#"case $line in
        *1061*) all=1061; echo '{"type":"ok"}' ;;
        *add*) echo '{"type":"fail"}' ;;
        *) echo "{\"type\":\"ok\",\"value\":[$all]}" ;;
    esac"#;
    scripted(answer).run("campaign --seeds 1").expect(3, &["idle", "only 0 of "]);
}

#[test]
fn a_cluster_that_takes_no_write_after_the_faults_is_stuck() {
    let answer =
        format!(r#"case $line in *add*) echo '{{"type":"fail","error":"read only"}}' ;; *) {OK} ;; esac"#);
    scripted(&answer)
        .run("campaign")
        .expect(1, &["the cluster does not recover", "no write is acknowledged", "ends as fail: read only"]);
}

#[test]
fn a_replica_that_lags_is_no_failure_while_another_has_caught_up() {
    // Every second read is answered by a replica without data.
    let answer = r#"case $line in
        *add*) value=${line##*:}; all=$all${all:+,}${value%?}; echo '{"type":"ok"}' ;;
        *) reads=$((reads + 1)); [ $((reads % 2)) = 0 ] && seen= || seen=$all; echo "{\"type\":\"ok\",\"value\":[$seen]}" ;;
    esac"#;
    scripted(answer).run("campaign --seeds 1").expect(0, &["no failure"]);
}

#[test]
fn faults_that_can_strike_no_service_are_an_error() {
    let spared = "{command: sleep 1000, x-faultrun: {faults: [no_power_off]}}";
    let project = Project::scripted("workload: set", "ok").edited("{command: sleep 1000}", spared);
    project.run("campaign --faults power_off").expect(2, &["the file exempts every service from `--faults`"]);
}
