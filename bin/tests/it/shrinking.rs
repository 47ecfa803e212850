//! The correct Raft passes what shrinking leaves of the failures of planted defects.

#![cfg(feature = "mutants")]

use raft_async::Planted;
use raft_async::mutant::Mutant;
use raft_simulation::{Profile, Raft, RaftTimeline};
use sim_runner::scenario::Scenario;
use sim_runner::shrink::{Settings, shrink};
use test_support::quick_or_full;

/// For each defect.
const FAILURES: usize = quick_or_full(1, 2);

/// The defect is in the timeline.
fn without_defect(timeline: &RaftTimeline) -> RaftTimeline {
    let mut correct = timeline.clone();
    correct.config.parameters.raft.planted = Planted::NONE;
    correct
}

#[test]
#[ignore = "slow"]
fn slow_the_correct_raft_passes_the_shrunk_timelines_of_defects() {
    // The full number of runs gets near the end.
    let settings =
        Settings { seeds: 4, many_seeds: 8, most: quick_or_full(30, 1_500), ..Settings::default() };
    for mutant in [Mutant::DoubleVote, Mutant::KvNoDedup, Mutant::VoteNoLogCheck] {
        let raft = Raft { planted: Planted::one(mutant), ..Raft::of(Profile::Swarm) }.simulation();
        let fails = |seed: &u64| raft.run_seed(*seed).findings.category().is_failure();
        // Long plans take minutes.
        let is_short = |seed: &u64| {
            raft.timeline(*seed).plan.faults.iter().filter(|fault| fault.action.is_built_in()).count() <= 60
        };
        let seeds: Vec<u64> = (1..=300).filter(is_short).filter(fails).take(FAILURES).collect();
        assert_eq!(seeds.len(), FAILURES, "{mutant} is found");
        for seed in seeds {
            let start = raft.timeline(seed);
            let shrunk = shrink(&raft, start.clone(), &settings, |_| {}).expect("it fails").timeline;
            assert!(shrunk.plan.faults.len() < start.plan.faults.len().max(1), "{mutant}, seed {seed}");
            let findings = raft.replay(&without_defect(&shrunk)).findings;
            let objection = findings.first().filter(|failure| failure.category.is_failure());
            assert_eq!(objection, None, "{mutant}, seed {seed}: {shrunk:#?}");
        }
    }
}
