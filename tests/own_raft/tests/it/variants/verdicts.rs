//! The oracles pass each legal design, find each bug, and name each report that is missing or wrong.

use oracles::sim_io::Scenario;
use sim_runner::conclusion::{Ending, Evidence};
use test_support::quick_or_full;

use super::Switch::{self, *};
use super::simulation;

const LEGAL: &[&[Switch]] = &[
    &[Parallel],
    &[PreVote],
    &[Noop],
    &[EarlyRequest],
    &[VoteForLeader],
    &[VoteForLeader, Lenient],
    &[CutAtPrevious],
    &[CommitIfEverywhere],
    &[Bootstrap],
    &[Preloaded],
    &[Preloaded, ReplayAfterRecover],
    &[ReplayAfterRecover],
    &[ReadsAtLeader],
    &[Snapshots],
    &[Members],
    &[Changes],
    &[OneEntry],
    &[EmptyHeartbeats],
    &[OneFile],
    &[StoredCommit],
    &[LazyCommit],
    &[DebugFile],
    &[DurableMachine],
    &[Snapshots, DurableMachine, MachineAsSnapshot],
    &[Blocking],
    &[NoDisk],
    &[OddSizes],
    &[Lasting],
    &[OldDatagrams],
    &[NoOwnVote],
    &[NoFollowerRole],
    &[NoTruncate],
    &[Changes, Lasting],
    &[Changes, Parallel, Noop, Snapshots, PreVote],
];

/// Each with a seed that finds it, and the rule that it breaks first.
const BUGS: &[(&[Switch], u64, &str)] = &[
    (&[NoLogSync], 1, "persisted but not durable"),
    (&[NoMetaSync], 1, "persisted but not durable"),
    (&[NoDirSync], 1, "persisted but not durable"),
    (&[VoteNotWritten], 1, "monotonicity"),
    (&[AckEarly], 1, "append acknowledged before durable"),
    (&[VoteEarly], 1, "elected without a quorum"),
    (&[CountsUnsynced, Parallel], 2, "claimed before chosen"),
    (&[Figure8], 3, "claimed before chosen"),
    (&[DoubleVote], 2, "term or vote taken back"),
    (&[NoLogCheck], 1, "vote for a log that is not up to date"),
    (&[StaleVote], 5, "elected without a quorum"),
    // The usual faults delay no acknowledgement until its leader is elected again.
    (&[StaleAck, OldDatagrams], 1, "acknowledgement counted but not sent"),
    (&[NoClamp, EmptyHeartbeats], 2, "claimed before chosen"),
    (&[SmallQuorum], 1, "elected without a quorum"),
    (&[LocalRead], 5, "linearizability"),
    (&[BlindCut], 1, "entries removed without a conflict"),
    (&[NeverBacksOff], 2, "liveness"),
    (&[FollowerNeverCommits], 1, "liveness"),
    (&[LastServerIgnored], 1, "liveness"),
    (&[Snapshots, SnapshotLosesData], 1, "state machine safety"),
    (&[Snapshots, SnapshotLosesSessions], 1, "state machine safety"),
    (&[Changes, ChangeBeforeOwnCommit], 2, "change of members not permitted"),
    (&[Changes, ChangesOverlap], 5, "change of members not permitted"),
];

#[test]
fn legal_designs_pass() {
    for switches in LEGAL {
        let raft = simulation(switches);
        for seed in 1..=quick_or_full(2, 100) {
            let found = raft.run_seed(seed).findings;
            assert!(!found.category().is_failure(), "{switches:?}, seed {seed}: {:?}", found.failures);
        }
    }
}

#[test]
fn each_bug_is_found_within_500_seeds() {
    for (switches, known_seed, rule) in BUGS {
        let raft = simulation(switches);
        let mut runs = (quick_or_full(*known_seed, 1)..=500).map(|seed| raft.run_seed(seed));
        let failed = runs
            .find(|run| run.findings.category().is_failure())
            .unwrap_or_else(|| panic!("{switches:?} passes"));

        let first = failed.findings.origin().or(failed.findings.first()).unwrap();
        assert_eq!(first.property, *rule, "{switches:?}, seed {}", failed.seed);
        println!("{switches:?}: seed {}", failed.seed);
    }
}

#[test]
fn a_missing_report_is_named_and_raises_no_alarm() {
    for (switch, function) in [
        (NoTerm, "term"),
        (NoVote, "vote"),
        (NoAppend, "append"),
        (NoPersistVote, "persist_vote"),
        (NoPersistLog, "persist_log"),
        (NoCommit, "commit"),
        (NoApply, "apply"),
        (NoAcknowledge, "acknowledge"),
        (NoMatched, "matched"),
        (NoExecute, "execute"),
        (NoState, "state"),
    ] {
        let raft = simulation(&[switch, Snapshots]);
        let mut checks = String::new();
        for seed in 1..=quick_or_full(3, 30) {
            let found = raft.run_seed(seed).findings;
            assert!(!found.category().is_failure(), "{switch:?}, seed {seed}: {:?}", found.failures);
            checks += &format!("{:?}", found.checks());
        }
        assert!(checks.contains(&format!("`facts::{function}`")), "{switch:?}: {checks}");
    }
}

#[test]
fn wrong_reports_are_no_pass() {
    let reports: &[&[Switch]] = &[
        &[NoFacts],
        &[NoOracles],
        &[NoRole],
        &[NoLeaderRole],
        &[NoRecover],
        &[NoFollowerAppend],
        &[Snapshots, NoSnapshot],
        &[ZeroIndex],
        &[ZeroId],
        &[ReplayBeforeRecover],
        &[PreVote, PreCandidate],
    ];
    for switches in reports {
        let raft = simulation(switches);
        let is_pass = |seed| Evidence::of_run(&raft.run_seed(seed)).conclude().ending == Ending::Passed;
        assert!(!(1..=30).all(is_pass), "{switches:?}");
    }
}

/// In this seed, the voters at the end of the faults need the server that would stay down.
#[test]
fn a_lasting_fault_spares_the_voters() {
    assert_eq!(simulation(&[Changes, Lasting]).run_seed(26).findings.first(), None);
}
