//! Calls that are slow or never return, and pauses of their client.

use serde_json::{Value, json};

use crate::project::Project;

/// Ids that no restart repeats. `before` is shell code that runs before each answer; `$id` is 1 in the call that shows readiness.
fn ids(keys: &str, before: &str) -> Project {
    let answer =
        format!("id=0; [ -e /tmp/id ] && read -r id </tmp/id; echo $((id += 1)) >/tmp/id\n{before}\nok $id");
    Project::scripted(
        &format!("workload: unique-ids, operations: 10, duration: 10s, operation_timeout: 1s, {keys}"),
        &answer,
    )
}

const TIMED_OUT: &str = "note: a call did not return within `operation_timeout`";
const HANGS: &str = "[ $id = 4 ] && sleep 1d";

#[test]
fn a_call_that_never_returns_fails_the_run_although_the_next_program_works() {
    let evidence =
        r#"a call never returns: client-1, which was given idle-1, has not answered `{"f":"generate"}`"#;
    ids("", HANGS).run("replay 1").expect(1, &["stuck", evidence, "`hanging_calls: allow`"]);
    // The last call after the faults.
    ids("", "[ $id = 15 ] && sleep 1d").run("replay 1").expect(1, &[evidence]);
}

#[test]
fn a_call_has_the_recovery_timeout_after_the_faults_and_costs_no_other_operation() {
    let slow = "[ $id = 4 ] && sleep 65";
    ids("", slow).run("replay 1").expect(0, &["9 of 10 planned operations", TIMED_OUT]);
    ids("recovery_timeout: 50s", slow).run("replay 1").expect(1, &["it had 50s without faults"]);
    ids("", "[ $id = 4 ] && sleep 30 && exit").run("replay 1").expect(0, &[TIMED_OUT]);
}

#[test]
fn hanging_calls_can_be_accepted_and_are_in_timelines_of_releases() {
    ids("hanging_calls: allow", HANGS).run("replay 1").expect(0, &[TIMED_OUT]);
    ids("", HANGS).with_released_rules("replay 1").run("replay timeline.json").expect(0, &[TIMED_OUT]);
}

#[test]
fn a_client_keeps_three_programs() {
    ids("", "[ $id -ge 3 -a $id -le 7 ] && sleep 30")
        .run("replay 1")
        .expect(0, &["because its client had three open calls 2 times"]);
}

#[test]
fn a_kept_program_that_blocks_the_next_is_named() {
    ids("recovery_timeout: 10s", "[ $id -ge 4 ] && sleep 1d")
        .run("replay 1")
        .expect(1, &["no id is generated", "Its program was kept"]);
}

#[test]
fn max_latency_bounds_the_calls_after_recovery() {
    let keys = "max_latency: 200ms, settle: 20s";
    ids(keys, "[ $id = 20 ] && sleep 0.3").run("replay 1").expect(1, &["generate of client-1 took 3"]);
    // Calls 2 to 16 are made during the faults and right after them.
    ids(keys, "[ $id -le 16 ] && sleep 0.3").run("replay 1").expect(0, &[]);
    let is_slow_for = |seconds| {
        format!("[ $id = 1 ] && {{ sleep {seconds}; : >/tmp/warm; }} &\n[ -e /tmp/warm ] || sleep 0.3")
    };
    ids(keys, &is_slow_for(29)).run("replay 1").expect(0, &[]);
    ids(keys, &is_slow_for(32)).run("replay 1").expect(1, &["latency at "]);
}

#[test]
fn a_pause_of_the_client_does_not_count_towards_the_operation_timeout() {
    // Nearly all the time, the client is in a call, and it needs more time after any pause.
    let project = ids("", "sleep 0.2; sleep 0.2; sleep 0.2; sleep 0.2")
        .edited("faults: none", "faults: pause")
        .edited("operations: 10", "operations: 30");
    let mut timeline: Value = serde_json::from_str(&project.run("replay 1 --plan").stdout).unwrap();
    let pause = |id: u64, at_ms: u64, lasts_ms: u64| {
        let (when, what) =
            (json!({"at": {"at_ns": at_ms * 1_000_000}}), json!({"pause": {"target": {"nodes": [2]}}}));
        json!({"id": id, "when": when, "what": what, "lasts_us": lasts_ms * 1_000})
    };
    // The first would end before the timeout, and the second after it.
    timeline["plan"]["faults"] = json!([pause(1, 2_500, 550), pause(2, 5_000, 3_000)]);
    let replay = |timeline: &Value| {
        std::fs::write(project.path("paused.json"), timeline.to_string()).unwrap();
        project.run("replay paused.json").expect(0, &[]).stdout
    };
    assert!(!replay(&timeline).contains(TIMED_OUT));
    timeline["config"]["parameters"].take();
    assert!(replay(&timeline).contains(TIMED_OUT));
}
