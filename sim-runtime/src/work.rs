//! The limit of work, which ends a test that never comes to rest.
//!
//! Work is counted, and not measured. Each poll, operation and call has a fixed cost, which is about its microseconds in a debug build.
//! A run that uses up its work is undecided, since a counter that grows towards an end looks like any endless loop.
//!
//! Invariant: real time has no part in it, so each run of a seed ends at the same point.
//! Not here: the costs (crates `sim-tokio` and `sim-process`), and the report (`hang` in crate `sim-runner`).

use std::cell::Cell;

use crate::context;
use crate::details::Details;
use crate::handle::Handle;
use crate::query::{self, Topic};
use crate::verdict::{Category, Failure};
use crate::words::grouped;

/// The property of a run whose test has used up its work.
pub const WORK_LIMIT: &str = "work limit";

/// The variable that sets the limit.
pub const VARIABLE: &str = "SIM_WORK_LIMIT";

/// The cost in one unit of that variable.
const COST_OF_UNIT: u64 = 1_000;

/// A node process reports its work in such portions, since each report is a system call.
const PORTION: u64 = 20_000;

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
}

/// The calling task node or node process has done work of this `cost`.
pub fn add(cost: u64) {
    thread_local! {
        static UNREPORTED: Cell<u64> = const { Cell::new(0) };
    }

    if context::with(|world| world.add_work(cost)).is_some() {
        return;
    }
    UNREPORTED.set(UNREPORTED.get() + cost);
    if UNREPORTED.get() >= PORTION {
        query::ask(|| Topic::Work(UNREPORTED.take()));
    }
}

impl Handle {
    /// Ends this run once it has done so much work. A step of the executor costs `step_cost`.
    #[doc(hidden)]
    pub fn limit_work(&self, limit: WorkLimit, step_cost: u64) {
        self.core.work.limit.set(Some((limit, step_cost)));
    }

    pub(crate) fn add_work(&self, cost: u64) {
        let meter = &self.core.work;
        if meter.limit.get().is_some() {
            meter.done.set(meter.done.get() + cost);
            meter.is_due.set(true);
            self.core.attention.set(true);
        }
    }

    /// Ends the run if it has used up its work after so many `steps`. Returns whether it has.
    #[cold]
    pub(crate) fn end_if_work_is_used_up(&self, steps: u64) -> bool {
        let meter = &self.core.work;
        let Some((limit, step_cost)) = meter.limit.get() else { return false };

        let has_result = self.core.ended.get() || self.core.has_passed_test.get();
        if has_result || meter.done.get() + steps * step_cost < limit.cost_in(self) {
            return false;
        }
        self.fail_with(Category::Undecided, WORK_LIMIT, WORK_LIMIT, limit.details("the test"));
        self.core.end();
        true
    }
}
