//! The workloads `jobs`, `lock` and `unique-ids`, and several kinds of client.

use test_needs::needs;
use test_support::quick_or_full;

use crate::project::Project;

/// A job queue in the client. `submit` is shell code that may call `run` for the job in `$job`; `$count` numbers the jobs.
fn jobs(keys: &str, submit: &str) -> Project {
    let answer = format!(
        r#"run() {{ printf ,%s $job >>/tmp/runs; }}
        case $line in
            *read*) runs=; [ -e /tmp/runs ] && read -r runs </tmp/runs; ok "[${{runs#,}}]" ;;
            *) job=${{line##*:}}; job=${{job%?}}; : $((count += 1)); {submit} ;;
        esac"#
    );
    Project::scripted(&format!("operations: 10, {keys}"), &answer)
}

const EXACTLY_ONCE: &str = "workload: jobs, consistency: exactly-once";

#[test]
fn failures_of_jobs_have_kinds_by_their_causes() {
    for (submit, status, verdict) in [
        ("run; ok", 0, "10 of 10 planned"),
        ("{ sleep 30; run; } & ok", 0, "late, not lost"),
        ("[ $count = 4 ] || run; ok", 1, ": lost: submit 1004"),
        // The last planned job, and the first after the faults.
        ("[ $count = 10 -o $count = 11 ] || run; ok", 1, ": lost: submit 1010"),
        ("[ $count -ge 11 ] || run; ok", 1, ": stopped: the last writes, from submit 1011"),
        ("run; [ $count = 4 ] && run; ok", 1, ": duplicated: "),
        ("run; [ $count = 4 ] && { sleep 50; run; } & ok", 1, ": duplicated: "),
        ("run; [ $count = 4 ] && fail || ok", 1, ": aborted-read: "),
        ("run; job=7; run; ok", 1, ": unexpected: "),
    ] {
        jobs(EXACTLY_ONCE, submit).run("replay 1").expect(status, &[verdict]);
    }
    jobs("workload: jobs", "run; run; ok").run("replay 1").expect(0, &["a job that ran more than once"]);
}

#[test]
fn an_exported_history_of_jobs_has_the_same_verdict() {
    let project = jobs(EXACTLY_ONCE, "[ $count -ge 8 ] || run; ok");
    project.run("replay 1 --export out").expect(1, &["stopped"]);
    assert!(project.read("out/README.txt").contains("--model jobs --exactly-once"));
    project.run("check-history out/history.edn --model jobs --exactly-once").expect(1, &["stopped"]);
}

#[test]
fn a_set_that_has_stopped_is_another_kind_than_one_that_drops_a_value() {
    jobs("workload: set", "[ $count = 4 ] || run; ok").run("replay 1").expect(1, &[": lost: "]);
    let stopped = jobs("workload: set", "[ $count -ge 4 ] || run; ok");
    stopped.run("replay 1").expect(1, &[": stopped: ", "lost, not late"]);
    stopped.with_released_rules("replay 1").run("replay timeline.json").expect(1, &[": lost: "]);
}

fn lock_server(arguments: &str, keys: &str) -> Project {
    let cluster = format!(
        "
services:
  lock:
    command: python3 -S /cluster/lock.py {arguments}
x-faultrun: {{client: 'socat -T2 -t0 - TCP:{{server}}:7000,connect-timeout=1', operations: 15, {keys}}}
"
    );
    Project::new(&cluster).with("lock.py", include_str!("lock.py"))
}

#[needs(python3, socat)]
#[test]
fn a_lease_gives_mutual_exclusion_only_if_it_outlasts_the_holds() {
    const RUNS: &str = "campaign --seeds 1 --faults none --jobs 1";
    lock_server("0.02 clock", "workload: lock")
        .run(RUNS)
        .expect(1, &["two clients hold the lock\n  two-holders: "]);
    lock_server("0.02 clock", "workload: lock, longest_hold: 1ms").run(RUNS).expect(0, &[]);
    lock_server("5 clock", "workload: lock").run(RUNS).expect(0, &[]);
}

#[needs(python3, socat)]
#[test]
fn a_long_pause_of_a_holder_outlasts_its_lease() {
    let search = format!(
        "campaign --faults pause_client,long_outage --seeds {}..1000 --fail-fast --jobs 1",
        quick_or_full(142, 1)
    );
    lock_server("20 clock", "workload: lock, longest_outage: 2m")
        .run(&search)
        .expect(1, &["two clients hold the lock\n  two-holders: "]);
}

#[needs(python3, socat)]
#[test]
#[ignore = "slow"]
fn slow_tokens_and_ids_must_survive_a_restart() {
    let runs = format!("campaign --seeds {} --faults kill --jobs 1 --fail-fast", quick_or_full(1, 20));
    for (keys, failure) in [
        ("workload: lock, consistency: fencing", "-token: "),
        ("workload: unique-ids", "a value is duplicated\n  duplicated: "),
    ] {
        // A short duration leaves few restarts, each of which starts Python.
        let keys = &format!("{keys}{}", quick_or_full(", duration: 1s", ""));
        lock_server("0.02 counter", keys).run(&runs).expect(1, &[failure]);
        lock_server("0.02 clock", keys).run(&runs).expect(0, &[]);
    }
}

/// The operations of the exported history, as `acquire ok`.
fn outcomes(project: &Project) -> String {
    let history = project.read("out/history.edn");
    let word = |line: &str, key| line.split_once(key).unwrap().1.split([',', '}']).next().unwrap().to_owned();
    let ends = history.lines().filter(|line| line.contains(":f :") && !line.contains(":invoke"));
    ends.map(|line| format!("{} {}, ", word(line, ":f :"), word(line, ":type :"))).collect()
}

#[test]
fn a_release_follows_each_acquire_that_may_have_left_the_lock_taken() {
    // The first two requests show that the cluster is ready. The program ends after request 10.
    let answer = r#"[ -e /tmp/again ] || case $((count += 1)) in
        3|6) fail; continue ;;
        4) echo '{"type":"info"}'; continue ;;
        10) : >/tmp/again; ok; exit ;;
    esac; ok"#;
    let project = Project::scripted("workload: lock, operations: 8, duration: 20s", answer);
    project.run("replay 1 --export out").expect(3, &["only one process asked for the lock"]);
    let expected = "acquire fail, acquire info, release ok, acquire fail, release ok, acquire ok, release ok, acquire ok, acquire ok, ";
    assert!(outcomes(&project).starts_with(expected), "{}", outcomes(&project));
}

#[test]
fn a_lock_that_is_hardly_ever_granted_is_no_pass() {
    let refuses = |requests: &str| {
        let answer = format!("[ $((count += 1)) -gt 2 -a $count -le {requests} ] && fail || ok");
        Project::scripted("workload: lock, recovery_timeout: 10s", &answer).run("replay 1")
    };
    refuses("40").expect(3, &["only 0 of "]);
    refuses("9999").expect(1, &["the lock cannot be taken", r#"`{"f":"acquire"}` ends as fail"#]);
}

#[test]
fn a_token_and_an_id_are_required() {
    for (keys, expected) in [
        ("workload: lock, consistency: fencing", "the fencing token"),
        ("workload: unique-ids", "an id other than null"),
    ] {
        Project::scripted(keys, "ok").run("campaign").expect(2, &[expected]);
    }
}

fn with_clients(keys: &str) -> Project {
    let ids = r#"while read -r line; do echo "{\"type\":\"ok\",\"value\":\"$1-$((count += 1))\"}"; done"#;
    Project::new(&format!("services:\n  idle: {{command: sleep 1000}}\nx-faultrun: {{faults: none, {keys}}}"))
        .with("ids.sh", ids)
}

#[test]
fn kinds_of_client_share_a_workload() {
    let ids = |client: &str, prefixes: &[&str]| {
        let project = with_clients(&format!("workload: unique-ids, operations: 2, client: {client}"));
        project.run("replay 1 --export out").expect(0, &[&format!("of {} planned", 2 * prefixes.len())]);
        let history = project.read("out/history.edn");
        assert!(prefixes.iter().all(|prefix| history.contains(&format!("\"{prefix}-2\""))), "{history}");
    };
    ids("{old: 'sh ids.sh old{index}', new: 'sh ids.sh new{index}'}", &["old1", "new2", "old3"]);
    ids(
        "{old: {command: 'sh ids.sh old{index}', count: 3}, new: [sh, ids.sh, new]}",
        &["old1", "old2", "old3", "new"],
    );
}

#[test]
fn programs_without_a_workload_run_side_by_side() {
    with_clients("client: {writer: sleep 1, reader: sleep 2}").run("replay 1").expect(0, &[]);
    with_clients("client: {writer: sleep 1, reader: sh -c 'exit 7'}")
        .run("replay 1")
        .expect(1, &["client-2 (reader) ends with exit status 7"]);
}

#[test]
fn mistakes_in_the_keys_of_applications_are_explained() {
    for (keys, cause) in [
        ("client: {}", "expected 1 to 32 clients, found 0"),
        ("client: {a: {command: sh, count: 32}, b: sh}", "found 33"),
        ("client: {command: sh, count: 2}", "belongs to a kind of client"),
        ("client: {a: {count: 2}}", "add `command`"),
        ("client: {a: {command: sh, count: 2}}, clients: 2", "cannot be combined with `count`"),
        ("client: {a: sh, b: sh}, clients: 1", "has 2 kinds"),
        ("client: sh, workload: set, longest_hold: 1s", "needs the workload `lock`"),
        ("client: sh, workload: set, max_latency: 5s", "raise `operation_timeout`"),
        ("client: sh, workload: set, hanging_calls: alow", "did you mean `allow`?"),
    ] {
        with_clients(keys).run("campaign").expect(2, &[cause, "help: "]);
    }
}
