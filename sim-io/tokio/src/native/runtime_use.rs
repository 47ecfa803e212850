//! Notices that the body of a test uses its runtime: for a task, a job, a socket or a timer.
//!
//! tokio has no such counter. A use that leaves no trace, such as `Handle::current`, is missed here. It shows as a panic if the body
//! later runs without a runtime.

use std::cell::Cell;

use sim_io::runtime::guest;

thread_local! {
    /// This is the thread of a body, whose run does not know of a use yet.
    static IS_WATCHED: Cell<bool> = const { Cell::new(false) };
}

/// On the thread of a body, after its runtime has been built.
pub(crate) fn watch_use_of_runtime() {
    IS_WATCHED.set(true);
}

/// Tells the run, once.
#[inline]
pub(crate) fn note_use_of_runtime() {
    if IS_WATCHED.replace(false) {
        guest::note_use_of_runtime();
    }
}
