//! The acknowledgements that the followers of any Raft send, and those that its leaders count.
//!
//! ```text
//!   follower has the leader's entries, durably ──► `acknowledge` ──► `matched` at the leader ──► `commit`
//! ```
//!
//! Each step is compared with the one before it.

use raft_async::types::RoleKind;
use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

use super::Reported;
use crate::acknowledgements::{MatchIndexes, NOT_SENT, NOT_VERIFIED};
use crate::checks::Topic;
use crate::fact::Function;
use crate::property::{Premise, Report};

#[derive(Debug, Default)]
pub(super) struct Acknowledgements {
    /// By term and follower: the highest index that it has acknowledged.
    sent: OrderedMap<(u64, NodeId), u64>,
    /// By term and leader.
    counted: OrderedMap<(u64, NodeId), MatchIndexes>,
}

impl Reported {
    /// The current server tells the leader of `term` that their logs are equal up to `index`.
    pub(super) fn acknowledges(&mut self, term: u64, index: u64, report: &mut Report<'_>) {
        let node = self.server().node();
        let highest = self.acknowledgements.sent.entry((term, node)).or_default();
        *highest = index.max(*highest);
        self.checkers.judged.add(Topic::Acknowledgements, (index > 0).into());

        // In a later term, the log may have changed since the answer was made.
        let is_current = self.server().hard.term == term;
        if index > 0 && is_current && self.has_entries && !self.has_lost_track {
            self.check_entries(term, index, report);
            self.check_durability(index, report);
        }
    }

    fn check_entries(&self, term: u64, index: u64, report: &mut Report<'_>) {
        let server = self.cluster().server(self.at);
        let Some(guards) = self.checkers.guards.as_ref().filter(|guards| guards.knows_leader_of(term)) else {
            return;
        };
        let fault = match server.log_to(index) {
            None => format!("its log ends with entry {}", server.last_index()),
            Some(log) if !guards.leader_has(self.cluster(), term, log) => {
                "its leader has another entry there".to_owned()
            }
            Some(_) => return,
        };
        let node = server.node();
        report.broken(
            NOT_VERIFIED,
            format_args!("in term {term}, {node} acknowledges entry {index}, but {fault}"),
        );
    }

    /// Entries from before its start count as durable, and so do committed ones: a snapshot may have replaced them.
    fn check_durability(&self, index: u64, report: &mut Report<'_>) {
        let server = self.cluster().server(self.at);
        let unpersisted = &self.unpersisted[self.at];
        let needed = server.commit.max(server.applied) + 1..=index;

        let is_missing = |(log, record, _): &&(_, u64, _)| {
            let is_of_this_life = *record > unpersisted.start_record;
            is_of_this_life && needed.contains(&self.cluster().tree.index(*log)) && self.has(self.at, *log)
        };
        let missing = unpersisted.entries.iter().find(is_missing).filter(|_| self.has_durable_entries);

        if let Some((log, record, _)) = missing {
            report.because([*record]).premise(Premise::AppendAcknowledgedEarly, || {
                let first = self.cluster().tree.index(*log);
                format!("{} acknowledges entry {index}, but has not persisted entry {first}", server.node())
            });
        }
    }

    /// The current server counts `follower` as one that has its entries up to `index`.
    pub(super) fn matches(&mut self, follower: NodeId, index: u64, report: &mut Report<'_>) {
        let cluster = &self.checkers.cluster;
        let server = cluster.server(self.at);
        let leader = server.node();
        let term = server.hard.term;
        let is_counted = server.role == RoleKind::Leader && follower != leader;
        let Some(follower_at) = cluster.place(follower).filter(|_| is_counted) else { return };

        let counted = self.acknowledgements.counted.entry((term, leader));
        counted.or_insert_with(|| MatchIndexes::new(cluster)).raise(follower_at, index);

        let sent = self.acknowledgements.sent.get(&(term, follower)).copied().unwrap_or(0);
        if index > sent && self.called.contains(&Function::Acknowledge) {
            let truth = match sent {
                0 => "nothing".to_owned(),
                _ => format!("only entry {sent}"),
            };
            let evidence = format!(
                "{leader} counts a copy of entry {index} at {follower}, which has acknowledged {truth} in term {term}"
            );
            report.broken(NOT_SENT, evidence);
        }
    }

    /// The current server leads, and commits up to `index`, which is of its term.
    pub(super) fn commits_by_count(&self, index: u64, report: &mut Report<'_>) {
        if !self.called.contains(&Function::Matched) {
            return;
        }
        let server = self.cluster().server(self.at);
        let none = MatchIndexes::default();
        let counted = self.acknowledgements.counted.get(&(server.hard.term, server.node()));
        counted.unwrap_or(&none).commits(self.cluster(), self.at, index, report);
    }
}
