//! A leader commits an entry of its term only when a quorum has acknowledged it in that term (§5.3, §5.4.2).
//!
//! Not here: whether an acknowledgement is true. That needs the messages of the included Raft (`decisions/follower.rs`), or the facts
//! of another (`judge/reported/acknowledgements.rs`).

use raft_async::membership::Members;
use raft_async::types::ServerId;

use crate::cluster::Cluster;
use crate::property::Report;
use crate::quorum::Quorums;

pub(crate) const COMMIT: &str = "commit without the acknowledgements of a quorum";
pub(crate) const NOT_VERIFIED: &str = "entries acknowledged that the leader has not verified";
pub(crate) const NOT_SENT: &str = "acknowledgement counted but not sent";

/// The highest index that each server has acknowledged to one leader in one term, by place.
#[derive(Clone, Debug, Default)]
pub(crate) struct MatchIndexes(Vec<u64>);

impl MatchIndexes {
    pub fn new(cluster: &Cluster) -> Self {
        Self(vec![0; cluster.servers().len()])
    }

    #[inline]
    pub fn of(&self, follower_at: usize) -> Option<u64> {
        self.0.get(follower_at).copied()
    }

    #[inline]
    pub fn raise(&mut self, follower_at: usize, index: u64) {
        if let Some(matched) = self.0.get_mut(follower_at) {
            *matched = index.max(*matched);
        }
    }

    /// The servers that have acknowledged the entry at `index`.
    #[inline]
    pub fn holders(&self, cluster: &Cluster, index: u64) -> Members {
        let all = self.0.iter().zip(cluster.servers());
        all.filter(|(matched, _)| **matched >= index).map(|(_, server)| ServerId(server.node().0)).collect()
    }

    /// The leader at `at` commits up to `index`. Whether its own copy is durable is for `premises::first_claim`.
    pub fn commits(&self, cluster: &Cluster, at: usize, index: u64, report: &mut Report<'_>) {
        let leader = cluster.server(at);
        let own = Members::one(ServerId(leader.node().0));
        let others = self.holders(cluster, index).without(own);

        if !cluster.configuration_of(at).is_quorum(others.or(own)) {
            let evidence = format!(
                "in term {}, {} commits up to entry {index}, which only {} other servers have acknowledged",
                leader.hard.term,
                leader.node(),
                others.len()
            );
            report.broken(COMMIT, evidence);
        }
    }
}
