//! The durable state of a replica, and the rules for voting and committing.
//!
//! Suppose a block of view v is committed. Then a quorum voted for its child in v + 1, and each honest voter has a
//! certificate of v or higher from then on. Every later timeout certificate includes one of them. So the voting rule admits
//! only blocks whose parent has view v or higher, and by induction these extend the committed block.

use serde::{Deserialize, Serialize};

use crate::block::{Block, View};
use crate::certificate::{Justification, follows};
use crate::message::Proposal;
use crate::mutant::{Mutant, Planted};

/// Durable before any message that depends on it leaves.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct SafetyState {
    /// The highest view that is known to be over.
    pub ended: View,
    /// The highest views in which the replica has proposed, voted and timed out.
    pub proposed: View,
    pub voted: View,
    pub timed_out: View,
    /// Justifies the current view.
    pub justification: Justification,
}

impl SafetyState {
    pub fn view(&self) -> View {
        self.ended.saturating_add(1)
    }

    pub fn high_view(&self) -> View {
        self.justification.high.view
    }

    /// The voting rule, for a valid proposal.
    pub fn may_vote(&self, Proposal { block, justification, .. }: &Proposal, planted: Planted) -> bool {
        let is_first = block.view > self.voted || planted.has(Mutant::DoubleVote) && block.view == self.voted;
        let is_in_time = block.view > self.timed_out || planted.has(Mutant::VoteAfterTimeout);
        let follows_certificate = follows(block.view, block.parent_view);
        let follows_timeouts = justification.timeouts.as_ref().is_some_and(|timeouts| {
            follows(block.view, timeouts.view)
                && (block.parent_view >= timeouts.high_view() || planted.has(Mutant::IgnoredLock))
        });

        is_first
            && is_in_time
            && block.view <= self.view()
            && (follows_certificate || follows_timeouts || planted.has(Mutant::NoVotingRule))
    }
}

/// The commit rule: a certified block commits its parent if their views are consecutive.
pub fn commits_parent(certified: &Block, planted: Planted) -> bool {
    follows(certified.view, certified.parent_view) || planted.has(Mutant::CommitOverGap)
}
