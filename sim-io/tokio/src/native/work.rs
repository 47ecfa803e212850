//! Counts the work of the body of a test.
//!
//! Not here: the limit (`work` in crate `sim-runtime`).

use std::sync::atomic::{AtomicBool, Ordering};

use sim_io::runtime::work;

use super::budget;

/// In a debug build, a poll takes about so many microseconds with its scheduling, and an operation of tokio so many.
const POLL_COST: u64 = 10;
const OPERATION_COST: u64 = 1;

/// Only the process of a test sets this.
static IS_COUNTED: AtomicBool = AtomicBool::new(false);

pub(crate) fn count_work() {
    IS_COUNTED.store(true, Ordering::Relaxed);
}

/// A poll has just returned. One that has used up its budget is far longer than most, as in a `select!` on a closed channel.
#[inline]
pub(crate) fn note_end_of_poll() {
    if IS_COUNTED.load(Ordering::Relaxed) {
        work::add(POLL_COST + budget::take_used_up() * OPERATION_COST);
    }
}
