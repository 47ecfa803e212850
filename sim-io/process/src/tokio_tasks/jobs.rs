//! Counts the work that overtakes a late job of tokio's blocking pool.
//!
//! Most calls take no virtual time, so a hold that only ends with time lets the other threads do all that they can. But a forgotten write
//! often does harm only between two later steps, such as the `stat` and the `read` of its file.
//!
//! Not here: which jobs are late, and by how much (`run::holds`).

use std::task::Waker;
use std::time::Duration;

use sim_ordered::OrderedMap;
use sim_runtime::Handle;
use sim_runtime::rng::{hash_name, mix};

use super::threads::{Tests, WatchedThread};
use crate::abi::{Pid, Tid};

/// A test that is busy for so long without a further job may be polling for the late one. One poll takes up to 100 µs.
const LONGEST_POLLING_NS: u64 = 150_000;

/// What a thread begins.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Operation {
    Job,
    Call,
}

/// A late job goes on when the other threads of its test have begun this operation so often.
#[derive(Copy, Clone)]
pub(crate) struct Lag {
    pub(crate) operation: Operation,
    pub(crate) count: u64,
}

/// The process of a thread, and the index of its test.
type Owner = (Pid, Option<usize>);

fn owner_of(thread: &WatchedThread) -> Owner {
    (thread.process, thread.test)
}

struct Waiter {
    thread: Tid,
    left: Lag,
    waker: Waker,
}

#[derive(Default)]
struct Pool {
    begun: u64,
    /// The late jobs, oldest first.
    waiters: Vec<Waiter>,
    /// The last time at which one of them has come or gone.
    changed_ns: u64,
    /// See [`Jobs::note_delay`].
    delayed_until_ns: u64,
}

#[derive(Default)]
pub(super) struct Jobs(OrderedMap<Owner, Pool>);

impl Jobs {
    fn pool(&mut self, thread: &WatchedThread) -> &mut Pool {
        self.0.entry(owner_of(thread)).or_default()
    }

    pub(super) fn has_any(&self) -> bool {
        !self.0.is_empty()
    }

    /// Counts a job that `thread` begins, and returns its key. Other tests do not change that, so a test has the same late jobs alone.
    pub(super) fn begin(&mut self, thread: &WatchedThread, tests: &Tests) -> u64 {
        self.note(thread, Operation::Job);
        let pool = self.pool(thread);
        pool.begun += 1;

        let owner = thread.test.map_or(thread.process.0 as u64, |test| hash_name(&tests.all[test].name));
        mix(owner, pool.begun)
    }

    pub(super) fn hold(&mut self, thread: &WatchedThread, lag: Lag, waker: Waker) {
        assert!(lag.count > 0, "a late job waits for something");
        let pool = self.pool(thread);
        pool.changed_ns = Handle::current().now_ns();
        pool.waiters.push(Waiter { thread: thread.id, left: lag, waker });
    }

    /// The job of `thread` begins. The older ones wait for what it sets off.
    pub(super) fn release(&mut self, thread: &WatchedThread) {
        self.pool(thread).changed_ns = Handle::current().now_ns();
        self.forget(thread);
    }

    pub(super) fn forget(&mut self, thread: &WatchedThread) {
        if let Some(pool) = self.0.get_mut(&owner_of(thread)) {
            pool.waiters.retain(|waiter| waiter.thread != thread.id);
        }
    }

    /// A call of `thread` takes this `time`, although it waits for nothing.
    pub(super) fn note_delay(&mut self, thread: &WatchedThread, time: Duration) {
        if let Some(pool) = self.0.get_mut(&owner_of(thread)) {
            let until_ns = Handle::current().now_ns() + time.as_nanos() as u64;
            pool.delayed_until_ns = pool.delayed_until_ns.max(until_ns);
        }
    }

    /// The time until which more work is expected to overtake the job of `thread`. `None` unless that is late.
    pub(super) fn busy_until_ns(&self, thread: &WatchedThread) -> Option<u64> {
        let pool = self.0.get(&owner_of(thread))?;
        let younger = pool.waiters.iter().rev().position(|waiter| waiter.thread == thread.id)?;

        let until_ns = pool.delayed_until_ns.clamp(pool.changed_ns, pool.changed_ns + LONGEST_POLLING_NS);
        // The youngest goes first, since the test most likely waits for that one.
        Some(if younger == 0 { until_ns } else { until_ns.max(Handle::current().now_ns()) })
    }

    /// Wakes the jobs that have waited for this `operation` of `thread`.
    pub(super) fn note(&mut self, thread: &WatchedThread, operation: Operation) {
        let Some(pool) = self.0.get_mut(&owner_of(thread)) else { return };
        pool.waiters.retain_mut(|waiter| {
            if waiter.left.operation == operation {
                waiter.left.count -= 1;
            }
            if waiter.left.count == 0 {
                waiter.waker.wake_by_ref();
            }
            waiter.left.count > 0
        });
    }
}
