//! The faults that applications meet: aimed ones, long outages, and the loss of a process, a disk or a host.

use serde_json::Value;
use test_needs::needs;

use crate::project::Project;

/// A client of the workload `set` that keeps the values in its own file, so that no fault of a service loses them. With an argument, it
/// first connects to that host. It notes an `add` that was held up.
const OWN_SET: &str = r#"
import json, socket, sys, time
values = open("/tmp/set", "a+")
for request in map(json.loads, sys.stdin):
    try:
        if sys.argv[1:]:
            socket.create_connection((sys.argv[1], 7000), timeout=0.2).close()
    except OSError:
        print('{"type":"fail"}', flush=True)
        continue
    if request["f"] == "add":
        began = time.monotonic()
        time.sleep(0.04)
        if time.monotonic() - began > 0.5:
            open("/tmp/paused", "w")
        print(request["value"], file=values, flush=True)
    values.seek(0)
    print(json.dumps({"type": "ok", "value": list(map(int, values))}), flush=True)
"#;

/// It exits with 1 if it is started a second time.
const ONCE: &str =
    "command: sh -c 'test ! -e /home/user/ran && echo >/home/user/ran && sync && exec sleep 9999'";

fn with_set(services: &str, keys: &str) -> Project {
    Project::new(&format!("services:\n  {services}\nx-faultrun: {{client: python3 -S client.py, clients: 1, workload: set, operations: 10, {keys}}}"))
        .with("client.py", OWN_SET)
}

#[needs(python3)]
#[test]
fn a_service_that_fails_by_itself_can_be_spared_as_the_report_says() {
    let project = with_set(&format!("app: {{command: sleep 9999}}\n  mock: {{{ONCE}}}"), "faults: kill");
    let advice = "x-faultrun: {faults: [no_kill]}";
    project.run("campaign --seeds 3").expect(1, &["mock-1 cannot restart", advice]);
    project.run("campaign --seeds 3 --faults kill:app").expect(0, &["faults: kill "]);
    project
        .edited("mock: {", &format!("mock: {{{advice}, "))
        .run("campaign --seeds 4")
        .expect(0, &["faults: kill "]);
}

#[test]
fn the_advice_to_spare_a_service_names_the_fault_that_struck() {
    let project = Project::new(
        "services:\n  s: {command: sh -c 'mkdir lock && sync && exec sleep 1000'}\nx-faultrun: {faults: [kill, power_off]}",
    );
    let mut seen = std::collections::BTreeSet::new();
    for seed in 1..=12 {
        let log = project.run(&format!("logs {seed}")).stdout;
        let Some(end) = log.lines().find(|line| line.ends_with(" killed") || line.ends_with(" power lost"))
        else {
            continue;
        };
        let name = if end.ends_with("killed") { "no_kill" } else { "no_power_off" };
        assert!(log.contains(&format!("{{faults: [{name}]}}`; that can also hide a bug")), "{log}");
        seen.insert(name);
    }
    assert_eq!(seen.len(), 2);
}

#[needs(python3)]
#[test]
fn the_kill_of_a_child_finds_a_pool_that_its_policy_does_not_restart() {
    let pool = |status, policy| {
        let service = format!("pool: {{command: python3 -S /cluster/pool.py, restart: '{policy}'}}");
        let script =
            format!("import os\nos.spawnlp(os.P_WAIT, 'sleep', 'sleep', '9999')\nos._exit({status})");
        with_set(&service, "faults: kill_process").with("pool.py", &script)
    };
    let (search, exits) = ("campaign --seeds 3", "pool exited by itself");
    pool(1, "on-failure").run(search).expect(0, &[exits, "kill_process"]);
    pool(1, "no").run(search).expect(0, &[exits]);
    let project = pool(0, "on-failure");
    let ended = project.run(search).expect(1, &["pool-1 exits with exit status 0", "needs another status"]);
    project.run(&format!("{} --trace", ended.reproduction())).expect(1, &["(`sleep`) to SIGKILL"]);
}

#[needs(python3)]
#[test]
fn the_background_servers_of_a_script_lose_no_process() {
    let services =
        "a: {command: sh -c 'sleep 9999 & wait'}\n  b: {command: sh -c 'sleep 9999 & exec sleep 9999'}";
    let project = with_set(services, "faults: kill_process");
    assert!(project.run("replay 1 --plan").stdout.contains("\"kill_process\""));
    let ended = project.run("campaign --seeds 4").expect(3, &[]);
    assert!(!ended.stdout.contains("faults: kill_process"), "{}", ended.stdout);
}

#[needs(python3)]
#[test]
fn a_loss_can_end_the_outage_of_a_peer() {
    let project = with_set("db: {command: sleep 9999, scale: 2}", "faults: [kill, lost_host]");
    let has_absent_peer = |seed| {
        let timeline: Value =
            serde_json::from_str(&project.run(&format!("replay {seed} --plan")).stdout).unwrap();
        let mut custom = timeline["custom_faults"].as_array()?.iter();
        let loss = custom.find(|fault| fault["name"] == "lost_host")?;
        let kill = timeline["plan"]["faults"].as_array()?.last()?;
        let end_us = kill["when"]["at"]["at_ns"].as_u64()? / 1_000 + kill["lasts_us"].as_u64()?;
        let is_at_end = end_us.abs_diff(loss["when"]["at"]["at_ns"].as_u64()? / 1_000) <= 2;
        Some(is_at_end && kill["what"]["kill"]["target"] != loss["target"])
    };
    assert!((1..=10).filter_map(has_absent_peer).any(|has_it| has_it));
}

#[needs(python3)]
#[test]
fn a_long_outage_reaches_a_limit_that_the_others_do_not() {
    // It gives up if it has not run for a minute.
    let worker = r#"exec python3 -Sc "
import time
while True:
    began = time.monotonic()
    time.sleep(5)
    assert time.monotonic() - began < 60, 'gave up'""#;
    let project = with_set("worker: {command: sh /cluster/worker.sh}", "faults: [pause, long_outage]")
        .with("worker.sh", worker);
    project
        .run("campaign --seeds 16 --fail-fast --verbose")
        .expect(1, &["and outages of up to 3600 s", "gave up"]);
    let project = project.edited("faults: [pause, long_outage]", "faults: pause, longest_outage: 40s");
    project.run("campaign --seeds 8 --verbose").expect(0, &["up to 40 s", "80 of 80 planned"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_busy_cluster_gets_shorter_outages() {
    let busy = "app: {command: \"python3 -Sc 'import os, time\\nwhile True: time.sleep(0.01); [os.listdir() for _ in range(3)]'\"}";
    let ended =
        with_set(busy, "faults: [pause, long_outage]").run("campaign --seeds 1 --verbose").expect(0, &[]);
    let seconds =
        ended.stderr.split("up to ").nth(1).and_then(|rest| rest.split(' ').next()?.parse::<u32>().ok());
    assert!(seconds.is_some_and(|seconds| (5..=55).contains(&seconds)), "{}", ended.stderr);
}

#[needs(python3)]
#[test]
fn a_paused_client_finishes_its_operation() {
    let keys = "faults: pause_client, operation_timeout: 300ms, check: test ! -e /tmp/paused";
    let project = with_set("app: {command: sleep 9999}", keys);
    let ended = project.run("campaign --seeds 5").expect(1, &["the final check", "pause_client"]);
    assert!(!ended.stdout.contains("operation_timeout"), "{}", ended.stdout);
}

#[needs(python3)]
#[test]
fn a_lost_disk_is_empty() {
    let project = with_set(&format!("db: {{{ONCE}, scale: 2}}"), "faults: lost_disk");
    // The pilot run, which restarts all hosts, ends early.
    project.run("campaign --seeds 5").expect(0, &["faults: lost_disk "]);
    project.run("campaign --seeds 5 --faults power_off").expect(1, &["cannot restart"]);
}

#[needs(python3)]
#[test]
fn after_the_loss_of_a_host_its_clients_turn_to_another() {
    let server =
        "import socket\nport = socket.create_server(('', 7000))\nwhile True: port.accept()[0].close()";
    let project = with_set("db: {command: python3 -S /cluster/db.py, scale: 2}", "faults: lost_host");
    let project =
        project.with("db.py", server).edited("python3 -S client.py", "'python3 -S client.py {server}'");
    project.run("campaign --seeds 6 --idle-allowed 1000000").expect(0, &["faults: lost_host "]);
    let alone = project.edited("scale: 2", "scale: 1");
    alone.run("campaign --faults lost_host:db --jobs 1").expect(1, &["db-1 was lost for good"]);
}

#[needs(python3)]
#[test]
fn an_operator_command_has_its_rate() {
    let services = "app: {command: sleep 9999}\n  db: {command: sleep 9999}";
    let project =
        with_set(services, "faults: none, operator: {compact: {command: 'true', service: db, per_run: 2}}");
    project.run("campaign --seeds 5").expect(0, &["`compact` succeeded 10 times"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_worker_on_a_dead_connection_is_another_kind_than_one_that_gives_up() {
    const QUEUE: &str = r#"
import socket, threading
done, waiting = [], threading.Semaphore(0)
jobs = []
def serve(peer):
    for word in peer.makefile():
        if word == "take\n":
            waiting.acquire()
            done.append(jobs.pop(0))
        elif word != "read\n":
            jobs.append(int(word))
            waiting.release()
        peer.sendall(f"{done}\n".encode())
port = socket.create_server(("", 7000))
while True: threading.Thread(target=serve, args=(port.accept()[0],)).start()"#;
    const WORKER: &str = r#"
import socket, time
time.sleep(0.5)
queue = socket.create_connection(("queue", 7000))
try:
    while queue.sendall(b"take\n") or queue.recv(9999): pass
finally:
    time.sleep(9999)"#;
    const CLIENT: &str = r#"
import json, socket, sys
for request in map(json.loads, sys.stdin):
    try:
        with socket.create_connection(("queue", 7000), timeout=0.2) as queue:
            queue.sendall(f"{request.get('value') or 'read'}\n".encode())
            print(json.dumps({"type": "ok", "value": json.loads(queue.makefile().readline())}), flush=True)
    except (OSError, ValueError):
        print('{"type":"info"}', flush=True)"#;
    let services =
        "queue: {command: python3 -S /cluster/broker.py}\n  worker: {command: python3 -S /cluster/worker.py}";
    let project = with_set(services, "recovery_timeout: 5s").edited("workload: set", "workload: jobs");
    let project = project.with("broker.py", QUEUE).with("worker.py", WORKER).with("client.py", CLIENT);
    let note = "worker-1 waits for an answer on a dead connection: queue-1, port 7000";
    project
        .run("campaign --faults power_off:queue --seeds 4")
        .expect(1, &["stopped on a dead connection", note]);
    let killed = project.run("campaign --faults kill:queue --jobs 1").expect(1, &["jobs: stopped"]);
    assert!(!killed.stdout.contains("dead connection"), "{}", killed.stdout);
}
