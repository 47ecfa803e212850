//! The false messages of a traitor. It signs with its own key, and copies other signatures from messages that it has seen.

use sim_io::byzantine::{Forger, Lie, Transcript};

use crate::block::{Block, BlockId, Command, View, encode};
use crate::certificate::{Certificate, Justification, Timeout, TimeoutCertificate};
use crate::committee::Committee;
use crate::message::{Message, Proposal};

pub struct Liar(pub Committee);

/// A change of one part of a proposal. Those of parent and certificates try to replace recent blocks.
#[derive(Copy, Clone)]
enum Change {
    View,
    Requests,
    Parent,
    CertificateView,
    EmptyCertificate,
    RepeatedSigner,
    FalseSigners,
    FalseTimeouts,
}

impl Change {
    const ALL: [Self; 8] = [
        Self::View,
        Self::Requests,
        Self::Parent,
        Self::CertificateView,
        Self::EmptyCertificate,
        Self::RepeatedSigner,
        Self::FalseSigners,
        Self::FalseTimeouts,
    ];
}

impl Forger for Liar {
    fn forge(&self, lie: Lie, message: &[u8], seen: &Transcript) -> Vec<Vec<u8>> {
        let Some(message) = Message::decode(message) else { return Vec::new() };
        let forged = match lie {
            Lie::Conflicting => self.conflicting(message),
            Lie::OldCertificate { back } => self.with_old_certificate(message, back, seen),
            Lie::Changed { choice } => self.changed(message, choice.into(), seen),
            Lie::FarView { ahead } => self.with_view(message, |view| view.saturating_add(ahead)),
            Lie::Endorsement => return self.endorsements(message).iter().map(encode).collect(),
            _ => None,
        };
        forged.iter().map(encode).collect()
    }
}

impl Liar {
    fn proposal(&self, block: Block, justification: Justification) -> Message {
        Message::Proposal(self.0.proposal(block, justification))
    }

    /// Proposes the block as a child of the justification's certificate.
    fn rebased(&self, block: Block, justification: Justification) -> Message {
        let Certificate { block: parent, view: parent_view, .. } = justification.high;
        self.proposal(Block { parent, parent_view, ..block }, justification)
    }

    fn timeout(&self, view: View, justification: Justification) -> Message {
        Message::Timeout(self.0.timeout(view, justification.high.view), justification)
    }

    fn conflicting(&self, message: Message) -> Option<Message> {
        Some(match message {
            Message::Proposal(Proposal { block, justification, .. }) => self
                .proposal(Block { time_us: block.time_us + 1, requests: Vec::new(), ..block }, justification),
            Message::Timeout(timeout, _) => self.timeout(timeout.view, Justification::default()),
            Message::Reply(reply) => {
                Message::Reply(self.0.reply(reply.command, Some(reply.result.map_or(0, |value| value + 1))))
            }
            _ => return None,
        })
    }

    fn with_old_certificate(&self, message: Message, back: usize, seen: &Transcript) -> Option<Message> {
        let old = |new: Justification| Justification { high: older(&new.high, back, seen), ..new };
        match message {
            Message::Proposal(proposal) => Some(self.rebased(proposal.block, old(proposal.justification))),
            Message::Timeout(timeout, justification) => Some(self.timeout(timeout.view, old(justification))),
            _ => None,
        }
    }

    fn with_view(&self, message: Message, change: impl Fn(View) -> View) -> Option<Message> {
        Some(match message {
            Message::Proposal(Proposal { block, justification, .. }) => {
                self.proposal(Block { view: change(block.view), ..block }, justification)
            }
            Message::Vote(vote) => Message::Vote(self.0.vote(change(vote.view), vote.block)),
            Message::Timeout(timeout, justification) => self.timeout(change(timeout.view), justification),
            _ => return None,
        })
    }

    fn changed(&self, message: Message, choice: usize, seen: &Transcript) -> Option<Message> {
        let (change, variant) = (Change::ALL[choice % Change::ALL.len()], choice / Change::ALL.len());
        match (message, change) {
            (message, Change::View) => {
                self.with_view(message, |view| view.saturating_add_signed([1, -1][variant % 2]))
            }
            (Message::Proposal(proposal), _) => self.changed_proposal(proposal, change, variant, seen),
            (Message::Vote(vote), Change::Parent) => {
                Some(Message::Vote(self.0.vote(vote.view, BlockId(!vote.block.0))))
            }
            (Message::Timeout(Timeout { view, .. }, justification), Change::CertificateView) => {
                Some(Message::Timeout(self.0.timeout(view, view), justification))
            }
            (Message::Blocks(mut blocks), _) => {
                blocks.last_mut()?.time_us += 1;
                Some(Message::Blocks(blocks))
            }
            (reply @ Message::Reply(_), Change::Requests) => self.conflicting(reply),
            _ => None,
        }
    }

    fn changed_proposal(
        &self,
        proposal: Proposal,
        change: Change,
        variant: usize,
        seen: &Transcript,
    ) -> Option<Message> {
        let Proposal { mut block, justification, .. } = proposal;
        let (old, view) = (older(&justification.high, 1 + variant % 4, seen), block.view.checked_sub(1)?);
        let (quorum, own) = (self.0.replicas.iter().take(self.0.quorum()), self.0.vote(view, old.block));
        let votes = match change {
            Change::View => return None,
            Change::Requests => {
                let request = block.requests.first()?.clone();
                let invented = self.0.request(Command { write: Some(0), ..request.command });
                block.requests.insert(0, if variant.is_multiple_of(2) { invented } else { request });
                return Some(self.proposal(block, justification));
            }
            Change::Parent => {
                return Some(self.proposal(Block { parent: old.block, ..block }, justification));
            }
            Change::FalseTimeouts => {
                let timeouts = quorum.map(|signer| Timeout { signer: *signer, ..self.0.timeout(view, 0) });
                let timeouts = Some(TimeoutCertificate { view, timeouts: timeouts.collect() });
                return Some(self.rebased(block, Justification { high: old, timeouts }));
            }
            Change::CertificateView => old.votes,
            Change::EmptyCertificate => Vec::new(),
            Change::RepeatedSigner => quorum.map(|_| (own.signer, own.signature.clone())).collect(),
            Change::FalseSigners => quorum.map(|signer| (*signer, own.signature.clone())).collect(),
        };
        let high =
            Certificate { view, block: if votes.is_empty() { BlockId::GENESIS } else { old.block }, votes };
        Some(self.rebased(block, Justification { high, timeouts: None }))
    }

    /// Votes for every block, signs the leader's block as its own, and joins every timeout.
    fn endorsements(&self, message: Message) -> Vec<Message> {
        match message {
            Message::Proposal(Proposal { block, justification, .. }) => vec![
                Message::Vote(self.0.vote(block.view, block.id())),
                self.proposal(Block { author: self.0.me(), ..block }, justification),
            ],
            Message::Vote(vote) => vec![Message::Vote(self.0.vote(vote.view, vote.block))],
            Message::Timeout(timeout, _) => vec![self.timeout(timeout.view, Justification::default())],
            _ => Vec::new(),
        }
    }
}

/// The certificate `back` steps before `newest` among those that were seen, or else that of the genesis block.
fn older(newest: &Certificate, back: usize, seen: &Transcript) -> Certificate {
    let mut below = newest.view;
    let mut descending = seen.iter().filter_map(|bytes| {
        let (Message::Proposal(Proposal { justification, .. }) | Message::Timeout(_, justification)) =
            Message::decode(bytes)?
        else {
            return None;
        };
        (justification.high.view < below).then(|| {
            below = justification.high.view;
            justification.high
        })
    });
    descending.nth(back - 1).unwrap_or_default()
}
