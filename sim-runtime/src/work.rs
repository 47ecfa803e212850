//! The limit of work, which ends a test that never comes to rest.
//!
//! Work is counted, and not measured. Each poll, operation and call has a fixed cost, which is about its microseconds in a debug build.
//! A run that uses up its work is undecided, since a counter that grows towards an end looks like any endless loop.
//!
//! Invariant: real time has no part in it, so each run of a seed ends at the same point.
//! Not here: the costs (crates `sim-tokio` and `sim-process`), and the report (`hang` in crate `sim-runner`).

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::cancel::Stack;
use crate::context;
use crate::details::Details;
use crate::frames::Frames;
use crate::handle::Handle;
use crate::query::{self, StackFrame, StackReader, Topic};
use crate::verdict::{Category, Failure};
use crate::words::grouped;

/// The property of a run whose test has used up its work.
pub const WORK_LIMIT: &str = "work limit";

/// The variable that sets the limit.
pub const VARIABLE: &str = "SIM_WORK_LIMIT";

/// The cost in one unit of that variable.
const COST_OF_UNIT: u64 = 1_000;

/// A node process reports its work in such portions, since each report is a system call.
const PORTION: u64 = 2_000;

/// So many stacks are taken of a test that is about to use up its work. A loop with more waits in one round shows only some.
pub const LAST_WAITS: usize = 48;
/// They are taken within this last work. The steps of the executor between two portions can cost twenty times as much as one of those.
const LAST_WORK: u64 = 100 * PORTION;

/// A stack at which a test has cloned a waker, just before it has used up its work.
#[derive(Clone, Debug)]
pub struct LastWait {
    /// The shape of the failure of that test.
    pub shape: String,
    stack: Arc<Stack>,
}

impl LastWait {
    pub(crate) fn of_stack((shape, frames): (String, Vec<StackFrame>)) -> Self {
        Self { shape, stack: Arc::new(Stack::OfProcess(frames)) }
    }

    /// It may read debug information.
    pub fn frames(&self) -> Frames {
        self.stack.frames()
    }
}

/// The work that a test may do.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct WorkLimit {
    /// As in [`VARIABLE`].
    pub units: u64,
}

impl WorkLimit {
    /// Longer than nearly all tests, and short enough to wait for.
    pub const DEFAULT: Self = Self { units: 20_000 };

    /// The cost at which the test of the current run ends.
    pub fn cost_in(self, world: &Handle) -> u64 {
        let whole = self.units.saturating_mul(COST_OF_UNIT);
        world.core.waits.as_ref().map_or(whole, |recorder| recorder.borrow().plan().share_of_work(whole))
    }

    /// The failure of a test that has reached it. `test` is the subject of the sentence.
    pub fn details(self, test: &str) -> Details {
        let sentence = format!(
            "{test} does not end within {} units of work: it is in an endless loop, or needs more",
            grouped(self.units)
        );
        let more = self.units.saturating_mul(5);
        Details::new(sentence).advice([format!("to allow more work, set `{VARIABLE}={more}`")])
    }
}

/// Whether it says that a test has used up its work.
pub fn is_used_up(failure: &Failure) -> bool {
    failure.category == Category::Undecided && failure.property == WORK_LIMIT
}

/// The work of a run that is one test.
#[derive(Default)]
pub(crate) struct WorkMeter {
    /// With the cost of one step of the executor.
    limit: Cell<Option<(WorkLimit, u64)>>,
    /// Without those steps.
    done: Cell<u64>,
    /// The executor has to compare the two.
    pub(crate) is_due: Cell<bool>,
    /// The limit without the steps up to that comparison.
    allowed: Cell<u64>,
    /// With more than this, the test [`is_ending`].
    allowed_before_end: Cell<u64>,
}

/// The calling task node or node process has done work of this `cost`. Returns whether its run wants to hear of its last waits.
pub fn add(cost: u64) -> bool {
    thread_local! {
        static UNREPORTED: Cell<u64> = const { Cell::new(0) };
    }
    /// The latest answer to a node process.
    static WANTS_WAITS: AtomicBool = AtomicBool::new(false);

    if let Some(wants_waits) = context::with(|world| world.add_work(cost)) {
        return wants_waits;
    }
    UNREPORTED.set(UNREPORTED.get() + cost);
    if UNREPORTED.get() >= PORTION {
        let reply = query::ask(|| Topic::Work(UNREPORTED.take()));
        WANTS_WAITS.store(reply.is_some_and(|reply| reply.number.is_some()), Ordering::Relaxed);
    }
    WANTS_WAITS.load(Ordering::Relaxed)
}

/// Whether the test of the current run has used up its work. Only the executor can end the run, so a node process must then wait.
pub fn must_wait() -> bool {
    let is_used_up = |world: &Handle| {
        let meter = &world.core.work;
        meter.limit.get().is_some()
            && meter.done.get() >= meter.allowed.get()
            && !world.core.has_passed_test.get()
    };
    context::with(is_used_up).unwrap_or(false)
}

/// Whether the last waits are to be taken of a test that has so much `left` of its `whole` work.
pub fn is_ending(left: u64, whole: u64) -> bool {
    left <= last_work(whole)
}

fn last_work(whole: u64) -> u64 {
    LAST_WORK.min(whole / 4)
}

/// The calling task node or node process clones a waker, and [`add`] has returned true.
#[cold]
pub fn note_last_wait() {
    query::ask_anywhere(Topic::LastWait);
}

/// The same for the test `name` of a process that has none of our code.
pub fn note_last_wait_of(name: &str, stack: &StackReader) {
    context::with(|world| world.keep_last_wait(name, Some(&**stack)));
}

#[doc(hidden)]
impl Handle {
    /// Ends this run once it has done so much work. A step of the executor costs `step_cost`.
    pub fn limit_work(&self, limit: WorkLimit, step_cost: u64) {
        self.core.work.limit.set(Some((limit, step_cost)));
        self.allow_work(limit, 0);
    }

    fn allow_work(&self, limit: WorkLimit, of_steps: u64) {
        let meter = &self.core.work;
        let whole = limit.cost_in(self);
        meter.allowed.set(whole.saturating_sub(of_steps));
        meter.allowed_before_end.set(meter.allowed.get().saturating_sub(last_work(whole)));
    }

    /// See [`add`].
    pub(crate) fn add_work(&self, cost: u64) -> bool {
        let meter = &self.core.work;
        if meter.limit.get().is_some() {
            meter.done.set(meter.done.get() + cost);
            meter.is_due.set(true);
            self.core.attention.set(true);
        }
        self.wants_last_waits()
    }

    pub(crate) fn wants_last_waits(&self) -> bool {
        let meter = &self.core.work;
        meter.done.get() > meter.allowed_before_end.get()
            && self.core.waits.is_none()
            && self.core.hosts.borrow().last_waits.len() < LAST_WAITS
    }

    /// `in_process` reads the stack, if that is in a node process.
    pub(crate) fn keep_last_wait(&self, shape: &str, in_process: Option<&dyn Fn() -> Vec<StackFrame>>) {
        let wait = LastWait { shape: shape.to_owned(), stack: Arc::new(Stack::of_caller(in_process)) };
        self.core.hosts.borrow_mut().last_waits.push(wait);
    }

    /// Ends the run if it has used up its work after so many `steps`. Returns whether it has.
    #[cold]
    pub(crate) fn end_if_work_is_used_up(&self, steps: u64) -> bool {
        let meter = &self.core.work;
        let Some((limit, step_cost)) = meter.limit.get() else { return false };

        let has_result = self.core.ended.get() || self.core.has_passed_test.get();
        self.allow_work(limit, steps * step_cost);
        if has_result || meter.done.get() < meter.allowed.get() {
            return false;
        }
        self.fail_with(Category::Undecided, WORK_LIMIT, WORK_LIMIT, limit.details("the test"));
        self.core.end();
        true
    }
}
