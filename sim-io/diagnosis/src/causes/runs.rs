//! Makes the runs of a search for causes, and remembers them. Tests that have failed in one seed need many of the same runs.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use sim_io::simulation::{Core, CoreTimeline};
use sim_runner::isolation::isolated;
use sim_runner::scenario::Scenario;
use sim_runtime::World;
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, Failure, RunReport};
use sim_world::circumstances::{Current, Delay, PauseInDependency};
use sim_world::holds::{HeldLine, Hold, Holds};
use sim_world::test_results::{TestLog, TestResults};
use sim_world::thread_log::ThreadLog;

/// What a run has had.
pub(super) struct Seen {
    pub(super) report: RunReport,
    pub(super) holds: Vec<Hold>,
    pub(super) lines: Vec<HeldLine>,
    pub(super) delays: Vec<Delay>,
    pub(super) last_pause: Option<PauseInDependency>,
    pub(super) lasts: Duration,
    /// The number of its system calls.
    pub(super) calls: u64,
    tests: Vec<TestResults>,
}

impl Seen {
    /// The sum of its holds and delays.
    pub(super) fn paused(&self) -> Duration {
        self.holds.iter().map(|hold| hold.lasts).chain(self.delays.iter().map(|delay| delay.lasts)).sum()
    }

    /// Whether the test passes that has `failure` in the run `failed`. A crash, a hang or a skipped test is no pass.
    pub(super) fn has_passed(&self, failure: &Failure, failed: &Self) -> bool {
        let is_of_other_test = |other: &Failure| {
            let mut named = self.tests.iter().flat_map(|results| &results.failed);
            let is_test = named.any(|(shape, _)| *shape == other.shape);
            is_test && other.fingerprint() != failure.fingerprint()
        };

        // A runner can stop at the first test that fails.
        let has_run = failed.tests.iter().zip(&self.tests).all(|(then, now)| {
            let Some((_, name)) = then.failed.iter().find(|(shape, _)| *shape == failure.shape) else {
                return true;
            };
            let mut results = now.named.iter().filter(|result| result.may_be(name)).peekable();
            if results.peek().is_some() {
                return results.any(|result| result.is_judged);
            }

            // Go counts packages if it is quiet and passes, so totals are compared only between failed runs.
            let both = then.counts.zip(now.counts);
            let skips_more = both.is_some_and(|(then, now)| now.skipped > then.skipped);
            let has_stopped = both.is_some_and(|(then, now)| now.ran < then.ran) && !now.failed.is_empty();
            !skips_more && !has_stopped
        });
        has_run && self.report.findings.failures.iter().all(is_of_other_test)
    }
}

/// Runs a timeline, and returns its holds and delays. The lines of its last holds are looked up from that with the number `from`.
pub(super) fn run_seen(core: &Core, timeline: &CoreTimeline, from: Option<usize>) -> Seen {
    const MOST_LOOKUPS: u32 = 64;

    let run = |context: RunContext| {
        let mut shared = None;
        let observe = |world: &mut World| {
            let world = &world.handle();
            let holds = Holds::of(world);
            holds.lookups_left.set(if from.is_some() { MOST_LOOKUPS } else { 0 });
            holds.without_lookup.set(from.unwrap_or(0));

            let current = Current::of(world);
            current.wants_lines.set(from.is_some());
            shared = Some((holds, current, TestLog::request(world), ThreadLog::of(world)));
        };
        let report = core.run_observed_in(timeline, &context, Box::new(observe));

        let (holds, current, tests, threads) = shared.expect("the function was called");
        Seen {
            holds: holds.all.take(),
            lines: holds.lines.take(),
            delays: current.delays.take(),
            last_pause: current.last_pause.take(),
            lasts: Duration::from_nanos(report.virtual_ns),
            calls: threads.census.borrow().calls,
            tests: tests.commands.take(),
            report,
        }
    };
    core.found_loops().until_known(timeline.seed, || isolated(run))
}

/// The runs that were made so far.
pub(super) type RunCache = Mutex<Vec<(CoreTimeline, Arc<Seen>)>>;

/// A simulation that makes each run once.
pub(super) struct Observed<'a> {
    pub(super) core: &'a Core,
    pub(super) cache: &'a RunCache,
    /// The fingerprint of the failure in question. With it, reports have no other failure.
    pub(super) kind: Option<u64>,
    pub(super) budget: Option<RunBudget<'a>>,
}

/// A limit on new runs. It must allow the first one.
pub(super) struct RunBudget<'a> {
    pub(super) left: AtomicU64,
    /// Set when a run is refused.
    pub(super) stop: &'a AtomicBool,
}

impl Observed<'_> {
    pub(super) fn seen(&self, timeline: &CoreTimeline) -> Option<Arc<Seen>> {
        let cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        cache.iter().rfind(|(other, _)| other == timeline).map(|(_, seen)| seen.clone())
    }

    /// Takes so many runs from the budget, or stops the search.
    pub(super) fn may_run(&self, runs: u64) -> bool {
        let Some(RunBudget { left, stop }) = &self.budget else { return true };
        let rest = left.load(Ordering::Relaxed).checked_sub(runs);
        match rest {
            Some(rest) => left.store(rest, Ordering::Relaxed),
            None => stop.store(true, Ordering::Relaxed),
        }
        rest.is_some()
    }

    fn run_anew(&self, timeline: &CoreTimeline) -> Option<Arc<Seen>> {
        let seen = self.may_run(1).then(|| Arc::new(run_seen(self.core, timeline, None)))?;
        self.cache.lock().unwrap_or_else(PoisonError::into_inner).push((timeline.clone(), seen.clone()));

        // Such a run takes as long as a whole search.
        let has_hung = seen.report.findings.failures.iter().any(|failure| failure.category == Category::Hung);
        if let Some(budget) = self.budget.as_ref().filter(|_| has_hung) {
            budget.left.store(0, Ordering::Relaxed);
        }
        Some(seen)
    }
}

impl Scenario for Observed<'_> {
    crate::timelines_of_core!();

    fn run(&self, timeline: &CoreTimeline, context: &RunContext) -> RunReport {
        self.core.run(timeline, context)
    }

    fn replay(&self, timeline: &CoreTimeline) -> RunReport {
        let Some(seen) = self.seen(timeline).or_else(|| self.run_anew(timeline)) else {
            // After a stop, `Trials` takes a report without a failure for no result.
            let mut report = self.cache.lock().unwrap_or_else(PoisonError::into_inner)[0].1.report.clone();
            report.findings.failures.clear();
            return report;
        };

        let mut report = seen.report.clone();
        if let Some(kind) = self.kind {
            report.findings.failures.retain(|failure| failure.fingerprint() == kind);
        }
        report
    }
}
