//! Counts the work of the body of a test.
//!
//! Not here: the limit (`work` in crate `sim-runtime`).

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use sim_io::runtime::{freedom, work};

use super::budget;

/// In a debug build, a poll takes about so many microseconds with its scheduling, and an operation of tokio so many.
const POLL_COST: u64 = 10;
const OPERATION_COST: u64 = 1;

/// Only the process of a test sets this.
static IS_COUNTED: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// Whether the work is nearly used up, so that the report needs the stacks of some waits.
    static IS_ENDING: Cell<bool> = const { Cell::new(false) };
}

pub(crate) fn count_work() {
    IS_COUNTED.store(true, Ordering::Relaxed);
}

/// A poll has just returned. One that has used up its budget is far longer than most, as in a `select!` on a closed channel.
#[inline]
pub(super) fn note_end_of_poll() {
    if IS_COUNTED.load(Ordering::Relaxed) {
        IS_ENDING.set(work::add(POLL_COST + budget::take_used_up() * OPERATION_COST));
    }
}

/// The waker of the running task is being cloned.
#[inline]
pub(super) fn note_clone() {
    if IS_ENDING.get() {
        work::note_last_wait();
    }
}

/// Polls the body, whose waker reports no clones by itself.
pub(crate) fn poll_body<T>(cx: &mut Context<'_>, mut poll: impl FnMut(&mut Context<'_>) -> T) -> T {
    let mut result = None;
    if IS_ENDING.get() {
        let _ = freedom::lend(cx.waker(), &note_clone, &mut |cx| {
            result = Some(poll(cx));
            Poll::Pending
        });
    }

    let result = result.unwrap_or_else(|| poll(cx));
    note_end_of_poll();
    result
}
