//! Statistics of the cluster, and the entries that its servers have yet to apply.
//!
//! The judge forwards its events to this observer. Not here: any check.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use oracles::internal::records::{Applied, Restored};
use oracles::internal::{Cluster, Event, Quorums, RecordObserver, decode};
use raft_async::membership::{Configuration, Members};
use raft_async::trace::{Became, CommitAdvanced};
use raft_async::types::{RoleKind, ServerId};
use sim_io::net::Net;
use sim_runtime::invariant::View;
use sim_runtime::trace::Record;
use sim_runtime::{Handle, NodeId};

const RESTARTS: &str = "restarts";
sim_runtime::declare_counters!(Nodes: RESTARTS);

/// Commit index of the cluster, and applied index of each server.
#[derive(Debug, Default)]
pub(super) struct ReplicationLag {
    /// The highest commit index that any server has announced.
    commit: Cell<u64>,
    /// By node: the applied index in this incarnation.
    applied: RefCell<Vec<u64>>,
    /// The members, if an operator has changed them.
    members: Cell<Option<Members>>,
    /// The leader of the latest term that had one.
    leader: Cell<Option<(u64, NodeId)>>,
    /// The configurations that servers could use, where lasting faults depend on them.
    configurations: RefCell<Vec<Configuration>>,
}

impl ReplicationLag {
    /// The number of committed entries that running servers have not applied, summed over `servers`.
    pub(super) fn total(&self, servers: &[NodeId]) -> u64 {
        let (world, applied) = (Handle::current(), self.applied.borrow());
        let is_member = |node: &NodeId| self.members.get().is_none_or(|all| all.contains(ServerId(node.0)));
        let net = world.device::<Net>();
        let hears_leader =
            |node: &NodeId| self.leader.get().is_none_or(|(_, leader)| !net.is_cut(leader, *node));
        let living =
            servers.iter().filter(|node| world.is_up(**node) && is_member(node) && hears_leader(node));
        let applied_by = |node: &NodeId| applied.get(node.index()).copied().unwrap_or(0);
        living.map(|node| self.commit.get().saturating_sub(applied_by(node))).sum()
    }

    /// The leader of the latest term that had one.
    pub(super) fn leader(&self) -> Option<NodeId> {
        self.leader.get().map(|(_, leader)| leader)
    }

    /// Other servers get no entries.
    pub(super) fn set_members(&self, members: Members) {
        self.members.set(Some(members));
    }

    /// Whether these servers hold a majority of every configuration that a server could use.
    pub(super) fn is_core(&self, servers: &[NodeId]) -> bool {
        let servers = servers.iter().map(|node| ServerId(node.0)).collect();
        let configurations = self.configurations.borrow();
        configurations.iter().all(|configuration| configuration.is_quorum(servers))
    }

    #[inline(never)]
    fn follow_configurations(&self, cluster: &Cluster) {
        self.configurations.replace(cluster.configurations());
        self.set_members(cluster.members());
    }

    fn set_commit(&self, index: u64) {
        self.commit.set(self.commit.get().max(index));
    }

    #[inline]
    fn set_applied(&self, node: NodeId, index: u64) {
        let mut applied = self.applied.borrow_mut();
        if applied.len() <= node.index() {
            applied.resize(node.index() + 1, 0);
        }
        applied[node.index()] = index;
    }
}

/// Counts elections, leaders, restarts, entries and terms.
#[derive(Debug, Default)]
pub(super) struct ClusterStats {
    lag: Rc<ReplicationLag>,
    follows_configurations: bool,
    elections: u64,
    leaders: u64,
    leader_changes: u64,
    last_leader: Option<NodeId>,
    restarts: u64,
    entries: u64,
    highest_term: u64,
}

impl ClusterStats {
    /// Statistics that also update `lag`: its configurations only if there will be a lasting fault.
    pub(super) fn new(lag: Rc<ReplicationLag>, follows_configurations: bool) -> Self {
        Self { lag, follows_configurations, ..Self::default() }
    }

    #[inline(never)]
    fn count_rare_event(&mut self, event: Event, record: &Record) {
        match event {
            Event::CommitAdvanced => self.lag.set_commit(decode::<CommitAdvanced>(record).index),
            Event::Became => self.count_role(record.node, decode(record)),
            Event::NodeUp => self.restarts += u64::from(record.incarnation > 1),
            Event::NodeDown => self.lag.set_applied(record.node, 0),
            Event::Restored => self.lag.set_applied(record.node, decode::<Restored>(record).index),
            _ => {}
        }
    }

    fn count_role(&mut self, node: NodeId, became: Became) {
        self.highest_term = self.highest_term.max(became.term);
        match became.role {
            RoleKind::Candidate => self.elections += 1,
            RoleKind::Leader => {
                self.leaders += 1;
                self.leader_changes += u64::from(self.last_leader.is_some_and(|last| last != node));
                self.last_leader = Some(node);
                self.lag.leader.set(self.lag.leader.get().max(Some((became.term, node))));
            }
            RoleKind::Follower => {}
        }
    }
}

impl RecordObserver for ClusterStats {
    #[inline]
    fn observe(&mut self, event: Event, record: &Record) {
        match event {
            Event::Applied => self.lag.set_applied(record.node, decode::<Applied>(record).index),
            Event::EntryWritten => self.entries += 1,
            Event::CommitAdvanced | Event::Became | Event::NodeUp | Event::NodeDown | Event::Restored => {
                self.count_rare_event(event, record);
            }
            _ => {}
        }
    }

    #[inline]
    fn step_ends(&mut self, cluster: &Cluster) {
        if self.follows_configurations {
            self.lag.follow_configurations(cluster);
        }
    }

    fn finish(&mut self, view: &View<'_>) {
        let counts = [
            ("elections begun", self.elections),
            ("leaders elected", self.leaders),
            ("leader changes", self.leader_changes),
            (RESTARTS, self.restarts),
            ("log entries written", self.entries),
            ("terms", self.highest_term),
        ];
        for (name, count) in counts {
            view.count(name, count);
        }
    }
}
