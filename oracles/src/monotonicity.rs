//! Monotonicity (Figure 2): term and vote never go back, not even after restarts; commit index and applied index never
//! go back within an incarnation.
//!
//! "Persistent state on all servers (updated on stable storage before responding to RPCs)": currentTerm, "increases
//! monotonically", and votedFor. So a restarted server must recover at least the term and vote that it sent, or that
//! its disk had confirmed. commitIndex and lastApplied "increase monotonically" and are volatile.
//!
//! Called before the model is updated, because it compares the record with the state until then.

use raft_async::trace::{CommitAdvanced, Recovered};
use sim_runtime::NodeId;
use sim_runtime::verdict::Failure;

use crate::cluster::Cluster;
use crate::property::{Property, Report};
use crate::records::{Applied, Restored};
use crate::replica::HardState;

/// The shapes for a term and for a vote.
const DURABLE_LOST: [&str; 2] = ["a durable term is forgotten", "a durable vote is forgotten"];
const SENT_LOST: [&str; 2] = ["a term that was sent is forgotten", "a vote that was sent is forgotten"];

/// Whether `failure` is the loss of a term or a vote in a restart.
pub(crate) fn is_loss(failure: &Failure) -> bool {
    DURABLE_LOST.iter().chain(&SENT_LOST).any(|shape| failure.shape == *shape)
}

/// Why a server must not go back behind a term and vote.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
enum Reason {
    #[default]
    None,
    Sent,
    Synced,
}

/// The oldest term and vote that a server may recover.
#[derive(Copy, Clone, Debug, Default)]
struct Floor {
    hard: HardState,
    reason: Reason,
    /// The record of the message or sync.
    record: u64,
}

impl Floor {
    #[inline]
    fn raise(&mut self, hard: HardState, reason: Reason, record: u64) {
        if self.hard.falls_short_of(hard) {
            *self = Self { hard, reason, record };
        }
    }
}

/// The oldest allowed term and vote of all servers.
#[derive(Debug)]
pub(crate) struct Monotonicity {
    floors: Vec<Floor>,
}

impl Monotonicity {
    /// For a number of servers.
    pub fn new(servers: usize) -> Self {
        Self { floors: vec![Floor::default(); servers] }
    }

    /// A server sends a message with this term, and this vote unless it is 0.
    #[inline]
    pub fn sends(&mut self, at: usize, hard: HardState, record: u64) {
        self.floors[at].raise(hard, Reason::Sent, record);
    }

    /// The device confirmed term and vote.
    #[inline]
    pub fn syncs(&mut self, at: usize, now: HardState, record: u64) {
        self.floors[at].raise(now, Reason::Synced, record);
    }

    /// A server restarted.
    pub fn recovers(&self, at: usize, node: NodeId, found: &Recovered, report: &mut Report<'_>) {
        let Floor { hard: floor, reason, record } = self.floors[at];
        let found = HardState { term: found.term, vote: found.vote };
        let [term_shape, vote_shape] = match reason {
            Reason::Synced => DURABLE_LOST,
            Reason::None | Reason::Sent => SENT_LOST,
        };
        let shape = if found.term < floor.term { term_shape } else { vote_shape };
        if found.falls_short_of(floor) {
            report.because([record]).violation(Property::Monotonicity, shape, || {
                let action = if reason == Reason::Synced { "had saved" } else { "had sent" };
                format!("{node} {action} {floor}, and restarted with {found}")
            });
        }
    }

    /// The commit index of a server moves.
    #[inline]
    pub fn commits(cluster: &Cluster, at: usize, moved: &CommitAdvanced, report: &mut Report<'_>) {
        let server = cluster.server(at);
        if moved.index < server.commit {
            report.violation(Property::Monotonicity, "the commit index goes back", || {
                format!(
                    "the commit index of {} goes from {} back to {}",
                    server.node(),
                    server.commit,
                    moved.index
                )
            });
        }
    }

    /// A server applies an entry. It must follow the last applied one.
    #[inline]
    pub fn applies(cluster: &Cluster, at: usize, applied: &Applied, report: &mut Report<'_>) {
        let server = cluster.server(at);
        if applied.index != server.applied + 1 {
            let shape = if applied.index <= server.applied {
                "the applied index goes back"
            } else {
                "the applied index skips entries"
            };
            report.violation(Property::Monotonicity, shape, || {
                format!("{} applies entry {} after entry {}", server.node(), applied.index, server.applied)
            });
        }
    }

    /// A server replaces its state by that after an entry.
    pub fn restores(cluster: &Cluster, at: usize, restored: &Restored, report: &mut Report<'_>) {
        let server = cluster.server(at);
        if restored.index < server.applied {
            report.violation(Property::Monotonicity, "a snapshot takes the state back", || {
                let (node, applied) = (server.node(), server.applied);
                format!(
                    "{node} has applied entry {applied}, and restores the state after entry {}",
                    restored.index
                )
            });
        }
    }
}
