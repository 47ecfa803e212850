//! Passes the [facts](crate::facts) of any Raft to the model and the oracles, mostly as the records that `raft-async` would leave.
//!
//! Invariant: a fact that no server reports causes no alarm. A check begins once the run has had the facts that it needs.
//! Not here: the disks (`writes.rs`), and the connection to a simulation (`any_raft.rs`).

mod acknowledgements;
mod advances;
mod entries;
mod members;
mod mistakes;
mod sessions;

use std::ops::Range;

use raft_async::membership::{Configuration, Members};
use raft_async::moments::{LEADER_ELECTED, VOTE_GRANTED};
use raft_async::trace::{Became, EntryAppended, HardStateWritten, LogTruncated, Recovered};
use raft_async::types::{RoleKind, ServerId};
use sim_ordered::OrderedSet;
use sim_runtime::NodeId;
use sim_runtime::probe::Moment;
use sim_runtime::trace::{Payload, Record};
use sim_runtime::verdict::Category;

use super::{Checkers, Judge};
use crate::checks::{Judged, Topic};
use crate::cluster::Cluster;
use crate::config::JudgeConfig;
use crate::event::Event;
use crate::fact::{Fact, Function};
use crate::facts::Role;
use crate::fidelity::Sweeps;
use crate::guards::{Guards, Known};
use crate::log_tree::Prefix;
use crate::property::{Property, Report};
use crate::replica::{HardState, Replica};
use acknowledgements::Acknowledgements;
use advances::Advances;
use members::Changes;
use mistakes::MOST_ENTRIES;
use sessions::FirstExecutions;

pub(crate) const ELECTION_BEGUN: Moment = Moment::new("election begun");
pub(crate) const LEADER_APPENDED: Moment = Moment::new("leader appended");

/// What a server has changed and not persisted, with the records of those facts. A kill does not end it.
#[derive(Default)]
struct Unpersisted {
    votes: Vec<(HardState, u64)>,
    /// With whether the server got the entry during the term of that entry.
    entries: Vec<(Prefix, u64, bool)>,
    /// The record of the latest start of the server.
    start_record: u64,
}

pub(crate) struct Reported {
    checkers: Checkers,
    /// The functions that any server has called.
    pub called: OrderedSet<Function>,
    unpersisted: Vec<Unpersisted>,
    /// The function of the latest fact of each server.
    latest: Vec<Option<Function>>,
    pub advances: Advances,
    acknowledgements: Acknowledgements,
    changes: Changes,
    executions: FirstExecutions,
    /// How many reported states were compared with an earlier one.
    pub compared_states: u64,
    /// The length of the log with which the cluster began. The commands of those entries are unknown.
    first_entries: u64,
    /// A report was wrong, so that no later one can be trusted.
    pub has_mistake: bool,
    /// Indexes that a server has left out, with the record of that.
    skipped: Vec<(Range<u64>, NodeId, u64)>,
    /// The longest log that a server has committed.
    committed: Option<Prefix>,
    /// The highest term that two servers have had.
    known_term: u64,
    has_entries: bool,
    has_durable_entries: bool,
    /// A server has restarted without a report of its log, so that no log is followed any more.
    pub has_lost_track: bool,
    /// The server and the time of the current fact.
    at: usize,
    time_ns: u64,
}

impl Reported {
    pub fn new(servers: Vec<NodeId>) -> Self {
        let unpersisted = servers.iter().map(|_| Unpersisted::default()).collect();
        let latest = vec![None; servers.len()];
        let advances = Advances::new(servers.len());
        let checkers =
            Judge::new(JudgeConfig { sweeps: Sweeps::NONE, ..JudgeConfig::new(servers, "/") }).checkers;
        let checkers = Checkers { guards: Some(Guards::for_any_design()), ..checkers };
        let (skipped, committed, known_term) = Default::default();
        let (has_entries, has_durable_entries, has_lost_track, at, time_ns) = Default::default();
        Self {
            checkers,
            called: OrderedSet::new(),
            unpersisted,
            latest,
            advances,
            acknowledgements: Acknowledgements::default(),
            changes: Changes::default(),
            executions: FirstExecutions::default(),
            compared_states: 0,
            first_entries: 0,
            has_mistake: false,
            skipped,
            committed,
            known_term,
            has_entries,
            has_durable_entries,
            has_lost_track,
            at,
            time_ns,
        }
    }

    pub fn cluster(&self) -> &Cluster {
        &self.checkers.cluster
    }

    pub fn judged(&self) -> &Judged {
        &self.checkers.judged
    }

    /// Counts a change that was compared with a disk.
    pub fn count_sync(&mut self) {
        self.checkers.judged.add(Topic::Durability, 1);
    }

    /// Takes a record, with its fact if it has one. Returns the record of the latest change that the fact calls durable.
    pub fn observe(&mut self, record: &Record, fact: Option<Fact>, report: &mut Report<'_>) -> Option<u64> {
        (self.at, self.time_ns) = (self.cluster().place(record.node)?, record.time_ns);
        if let Some(event @ (Event::NodeUp | Event::NodeDown)) = Event::of(record.kind) {
            self.checkers.event(event, record, &(), report);
            self.server().configuration = Some(Configuration::of(self.all()));
            self.advances.servers[self.at].started_ns = record.time_ns;
            self.unpersisted[self.at].start_record = report.record();
        }
        let fact = fact?;
        self.called.insert(fact.function());
        let previous = self.latest[self.at].replace(fact.function());
        if let Some(mistake) = self.mistake(fact) {
            report.failure(Category::Crash, Property::Fidelity, mistake, || {
                format!("{} reports {mistake}", record.node)
            });
            self.has_lost_track = true;
            self.has_mistake = true;
            return None;
        }
        let is_of_start = matches!(
            fact,
            Fact::Recover { .. }
                | Fact::Snapshot { .. }
                | Fact::Members { .. }
                | Fact::Apply { .. }
                | Fact::Execute { .. }
                | Fact::State { .. }
        );
        if !is_of_start && std::mem::take(&mut self.server().recovering) {
            self.server().hard = HardState::default();
            self.has_lost_track |= self.server().last_index() > 0;
        }
        if self.has_lost_track {
            self.checkers.cluster.servers.iter_mut().for_each(|server| server.log_unknown = true);
        }
        match fact {
            Fact::Recover { term, vote, last_index, last_term } => {
                self.recovers(HardState { term, vote }, last_index, last_term, report)
            }
            Fact::Term(term) => {
                self.known().terms = true;
                self.takes_term(term, report);
            }
            Fact::Vote { term, vote } => self.votes(HardState { term, vote }, report),
            Fact::Role(term, role) => self.takes_role(term, role, report),
            Fact::Apply { index, digest } => self.applies(index, digest, report),
            Fact::Snapshot { index, term } => self.restores(index, term, report),
            Fact::Execute { client, sequence } => self.executes(client, sequence, report),
            Fact::State { index, digest } => self.has_state(index, digest, report),
            Fact::Members { configuration, entry } => self.counts_by(configuration, entry, previous, report),
            Fact::Acknowledge { term, index } => self.acknowledges(term, index, report),
            Fact::Matched { follower, index } => self.matches(NodeId(follower as u16), index, report),
            Fact::PersistVote { term, vote } => return self.persists_vote(HardState { term, vote }, report),
            _ if self.has_lost_track => {}
            Fact::Append { index, term, digest } => {
                self.appends(EntryAppended { index, term, digest }, report)
            }
            Fact::Truncate(from) => self.feed(LogTruncated { from, term: 0 }, report),
            Fact::PersistLog { index, term } => return self.persists_log(index, term),
            Fact::Commit(index) => self.commits(index, report),
        }
        None
    }

    fn all(&self) -> Members {
        self.cluster().servers().iter().map(|server| ServerId(server.node().0)).collect()
    }

    fn has_had_leader(&self) -> bool {
        self.checkers.guards.as_ref().is_some_and(|guards| guards.has_had_leader())
    }

    fn server(&mut self) -> &mut Replica {
        self.checkers.cluster.server_mut(self.at)
    }

    fn known(&mut self) -> &mut Known {
        &mut self.checkers.guards.get_or_insert_default().known
    }

    fn feed<P: Payload>(&mut self, payload: P, report: &mut Report<'_>) {
        let ((aux, words), sim_runtime::Owner { node, incarnation }) =
            (payload.encode(), self.server().owner);
        let record = Record { time_ns: self.time_ns, node, kind: P::KIND, task: 0, incarnation, aux, words };
        self.checkers.event(Event::of(P::KIND).expect("the oracles know it"), &record, &(), report);
    }

    fn recovers(&mut self, hard: HardState, last_index: u64, last_term: u64, report: &mut Report<'_>) {
        let &mut Replica { power_failed, hard: before, .. } = self.server();
        // A sole voter leads before it has stored that term, and may then lead it again.
        if before.term > hard.term.max(self.known_term) {
            self.checkers.election_safety.forget(before.term);
        }
        let log = self.recovered_log(last_index, last_term);
        self.has_lost_track |= log.is_none() && !self.has_entries;
        let log_digest = log.map_or(0, |log| self.cluster().tree.digest(log));
        let mut found = Recovered { term: hard.term, vote: hard.vote, last_index, last_term, log_digest };
        if self.has_lost_track {
            self.server().shorten(0);
            (found.last_index, found.log_digest) = (0, 0);
        }
        let durable = self.server().durable;
        self.feed(found, report);
        self.server().save(hard);
        self.unpersisted[self.at].votes.retain(|(vote, _)| !power_failed && *vote == hard);
        // After a kill, what the server reads may be in the page cache only. It counts for a quorum, but a power loss may take it.
        for (log, _, is_in_term) in self.unpersisted[self.at].entries.clone() {
            if is_in_term && self.has(self.at, log) {
                self.accept(self.at, log);
            }
        }
        if power_failed {
            self.unpersisted[self.at].entries.clear();
        } else {
            self.server().durable = durable.min(self.server().durable);
        }
    }

    /// Finds the log that ends with this entry, and prepares the model for two that the server has not appended.
    fn recovered_log(&mut self, index: u64, term: u64) -> Option<Prefix> {
        let is_new_cluster = !self.has_entries && !self.has_had_leader() && self.server().hard.term == 0;
        let Some(log) = self.cluster().entry(self.at, index, term) else {
            // A cluster can begin with entries.
            if is_new_cluster {
                self.first_entries = index;
            }
            let tree = &mut self.checkers.cluster.tree;
            return (is_new_cluster && index < MOST_ENTRIES)
                .then(|| (0..index).fold(Prefix::EMPTY, |log, _| tree.grow(log, term, 0).0));
        };
        // A server stores a snapshot before it discards a log that conflicts with it.
        let (own, tree) = (self.server().log(), &self.cluster().tree);
        if !tree.begins_with(own, log)
            && self.committed.is_none_or(|committed| tree.begins_with(committed, log))
        {
            let common = tree.index(tree.common(own, log));
            self.server().shorten(common as usize);
        }
        Some(log)
    }

    fn takes_term(&mut self, term: u64, report: &mut Report<'_>) {
        if term != self.server().hard.term {
            self.votes(HardState { term, vote: 0 }, report);
        }
    }

    fn votes(&mut self, new @ HardState { term, vote }: HardState, report: &mut Report<'_>) {
        let (old, node) = (self.server().hard, self.server().node());
        if new == old {
            return;
        }
        if term != old.term {
            self.server().role = RoleKind::Follower;
        }
        self.feed(HardStateWritten { term, vote, file: 0, offset: 0, len: 0 }, report);
        self.server().pending_hard.clear();
        self.unpersisted[self.at].votes.push((new, report.record()));
        self.known().votes |= vote != 0;
        if self.cluster().servers().iter().filter(|server| server.hard.term >= term).count() > 1 {
            self.known_term = self.known_term.max(term);
        }
        if ![0, node.0.into()].contains(&vote) {
            report.found.pass(VOTE_GRANTED, node);
        }
    }

    fn persists_vote(&mut self, hard: HardState, report: &mut Report<'_>) -> Option<u64> {
        self.known().durable_votes = true;
        self.server().save(hard);
        self.checkers.monotonicity.syncs(self.at, hard, report.record());
        let persisted =
            self.unpersisted[self.at].votes.extract_if(.., |(vote, _)| !hard.falls_short_of(*vote));
        persisted.last().map(|(_, record)| record)
    }

    fn takes_role(&mut self, term: u64, role: Role, report: &mut Report<'_>) {
        self.takes_term(term, report);
        let (role, moment) = match role {
            Role::Follower => (RoleKind::Follower, None),
            Role::Candidate => (RoleKind::Candidate, Some(ELECTION_BEGUN)),
            Role::Leader => (RoleKind::Leader, Some(LEADER_ELECTED)),
        };
        let server = self.cluster().server(self.at);
        if role != server.role {
            moment.into_iter().for_each(|moment| report.found.pass(moment, server.node()));
            let (last_index, last_term) = (server.last_index(), self.cluster().tree.term(server.log()));
            self.feed(Became { role, term, last_index, last_term, commit: server.commit }, report);
        }
    }
}
