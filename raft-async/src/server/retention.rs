//! Decides which entries stay in the log although a snapshot covers them.
//!
//! ```text
//!   compacted │ needed by a reader │ half a snapshot interval │ after the snapshot
//! ```
//!
//! The fixed part lets a follower that is slightly behind continue without a snapshot. No fixed number is enough for a
//! follower that receives one: if the leader compacts past that snapshot during the transfer, the follower needs another,
//! and under steady load it never catches up. So entries also stay for two kinds of readers: such followers, and the
//! server's own log writer.
//!
//! Invariant: a reader that stops cannot make the log grow without bound.
//! Not here: when snapshots are taken (`snapshots.rs`).

use crate::config::Config;
use crate::types::Index;
use crate::wire::{MAX_CHUNK_BYTES, MAX_ENTRIES_PER_FRAME};
use std::ops::RangeInclusive;

/// Entries that are kept for a reader however small the snapshot is, to allow for slow syncs and lost messages.
const MIN_BACKLOG: u64 = 4_096;

/// The indices up to which the log may be compacted after a snapshot up to `covered`.
///
/// The log is compacted to the end of the range, or to the earliest reader within it. Readers before it are given up.
pub(super) fn compactable(config: &Config, covered: Index, snapshot_bytes: usize) -> RangeInclusive<Index> {
    let end = covered.0.saturating_sub(config.snapshot_interval.unwrap_or(0) / 2);
    // A chunk takes one round trip. If more than a window of entries arrives in each, no follower can keep up anyway.
    let chunks = snapshot_bytes.div_ceil(config.snapshot_chunk_bytes.min(MAX_CHUNK_BYTES));
    let window = config.max_entries_per_append.min(MAX_ENTRIES_PER_FRAME) * config.max_inflight_appends;
    let backlog = MIN_BACKLOG + chunks as u64 * window as u64;
    Index(end.saturating_sub(backlog))..=Index(end)
}
