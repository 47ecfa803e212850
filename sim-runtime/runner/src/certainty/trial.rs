//! Runs one continuation, and says whether it fails in the same way as the run.

use std::cell::{Cell, RefCell};
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use sim_runtime::observer::{RunContext, RunObserver, StepView};
use sim_runtime::verdict::{Category, Failure, Findings, RunReport};

use crate::isolation::{as_repeat, isolated};

/// A continuation ends when it has twice the time and twice the steps up to the symptom, since a stall can go on for minutes after it.
/// So many further steps cost little, and let a short run reach its end.
const SPARE_STEPS: u64 = 2_000;

/// Makes the run in a context.
type Run<'a> = &'a (dyn Fn(&RunContext) -> RunReport + Sync);

/// One of the ways in which a run can go on.
#[derive(Copy, Clone, Debug)]
pub(super) struct Continuation {
    /// The steps that it shares with the run.
    pub(super) steps: u64,
    pub(super) number: u64,
}

impl Continuation {
    /// The answer to [`RunObserver::continuation`].
    pub(super) fn number_after(self, steps: u64) -> Option<u64> {
        if steps >= self.steps { Some(self.number) } else { None }
    }
}

/// The failing run that is searched.
pub(super) struct Subject<'a> {
    run: Run<'a>,
    pub(super) report: RunReport,
    pub(super) failure: Failure,
    /// The virtual time after each number of steps, from 0 to the end of the instant of the symptom.
    times_ns: Vec<u64>,
}

impl<'a> Subject<'a> {
    /// `None` if the run passes.
    pub(super) fn of(run: Run<'a>) -> Option<Self> {
        let (report, mut times_ns) = observe(run, StepTimes::default, |times| times.0.take())?;
        let verdict = report.findings.first().filter(|first| first.category.is_failure())?;
        // The harm that follows a broken rule can depend on much later chance.
        let failure = report.findings.origin().unwrap_or(verdict).clone();

        times_ns.truncate(times_ns.partition_point(|time_ns| *time_ns <= failure.time_ns));
        if times_ns.is_empty() {
            times_ns.push(0);
        }
        Some(Self { run, report, failure, times_ns })
    }

    /// The steps up to the end of the instant of the symptom.
    pub(super) fn last_step(&self) -> u64 {
        self.times_ns.len() as u64 - 1
    }

    pub(super) fn time_ns(&self, steps: u64) -> u64 {
        self.times_ns[steps.min(self.last_step()) as usize]
    }

    /// The steps up to the end of the instant `time_ns`.
    pub(super) fn steps_until(&self, time_ns: u64) -> u64 {
        self.times_ns.partition_point(|other| *other <= time_ns).saturating_sub(1) as u64
    }

    /// Whether `continuation` fails in the same way, with its report. `None` if the scenario panics.
    pub(super) fn try_out(&self, continuation: Continuation) -> Option<(bool, RunReport)> {
        let judge = || Judge {
            continuation,
            wanted: self.failure.clone(),
            horizon_ns: self.failure.time_ns.saturating_mul(2),
            horizon_steps: 2 * self.last_step() + SPARE_STEPS,
            has_failed: Cell::new(None),
        };
        let (report, has_failed) = self.observe(judge, |judge| judge.has_failed.get())?;
        Some((has_failed.unwrap_or_else(|| has_failure_like(&report.findings, &self.failure)), report))
    }

    /// Repeats the run under the observer from `make`, and returns what `read` takes from that.
    pub(super) fn observe<O: RunObserver + 'static, T: Send>(
        &self,
        make: impl FnOnce() -> O + Send,
        read: impl FnOnce(&O) -> T + Send,
    ) -> Option<(RunReport, T)> {
        observe(self.run, make, read)
    }
}

fn observe<O: RunObserver + 'static, T: Send>(
    run: Run<'_>,
    make: impl FnOnce() -> O + Send,
    read: impl FnOnce(&O) -> T + Send,
) -> Option<(RunReport, T)> {
    let observed = |context: RunContext| {
        let observer = Rc::new(make());
        let context = context.with_observer(observer.clone());
        // A scenario may expect its run to reach the end, which an observer can prevent.
        let report = catch_unwind(AssertUnwindSafe(|| run(&context))).ok()?;
        Some((report, read(&observer)))
    };
    as_repeat(|| isolated(observed))
}

/// Whether a rerun has failed in the `wanted` way.
///
/// The shape of a failure tells where it was noticed, which varies among reruns. Only panics need it, since they all have one
/// property.
pub fn has_failure_like(findings: &Findings, wanted: &Failure) -> bool {
    // A broken rule becomes a failure only at the end of a run.
    if wanted.is_of_premise() {
        return findings.premise.get(wanted.property.as_str()).is_some_and(|times| *times > 0);
    }
    findings.failures.iter().any(|failure| {
        let has_property = failure.category == wanted.category && failure.property == wanted.property;
        has_property && (wanted.category != Category::Crash || failure.fingerprint() == wanted.fingerprint())
    })
}

#[derive(Default)]
struct StepTimes(RefCell<Vec<u64>>);

impl RunObserver for StepTimes {
    fn observes_steps(&self) -> bool {
        true
    }

    fn on_step(&self, world: &StepView<'_>) -> ControlFlow<()> {
        let mut times_ns = self.0.borrow_mut();
        if times_ns.is_empty() {
            times_ns.push(0);
        }
        times_ns.resize(world.steps() as usize + 1, world.now_ns());
        ControlFlow::Continue(())
    }
}

/// Begins a continuation, and ends it as soon as it has failed or is past the horizon.
struct Judge {
    continuation: Continuation,
    wanted: Failure,
    horizon_ns: u64,
    horizon_steps: u64,
    /// `Some` if the judge has ended the run. The checks at that early end then mean nothing.
    has_failed: Cell<Option<bool>>,
}

impl RunObserver for Judge {
    fn observes_steps(&self) -> bool {
        true
    }

    fn on_step(&self, world: &StepView<'_>) -> ControlFlow<()> {
        let has_failed = has_failure_like(&world.findings(), &self.wanted);
        let is_past_horizon = world.now_ns() > self.horizon_ns && world.steps() > self.horizon_steps;
        if !has_failed && !is_past_horizon {
            return ControlFlow::Continue(());
        }
        self.has_failed.set(Some(has_failed));
        ControlFlow::Break(())
    }

    fn continuation(&self, steps: u64) -> Option<u64> {
        self.continuation.number_after(steps)
    }
}
