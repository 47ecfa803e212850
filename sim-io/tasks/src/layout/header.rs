//! The start of a task. The data of its waker is its address.
//!
//! ```text
//!   state, next, table, owner, .. │ scheduler, id, .. │ future │ trailer
//! ```

use super::{TaskTable, WORD};

/// The index of the word with the flags below, and the number of references above them.
pub const STATE: usize = 0;
/// The index of the link in a queue.
pub const NEXT: usize = 1;
/// The index of the pointer to the task's table.
pub const TABLE: usize = 2;
/// The index of [`SchedulerId::owner`].
pub const OWNER: usize = 3;

/// The task is being polled.
pub const RUNNING: u64 = 0b001;
/// Its future is gone.
pub const COMPLETE: u64 = 0b010;
/// It is in a queue.
pub const NOTIFIED: u64 = 0b100;

/// tokio counts its runtimes, so a larger number is an address.
const MOST_OWNERS: u64 = 1 << 32;

/// Names a runtime or a `LocalSet`. It takes both numbers: each copy of tokio counts from 1, and addresses are reused.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SchedulerId {
    /// tokio's number for it.
    pub owner: u64,
    /// The address of its `Arc`.
    pub address: u64,
}

impl SchedulerId {
    /// Whether the waker with this data is that of the runtime's main future. It points into the `Arc`, behind the counts.
    pub fn has_waker(self, data: u64) -> bool {
        is_waker_of(data, self.address)
    }
}

/// The same for the runtime at `address`.
pub fn is_waker_of(data: u64, address: u64) -> bool {
    [16, 32, 64, 128].contains(&data.wrapping_sub(address))
}

/// The fields of a task that do not change.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Header {
    /// `None` for a job of `spawn_blocking`.
    pub scheduler: Option<SchedulerId>,
    /// Ids grow in the order of spawning.
    pub id: u64,
}

impl Header {
    /// `word` reads the task's word with an index, up to that of the id. `base` is the address at which the program is loaded.
    ///
    /// `None` if the task does not look as the picture shows.
    pub fn read(table: &TaskTable, base: u64, word: impl Fn(usize) -> u64) -> Option<Self> {
        let owner = word(OWNER);
        if word(TABLE) != base.wrapping_add(table.address) || owner >= MOST_OWNERS {
            return None;
        }

        let id = word((table.id_offset / WORD) as usize);
        if owner == 0 {
            return Some(Self { scheduler: None, id });
        }
        if table.id_offset != table.scheduler_offset + WORD {
            return None;
        }
        let address = word((table.scheduler_offset / WORD) as usize);
        Some(Self { scheduler: Some(SchedulerId { owner, address }), id })
    }
}
