//! The transfer of a snapshot to one follower, in chunks (§7).
//!
//! One chunk is in flight at a time. The follower replies with the number of bytes that it has, and the next chunk begins
//! there. So a lost message costs one chunk, and a new leader continues where the old one stopped.
//!
//! Once a chunk has arrived, a leader holds the snapshot until the transfer ends, although it may have taken newer ones.

use crate::disk::snapshot::{Snapshot, SnapshotId};
use crate::types::Index;
use std::rc::Rc;

/// A transfer in progress.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Transfer {
    snapshot: Rc<Snapshot>,
    /// The number of bytes that the follower has.
    received: u32,
    in_flight: bool,
}

impl Transfer {
    pub(super) fn new(snapshot: Rc<Snapshot>) -> Self {
        Self { snapshot, received: 0, in_flight: false }
    }

    /// The last entry that the snapshot covers.
    pub(super) fn last(&self) -> Index {
        self.snapshot.base().last.index
    }

    /// Whether the follower has a part of the snapshot.
    pub(super) fn has_begun(&self) -> bool {
        self.received > 0
    }

    /// Whether a chunk is sent and not answered.
    pub(super) fn is_waiting(&self) -> bool {
        self.in_flight
    }

    /// The next chunk was lost, or its reply was.
    pub(super) fn repeat(&mut self) {
        self.in_flight = false;
    }

    /// The next chunk: snapshot, offset and bytes. The last one is repeated until the snapshot is acknowledged.
    pub(super) fn next_chunk(&mut self, max_bytes: usize) -> (SnapshotId, u32, &[u8]) {
        self.in_flight = true;
        let file = self.snapshot.file();
        let start = (self.received as usize).min(file.len());
        let end = (start + max_bytes).min(file.len());
        (self.snapshot.id(), start as u32, &file[start..end])
    }

    /// The follower has `received` bytes. Returns whether the next chunk may be sent. Replies may be doubled and overtaken.
    pub(super) fn answered(&mut self, id: SnapshotId, received: u32) -> bool {
        let is_news = id == self.snapshot.id() && received != self.received;
        if is_news {
            (self.received, self.in_flight) = (received, false);
        }
        is_news
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entries::Base;

    #[test]
    fn a_follower_says_where_the_next_chunk_begins() {
        let snapshot = Rc::new(Snapshot::new(Base::default(), &[7; 100]));
        let (id, len) = (snapshot.id(), snapshot.file().len());
        let mut transfer = Transfer::new(snapshot.clone());
        assert_eq!(transfer.next_chunk(60), (id, 0, &snapshot.file()[..60]));
        assert!(transfer.is_waiting());
        transfer.repeat();
        assert_eq!(transfer.next_chunk(60), (id, 0, &snapshot.file()[..60]));
        assert!(transfer.answered(id, 60));
        assert!(!transfer.answered(id, 60), "a doubled reply sends nothing twice");
        assert_eq!(transfer.next_chunk(60), (id, 60, &snapshot.file()[60..120]));
        // The follower restarted and has lost what it had.
        assert!(transfer.answered(id, 0));
        assert_eq!(transfer.next_chunk(1_000).2.len(), len);
        assert!(!transfer.answered(SnapshotId { checksum: id.checksum ^ 1, ..id }, 30), "another snapshot");
    }
}
