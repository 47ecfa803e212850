//! Defects that a retry hides are found, and their stories lead to their lines.
#![cfg(feature = "mutants")]

use raft_async::Planted;
use raft_async::mutant::Mutant;
use raft_simulation::{Profile, Raft};
use sim_io::nemesis::PlanConfig;
use sim_runner::scenario::Scenario;
use sim_runtime::verdict::{Category, Failure};

use crate::common::{bin, stdout};

/// The story of a seed of the default campaign, with single spaces.
fn story(mutant: &str, seed: &str) -> String {
    let output = bin(&["replay", seed, "--mutant", mutant, "--trace"]);
    assert_eq!(output.status.code(), Some(1), "{}", stdout(&output));
    Vec::from_iter(stdout(&output).split_whitespace()).join(" ")
}

/// `raft-async/src/FILE:LINE` for the first line of `source` that has `code`.
fn line(file: &str, source: &str, code: &str) -> String {
    let number = source.lines().position(|line| line.contains(code)).expect("a line has it") + 1;
    format!("raft-async/src/{file}:{number}")
}

macro_rules! line_of {
    ($file:literal, $code:literal) => {
        line($file, include_str!(concat!("../../../raft-async/src/", $file)), $code)
    };
}

#[track_caller]
fn assert_has(story: &str, parts: &[&str]) {
    for part in parts {
        assert!(story.contains(part), "no `{part}` in: {story}");
    }
}

#[test]
fn a_patient_client_finds_a_read_that_nothing_wakes() {
    let applier = line_of!("server/applier.rs", "node.committed.notified().await");
    let parts = ["does not answer a request that it has read", "It has not answered s2#1 get k2", &applier];
    let story = story("read_waits_for_command", "116");
    assert_has(&story, &parts);

    assert_has(
        &story,
        &["c1 has waited for s2#1 get k2 since", "c1→n2 s2#1 get k2", "are idle or still run"],
    );
    assert_has(&story, &["has read their request without it, the run passes"]);
    assert_has(&story, &["Cause: n2 has read s2#1 get k2", "The last signal to it came at"]);
    assert!(!story.contains("task `main`") && !story.contains("task `role` of n2 waits"), "{story}");
}

#[test]
#[ignore = "slow"]
fn slow_a_dropped_read_breaks_a_connection_without_a_cause() {
    let read = line_of!("streams.rs", "match race(outbox.take(");
    // An inner frame has shown its folder.
    let read = read.rsplit('/').next().unwrap();
    let parts = ["nothing has corrupted that stream", "dropped a future in the middle of a read", read];
    assert_has(&story("half_read_frame", "9"), &parts);
}

#[test]
fn a_stall_shows_the_write_that_was_dropped() {
    let timeout = line_of!("server/planted.rs", "files.write()).await");
    let parts = ["a follower does not catch up", "dropped a future in the middle of an fsync", &timeout];
    assert_has(&story("log_write_timeout", "2"), &parts);
}

/// This seed has a fault at a call on a file, which must strike there in the run that finds the waits too.
#[test]
#[ignore = "slow"]
fn slow_a_stall_has_states_one_round_and_waits() {
    let story = story("purged_no_snapshot", "8");
    let parts = [
        "n4 becomes LEADER of term 5",
        "n4 has sent it neither entries nor a snapshot",
        "n4 is leader in term 5: its log ends 109/5",
        "n5 has sent n4 462 messages. The last: AppendReply t5: matches up to 0",
        "are idle or still run",
    ];
    assert_has(&story, &parts);
    assert!(!story.contains("different course"), "{story}");
}

#[test]
fn a_lost_wake_up_names_the_waiter_and_its_waker() {
    let applier = line_of!("server/applier.rs", "node.committed.notified().await");
    let story = story("lost_wakeup", "11");
    let (opening, _) = story.split_once("Further evidence").expect(&story);
    assert_has(opening, &["and does not apply it", &applier, "The last signal to it", "`advance_commit`"]);
    assert_has(opening, &["The last changes of state on", "`apply_up_to`"]);
}

#[test]
fn patient_clients_count_their_requests() {
    let raft = Raft { duration_ms: Some(800), ..Raft::of(Profile::Swarm) }.simulation();
    let mut has_judged = [false; 2];
    for seed in 1..=12 {
        let is_patient = raft.config(seed).parameters.patient_clients;
        let report = raft.run_seed(seed);
        assert_eq!(report.findings.first(), None);
        has_judged[usize::from(is_patient)] |= report.coverage.get("requests of patient clients judged") > 0;
    }
    assert_eq!(has_judged, [false, true]);
}

/// The lists are long by then, and a partition has held back many copies of a read. Their replies fill the server's outbox.
#[test]
fn a_patient_client_asks_again_if_its_reply_meets_a_backlog() {
    let raft = Raft { duration_ms: Some(40_000), ..Raft::of(Profile::Swarm) }.simulation();
    let report = raft.run_seed(9);
    assert_eq!(report.findings.first(), None);
    assert!(report.coverage.get("replies to patient clients in a backlog") > 0);
}

#[test]
fn patient_clients_are_a_parameter_that_is_read_from_files_and_shrunk() {
    let raft = Raft::of(Profile::Swarm).simulation();
    let is_patient = |seed: &u64| raft.config(*seed).parameters.patient_clients;
    let seeds = Vec::from_iter((1..=40).filter(is_patient).take(4));
    assert_eq!(seeds.len(), 4);

    for seed in seeds {
        let timeline = raft.core().timeline(seed);
        let mut stored = raft.core().encoded(&timeline);
        assert_eq!(stored.plan.faults.len(), timeline.plan.faults.len() + 1);
        raft.core().decode(&mut stored).expect("they have their type");
        assert_eq!(stored, timeline, "seed {seed}");

        let mut timeline = raft.timeline(seed);
        timeline.plan.faults.truncate(3);
        let mut impatient = timeline.clone();
        impatient.config.parameters.patient_clients = false;
        let failure = Failure::new(Category::Invariant, "any", "", String::new());
        assert!(raft.reductions(&timeline, &failure).contains(&impatient), "seed {seed}");
    }
}

#[test]
fn the_command_mutants_searches_for_them() {
    let line = "mutants --only half_read_frame,log_write_timeout --expected --budget 10 --repeat 1";
    let output = bin(&Vec::from_iter(line.split(' ')));
    assert_eq!(output.status.code(), Some(0), "{}", stdout(&output));
    assert_has(&stdout(&output), &["async", "half_read_frame", "log_write_timeout"]);
}

#[test]
fn every_defect_has_its_name_in_a_file() {
    for (planted, name) in Mutant::all().map(|mutant| (Planted::one(mutant), mutant.name())) {
        let text = serde_json::to_string(&planted).expect("data");
        assert_eq!(text, format!("{name:?}"));
        assert_eq!(serde_json::from_str::<Planted>(&text).ok(), Some(planted));
    }
}

/// The last session ends while the log has later times that are not applied yet, and then another session opens.
#[test]
fn the_time_of_sessions_does_not_go_back_behind_slow_commits() {
    let raft = Raft {
        servers: Some(3),
        clients: Some(2),
        duration_ms: Some(20_000),
        ..Raft::of(Profile::Reference)
    };
    let raft = raft.simulation().faults(PlanConfig::none());
    let mut timeline = raft.timeline(1);
    timeline.config.disk.fsync_min_us = 8_000;
    timeline.config.disk.fsync_max_us = 16_000;
    let parameters = &mut timeline.config.parameters;
    parameters.raft.session_timeout_ms = Some(40);
    parameters.raft.max_entries_per_append = 1;
    parameters.raft.max_inflight_appends = 1;
    parameters.think_max_us = 300_000;

    let report = raft.replay(&timeline);
    let failures = &report.findings.failures;
    assert!(failures.iter().all(|failure| failure.property != "monotonicity"), "{failures:?}");
    assert!(report.coverage.get("operations in a session that had ended") > 0);
}

#[test]
fn a_verdict_has_the_names_of_its_story() {
    let line = "campaign --mutant local_read --lenient-premises --seeds 20 --fail-fast --jobs 1 --quiet";
    let report = stdout(&bin(&Vec::from_iter(line.split(' '))));
    assert!(report.contains(" get k") && !report.contains("get#"), "{report}");
}

#[test]
fn a_power_loss_that_takes_something_had_something_unsynced() {
    let raft = Raft::of(Profile::Swarm).simulation();
    let (_, story) = raft.tell(&raft.timeline(15));
    let rows = Vec::from_iter(story.entries.iter().map(|(_, entry)| entry));

    let losses = rows.iter().filter(|row| row.description.text.contains("unsynced"));
    let mut count = 0;
    for loss in losses.filter(|row| row.description.text.starts_with("loses")) {
        let at_once = rows.iter().filter(|row| (row.node, row.time_ns) == (loss.node, loss.time_ns));
        assert!(
            at_once.into_iter().all(|row| !row.description.text.ends_with("not synced: nothing")),
            "{loss:?}"
        );
        count += 1;
    }
    assert!(count > 0, "the seed loses nothing");
}
