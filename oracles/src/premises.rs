//! Premises: rules that the safety proof needs, and whose violation does no harm by itself.
//!
//! A defect violates them much more often than it does harm, so they guide the search. They prove no harm, so they are
//! counted separately, and fail a run only on request.
//!
//! * claimed ⊆ chosen: only entries that a majority accepted are treated as committed.
//! * "updated on stable storage before responding to RPCs" (Figure 2): for terms, votes and entries.
//! * A durable term is not replaced by an older one, nor a durable vote by another one of its term (Figure 2).
//! * A vote counts only for the candidate that got it (§5.2). Reads and acknowledgements wait for the state machine (§8).
//!
//! Invariant: no correct server violates one. Replies of an older term are left out where the disk may have a newer
//! state.

use raft_async::trace::{
    AppendReplySent, LogCompacted, ReadServed, VoteCounted, VoteReplySent, VoteRequestSent,
};
use raft_async::types::RoleKind;
use sim_runtime::NodeId;

use crate::cluster::Cluster;
use crate::log_tree::Prefix;
use crate::operation_names::operation;
use crate::property::{Premise, Report};
use crate::records::Acknowledged;
use crate::replica::{HardState, Replica};

/// A server is the first to treat the last entry of `log` as committed.
pub(crate) fn first_claim(cluster: &Cluster, at: usize, log: Prefix, report: &mut Report<'_>) {
    if !cluster.chosen.is_chosen(log, cluster.configuration_of(at)) {
        report.premise(Premise::ClaimedNotChosen, || {
            let (node, accepted) = (cluster.server(at).node(), cluster.chosen.acceptors(log));
            let (index, term) = (cluster.tree.index(log), cluster.tree.term(log));
            let now = cluster.server(at).hard.term;
            let hint = match cluster.server(at).role {
                RoleKind::Leader => "",
                _ => "; it is not the leader, so the leader may have committed a different entry",
            };
            format!("{node} commits entry {index} of term {term} in term {now}, but only {accepted} of the servers stored it during term {term}{hint}")
        });
    }
}

/// The durable term and vote of a server changed from `before` to `now`.
pub(crate) fn saves(node: NodeId, before: HardState, now: HardState, report: &mut Report<'_>) {
    if now.falls_short_of(before) {
        report.premise(Premise::HardStateTakenBack, || {
            format!("the disk of {node} held {before}, and then {now}")
        });
    }
}

/// A server sends a message of `term`.
#[inline]
pub(crate) fn sends(server: &Replica, term: u64, report: &mut Report<'_>) {
    if term > server.durable_hard.term {
        report.premise(Premise::TermSentEarly, || {
            let (node, durable) = (server.node(), server.durable_hard.term);
            format!("{node} sends a message of term {term}; its disk holds term {durable}")
        });
    }
}

/// A candidate requests a vote.
pub(crate) fn asks(server: &Replica, asked: &VoteRequestSent, report: &mut Report<'_>) {
    let own = HardState { term: asked.term, vote: u64::from(server.node().0) };
    if !server.has_cast(own) {
        report.premise(Premise::VoteRequestedEarly, || {
            let (node, term) = (server.node(), asked.term);
            format!("{node} requests votes for term {term}, but its own vote was never durable")
        });
    }
}

/// A server answers a vote request.
pub(crate) fn answers_vote(server: &Replica, answer: &VoteReplySent, report: &mut Report<'_>) {
    let vote = HardState { term: answer.term, vote: answer.to };
    if answer.granted != 0 && !server.has_cast(vote) {
        report.premise(Premise::VoteGrantedEarly, || {
            let node = server.node();
            format!("{node} votes for n{} in term {}, but the vote was never durable", answer.to, answer.term)
        });
    }
}

/// A candidate counts a vote.
pub(crate) fn counts_vote(cluster: &Cluster, at: usize, counted: &VoteCounted, report: &mut Report<'_>) {
    let candidate = cluster.server(at).node();
    let vote = HardState { term: counted.term, vote: u64::from(candidate.0) };
    let voter = cluster.place(NodeId(counted.from as u16)).map(|voter| cluster.server(voter));
    if !voter.is_some_and(|voter| voter.has_cast(vote)) {
        report.premise(Premise::VoteCountedNotCast, || {
            format!(
                "{candidate} counts a vote of n{} in term {} that was never durable",
                counted.from, counted.term
            )
        });
    }
}

/// A follower acknowledges its log.
#[inline]
pub(crate) fn answers_append(server: &Replica, answer: &AppendReplySent, report: &mut Report<'_>) {
    let of_now = answer.term == server.hard.term;
    if answer.success != 0 && of_now && !server.log_unknown && answer.match_index > server.durable_index() {
        report.premise(Premise::AppendAcknowledgedEarly, || {
            let (node, durable) = (server.node(), server.durable_index());
            format!(
                "{node} acknowledges {} entries to n{}, but only {durable} are durable",
                answer.match_index, answer.to
            )
        });
    }
}

/// A server removes the front of its log.
pub(crate) fn compacts(cluster: &Cluster, at: usize, compacted: &LogCompacted, report: &mut Report<'_>) {
    let server = cluster.server(at);
    let durable = cluster.tree.index(server.snapshot);
    if compacted.index > durable {
        report.premise(Premise::CompactedEarly, || {
            let (node, index) = (server.node(), compacted.index);
            format!(
                "{node} removes its entries up to {index}, but its durable snapshot covers only {durable}"
            )
        });
    }
}

/// A leader answers a read.
pub(crate) fn serves_read(server: &Replica, read: &ReadServed, report: &mut Report<'_>) {
    if server.applied < read.read_index {
        report.premise(Premise::ReadServedEarly, || {
            let (node, applied) = (server.node(), server.applied);
            format!("{node} answers a read of index {} after applying {applied} entries", read.read_index)
        });
    }
}

/// A client gets the reply to a write; `executed`: whether any server has executed it.
pub(crate) fn acknowledges(client: NodeId, told: &Acknowledged, executed: bool, report: &mut Report<'_>) {
    if told.write != 0 && !executed {
        report.premise(Premise::AcknowledgedEarly, || {
            let Acknowledged { session, sequence, .. } = *told;
            format!("{client} gets a reply to {}, which no server has executed", operation(session, sequence))
        });
    }
}
