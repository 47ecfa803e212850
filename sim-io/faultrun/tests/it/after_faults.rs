//! What is checked after the faults: the final state of each server, late writes, and health.

use crate::matrix::{flags, replay, store};
use crate::project::Project;

#[test]
fn a_lost_write_names_its_server_and_the_time_that_it_had() {
    let note = "note: lost, not late: replica-2 still lacked acknowledged writes after 6s";
    let project = store();
    for (workload, consistency) in [("set", "eventual"), ("list-append", "serializable")] {
        replay(&project, workload, consistency, "stays-stale").expect(1, &["lost: ", "at replica-2", note]);
    }
}

#[test]
fn a_late_write_is_stale_and_not_lost_where_no_lag_is_allowed() {
    replay(&store(), "set", "linearizable", "is-late").expect(1, &["stale: ", "late, not lost"]);
}

#[test]
fn late_writes_are_counted_in_a_pass() {
    let note = "note: an acknowledged write was late, not lost: it arrived after `settle`";
    let project = store();
    let line = format!(
        "campaign --seeds 1 --json result.json --summary summary.md {}",
        flags("set", "eventual", "is-late")
    );
    project.run(&line).expect(0, &[note]);
    let result: serde_json::Value = serde_json::from_str(&project.read("result.json")).unwrap();
    assert!((50..=62).contains(&result["coverage"][note].as_u64().unwrap()), "{result}");
    assert!(project.read("summary.md").contains(note));
}

#[test]
fn waiting_for_a_server_that_lags_does_not_use_up_the_recovery_timeout() {
    let project =
        store().edited("settle: 1s", "settle: 9s").edited("recovery_timeout: 5s", "recovery_timeout: 500ms");
    let ended = replay(&project, "set", "eventual", "is-late").expect(0, &[]);
    assert!(!ended.stdout.contains("late"), "{}", ended.stdout);
}

#[test]
fn a_silent_server_without_a_client_is_named() {
    replay(&store(), "set", "eventual", "one-hangs").expect(
        1,
        &["does not answer reads: for client-1, which was given replica-2", "each host in `servers`"],
    );
}

#[test]
fn a_client_that_is_not_given_a_server_cannot_read_each() {
    let run = |project: &Project| replay(project, "set", "eventual", "stays-stale");
    let project = store().edited("client {server}", "client db");
    run(&project).expect(0, &["`client` has no `{server}`, so the final reads may miss servers"]);
    let project = project
        .edited("./store client db", "sh -c './store client $$HOST'\n  environment: {HOST: '{server}'}");
    run(&project).expect(1, &["at replica-2"]);
}

#[test]
fn registers_are_read_before_the_write_after_the_faults() {
    let answer = r#"case $line in *read*) ok ;; *1002*) ok ;; *) fail ;; esac"#;
    let project = Project::scripted("workload: register, operations: 1", answer);
    project.run("replay 1 --export out");
    let history = project.read("out/history.edn");
    let before_write = &history[..history.find("1002").expect(&history)];
    for key in 0..3 {
        assert!(before_write.contains(&format!("[{key} nil]")), "{history}");
    }
}

#[test]
fn a_bank_is_ready_when_it_has_all_accounts() {
    let answer = |reads: u32| {
        format!(
            r#"case $line in
            *read*) [ $((reads += 1)) -le {reads} ] && ok [20,20] || ok "[$((20 + a0)),$((20 + a1)),$((20 + a2)),$((20 + a3)),$((20 + a4))]" ;;
            *) IFS=':,}}'; set -- $line; : $((a$7 -= $5)) $((a$9 += $5)); ok ;;
        esac"#
        )
    };
    let keys = "workload: bank, operations: 3, start_timeout: 5s";
    Project::scripted(keys, &answer(3)).run("campaign --seeds 1").expect(0, &["no failure"]);
    Project::scripted(keys, &answer(1_000))
        .run("campaign")
        .expect(2, &["[20,20] lacks accounts; `setup` must create 5"]);
}

/// The host is not restarted, and the client has finished after 2 s.
fn with_worker(script: &str) -> Project {
    Project::new(&format!(
        "
services:
  worker:
    command: sh -c 'touch well; sleep 1; {script}; exec sleep 1d'
    healthcheck: {{test: test -e well, interval: 500ms}}
x-faultrun: {{client: sleep 2, faults: none, recovery_timeout: 5s}}
"
    ))
}

#[test]
fn health_checks_run_again_after_the_faults() {
    with_worker("rm well")
        .run("replay 1")
        .expect(1, &["stuck", "worker-1 is not healthy: its health check ends with"]);
    with_worker("rm well; sleep 4; touch well").run("replay 1").expect(0, &[]);
}
