//! The candidate: starts a term and asks for votes, until it has a majority, a leader appears, or the election timeout
//! ends (§5.2).

use crate::disk::hard_state::HardState;
use crate::halt::Halt;
use crate::membership::{Configuration, Members};
use crate::mutant::Mutant;
use crate::network::Inbox;
use crate::server::election_timer::ElectionTimer;
use crate::server::follower::refuse_old_leader;
use crate::server::node::{Node, Role};
use crate::server::voter::answer_vote;
use crate::server::{install, planted};
use crate::trace::{VoteCounted, VoteRequestSent};
use crate::types::{RoleKind, Term};
use crate::wire::{Ballot, Message, VoteReply, VoteRequest};
use crate::{moments, rules};
use sim_runtime::{probe, select, time};
use std::rc::Rc;
use std::time::Duration;

/// An election of one term.
struct Campaign<'a> {
    node: &'a Rc<Node>,
    ballot: Ballot,
    term: Term,
    /// Servers that voted for this server, itself included.
    votes: Members,
    /// Voters that have not replied yet.
    unanswered: Members,
}

/// "To begin an election, a follower increments its current term and transitions to candidate state. It then
/// votes for itself and issues RequestVote RPCs in parallel to each of the other servers" (§5.2).
pub(crate) async fn campaign(node: &Rc<Node>, inbox: &mut Inbox, ballot: Ballot) -> Result<Role, Halt> {
    let _election = probe::window(moments::ELECTION_IN_PROGRESS, None);
    let me = Members::one(node.me());
    let unanswered = node.configuration().all_voters().without(me);
    let mut campaign = Campaign { node, ballot, term: node.term().next(), votes: me, unanswered };
    let candidacy = HardState { term: campaign.term, voted_for: Some(node.me()) };
    if node.planted().has(Mutant::CampaignBeforePersist) {
        planted::save_later(node, candidacy);
    } else {
        node.save(candidacy).await?;
    }
    node.announce(RoleKind::Candidate);
    campaign.request_votes();

    let timer = ElectionTimer::new(&node.world, &node.config);
    campaign.run(inbox, timer).await
}

impl Campaign<'_> {
    async fn run(&mut self, inbox: &mut Inbox, mut timer: ElectionTimer) -> Result<Role, Halt> {
        let node = self.node;
        let pause = Duration::from_millis(node.config.vote_retransmit_ms);
        let mut retry = time::sleep(pause);
        while !self.configuration().has_quorum(self.votes, node.planted()) {
            select! {
                () = inbox.arrival() => {
                    let Some(message) = node.open(inbox) else { continue };
                    if message.term().is_some_and(|term| rules::must_adopt(self.term, term)) {
                        inbox.put_back();
                        return Ok(Role::Follower);
                    }
                    match message {
                        Message::VoteReply(reply) => self.count(&reply),
                        // "If the leader's term is at least as large as the candidate's current term, then
                        // the candidate recognizes the leader as legitimate and returns to follower state."
                        Message::Append(append) if append.term == self.term => {
                            inbox.put_back();
                            return Ok(Role::Follower);
                        }
                        Message::Snapshot(chunk) if chunk.term == self.term => {
                            inbox.put_back();
                            return Ok(Role::Follower);
                        }
                        Message::Append(append) => refuse_old_leader(node, &append),
                        Message::Snapshot(chunk) => install::refuse_old_leader(node, &chunk),
                        Message::VoteRequest(request) => {
                            answer_vote(node, request).await?;
                        }
                        Message::ClientRequest(request) => node.redirect(&request, inbox.sender()),
                        Message::SessionRequest(request) => node.redirect_new_client(request, inbox.sender()),
                        Message::OperatorRequest(request) => node.redirect_operator(&request, inbox.sender()),
                        Message::AppendReply(_)
                        | Message::SnapshotReply(_)
                        | Message::TimeoutNow(_)
                        | Message::ClientReply(_)
                        | Message::SessionReply(_)
                        | Message::OperatorReply(_) => {}
                    }
                },
                () = timer.expired() => return Ok(node.next_candidacy()),
                () = &mut retry => {
                    self.request_votes();
                    retry = time::sleep(pause);
                },
            }
        }
        Ok(Role::Leader)
    }

    /// Whose votes count.
    fn configuration(&self) -> Configuration {
        let node = self.node;
        if node.planted().has(Mutant::VoteTallyWrongConfig) {
            return node.log.entries().configuration_at(node.commit()).1;
        }
        node.configuration()
    }

    fn request_votes(&self) {
        let node = self.node;
        let last = node.log.last();
        for to in self.unanswered.iter() {
            node.world.emit(VoteRequestSent {
                term: self.term.0,
                to: to.0.into(),
                last_index: last.index.0,
                last_term: last.term.0,
            });
            let request = VoteRequest { ballot: self.ballot, term: self.term, candidate: node.me(), last };
            node.network.send(to, &Message::VoteRequest(request));
        }
    }

    fn count(&mut self, reply: &VoteReply) {
        let voter = Members::one(reply.voter);
        if reply.term == self.term {
            self.unanswered = self.unanswered.without(voter);
        }
        if !self.votes.contains(reply.voter) && rules::counts_as_vote(self.term, reply, self.node.planted()) {
            self.votes = self.votes.or(voter);
            self.node.world.emit(VoteCounted { term: self.term.0, from: reply.voter.0.into() });
        }
    }
}
