//! Shrinks a failure in the way that fits the cost of a run.
//!
//! ```text
//!   cheap runs    Core ────────────────────────────────────► shrink_large_first: thousands of runs
//!   costly runs   Core ──Costly: keeps the clues of runs──► shrink_costly: dozens
//! ```
//!
//! Invariant: the program says whether its runs are costly, so the result does not depend on real time.
//! Not here: the reductions (`reduce.rs`).

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use sim_runner::scenario::Scenario;
use sim_runner::shrink::{self, LargeReduction, Settings, Shrunk, Watch};
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Failure, RunReport};

use super::branching::Course;
use super::reduce::Clues;
use super::{Core, CoreConfig, CoreTimeline, Parameters, Simulation};
use crate::frozen::Plan;
use crate::plan::FullPlan;

impl<P: Parameters> Simulation<P> {
    /// Declares that a run takes seconds, so that the commands shrink a failure with few of them.
    #[doc(hidden)]
    #[must_use]
    pub fn with_costly_runs(mut self) -> Self {
        self.core.is_costly = true;
        self
    }
}

impl Core {
    /// Shrinks `start`; `None` when it does not fail.
    pub fn shrink(
        &self,
        start: CoreTimeline,
        settings: &Settings,
        watch: &Watch<CoreConfig, Plan>,
    ) -> Option<Shrunk<CoreConfig, Plan>> {
        if self.is_costly {
            let costly = Costly {
                core: self,
                seeds: settings.seeds,
                has_rounds: false.into(),
                failed: Mutex::default(),
            };
            shrink::shrink_costly(&costly, start, settings, watch)
        } else {
            shrink::shrink_large_first(self, start, settings, watch)
        }
    }

    /// The same simulation, which adds each of its runs to `runs`.
    #[must_use]
    pub fn counting_runs(&self, runs: Arc<AtomicU64>) -> Self {
        let mut counting = self.clone();
        counting.observers.push(Arc::new(move |_, _| _ = runs.fetch_add(1, Ordering::Relaxed)));
        counting
    }
}

/// A simulation whose reductions follow from the run of a timeline, which it does not repeat for that.
struct Costly<'a> {
    core: &'a Core,
    seeds: u32,
    /// The times of their plan are not those of the run.
    has_rounds: AtomicBool,
    failed: Mutex<Vec<(CoreTimeline, Clues)>>,
}

impl Costly<'_> {
    fn clues(&self, timeline: &CoreTimeline) -> Clues {
        let failed = self.failed.lock().unwrap_or_else(PoisonError::into_inner);
        let found = failed.iter().rev().find(|(other, _)| other == timeline);
        found.expect("only a timeline that has failed is reduced").1.clone()
    }
}

impl Scenario for Costly<'_> {
    type Config = CoreConfig;
    type Plan = Plan;

    fn config(&self, seed: u64) -> CoreConfig {
        self.core.config(seed)
    }

    fn plan(&self, seed: u64, config: &CoreConfig) -> Plan {
        self.core.plan(seed, config)
    }

    fn run(&self, timeline: &CoreTimeline, context: &RunContext) -> RunReport {
        let (report, Course { struck, evidence_ns, has_rounds, .. }) = self.core.course(timeline, context);
        if report.findings.first().is_some() {
            self.has_rounds.store(has_rounds, Ordering::Relaxed);
            let mut failed = self.failed.lock().unwrap_or_else(PoisonError::into_inner);
            failed.push((timeline.clone(), Clues { struck, evidence_ns }));
        }
        report
    }

    fn without_faults(&self, timeline: &CoreTimeline) -> Option<CoreTimeline> {
        self.core.without_faults(timeline)
    }

    fn large_reductions(
        &self,
        timeline: &CoreTimeline,
        _: &Failure,
    ) -> Vec<LargeReduction<CoreConfig, Plan>> {
        self.core.reducer().costly(timeline, &self.clues(timeline), self.seeds)
    }

    /// All faults at once, if any waits for a moment.
    fn concrete(&self, timeline: &CoreTimeline) -> Vec<CoreTimeline> {
        if self.has_rounds.load(Ordering::Relaxed) {
            // Their end in the plan is only an upper bound.
            let mut ended = timeline.clone();
            ended.plan.heal_at_ns = timeline.plan.heal_at_ns.min(self.clues(timeline).struck.heal_at_ns + 1);
            return Vec::from_iter((ended != *timeline).then_some(ended));
        }
        let is_aimed = FullPlan::of(timeline).faults.iter().any(|fault| fault.trigger.is_aimed());
        let mut all = self.core.as_struck(timeline, self.clues(timeline).struck);
        all.truncate(is_aimed.into());
        all
    }
}
