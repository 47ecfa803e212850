//! Premises from the guards of Raft's specification that need only the states of servers, and none of their messages.
//!
//! The manual's `design/raft_rules.md` lists all guards.
//! Not here: durability (`premises.rs`), and the guards on messages (`decisions`).

use raft_async::membership::Members;
use raft_async::types::{RoleKind, ServerId};
use sim_ordered::OrderedMap;

use crate::cluster::Cluster;
use crate::log_tree::Prefix;
use crate::property::Report;
use crate::quorum::Quorums;
use crate::replica::HardState;

pub(crate) const TAKEN_BACK: &str = "term or vote taken back";
pub(crate) const OUTDATED_LOG: &str = "vote for a log that is not up to date";
pub(crate) const NO_QUORUM: &str = "elected without a quorum";
pub(crate) const NOT_LEADERS: &str = "entry that is not the leader's";
pub(crate) const NO_CONFLICT: &str = "entries removed without a conflict";

/// The facts that servers report. A guard that needs another one is not checked.
#[derive(Copy, Clone, Debug, Default)]
pub(crate) struct Known {
    pub terms: bool,
    pub votes: bool,
    pub durable_votes: bool,
}

#[derive(Debug, Default)]
struct Candidacy {
    /// The candidate's log, and the record at which it had that.
    log: Option<(Prefix, u64)>,
    /// The place of each voter, and the record of its vote.
    votes: Vec<(usize, u64)>,
    is_won: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Guards {
    pub known: Known,
    /// Some designs record the leader as the vote of a follower that has not voted. Such a vote decides nothing.
    allows_vote_for_leader: bool,
    /// By term and candidate.
    candidacies: OrderedMap<(u64, u64), Candidacy>,
    /// By term: the log of its leader at the election.
    leaders: OrderedMap<u64, Prefix>,
}

impl Guards {
    pub fn for_any_design() -> Self {
        Self { allows_vote_for_leader: true, ..Self::default() }
    }

    pub fn has_had_leader(&self) -> bool {
        !self.leaders.is_empty()
    }

    pub fn knows_leader_of(&self, term: u64) -> bool {
        self.leaders.contains_key(&term)
    }

    pub fn campaigns(&mut self, cluster: &Cluster, at: usize, term: u64, record: u64) {
        let server = cluster.server(at);
        let candidacy = self.candidacies.entry((term, server.node().0.into())).or_default();
        candidacy.log = (!server.log_unknown).then_some((server.log(), record));
    }

    /// A server takes this term and vote.
    pub fn votes(&mut self, cluster: &Cluster, at: usize, new: HardState, report: &mut Report<'_>) {
        let (server, tree) = (cluster.server(at), &cluster.tree);
        let (node, old) = (server.node(), server.hard);
        if new.falls_short_of(old) {
            let votes = self.candidacies.get(&(old.term, old.vote)).into_iter().flat_map(|it| &it.votes);
            let earlier = votes.filter(|(voter, _)| *voter == at).map(|(_, record)| *record);
            report.because(earlier).broken(TAKEN_BACK, format_args!("{node} had {old}, and now has {new}"));
        }
        if new == old || new.vote == 0 {
            return;
        }
        if new.vote == u64::from(node.0) {
            self.campaigns(cluster, at, new.term, report.record());
        }
        let candidacy = self.candidacies.entry((new.term, new.vote)).or_default();
        candidacy.votes.push((at, report.record()));
        if candidacy.is_won && self.allows_vote_for_leader {
            return;
        }
        let Some((log, record)) = candidacy.log.filter(|_| !server.log_unknown) else { return };
        let [own, other] = [server.log(), log].map(|log| (tree.term(log), tree.index(log)));
        if other < own {
            let HardState { term, vote } = new;
            let [own, other] = [own, other].map(|(term, index)| format!("entry {index} of term {term}"));
            let evidence = format!(
                "{node} votes for n{vote} in term {term}; its log ends with {own}, and that of n{vote} with {other}"
            );
            report.because([record]).broken(OUTDATED_LOG, evidence);
        }
    }

    pub fn elected(&mut self, cluster: &Cluster, at: usize, term: u64, report: &mut Report<'_>) {
        let server = cluster.server(at);
        let (node, vote) = (server.node(), HardState { term, vote: server.node().0.into() });
        self.leaders.insert(term, server.log());
        let candidacy = self.candidacies.entry((term, vote.vote)).or_default();
        candidacy.is_won = true;
        let votes = &candidacy.votes;
        let voters = votes.iter().map(|(voter, _)| cluster.server(*voter)).chain([server]);
        let is_quorum = |voters| cluster.configuration_of(at).is_quorum(voters);
        let durable =
            voters.filter(|voter| !self.known.durable_votes || !voter.durable_hard.falls_short_of(vote));
        let voters: Members = durable.map(|voter| ServerId(voter.node().0)).collect();
        if self.known.votes && !is_quorum(voters) && !is_quorum(Members::one(ServerId(node.0))) {
            let what = if self.known.durable_votes { "stored a vote" } else { "voted" };
            let who = match voters.len() {
                0 => "no server has".to_owned(),
                1 => format!("only server {voters} has"),
                _ => format!("only the servers {voters} have"),
            };
            let evidence = format!("{node} leads term {term}, but {who} {what} for it");
            report.because(votes.iter().map(|(_, record)| *record)).broken(NO_QUORUM, evidence);
        }
    }

    /// A server has appended the last entry of `log`, which no server had before if it `is_new`.
    #[inline]
    pub fn appends(&self, cluster: &Cluster, at: usize, log: Prefix, is_new: bool, report: &mut Report<'_>) {
        let (server, of_entry) = (cluster.server(at), cluster.tree.term(log));
        let (node, term) = (server.node(), server.hard.term);
        let is_right = match is_new {
            true => server.role == RoleKind::Leader && of_entry == term,
            false => of_entry >= term || !self.known.terms || self.leader_has(cluster, term, log),
        };
        // Some implementations begin with entries that no leader has made.
        if !is_right && of_entry > 0 && self.has_had_leader() {
            let index = cluster.tree.index(log);
            let evidence = format!(
                "{node} appends entry {index} of term {of_entry} in term {term}, and no leader of that term has this log"
            );
            report.broken(NOT_LEADERS, evidence);
        }
    }

    /// A server removes its entries from `from` on.
    pub fn truncates(&self, cluster: &Cluster, at: usize, from: u64, report: &mut Report<'_>) {
        let server = cluster.server(at);
        let (node, term, last) = (server.node(), server.hard.term, server.last_index());
        let is_known = self.known.terms && !server.log_unknown;
        if is_known && server.log_to(from).is_some_and(|log| self.leader_has(cluster, term, log)) {
            let evidence = format!(
                "{node} removes its entries {from} to {last}, although the leader of its term {term} has the same entry {from}"
            );
            report.broken(NO_CONFLICT, evidence);
        }
    }

    /// Whether the log of the leader of `term` begins with `log`.
    pub fn leader_has(&self, cluster: &Cluster, term: u64, log: Prefix) -> bool {
        cluster.tree.term(log) == term
            || self.leaders.get(&term).is_some_and(|own| cluster.tree.begins_with(*own, log))
    }
}
