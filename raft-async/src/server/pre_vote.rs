//! PreVote: whether an election could be won, before a term begins for it (thesis, §9.6).
//!
//! ```text
//!   election timer ──► would you vote for me? ──majority would──► candidate
//!                            └──a leader appears──► follower
//! ```
//!
//! So a server that was cut off does not return with a new term and depose the leader.
//!
//! Not here: the election (`candidate.rs`).

use crate::disk::hard_state::HardState;
use crate::halt::Halt;
use crate::membership::Members;
use crate::mutant::Mutant;
use crate::rules;
use crate::server::node::Node;
use crate::trace::PreVoteGranted;
use crate::wire::{Ballot, Message, VoteReply, VoteRequest};

/// Servers that would vote for this one. Their answers bind nobody, so those of several attempts count together.
#[derive(Default)]
pub(crate) struct PreVotes(Members);

impl PreVotes {
    /// Asks the other voters. Requests that are lost are repeated after the next election timeout.
    pub(crate) fn request(&mut self, node: &Node) {
        self.0 = self.0.or(Members::one(node.me()));
        let (term, last) = (node.term(), node.log.last());
        let request = VoteRequest { ballot: Ballot::PreVote, term, candidate: node.me(), last };
        for to in node.configuration().all_voters().without(self.0).iter() {
            node.network.send(to, &Message::VoteRequest(request));
        }
    }

    /// There is a leader, or a newer term.
    pub(crate) fn forget(&mut self) {
        self.0 = Members::NONE;
    }

    pub(crate) fn count(&mut self, reply: &VoteReply) {
        if reply.pre_vote && reply.granted && !self.0.is_empty() {
            self.0 = self.0.or(Members::one(reply.voter));
        }
    }

    pub(crate) fn are_enough(&self, node: &Node) -> bool {
        !self.0.is_empty() && node.configuration().has_quorum(self.0, node.planted())
    }
}

/// Answers a pre-vote request. Only a newer term of the sender changes this server.
pub(crate) async fn answer(node: &Node, request: &VoteRequest) -> Result<(), Halt> {
    let hides_term = node.planted().has(Mutant::PrevoteHidesTerm);
    if rules::must_adopt(node.term(), request.term) && !hides_term {
        node.save(HardState { term: request.term, voted_for: None }).await?;
    }
    let leads = node.leader.get() == Some(node.me());
    let granted =
        rules::may_grant_pre_vote(&node.voter(), request, leads || node.hears_leader(), node.planted());
    let term = if hides_term { request.term } else { node.term() };
    if granted {
        node.world.emit(PreVoteGranted { to: request.candidate.0.into() });
    }
    let reply = VoteReply { term, voter: node.me(), granted, pre_vote: true };
    node.network.send(request.candidate, &Message::VoteReply(reply));
    Ok(())
}
