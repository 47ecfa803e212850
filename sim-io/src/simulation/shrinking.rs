//! Shrinks a failure in the way that fits the cost of a run.
//!
//! ```text
//!   cheap runs    Core ────────────────────────────────────► shrink_large_first: thousands of runs
//!   costly runs   Core ──Costly: keeps the clues of runs──► shrink_costly: dozens
//! ```
//!
//! Invariant: the program says whether its runs are costly, so the result does not depend on real time.
//! Not here: the reductions (`reduce.rs`).

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use sim_runner::scenario::Scenario;
use sim_runner::shrink::{self, LargeReduction, Settings, Shrunk, Watch};
use sim_runtime::invariant::{Invariant, View};
use sim_runtime::observer::RunContext;
use sim_runtime::trace::Kind;
use sim_runtime::verdict::{Failure, Findings, RunReport};

use super::reduce::Clues;
use super::{Core, CoreConfig, CoreRecorded, CoreTimeline, MS, Parameters, Simulation};
use crate::diagnoser::Diagnoser;
use crate::parts::SimplerParameters;
use crate::plan::Plan;

#[doc(hidden)]
impl<P: Parameters> Simulation<P> {
    /// Declares that a run takes seconds, so that the commands shrink a failure with few of them.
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
        let shrunk = if self.is_costly {
            let costly = Costly {
                core: self,
                seeds: settings.seeds,
                has_rounds: false.into(),
                failed: Mutex::default(),
            };
            shrink::shrink_costly(&costly, start, settings, watch)
        } else {
            shrink::shrink_large_first(self, start, settings, watch)
        };
        let shrunk = shrunk?;
        Some(match Diagnoser::linked() {
            Some(diagnoser) => (diagnoser.shrink_holds)(self, shrunk, settings, watch),
            None => shrunk,
        })
    }

    /// The same simulation, which adds each of its runs to `runs`.
    #[must_use]
    pub fn counting_runs(&self, runs: Arc<AtomicU64>) -> Self {
        self.with_observer(move |_| _ = runs.fetch_add(1, Ordering::Relaxed))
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
        let times = RecordTimes::default();
        let CoreRecorded { report, struck, run, .. } =
            self.core.play(timeline, context, false, Box::new(|world| world.attach(times.clone())));
        let has_rounds = self.core.pacing.as_ref().is_some_and(|pacing| pacing(&run).rounds.is_some());
        self.has_rounds.store(has_rounds, Ordering::Relaxed);
        if let Some(failure) = report.findings.first() {
            let named = failure.compared().records.iter();
            let mut evidence_ns: Vec<u64> = named.filter_map(|record| times.of(*record)).collect();
            if evidence_ns.is_empty() {
                evidence_ns.push(failure.time_ns);
            }
            let proposed = failure.details().part::<SimplerParameters>();
            let simpler_parameters =
                proposed.and_then(|SimplerParameters(json)| serde_json::from_str(json).ok());

            let mut failed = self.failed.lock().unwrap_or_else(PoisonError::into_inner);
            failed.push((timeline.clone(), Clues { struck, evidence_ns, simpler_parameters }));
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
            return vec![ended];
        }
        let is_aimed = timeline.plan.faults.iter().any(|fault| fault.trigger.is_aimed());
        let mut all = self.core.as_struck(timeline, self.clues(timeline).struck);
        all.truncate(is_aimed.into());
        all
    }
}

/// The first record of each millisecond that has any, with the end of that millisecond. It looks when other invariants do, and so
/// changes nothing in a run.
#[derive(Clone, Default)]
struct RecordTimes(Rc<RefCell<Vec<(u64, u64)>>>);

impl RecordTimes {
    fn of(&self, record: u64) -> Option<u64> {
        let firsts = self.0.borrow();
        let after = firsts.partition_point(|(first, _)| *first <= record);
        Some(firsts[after.checked_sub(1)?].1)
    }
}

impl Invariant for RecordTimes {
    fn name(&self) -> &'static str {
        "times of records"
    }

    fn concerns(&self, _: Kind) -> bool {
        false
    }

    fn observe(&mut self, view: &View<'_>, _: &mut Findings) {
        let mut firsts = self.0.borrow_mut();
        for (ordinal, record) in (view.first_fresh()..).zip(view.fresh()) {
            let end_ns = (record.time_ns / MS + 1) * MS;
            if firsts.last().is_none_or(|(_, last_ns)| *last_ns < end_ns) {
                firsts.push((ordinal, end_ns));
            }
        }
    }
}
