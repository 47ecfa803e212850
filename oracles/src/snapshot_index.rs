//! A server never replaces its snapshot by an older one (§7): its log may no longer have the entries between the two.
//!
//! | exception | reason |
//! |---|---|
//! | a restart | a power loss can take back a snapshot whose name was not durable |
//!
//! Not here: the state that a snapshot restores (`monotonicity.rs`), a log that is compacted too early (`premises.rs`).

use raft_async::trace::SnapshotStored;

use crate::decisions::Step;

pub(crate) const GOES_BACK: &str = "snapshot index goes back";

/// The latest snapshot of one incarnation.
#[derive(Debug, Default)]
pub(crate) struct SnapshotIndexFloor {
    index: u64,
    record: u64,
}

impl SnapshotIndexFloor {
    pub fn stores(&mut self, &SnapshotStored { index, .. }: &SnapshotStored, step: &mut Step<'_, '_>) {
        if index >= self.index {
            *self = Self { index, record: step.report.record() };
        } else {
            step.report.because([self.record]);
            step.breaks(
                GOES_BACK,
                format_args!(
                    "stores a snapshot up to entry {index} in place of one up to entry {}",
                    self.index
                ),
            );
        }
    }
}
