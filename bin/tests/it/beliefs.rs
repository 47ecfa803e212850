//! A wrong belief breaks a premise, and the faults of the swarm turn it into harm.

use std::collections::BTreeSet;

use raft_async::Planted;
use raft_simulation::{Profile, Raft, RaftTimeline};
use sim_io::nemesis::{Action, Fault, PlannedCustomFault, Target};
use sim_runner::scenario::Scenario;
use sim_runtime::verdict::Category;
use test_support::quick_or_full;

/// Runs the seeds from `first_seed` on that `fit`, up to the first failure. Without the defect, that run must pass. Returns its timeline.
fn does_harm(
    defect: &str,
    first_seed: u64,
    fits: fn(&RaftTimeline) -> bool,
    premises: &[&str],
) -> RaftTimeline {
    let planted = Planted::one(defect.parse().expect("it is in the catalogue"));
    let simulation = Raft { planted, ..Raft::of(Profile::Swarm) }.simulation();
    let mut timelines = (first_seed..).map(|seed| simulation.timeline(seed)).filter(fits).take(150);
    let mut broken = BTreeSet::new();
    let failing = timelines.find(|timeline| {
        let found = simulation.replay(timeline).findings;
        broken.extend(found.premise.keys().copied());
        found.category().is_failure()
    });
    let failing = failing.unwrap_or_else(|| panic!("{defect} is not caught"));
    let mut timeline = failing.clone();
    assert!(premises.iter().all(|premise| broken.contains(premise)), "{defect}: {broken:?}");
    timeline.config.parameters.raft.planted = Planted::NONE;
    let control = simulation.replay(&timeline).findings;
    assert_eq!((control.category(), control.premise.len()), (Category::Pass, 0), "seed {}", timeline.seed);
    failing
}

#[test]
fn a_lease_without_promises_gives_a_stale_read() {
    let parts_leaders = |timeline: &RaftTimeline| {
        let mut faults = timeline.plan.faults.iter();
        faults.any(|fault| matches!(&fault.action, Action::BuiltIn(Fault::CutLink(cut)) if cut.other == Target::AllServers))
    };
    for (defect, failing_seed) in [
        ("lease_no_drift_margin", 318),
        ("lease_from_reply_time", 6),
        ("lease_timer_only", 244),
        ("lease_survives_transfer", 6),
    ] {
        does_harm(defect, quick_or_full(failing_seed, 1), parts_leaders, &["lease used without promises"]);
    }
}

#[test]
fn a_wrong_configuration_breaks_safety() {
    let changes_members = |timeline: &RaftTimeline| {
        let config = &timeline.config;
        timeline.plan.take_turns
            && config.processes >= 5
            && config.parameters.operator.is_some_and(|operator| operator.changes_members)
            && config.parameters.raft.snapshot_interval.is_some_and(|entries| entries < 16)
    };
    let premises =
        ["configuration in force not that of the log", "configuration in a snapshot not that of its log"];
    does_harm("config_not_rolled_back", quick_or_full(3_141, 1), changes_members, &premises[..1]);
    does_harm("snapshot_keeps_stale_config", quick_or_full(270, 1), changes_members, &premises);
}

#[test]
fn early_pre_votes_depose_the_leader_of_an_idle_cluster() {
    let has_pre_vote = |timeline: &RaftTimeline| timeline.config.parameters.raft.pre_vote;
    let premise = "pre-vote granted while a leader is heard";
    let failing = does_harm("prevote_ignores_leader", 1, has_pre_vote, &[premise]);
    let (_, story) = Raft::of(Profile::Swarm).simulation().tell(&failing);
    assert!(story.observations().iter().any(|observation| observation.contains(premise)), "{story}");
    let names_cuts = |sentence: &String| sentence.starts_with("The idle leader was cut off");
    assert!(story.proof.sentences.iter().any(names_cuts), "{story}");
}

#[test]
fn copies_of_old_replies_elect_a_second_leader() {
    let has_copies = |timeline: &RaftTimeline| {
        PlannedCustomFault::all_in(timeline).iter().any(|fault| fault.name.as_str() == "old datagrams")
    };
    let mut failing =
        does_harm("stale_vote", quick_or_full(60, 1), has_copies, &["vote counted but not cast"]);
    let raft = Raft::of(Profile::Swarm).simulation();
    let story = raft.tell(&failing).1.plain_lines();
    assert!(story.iter().any(|line| line.contains("gets copies of old datagrams")));
    PlannedCustomFault::take_from(&mut failing);
    assert_eq!(raft.replay(&failing).findings.category(), Category::Pass, "seed {}", failing.seed);
}
