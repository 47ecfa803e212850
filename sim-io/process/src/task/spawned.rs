//! The threads that a task node of a `Simulation` starts itself. Like its jobs, each is a task of the simulator, and runs until it waits.
//!
//! A static can keep a pool beyond its node. Its threads would then do the work of other nodes, or be missing in a later run. So the
//! run ends as undecided if a thread starts within the initialiser of a `Once`, or if another node wakes one.
//!
//! Invariant: a thread that outlasts its run stays among the sleepers, and its stack stays mapped.
//! Not here: the threads of a test's body, which is alone in its process (`threads`).

use std::cell::Cell;
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use sim_ordered::OrderedSet;

use super::thread::TaskThread;
use crate::native::once;

/// Each takes two of the 65,530 mappings that Linux gives a process by default.
const MOST_LEFT_BEHIND: usize = 20_000;

/// The spawned threads of earlier runs that have not ended.
static LEFT_BEHIND: AtomicUsize = AtomicUsize::new(0);

/// A spawned thread of any run in this process that waits on a futex. Its node and it are named by their addresses.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Sleeper {
    futex: u64,
    node: usize,
    thread: usize,
}

static SLEEPERS: Mutex<OrderedSet<Sleeper>> = Mutex::new(OrderedSet::new());

/// `None` within another call, from which `malloc` may wake a futex.
fn with_sleepers<R>(use_them: impl FnOnce(&mut OrderedSet<Sleeper>) -> R) -> Option<R> {
    thread_local!(static IS_INSIDE: Cell<bool> = const { Cell::new(false) });

    if IS_INSIDE.replace(true) {
        return None;
    }
    let result =
        sim_guard::unwatched(|| use_them(&mut SLEEPERS.lock().unwrap_or_else(PoisonError::into_inner)));
    IS_INSIDE.set(false);
    Some(result)
}

pub(super) fn note_left_behind(threads: usize) {
    LEFT_BEHIND.fetch_add(threads, Ordering::Relaxed);
}

impl TaskThread {
    /// The thread is about to start one that is no job.
    pub(super) fn check_spawn(&self) {
        if once::is_initialising() {
            self.refuse(
                "starts a thread for a value that is initialised once, such as a global pool, which all nodes and seeds would share",
            );
        }
        if LEFT_BEHIND.load(Ordering::Relaxed) > MOST_LEFT_BEHIND {
            self.refuse("starts a thread, and earlier runs have left too many that wait for ever");
        }
    }

    /// Calls `wait`, in which the thread waits on `futex`.
    pub(super) fn as_sleeper<R>(&self, futex: u64, wait: impl FnOnce() -> R) -> R {
        if !self.is_spawned() {
            return wait();
        }

        let sleeper = Sleeper { futex, node: self.address_of_node(), thread: &raw const *self as usize };
        with_sleepers(|sleepers| sleepers.insert(sleeper));
        let result = wait();
        with_sleepers(|sleepers| sleepers.remove(&sleeper));
        result
    }

    /// The thread wakes those that wait on `futex`.
    pub(super) fn check_wake(&self, futex: u64) {
        if self.node.is_over.get() {
            return self.node.all.has_woken.set(true);
        }

        let first = Sleeper { futex, node: 0, thread: 0 };
        let last = Sleeper { futex, node: usize::MAX, thread: usize::MAX };
        let is_foreign = |sleeper: &Sleeper| sleeper.node != self.address_of_node();
        if with_sleepers(|sleepers| sleepers.range(first..=last).any(is_foreign)) == Some(true) {
            self.refuse(
                "wakes a thread of another node, or of an earlier start or seed, as a shared pool does",
            );
        }
    }

    fn address_of_node(&self) -> usize {
        Rc::as_ptr(&self.node) as usize
    }
}
