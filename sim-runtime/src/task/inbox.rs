//! Wakes of tasks, and the inbox for those that come from outside the running world.
//!
//! ```text
//!   Waker::wake ──async-task──► does the task's world run on this thread? ──yes──► its run queue
//!                                                                      └──no──► inbox ──next step──► its run queue
//! ```
//!
//! All worlds of the process share one inbox: hardly any simulated one uses it, and a task refers to its world by a number, which costs
//! nothing to copy.
//!
//! Invariants: a wake runs no code of programs; a task is dropped by the thread of its world only.
//! Not here: held wakes and paused nodes (`executor`).
//!
//! `async-task` reports a wake during the poll of the task only when the poll has ended, without its origin. So a wake by a
//! foreign thread is a failure only if the task was asleep.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::{self, ThreadId};

use super::table::Runnable;
use crate::context;

/// Tells the worlds of the process apart. Nothing in a run depends on it.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct WorldNumber(u64);

impl WorldNumber {
    pub(crate) fn next() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        Self(NEXT.fetch_add(1, Ordering::Relaxed))
    }
}

/// A task that was woken while its world did not run on the thread of the wake.
pub(crate) struct OutsideWake {
    pub(crate) task: Runnable,
    pub(crate) thread: ThreadId,
}

static INBOX: Mutex<Vec<OutsideWake>> = Mutex::new(Vec::new());
static IS_FILLED: AtomicBool = AtomicBool::new(false);

/// Queues a task that was asleep and is woken now. `async-task` calls this on the thread of the wake.
pub(super) fn schedule(task: Runnable) {
    let mut task = Some(task);
    context::with(|world| {
        if let Some(task) = task.take_if(|task| task.metadata().world == world.core.number) {
            let id = task.metadata().id;
            world.core.observed(move |observer| observer.on_wake(id));
            world.core.schedule(task);
        }
    });
    if let Some(task) = task {
        put(task);
    }
}

#[cold]
fn put(task: Runnable) {
    #[cfg(feature = "real")]
    let world = task.metadata().world;
    let wake = OutsideWake { task, thread: thread::current().id() };
    lock().push(wake);
    IS_FILLED.store(true, Ordering::Release);
    #[cfg(feature = "real")]
    crate::real::wake_driver(world);
}

/// Whether the inbox has a task of any world.
#[inline]
pub(crate) fn is_any_woken_outside() -> bool {
    IS_FILLED.load(Ordering::Acquire)
}

/// Takes the tasks of a world out of the inbox.
#[inline]
pub(crate) fn take_woken_outside(world: WorldNumber) -> Vec<OutsideWake> {
    if is_any_woken_outside() { take(world) } else { Vec::new() }
}

#[cold]
fn take(world: WorldNumber) -> Vec<OutsideWake> {
    let mut inbox = lock();
    let woken = inbox.extract_if(.., |wake| wake.task.metadata().world == world).collect();
    IS_FILLED.store(!inbox.is_empty(), Ordering::Release);
    woken
}

fn lock() -> MutexGuard<'static, Vec<OutsideWake>> {
    INBOX.lock().unwrap_or_else(PoisonError::into_inner)
}
