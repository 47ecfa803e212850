//! The cluster, its faults and its checks.
use crate::{client::client, raft::server};
use oracles::RaftOracles;
use oracles::sim_io::checks::linearizability::models::kv::Kv;
use oracles::sim_io::{PlanConfig, Simulation};
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Bug {
    None,
    /// Every reply, also a duplicate, causes another append.
    Storm,
    /// After a kill, the server relies on data that is only in the page cache.
    NoSyncAtStart,
    /// The leader sends in the order of a `HashMap`.
    HashOrder,
    /// The main loop uses `futures::select!`.
    FuturesSelect,
    /// Votes are not stored.
    ForgetsVote,
    /// A longer log gets the vote, whatever its last term.
    LongerLogWins,
    /// A leader commits entries of earlier terms by counting their copies.
    Figure8,
    /// A repeated request takes effect again.
    NoDedup,
    /// A leader answers reads from its own state, although it may have been replaced.
    LocalRead,
}

pub fn simulation(bug: Bug) -> Simulation {
    Simulation::new("own-raft")
        .processes(3, move |me| server(me, bug))
        .workloads(3, client)
        .operations(30)
        .linearizable::<Kv>()
        .raft_oracles()
        .faults(PlanConfig::all())
        .duration(Duration::from_secs(3))
        .timeout(Duration::from_millis(100))
        .swarm(&[3, 5])
}
