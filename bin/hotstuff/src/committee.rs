//! The replicas as one node knows them: quorums, leaders, and the signing and verification of messages.
//!
//! Not here: checks that depend on a replica's state (`safety.rs`).

use std::rc::Rc;

use serde::Serialize;
use sim_io::NodeId;
use sim_io::byzantine::{Leaders, Signature, Signer, tolerated};

use crate::block::{BLOCK_REQUESTS, Block, BlockId, Command, Request, View, encode};
use crate::certificate::{Certificate, Justification, Timeout, TimeoutCertificate, Vote};
use crate::message::{Proposal, Reply};
use crate::mutant::{Mutant, Planted};

/// What is signed. The variant keeps a signature from being used for another purpose.
#[derive(Serialize)]
enum Statement {
    Request(Command),
    Proposal(BlockId),
    Vote(View, BlockId),
    Timeout { view: View, high_view: View },
    Reply(Command, Option<u64>),
}

#[derive(Clone)]
pub struct Committee {
    /// Nodes 1 to n.
    pub replicas: Vec<NodeId>,
    pub leaders: Leaders,
    pub signer: Rc<dyn Signer>,
    pub planted: Planted,
}

impl Committee {
    pub fn me(&self) -> NodeId {
        self.signer.identity()
    }

    pub fn leader(&self, view: View) -> NodeId {
        self.leaders.of(view, self.replicas.len() as u16)
    }

    /// f: among more replicas, one is honest.
    pub fn faulty(&self) -> usize {
        tolerated(self.replicas.len() as u16).into()
    }

    /// n - f: two quorums share an honest replica.
    pub fn quorum(&self) -> usize {
        if self.planted.has(Mutant::SmallQuorum) {
            return self.faulty() + 1;
        }
        self.replicas.len() - self.faulty()
    }

    fn vote_statement(&self, view: View, block: BlockId) -> Statement {
        Statement::Vote(if self.planted.has(Mutant::UnsignedView) { 0 } else { view }, block)
    }
}

/// Signing.
impl Committee {
    fn sign(&self, statement: Statement) -> Signature {
        self.signer.sign(&encode(&statement))
    }

    pub fn request(&self, command: Command) -> Request {
        Request { command, signature: self.sign(Statement::Request(command)) }
    }

    pub fn proposal(&self, block: Block, justification: Justification) -> Proposal {
        Proposal { signature: self.sign(Statement::Proposal(block.id())), block, justification }
    }

    pub fn vote(&self, view: View, block: BlockId) -> Vote {
        Vote { view, block, signer: self.me(), signature: self.sign(self.vote_statement(view, block)) }
    }

    pub fn timeout(&self, view: View, high_view: View) -> Timeout {
        let signature = self.sign(Statement::Timeout { view, high_view });
        Timeout { view, high_view, signer: self.me(), signature }
    }

    pub fn reply(&self, command: Command, result: Option<u64>) -> Reply {
        Reply { command, result, signer: self.me(), signature: self.sign(Statement::Reply(command, result)) }
    }
}

/// Verification.
impl Committee {
    fn is_signed(&self, replica: NodeId, statement: &[u8], signature: &Signature) -> bool {
        self.replicas.contains(&replica) && self.signer.verify(replica, statement, signature)
    }

    fn is_quorum(&self, signers: impl Iterator<Item = NodeId> + Clone) -> bool {
        let distinct =
            self.replicas.iter().filter(|replica| signers.clone().any(|signer| signer == **replica));
        distinct.count() >= self.quorum()
            || self.planted.has(Mutant::DuplicateSigner) && signers.count() >= self.quorum()
    }

    pub fn is_valid_request(&self, Request { command, signature }: &Request) -> bool {
        self.signer.verify(command.client, &encode(&Statement::Request(*command)), signature)
            || self.planted.has(Mutant::UncheckedRequest)
    }

    /// `id` is that of the proposal's block.
    pub fn is_valid_proposal(
        &self,
        Proposal { block, justification, signature }: &Proposal,
        id: BlockId,
    ) -> bool {
        (block.author == self.leader(block.view) || self.planted.has(Mutant::AnyProposer))
            && (block.parent == justification.high.block || self.planted.has(Mutant::UncertifiedParent))
            && block.parent_view == justification.high.view
            && block.parent_view < block.view
            && block.requests.len() <= BLOCK_REQUESTS
            && self.is_signed(block.author, &encode(&Statement::Proposal(id)), signature)
            && block.requests.iter().all(|request| self.is_valid_request(request))
            && self.is_valid_justification(justification)
    }

    pub fn is_valid_vote(&self, vote: &Vote) -> bool {
        self.is_signed(vote.signer, &encode(&self.vote_statement(vote.view, vote.block)), &vote.signature)
    }

    pub fn is_valid_timeout(&self, timeout: &Timeout) -> bool {
        let statement = Statement::Timeout { view: timeout.view, high_view: timeout.high_view };
        self.is_signed(timeout.signer, &encode(&statement), &timeout.signature)
    }

    pub fn is_valid_reply(&self, reply: &Reply) -> bool {
        self.is_signed(
            reply.signer,
            &encode(&Statement::Reply(reply.command, reply.result)),
            &reply.signature,
        )
    }

    pub fn is_valid_justification(&self, Justification { high, timeouts }: &Justification) -> bool {
        self.is_valid_certificate(high) && timeouts.iter().all(|timeouts| self.are_valid_timeouts(timeouts))
    }

    fn is_valid_certificate(&self, Certificate { view, block, votes }: &Certificate) -> bool {
        if *block == BlockId::GENESIS {
            return votes.is_empty() && (*view == 0 || self.planted.has(Mutant::GenesisAnywhere));
        }
        let statement = encode(&self.vote_statement(*view, *block));
        votes.len() <= self.replicas.len()
            && self.is_quorum(votes.iter().map(|(signer, _)| *signer))
            && (votes.iter().all(|(signer, signature)| self.is_signed(*signer, &statement, signature))
                || self.planted.has(Mutant::UncheckedCertificate))
    }

    fn are_valid_timeouts(&self, TimeoutCertificate { view, timeouts }: &TimeoutCertificate) -> bool {
        timeouts.len() <= self.replicas.len()
            && self.is_quorum(timeouts.iter().map(|timeout| timeout.signer))
            && (timeouts.iter().all(|timeout| timeout.view == *view && self.is_valid_timeout(timeout))
                || self.planted.has(Mutant::UncheckedTimeouts))
    }
}
