//! Makes tokio collect the tasks that are ready outside its local queue.
//!
//! A task that has yielded waits in a list of deferred wakers, and one that another thread has woken waits in a second queue. tokio
//! empties both, and looks at its sockets and timers, when the local queue is empty. So the sentinel leaves that queue, and waits among
//! the deferred wakers itself.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};

use sim_process::task;

use super::raw_task::RawTask;

/// Only a node process sets this.
static HAS_THREADS: AtomicBool = AtomicBool::new(false);

/// The runtime of this process starts a thread for a job.
pub(super) fn note_thread() {
    HAS_THREADS.store(true, Ordering::Relaxed);
}

/// A job that ends now can wake its task in time for the next turn.
pub(super) fn let_jobs_run() {
    if HAS_THREADS.load(Ordering::Relaxed) && !task::is_inside() {
        std::thread::yield_now();
    }
    task::let_jobs_run();
}

/// Within a poll: tokio offers `task` again when it has collected all others.
pub(super) fn defer(task: RawTask) {
    defer_wake(&Arc::new(Deferred(Some(task))).into());
}

/// Within a poll: tokio wakes `waker` together with the tasks that have yielded.
pub(super) fn defer_wake(waker: &Waker) {
    let _ = pin!(tokio::task::yield_now()).poll(&mut Context::from_waker(waker));
}

/// Schedules its task when its last waker is gone, which is when tokio has woken it or ends.
struct Deferred(Option<RawTask>);

// SAFETY: the waker stays in a list of the runtime's thread, and a shared reference allows nothing.
unsafe impl Send for Deferred {}
// SAFETY: as above.
unsafe impl Sync for Deferred {}

#[expect(clippy::manual_noop_waker, reason = "dropping the waker has the effect")]
impl Wake for Deferred {
    fn wake(self: Arc<Self>) {}
}

impl Drop for Deferred {
    fn drop(&mut self) {
        self.0.take().into_iter().for_each(RawTask::schedule);
    }
}
