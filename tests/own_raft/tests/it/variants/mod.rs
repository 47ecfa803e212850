//! A Raft that differs from the included one, with switches for legal variants, bugs and wrong reports.
mod client;
mod disk;
mod report;
mod server;
mod verdicts;

use oracles::RaftOracles;
use oracles::sim_io::checks::linearizability::models::kv::Kv;
use oracles::sim_io::{CustomFault, FaultKind, PlanConfig, Simulation};
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Switch {
    // Legal variants of the protocol.
    /// The leader sends entries while it writes them.
    Parallel,
    PreVote,
    /// A leader begins with a no-op, which is not reported as applied.
    Noop,
    /// A candidate asks while it writes its vote, and counts that vote once it is durable.
    EarlyRequest,
    /// A follower that has not voted records the leader as its vote.
    VoteForLeader,
    /// A follower removes its entry at once if it conflicts with the previous entry of a request.
    CutAtPrevious,
    /// An entry of an older term is committed when every server has it (paper, 5.4.2).
    CommitIfEverywhere,
    /// Every log begins with the same entry of term 1, which no leader made.
    Bootstrap,
    /// The same, and `recover` reports it as part of the first state.
    Preloaded,
    /// Only the leader executes reads.
    ReadsAtLeader,
    Snapshots,
    /// Reports at each start that all servers vote.
    Members,
    /// The leader adds and removes single voters (thesis, 4.1).
    Changes,
    /// A request has one entry, not four.
    OneEntry,
    /// Heartbeats have no entries.
    EmptyHeartbeats,
    // Legal variants of storage.
    /// Term and vote are in the log file, not in a file that is replaced by a rename.
    OneFile,
    /// The commit index is in the log file.
    StoredCommit,
    /// It is appended after the sync, and waits for the next one.
    LazyCommit,
    /// A text file with a line for each write, which is never synced or read.
    DebugFile,
    /// The state machine is durable, so a restart applies only later entries.
    DurableMachine,
    /// Reports that state as a snapshot.
    MachineAsSnapshot,
    /// Nothing else happens during a write.
    Blocking,
    /// No disk, and only faults of the network.
    NoDisk,
    // Bugs.
    NoLogSync,
    NoMetaSync,
    NoDirSync,
    VoteNotWritten,
    AckEarly,
    VoteEarly,
    CountsUnsynced,
    Figure8,
    DoubleVote,
    NoLogCheck,
    StaleVote,
    StaleAck,
    NoClamp,
    SmallQuorum,
    LocalRead,
    BlindCut,
    NeverBacksOff,
    FollowerNeverCommits,
    LastServerIgnored,
    SnapshotLosesData,
    SnapshotLosesSessions,
    ChangeBeforeOwnCommit,
    ChangesOverlap,
    // Reports that are left out.
    NoFacts,
    NoRecover,
    NoTerm,
    NoVote,
    NoOwnVote,
    NoRole,
    NoLeaderRole,
    NoFollowerRole,
    NoAppend,
    NoFollowerAppend,
    NoTruncate,
    NoPersistVote,
    NoPersistLog,
    NoCommit,
    NoApply,
    NoSnapshot,
    NoAcknowledge,
    NoMatched,
    NoExecute,
    NoState,
    // Wrong reports.
    ZeroIndex,
    ZeroId,
    ReplayBeforeRecover,
    ReplayAfterRecover,
    PreCandidate,
    // The test.
    NoOracles,
    Lenient,
    OddSizes,
    Lasting,
    OldDatagrams,
}

#[derive(Clone, Copy)]
pub struct Switches(u128);

impl Switches {
    fn has(self, switch: Switch) -> bool {
        self.0 >> switch as u8 & 1 == 1
    }
}

pub fn simulation(switches: &[Switch]) -> Simulation {
    let on = Switches(switches.iter().fold(0, |bits, switch| bits | 1 << *switch as u8));
    let mut sim = Simulation::new("variants")
        .processes(3, move |me| server::run(me, on))
        .workloads(3, client::run)
        .operations(20)
        .linearizable::<Kv>();
    if !on.has(Switch::NoOracles) {
        sim = sim.raft_oracles();
    }
    if on.has(Switch::Lenient) {
        sim = sim.lenient_premises();
    }
    if on.has(Switch::Lasting) {
        sim = sim.lasting_faults(10);
    }
    if on.has(Switch::OldDatagrams) {
        sim = sim.custom_fault(CustomFault::old_datagrams());
    }
    sim.faults(if on.has(Switch::NoDisk) {
        PlanConfig::only(&[FaultKind::Partition, FaultKind::Isolate])
    } else {
        PlanConfig::all()
    })
    .duration(Duration::from_secs(3))
    .timeout(Duration::from_millis(100))
    .swarm(if on.has(Switch::OddSizes) { &[1, 2, 4] } else { &[3, 5] })
}
