//! Log stores of Raft, declared from their documentation. The tests named `real_..` confirm a fault with real files.

mod aingle_raft;
mod ember_cluster;
mod openraft_sledstore;
mod praborrow_lease;
mod raft_engine;
mod raft_io;
mod raft_log;
mod raft_rust;
#[cfg(feature = "yggr")]
mod yggr;

use std::ops::RangeInclusive;

use sim_tokio::stores::raft::{Entry, LogId, LogState};

fn entries(indexes: RangeInclusive<u64>, term: u64, size_bytes: usize) -> Vec<Entry> {
    indexes.map(|index| Entry::new(LogId::new(index, term), vec![b'x'; size_bytes])).collect()
}

/// The index and term of each entry.
fn ids(state: &LogState) -> Vec<(u64, u64)> {
    state.entries.iter().map(|entry| (entry.id.index, entry.id.term)).collect()
}
