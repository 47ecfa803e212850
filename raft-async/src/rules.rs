//! The safety decisions of the protocol, as pure functions with the sentences of the paper.
//!
//! | decision | functions |
//! |---|---|
//! | elections | [`may_campaign`], [`may_grant_pre_vote`], [`may_grant_vote`], [`counts_as_vote`], [`majority`] |
//! | replication | [`holds_previous`], [`reconcile`], [`conflict_hint`], [`next_after_conflict`] |
//! | acknowledgement | [`acknowledgeable`], [`own_match_index`] |
//! | commitment | [`leader_commit`], [`follower_commit`] |
//! | reads | [`may_take_read_index`], [`lease_length`] |
//! | members | [`next_configuration`], [`Configuration::has_quorum`](crate::membership::Configuration::has_quorum) |
//!
//! The roles only order effects: save, then reply; write, sync, then acknowledge. Most planted defects are here, too.
//! The correct rule always comes first. Code after `|| planted.has(..)` or inside `if planted.has(..)` is wrong on
//! purpose.
//!
//! Not here: anything that waits, sends, or writes.

mod elections;
mod members;
mod reads;
mod replication;
#[cfg(all(test, feature = "mutants"))]
mod equivalent;

pub(crate) use elections::{
    Voter, counts_as_vote, majority, may_campaign, may_grant_pre_vote, may_grant_vote, must_adopt,
};
pub(crate) use members::next_configuration;
pub(crate) use reads::{lease_length, may_take_read_index};
pub(crate) use replication::{
    Reconciliation, acknowledgeable, answers_this_term, conflict_hint, follower_commit, holds_previous,
    leader_commit, next_after_conflict, own_match_index, reconcile,
};
