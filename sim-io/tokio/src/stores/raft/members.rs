//! The data of an entry as the members of a cluster.
//!
//! openraft has no way to make the commands of its user. But an entry with a membership can have any size, and its ids can stand for data.

use std::collections::BTreeSet;

use sim_calls::parts::SIZES_BYTES;

use super::driver::data_of;
use super::{Entry, LogId};
use crate::stores::digest;

/// About what a member takes in JSON.
const MEMBER_BYTES: usize = 40;

/// The server that has made all entries.
pub(super) const LEADER: u64 = 1;

/// They all have 19 digits, so that data of one size gives entries of one size.
pub(super) fn members_of(data: &[u8]) -> BTreeSet<u64> {
    data.chunks(MEMBER_BYTES).map(|chunk| digest(chunk) >> 2 | 1 << 62).collect()
}

/// The entry `id`, whose data is empty unless it `has_members` of any data that it can have been given.
pub(super) fn entry_of(id: LogId, has_members: impl Fn(BTreeSet<u64>) -> bool) -> Entry {
    let data =
        SIZES_BYTES.into_iter().map(|size| data_of(id, size)).find(|data| has_members(members_of(data)));
    Entry::new(id, data.unwrap_or_default())
}

/// The number `n` up to a small limit for which `is(n)` holds. openraft converts numbers into its ids and terms, but not back.
pub(super) fn number_where(is: impl Fn(u64) -> bool) -> u64 {
    const MOST: u64 = 1_000;
    (0..MOST).find(|number| is(*number)).unwrap_or(u64::MAX)
}
