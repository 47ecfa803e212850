//! The handle to a running world, for tasks and test harnesses.
//!
//! Not here: what only devices need ([`DeviceApi`](crate::device::DeviceApi)); nodes (`node.rs`, `lifecycle.rs`).

use std::rc::Rc;

use crate::context;
use crate::details::Details;
use crate::node::Owner;
use crate::trace::{Payload, Record};
use crate::verdict::{Category, Failure};
use crate::world::{Core, Current};

/// A cheap handle to a running world.
#[derive(Clone)]
pub struct Handle {
    pub(crate) core: Rc<Core>,
}

impl std::fmt::Debug for Handle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Handle").field("seed", &self.core.seed).field("now_ns", &self.now_ns()).finish()
    }
}

impl Handle {
    pub(crate) fn of(core: Rc<Core>) -> Self {
        Self { core }
    }

    /// The world that runs on this thread.
    ///
    /// # Panics
    /// When there is none.
    #[track_caller]
    pub fn current() -> Self {
        context::current()
    }

    /// The world that runs on this thread, if any.
    pub fn try_current() -> Option<Self> {
        context::try_current()
    }

    /// Global virtual time in nanoseconds since the run began.
    #[inline]
    pub fn now_ns(&self) -> u64 {
        self.core.now_ns.get()
    }

    /// The seed of the run.
    pub fn seed(&self) -> u64 {
        self.core.seed
    }

    /// The incarnation whose code runs now; the host between tasks.
    #[inline]
    pub fn owner(&self) -> Owner {
        self.core.current.get().owner
    }

    pub(crate) fn current_identity(&self) -> u64 {
        self.core.current.get().identity
    }

    /// Runs `f` as if it were code of `owner`, outside any task: devices use it to act for a node.
    pub(crate) fn acting_for<R>(&self, owner: Owner, f: impl FnOnce() -> R) -> R {
        let before = self.core.current.replace(Current::of(owner));
        let result = f();
        self.core.current.set(before);
        result
    }

    #[inline]
    pub(crate) fn push_record<P: Payload>(&self, owner: Owner, task: Option<u32>, payload: P) {
        let task = task.map_or(0, |id| id.wrapping_add(1));
        let (aux, words) = payload.encode();
        let Owner { node, incarnation } = owner;
        let time_ns = self.now_ns();
        let record = Record { time_ns, node, kind: P::KIND, task, incarnation, aux, words };
        if self.core.trace.borrow_mut().push(record) {
            self.core.attention.set(true);
        }
        // Read back from the trace, so that a record is written to its place at once where nobody observes the run.
        self.core.observed(|observer| {
            let last = *self.core.trace.borrow().held().1.last().expect("one was appended");
            observer.on_record(&last);
        });
    }

    /// Counts something for the coverage table. Not for every message: devices keep their own counters.
    pub fn count(&self, name: &'static str, n: u64) {
        self.core.counters.borrow_mut().add(name, n);
    }

    /// Notes a result of the run beside records and verdict: a history, a returned value. The text is made only when
    /// the run is compared with another.
    pub fn note_output(&self, name: &'static str, text: impl Fn() -> String) {
        self.core.observed(|observer| observer.on_output(name, &text));
    }

    /// Puts a failure on record, as the harness's own judgement.
    pub fn fail(&self, category: Category, property: &str, shape: &str, evidence: String) {
        self.fail_with(category, property, shape, Details::new(evidence));
    }

    /// The same for a failure in parts.
    pub fn fail_with(&self, category: Category, property: &str, shape: &str, details: Details) {
        let records = self.core.trace.borrow().len();
        let failure = Failure::new(category, property, shape, details).at(self.now_ns(), records);
        self.core.findings.borrow_mut().failures.push(failure);
    }

    /// Ends the run after the current step, as when its main task returns. For a run in which nothing more can be learned.
    pub fn end_run(&self) {
        self.assert_simulated("`Handle::end_run`");
        self.core.end();
    }
}

#[doc(hidden)]
impl Handle {
    /// How many timers are pending.
    pub fn pending_timers(&self) -> usize {
        self.core.executor.borrow().timers.len()
    }

    /// How many tasks are alive.
    pub fn living_tasks(&self) -> usize {
        self.core.executor.borrow().tasks.len()
    }

    /// Appends a record on behalf of the code that runs now.
    #[inline]
    pub fn emit<P: Payload>(&self, payload: P) {
        let current = self.core.current.get();
        self.push_record(current.owner, current.task, payload);
    }

    /// How many records the run has so far: the ordinal of the next one.
    pub fn record_count(&self) -> u64 {
        self.core.trace.borrow().len()
    }

    /// The sum of all calls of [`Handle::count`] with this name so far.
    pub fn counted(&self, name: &str) -> u64 {
        self.core.counters.borrow().get(name)
    }

    /// Whether a failure is on record.
    pub fn has_failures(&self) -> bool {
        !self.core.findings.borrow().failures.is_empty()
    }
}
