//! Premises about the beliefs of servers, which are compared with the truth.
//!
//! | belief | truth |
//! |---|---|
//! | the configuration in force, and the one in a snapshot | the latest configuration of that log (§6) |
//! | a lease | the servers that would vote now, by their own clocks, are no quorum (thesis, §6.4.1) |
//! | a pre-vote may be granted | no leader was heard within the shortest election timeout (thesis, §9.6) |
//!
//! Invariant: no correct server breaks one, if clocks drift no more than its lease allows.

use std::time::Duration;

use raft_async::membership::Members;
use raft_async::trace::{
    Became, ConfigurationAdopted, ConfigurationNamed, LeaderHeard, LeaseUsed, LogTruncated, PreVoteGranted,
    Recovered, SnapshotConfigured, SnapshotInstalled, SnapshotStored, SuccessorAsked,
};
use raft_async::types::{Command, RoleKind, ServerId};
use sim_runtime::NodeId;
use sim_runtime::trace::{Kind, Payload, Record};
use sim_runtime::verdict::Findings;

use crate::cluster::Cluster;
use crate::event::KINDS_OF_SERVERS;
use crate::event::decode;
use crate::log_tree::Prefix;
use crate::quorum::Quorums;

pub(crate) const WRONG_CONFIGURATION: &str = "configuration in force not that of the log";
pub(crate) const WRONG_SNAPSHOT: &str = "configuration in a snapshot not that of its log";
pub(crate) const LEASE_NOT_PROMISED: &str = "lease used without promises";
pub(crate) const PRE_VOTE_EARLY: &str = "pre-vote granted while a leader is heard";

/// The beliefs of one incarnation of a server. A configuration is a digest, or `None` for that of a new cluster.
#[derive(Copy, Clone, Debug, Default)]
struct Server {
    in_force: Option<u64>,
    in_next_snapshot: Option<u64>,
    /// When it last heard a leader, by its own clock.
    heard_ns: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct Beliefs {
    servers: Vec<Server>,
    timeout_ns: u64,
    /// The latest term that had a leader, and the latest whose leader asked a successor.
    led_term: u64,
    handed_over_term: u64,
}

impl Beliefs {
    pub fn new(servers: usize, shortest_election_timeout: Duration) -> Self {
        let timeout_ns = u64::try_from(shortest_election_timeout.as_nanos()).unwrap_or(u64::MAX);
        Self { servers: vec![Server::default(); servers], timeout_ns, led_term: 0, handed_over_term: 0 }
    }

    /// Whether records of this kind must be seen before any clock moves on.
    pub fn concerns(kind: Kind) -> bool {
        matches!(kind, LeaderHeard::KIND | PreVoteGranted::KIND | LeaseUsed::KIND)
    }

    /// `cluster` is the state after these records, of which the first has the ordinal `first`.
    pub fn step(
        &mut self,
        first: u64,
        records: &[Record],
        cluster: &Cluster,
        clock_ns: impl Fn(NodeId) -> u64,
        found: &mut Findings,
    ) {
        let mut reconfigured = None;
        // Most records are of the network, and the match below takes 26 instructions to ignore one.
        for (ordinal, record) in
            (first..).zip(records).filter(|(_, record)| KINDS_OF_SERVERS.contains(&record.kind.0))
        {
            let Some(at) = cluster.place(record.node) else { continue };
            let server = &mut self.servers[at];
            match record.kind {
                Recovered::KIND => (*server, reconfigured) = (Server::default(), Some((at, ordinal))),
                ConfigurationAdopted::KIND => {
                    server.in_force = Some(decode::<ConfigurationAdopted>(record).digest);
                    reconfigured = Some((at, ordinal));
                }
                ConfigurationNamed::KIND | LogTruncated::KIND | SnapshotInstalled::KIND => {
                    reconfigured = Some((at, ordinal))
                }
                SnapshotConfigured::KIND => {
                    server.in_next_snapshot = Some(decode::<SnapshotConfigured>(record).digest);
                }
                SnapshotStored::KIND => {
                    stores(
                        cluster,
                        record.node,
                        (ordinal, &decode(record)),
                        server.in_next_snapshot.take(),
                        found,
                    );
                }
                Became::KIND => {
                    let Became { role, term, .. } = decode(record);
                    self.led_term = self.led_term.max(if role == RoleKind::Leader { term } else { 0 });
                }
                SuccessorAsked::KIND => {
                    self.handed_over_term = self.handed_over_term.max(decode::<SuccessorAsked>(record).term);
                }
                LeaderHeard::KIND => server.heard_ns = Some(clock_ns(record.node)),
                PreVoteGranted::KIND if self.hears_leader(at, clock_ns(record.node)) => {
                    found.because([ordinal]).premise(PRE_VOTE_EARLY, || {
                        let (node, PreVoteGranted { to }) = (record.node, decode(record));
                        format!("{node} grants n{to} a pre-vote within the shortest election timeout of hearing a leader")
                    });
                }
                LeaseUsed::KIND => self.uses_lease(cluster, at, (ordinal, &decode(record)), &clock_ns, found),
                _ => {}
            }
        }
        if let Some((at, ordinal)) = reconfigured {
            self.compare_configuration(cluster, at, ordinal, found);
        }
    }

    fn hears_leader(&self, at: usize, now_ns: u64) -> bool {
        self.servers[at].heard_ns.is_some_and(|heard_ns| now_ns.saturating_sub(heard_ns) < self.timeout_ns)
    }

    fn compare_configuration(&self, cluster: &Cluster, at: usize, ordinal: u64, found: &mut Findings) {
        let server = cluster.server(at);
        if !server.log_unknown && !is_of(cluster, server.log(), self.servers[at].in_force) {
            found.because([ordinal]).premise(WRONG_CONFIGURATION, || {
                let (node, entries) = (server.node(), server.last_index());
                let voters = cluster.tree.configuration(server.log()).all_voters();
                format!("{node} does not use the configuration of its {entries} entries, which has the voters {voters}")
            });
        }
    }

    fn uses_lease(
        &self,
        cluster: &Cluster,
        at: usize,
        (ordinal, lease): (u64, &LeaseUsed),
        clock_ns: impl Fn(NodeId) -> u64,
        found: &mut Findings,
    ) {
        let others = cluster.servers().iter().enumerate().filter(|(other, _)| *other != at);
        let running = others.filter(|(_, server)| server.up && !server.recovering());
        let free = running.filter(|(other, server)| !self.hears_leader(*other, clock_ns(server.node())));
        let free: Members = free.map(|(_, server)| ServerId(server.node().0)).collect();
        let leader = cluster.server(at);
        let reason = if self.led_term > lease.term {
            "a later term has a leader"
        } else if self.handed_over_term == lease.term {
            "it has asked a successor to campaign"
        } else if cluster.tree.configuration(leader.log()).is_quorum(free) {
            "a quorum would vote for another server"
        } else {
            return;
        };
        found.because([ordinal]).premise(LEASE_NOT_PROMISED, || {
            format!("{} uses its lease of term {}, although {reason}", leader.node(), lease.term)
        });
    }
}

fn stores(
    cluster: &Cluster,
    node: NodeId,
    (ordinal, snapshot): (u64, &SnapshotStored),
    configuration: Option<u64>,
    found: &mut Findings,
) {
    let log = cluster.tree.with_digest(snapshot.index, snapshot.log_digest);
    if log.is_some_and(|log| !is_of(cluster, log, configuration)) {
        found.because([ordinal]).premise(WRONG_SNAPSHOT, || {
            format!("the snapshot of {node} has another configuration than its {} entries", snapshot.index)
        });
    }
}

/// Whether `believed` is the latest configuration of `log`.
fn is_of(cluster: &Cluster, log: Prefix, believed: Option<u64>) -> bool {
    let digest = |log| Command::Configure(*cluster.tree.configuration(log)).digest();
    believed.unwrap_or_else(|| digest(Prefix::EMPTY)) == digest(log)
}
