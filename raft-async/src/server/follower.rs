//! The follower: replies to leaders and candidates, and starts an election when the election timer expires (§5.2, §5.3).
//!
//! ```text
//!   AppendEntries ──► adopt term ──► has previous entry? ──► remove conflicting entries, append new ones
//!                                          │ no                       │
//!                                          ▼                          ▼ synced
//!                                       refusal with a hint      acknowledgement
//! ```
//!
//! Appending does not wait for the disk. Entries that arrive during a sync share the next one, and the log writer sends
//! the acknowledgement after it ([`acknowledge_synced`]).
//!
//! Invariant: acknowledged entries are equal to those of the leader of *this* term, and durable.

use crate::disk::hard_state::HardState;
use crate::halt::Halt;
use crate::mutant::Mutant;
use crate::network::Inbox;
use crate::rules;
use crate::server::election_timer::ElectionTimer;
use crate::server::node::{Node, Role};
use crate::server::pre_vote::PreVotes;
use crate::server::voter::answer_vote;
use crate::server::{install, planted};
use crate::trace::AppendReplySent;
use crate::trace::inputs::TimerReset;
use crate::types::{Index, RoleKind, ServerId, Term};
use crate::wire::{AppendOutcome, AppendReply, AppendRequest, ConflictHint, Message};
use sim_runtime::select;
use std::rc::Rc;

/// State of a follower that belongs to the leader of the current term.
#[derive(Copy, Clone, Debug)]
pub(crate) struct LeaderState {
    term: Term,
    leader: ServerId,
    /// The logs are equal up to this index, durable or not.
    verified: Index,
    /// The index of the last acknowledgement.
    acknowledged: Index,
    /// The leader's latest read round.
    round: u64,
}

/// Whether a message resets the election timer.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Heard {
    /// A message of the leader of this term, or of a candidate that got the vote.
    Authority,
    /// The leader asks this server to lead (thesis, §3.10).
    Chosen,
    /// Any other message, for example of an old leader.
    Other,
}

/// Follows until the election timer expires. `is_candidate`: it has expired before, and an election has failed.
pub(crate) async fn follow(node: &Rc<Node>, inbox: &mut Inbox, is_candidate: bool) -> Result<Role, Halt> {
    node.announce(RoleKind::Follower);
    let mut timer = ElectionTimer::new(&node.world, &node.config);
    let mut pre_votes = PreVotes::default();
    if is_candidate {
        pre_votes.request(node);
    }
    if node.planted().has(Mutant::TimerOutlivesRole) {
        planted::start_stray_timer(node);
    }
    let outcome = loop {
        if pre_votes.are_enough(node) {
            break Ok(Role::Candidate);
        }
        // The inbox first: after a pause, waiting heartbeats reset the timer before it is checked.
        let heard = select! {
            () = inbox.arrival() => answer(node, inbox, &mut pre_votes).await,
            () = timer.expired() => {
                if node.may_campaign() && !node.config.pre_vote {
                    break Ok(Role::Candidate);
                }
                timer.reset();
                // A removed server would otherwise send clients to a former leader for ever.
                node.leader.set(None);
                if node.may_campaign() {
                    pre_votes.request(node);
                }
                continue;
            },
        };
        match heard {
            Ok(Heard::Authority) => {
                node.world.emit(TimerReset {});
                timer.reset();
                pre_votes.forget();
            }
            Ok(Heard::Chosen) => break Ok(Role::Successor),
            Ok(Heard::Other) => {}
            Err(halt) => break Err(halt),
        }
    };
    node.leader_state.set(None);
    outcome
}

async fn answer(node: &Rc<Node>, inbox: &Inbox, pre_votes: &mut PreVotes) -> Result<Heard, Halt> {
    let Some(message) = node.open(inbox) else { return Ok(Heard::Other) };
    if let Message::VoteRequest(request) = message {
        // Its term goes to the disk with the vote.
        let granted = answer_vote(node, request).await?;
        return Ok(if granted { Heard::Authority } else { Heard::Other });
    }
    // "If RPC request or response contains term T > currentTerm: set currentTerm = T" (Figure 2), durably.
    if let Some(term) = message.term().filter(|&term| rules::must_adopt(node.term(), term)) {
        node.save(HardState { term, voted_for: None }).await?;
        pre_votes.forget();
    }
    match &message {
        Message::Append(append) => return Ok(receive_append(node, append)),
        Message::Snapshot(chunk) if chunk.term < node.term() => install::refuse_old_leader(node, chunk),
        Message::Snapshot(chunk) => {
            node.leader_state.set(Some(state_of(node, chunk.term, chunk.leader)));
            install::receive_chunk(node, chunk).await?;
            return Ok(Heard::Authority);
        }
        Message::VoteReply(reply) => pre_votes.count(reply),
        Message::TimeoutNow(request) if request.term == node.term() => return Ok(Heard::Chosen),
        Message::ClientRequest(request) => node.redirect(request, inbox.sender()),
        Message::SessionRequest(request) => node.redirect_new_client(*request, inbox.sender()),
        Message::OperatorRequest(request) => node.redirect_operator(request, inbox.sender()),
        Message::VoteRequest(_)
        | Message::AppendReply(_)
        | Message::SnapshotReply(_)
        | Message::TimeoutNow(_)
        | Message::ClientReply(_)
        | Message::SessionReply(_)
        | Message::OperatorReply(_) => {}
    }
    Ok(Heard::Other)
}

/// The state that belongs to the leader of the current term, from which a message has arrived.
fn state_of(node: &Node, term: Term, leader: ServerId) -> LeaderState {
    node.leader.set(Some(leader));
    if node.config.pre_vote || node.config.protect_leader {
        node.note_leader_heard();
    }
    let new = LeaderState { term, leader, verified: Index::ZERO, acknowledged: Index::ZERO, round: 0 };
    node.leader_state.get().filter(|known| known.term == term).unwrap_or(new)
}

/// AppendEntries, receiver implementation (Figure 2). A newer term has been adopted.
fn receive_append(node: &Node, append: &AppendRequest<'_>) -> Heard {
    if append.term < node.term() {
        refuse_old_leader(node, append);
        return Heard::Other;
    }
    let mut leader_state = state_of(node, append.term, append.leader);
    leader_state.round = leader_state.round.max(append.round);

    if !rules::holds_previous(&node.log.entries(), append.prev, node.planted())
        || node.planted().has(Mutant::PurgedPrevIsConflict) && planted::delete_purged(node, append.prev.index)
    {
        let hint = rules::conflict_hint(&node.log.entries(), append.prev);
        reply(node, &leader_state, AppendOutcome::Conflict { refused: append.prev.index, hint });
        node.leader_state.set(Some(leader_state));
        return Heard::Authority;
    }
    node.log.reconcile(append.prev.index, append.entries, node.term());

    // This message limits the commit index; all messages of this term together limit the acknowledgement.
    let verified = append.prev.index.plus(append.entries.len() as u64);
    leader_state.verified = leader_state.verified.max(verified);
    let end_of_log = node.log.last().index;
    node.advance_commit(rules::follower_commit(
        node.commit(),
        append.commit,
        verified,
        end_of_log,
        node.planted(),
    ));

    // A heartbeat is answered at once, new entries when they are durable (they may be already).
    let heartbeat = append.entries.is_empty();
    let acknowledgeable =
        rules::acknowledgeable(leader_state.verified, node.log.durable(), heartbeat, node.planted());
    if heartbeat || acknowledgeable >= verified {
        acknowledge(node, &mut leader_state, acknowledgeable);
    }
    node.leader_state.set(Some(leader_state));
    Heard::Authority
}

/// More of the log is durable: acknowledges it to the leader that sent it, if it still leads. While a new term is being
/// saved, that is not known, and this is called again afterwards. Returns whether the server follows a leader.
pub(crate) fn acknowledge_synced(node: &Node) -> bool {
    let Some(mut leader_state) = node.leader_state.get() else { return false };
    let still_current = leader_state.term == node.term() && !node.hard_state.is_being_saved();
    let heartbeat = false;
    let acknowledgeable =
        rules::acknowledgeable(leader_state.verified, node.log.durable(), heartbeat, node.planted());
    if (still_current || node.planted().has(Mutant::ReplyRelabelled))
        && acknowledgeable > leader_state.acknowledged
    {
        acknowledge(node, &mut leader_state, acknowledgeable);
        node.leader_state.set(Some(leader_state));
    }
    true
}

/// The leader has committed the entries up to `index`, and so has this server: acknowledges those that are durable.
pub(crate) fn acknowledge_committed(node: &Node, index: Index) {
    let Some(mut leader_state) = node.leader_state.get() else { return };
    leader_state.verified = leader_state.verified.max(index);
    let durable = leader_state.verified.min(node.log.durable());
    acknowledge(node, &mut leader_state, durable);
    node.leader_state.set(Some(leader_state));
}

fn acknowledge(node: &Node, leader_state: &mut LeaderState, acknowledgeable: Index) {
    leader_state.acknowledged = leader_state.acknowledged.max(acknowledgeable);
    reply(node, leader_state, AppendOutcome::Matched(acknowledgeable));
}

/// Replies with the term in which the log was verified. With a newer term, its leader would take this for a reply to
/// its own request.
fn reply(node: &Node, leader_state: &LeaderState, outcome: AppendOutcome) {
    let mut term = leader_state.term;
    if node.planted().has(Mutant::ReplyRelabelled) {
        term = node.term();
    }
    send_reply(node, leader_state.leader, term, leader_state.round, outcome);
}

/// "Reply false if term < currentTerm" (Figure 2). The old leader learns the newer term from the reply.
pub(crate) fn refuse_old_leader(node: &Node, append: &AppendRequest<'_>) {
    let hint = ConflictHint { term: Term(0), first: append.prev.index };
    let outcome = AppendOutcome::Conflict { refused: append.prev.index, hint };
    send_reply(node, append.leader, node.term(), 0, outcome);
}

fn send_reply(node: &Node, to: ServerId, term: Term, round: u64, outcome: AppendOutcome) {
    let (success, match_index) = match outcome {
        AppendOutcome::Matched(index) => (1, index.0),
        AppendOutcome::Conflict { .. } => (0, 0),
    };
    node.world.emit(AppendReplySent { term: term.0, to: to.0.into(), success, match_index });
    let reply = AppendReply { term, follower: node.me(), round, outcome };
    node.network.send(to, &Message::AppendReply(reply));
}
