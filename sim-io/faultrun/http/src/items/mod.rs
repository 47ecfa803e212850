//! The items of a collection: how they are written, where the views show them, and which rules they must keep.

pub(crate) mod record;
pub(crate) mod mismatch;
pub(crate) mod item;
pub(crate) mod identity;
pub(crate) mod fields;
pub(crate) mod ids;
pub(crate) mod listing;
pub(crate) mod learning;
pub(crate) mod tombstones;
pub(crate) mod repeats;
pub(crate) mod ledger;
pub(crate) mod store;
pub(crate) mod review;
pub(crate) mod effects;
pub(crate) mod evidence;
mod own_user;
pub(crate) mod lookups;
pub(crate) mod fixtures;
pub(crate) mod cycles;
