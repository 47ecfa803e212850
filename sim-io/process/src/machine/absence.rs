//! The time in which a held thread does not run, while a run is explained.
//!
//! Not here: all that is done with it (`run::witness`).

use std::ops::Range;

use crate::watchpoint::Watchpoint;

pub(crate) struct Absence {
    /// The memory that the thread is about to use, with the words for an access by another thread.
    pub(crate) watched: Vec<(Watchpoint, String)>,
    pub(crate) accesses: u32,
    /// The functions near its own that no other thread has entered yet.
    pub(crate) functions: Vec<u64>,
    /// See `Location::interpreter`. Such a thread can lose that lock just after its hold, and is absent until it has it again.
    pub(crate) interpreter: Option<Range<u64>>,
    /// The frames at which it has lost the lock.
    pub(crate) displaced_at: Option<Vec<String>>,
    /// When it last went on, and the number of steps until then.
    pub(crate) resumed: (u64, usize),
}
