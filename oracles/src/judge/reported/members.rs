//! Notices when a leader of any Raft changes the voters.
//!
//! | a server uses a configuration | it reports | the change is judged |
//! |---|---|---|
//! | when it has appended the entry | `members` directly after `append`, or `members_of_entry` | at once |
//! | when it has applied the entry | `members_of_entry` | at the first such report, by the state of the leader at its `append` |
//!
//! Not here: the rules (`member_changes.rs`).

use raft_async::membership::Configuration;
use raft_async::types::RoleKind;
use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

use super::Reported;
use crate::checks::Topic;
use crate::fact::Function;
use crate::log_tree::Prefix;
use crate::member_changes::{Change, has_same_voters};
use crate::property::Report;

#[derive(Debug, Default)]
pub(super) struct Changes {
    /// By index and term of the entry.
    proposals: OrderedMap<(u64, u64), Proposal>,
    /// The entries that have changed the voters, each with the record of its proposal.
    judged: Vec<(Prefix, u64)>,
}

/// The state of a leader when it appended an entry.
#[derive(Copy, Clone, Debug)]
struct Proposal {
    leader: NodeId,
    commit: u64,
    has_own_commit: bool,
    record: u64,
}

impl Reported {
    /// The current server leads, and has appended its last entry.
    pub(super) fn proposes(&mut self, record: u64) {
        let server = self.cluster().server(self.at);
        let term = server.hard.term;
        let commit = server.commit.max(server.applied);
        let has_own_commit = server.log_to(commit).is_some_and(|log| self.cluster().tree.term(log) == term);

        let proposal = Proposal { leader: server.node(), commit, has_own_commit, record };
        self.changes.proposals.insert((server.last_index(), term), proposal);
    }

    /// The current server uses a new configuration. `previous` is the function of its previous fact.
    pub(super) fn counts_by(
        &mut self,
        new: Configuration,
        entry: Option<u64>,
        previous: Option<Function>,
        report: &mut Report<'_>,
    ) {
        let server = self.cluster().server(self.at);
        let is_own_entry = previous == Some(Function::Append) && server.role == RoleKind::Leader;
        let index = entry.or(is_own_entry.then(|| server.last_index()));

        let old = *self.cluster().configuration_of(self.at);
        let log = index.and_then(|index| server.log_to(index));
        if let Some(log) = log.filter(|_| !self.has_lost_track && !has_same_voters(old, new)) {
            self.judge_change(log, old, new, report);
        }

        self.server().configuration = Some(new);
        // A majority of all servers no longer chooses an entry.
        *self.checkers.cluster.tree.founders_mut() = Configuration::default();
    }

    /// `log` ends with the entry of the change.
    fn judge_change(&mut self, log: Prefix, old: Configuration, new: Configuration, report: &mut Report<'_>) {
        let tree = &self.cluster().tree;
        let index = tree.index(log);
        let term = tree.term(log);
        let is_judged = self.changes.judged.iter().any(|(other, _)| *other == log);
        let Some(&proposal) = self.changes.proposals.get(&(index, term)).filter(|_| !is_judged) else {
            return;
        };

        let knows_commits = self.called.contains(&Function::Commit);
        let is_pending =
            |(earlier, _): &&_| tree.begins_with(log, *earlier) && tree.index(*earlier) > proposal.commit;
        let pending = self.changes.judged.iter().rfind(is_pending).filter(|_| knows_commits);

        // A change that is in force before its commit can compete with that of an earlier leader, unless it is joint.
        let is_in_force_early = self.cluster().server(self.at).applied < index;
        let needs_own_commit = is_in_force_early && !old.is_joint() && !new.is_joint();

        let change = Change {
            leader: proposal.leader,
            term,
            index,
            old,
            new,
            is_previous_pending: pending.is_some(),
            lacks_own_commit: needs_own_commit && knows_commits && !proposal.has_own_commit,
        };
        if let Some(fault) = change.fault() {
            let records = pending.map(|(_, record)| *record).into_iter().chain([proposal.record]);
            change.report(fault, report.because(records));
        }
        self.checkers.judged.add(Topic::Members, 1);
        self.changes.judged.push((log, proposal.record));
    }
}
