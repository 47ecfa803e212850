//! The facts about entries: appended, persisted, committed, applied, or replaced by a snapshot.

use raft_async::moments::LEADER_COMMITTED;
use raft_async::trace::{CommitAdvanced, EntryAppended, LogTruncated, SnapshotInstalled};
use raft_async::types::{RoleKind, ServerId};

use super::advances::LeaderAppend;
use super::{LEADER_APPENDED, Reported};
use crate::cluster::Cluster;
use crate::log_tree::Prefix;
use crate::monotonicity::Monotonicity;
use crate::property::{Property, Report};
use crate::records::{Applied, Restored};
use crate::replica::{HardState, Replica};

impl Reported {
    pub(super) fn appends(&mut self, entry: EntryAppended, report: &mut Report<'_>) {
        if self.repeats_first_entry(&entry) {
            return;
        }
        self.has_entries = true;
        if let Some(own) = self.server().log_to(entry.index) {
            if (self.cluster().tree.term(own), self.cluster().tree.command(own)) == (entry.term, entry.digest)
            {
                return;
            }
            self.feed(LogTruncated { from: entry.index, term: 0 }, report);
        }
        self.feed(entry, report);
        let (log, is_in_term) = (self.server().log(), self.server().hard.term <= entry.term);
        self.unpersisted[self.at].entries.push((log, report.record(), is_in_term));
        if is_in_term && !self.has_durable_entries {
            self.accept(self.at, log);
        }
        if self.server().role == RoleKind::Leader {
            report.found.pass(LEADER_APPENDED, self.server().node());
            let append = LeaderAppend {
                term: self.server().hard.term,
                time_ns: self.time_ns,
                commit: self.server().commit,
            };
            self.advances.servers[self.at].latest_append = Some(append);
            self.proposes(report.record());
        }
    }

    /// `recover` gives only the term of the last entry of a first log, so the model has that term for all of them.
    fn repeats_first_entry(&self, entry: &EntryAppended) -> bool {
        let own = self.cluster().server(self.at).log_to(entry.index);
        entry.index <= self.first_entries
            && own.is_some_and(|own| entry.term <= self.cluster().tree.term(own))
    }

    pub(super) fn has(&self, at: usize, log: Prefix) -> bool {
        self.cluster().server(at).log_to(self.cluster().tree.index(log)) == Some(log)
    }

    /// Counts the copy of a server.
    pub(super) fn accept(&mut self, at: usize, log: Prefix) {
        let Cluster { chosen, tree, servers, .. } = &mut self.checkers.cluster;
        chosen.accept(tree, log, ServerId(servers[at].node().0));
    }

    /// The log may have changed during the sync.
    pub(super) fn persists_log(&mut self, index: u64, term: u64) -> Option<u64> {
        self.has_durable_entries = true;
        let stored = self.cluster().entry(self.at, index, term)?;
        let Cluster { tree, servers, .. } = &mut self.checkers.cluster;
        let (server, entries) = (&mut servers[self.at], &mut self.unpersisted[self.at].entries);
        server.durable = server.durable.max(tree.index(tree.common(stored, server.log())) as usize);
        let persisted: Vec<_> = entries.extract_if(.., |(log, ..)| tree.begins_with(stored, *log)).collect();
        persisted
            .iter()
            .filter(|(.., is_in_term)| *is_in_term)
            .for_each(|(log, ..)| self.accept(self.at, *log));
        persisted.last().map(|(_, record, _)| *record)
    }

    pub(super) fn commits(&mut self, index: u64, report: &mut Report<'_>) {
        self.advances.commits(self.at, index);
        let &mut Replica { role, commit, hard: HardState { term, .. }, .. } = self.server();
        // The specification lets an old request lower the commit index.
        if index <= commit || role != RoleKind::Leader && !self.known().terms {
            return;
        }
        let (all, last) = (0..self.unpersisted.len(), self.server().last_index());
        let log = self.server().log_to(index.min(last)).unwrap_or(Prefix::EMPTY);
        // An entry of an earlier term is committed if it "is stored on every server" (§5.4.2), and so are those of a new cluster.
        if !self.has_had_leader()
            || self.cluster().tree.term(log) < term && all.clone().all(|at| self.has(at, log))
        {
            all.for_each(|at| self.accept(at, log));
        }
        self.committed =
            self.committed.into_iter().chain([log]).max_by_key(|log| self.cluster().tree.index(*log));
        if role == RoleKind::Leader && self.cluster().tree.term(log) == term {
            self.commits_by_count(index, report);
        }
        self.feed(CommitAdvanced { index, term, entry_term: 0 }, report);
        if role == RoleKind::Leader {
            report.found.pass(LEADER_COMMITTED, self.server().node());
        }
    }

    pub(super) fn applies(&mut self, index: u64, digest: u64, report: &mut Report<'_>) {
        // A state machine on a disk continues anywhere after a restart.
        let last = self.server().applied;
        if index > last && (last == 0 || self.advances.applied.range(last + 1..index).next().is_none()) {
            self.server().applied = index - 1;
            let node = self.server().node();
            self.skipped.extend((last > 0 && last + 1 < index).then_some((
                last + 1..index,
                node,
                report.record(),
            )));
        }
        let is_leader = self.server().role == RoleKind::Leader;
        if self.advances.applies(self.at, index, is_leader)
            && let Some((_, node, record)) = self.skipped.iter().find(|(gap, ..)| gap.contains(&index))
        {
            let evidence = || format!("{node} has skipped entry {index}, which another server applies");
            report.because([*record]).violation(
                Property::Monotonicity,
                "the applied index skips entries",
                evidence,
            );
        }
        if !self.has_lost_track && self.committed.is_some_and(|log| self.cluster().tree.index(log) < index) {
            self.commits(index, report);
        }
        let reply = crate::instrumented::NO_REPLY;
        self.feed(Applied { index, term: 0, digest, session: 0, sequence: 0, reply }, report);
    }

    pub(super) fn restores(&mut self, index: u64, term: u64, report: &mut Report<'_>) {
        Monotonicity::restores(self.cluster(), self.at, &Restored { index, digest: 0 }, report);
        self.server().applied = index;
        self.advances.restores(self.at, index);
        let log = self.cluster().entry(self.at, index, term);
        let is_followed = self.has_entries && !self.has_lost_track && !self.server().recovering;
        if is_followed && !log.is_some_and(|log| self.has(self.at, log)) {
            let log_digest = log.map_or(0, |log| self.cluster().tree.digest(log));
            self.feed(SnapshotInstalled { index, term, log_digest, last_index: index }, report);
        }
    }
}
