//! The threads that a task node of a `Simulation` starts itself. Like its jobs, each is a task of the simulator, and runs until it waits.
//!
//! A static can keep a pool beyond its node. Its threads would then do the work of other nodes, or be missing in a later run. So the
//! run ends as undecided if such a thread wakes another node, or is woken by one.
//!
//! Invariant: a thread that outlasts its run stays among the sleepers, and its stack stays mapped.
//! Not here: the threads of a test's body, which is alone in its process (`threads`); the pools that only a second run shows
//! (`pools` in crate `sim-diagnosis`).

use std::cell::Cell;
use std::ffi::c_int;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use sim_diagnosis::pools::StartedThreads;
use sim_ordered::OrderedSet;
use sim_runtime::external::needs_own_threads;

use super::thread::TaskThread;
use crate::native::callers;

/// Each takes two of the 65,530 mappings that Linux gives a process by default.
const MOST_LEFT_BEHIND: usize = 20_000;

const WAKES_OTHER_NODE: &str = "has started a thread that wakes another node, as that of a shared pool does";

/// The spawned threads of earlier runs that have not ended.
static LEFT_BEHIND: AtomicUsize = AtomicUsize::new(0);

/// Until then no wake needs a look at the sleepers, which costs a trivial seed 1 % in a debug build.
static HAS_SPAWNED: AtomicBool = AtomicBool::new(false);

/// A thread of any run in this process that waits on a futex. Its node and it are named by their addresses.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Sleeper {
    futex: u64,
    node: usize,
    thread: usize,
    is_spawned: bool,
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
        if LEFT_BEHIND.load(Ordering::Relaxed) > MOST_LEFT_BEHIND {
            self.refuse("starts a thread, and earlier runs have left too many that wait for ever");
        }

        HAS_SPAWNED.store(true, Ordering::Relaxed);
        sim_guard::unwatched(|| {
            self.site_of_spawn.set(callers::hash());
            StartedThreads::note_start(&self.node.world, self.site_of_spawn.get());
        });
    }

    /// Calls `wait`, in which the thread waits on `futex`.
    pub(super) fn as_sleeper<R>(&self, futex: u64, wait: impl FnOnce() -> R) -> R {
        let thread = &raw const *self as usize;
        let sleeper = Sleeper { futex, node: self.address_of_node(), thread, is_spawned: self.is_spawned() };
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
        if !HAS_SPAWNED.load(Ordering::Relaxed) {
            return;
        }

        let first = Sleeper { futex, node: 0, thread: 0, is_spawned: false };
        let last = Sleeper { node: usize::MAX, ..first };
        let is_foreign = |sleeper: &&Sleeper| sleeper.node != self.address_of_node();
        match with_sleepers(|sleepers| sleepers.range(first..=last).find(is_foreign).copied()).flatten() {
            Some(Sleeper { is_spawned: true, .. }) => self.refuse_with(
                needs_own_threads,
                "wakes a thread of another node, or of an earlier start or seed, as a shared pool does",
            ),
            Some(_) if self.is_spawned() => self.refuse_with(needs_own_threads, WAKES_OTHER_NODE),
            _ => {}
        }
    }

    /// The thread wakes the event loop that has this `eventfd`.
    pub(super) fn check_event(&self, descriptor: c_int) {
        if self.is_spawned() && !self.node.is_over.get() && !self.node.descriptors.contains(&descriptor) {
            sim_guard::unwatched(|| self.refuse_with(needs_own_threads, WAKES_OTHER_NODE));
        }
    }

    fn address_of_node(&self) -> usize {
        Rc::as_ptr(&self.node) as usize
    }
}
