//! Every single fault at every moment of one run. See [the guide](crate::guide).
//!
//! ```text
//!   timeline ──pilot run──► moments, in classes ──× faults──► strikes, in order ──one run each──► SweepReport
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `pilot` | the moments of a run, and their classes |
//! | `random_names` | one class for files with random names |
//! | `fault` | the faults, and those that a simulation is meant to survive |
//! | `strikes` | pairs of moment and fault: their order, and their timelines |
//! | `report` | the result |
//! | `text`, `page` | the result as lines, and as HTML |
//!
//! Invariants: the strikes and their order depend on the timeline and on the chosen faults, and not on workers or shards; a
//! strike counts as tried only if its fault began at its moment.
//! Not here: how a fault strikes at a moment (`sim_world::moments`), workers (`sim_runner::campaign`).

pub(super) mod pilot;
mod random_names;
mod fault;
mod strikes;
mod report;
mod text;
mod page;

use std::fmt;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

pub use fault::SweepFault;
use pilot::Pilot;
pub use report::{StrikeCounts, SweepFinding, SweepReport};
use sim_ordered::OrderedSet;
use sim_runner::campaign::{self, Event, Found, MOST_JOBS, Observed, Settings};
use sim_runner::known;
use sim_runner::scenario::Scenario;
use sim_runtime::check::CheckTable;
use sim_runtime::decision::DecisionKind;
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, Failure, RunReport};
use sim_runtime::{Handle, World};
use sim_world::moments::Moments;
use strikes::Strikes;
#[doc(inline)]
#[doc(hidden)]
pub use {
    report::ClassRow,
    sim_world::moments::{MomentClass, MomentKind},
};

use super::{
    AnyParameters, Core, CoreTimeline, LONGEST, Parameters, Simulation, SimulationTimeline, erase_timeline,
};
use crate::plan::PlanConfig;

impl<P: Parameters> Simulation<P> {
    /// Prepares a sweep of the run of `seed`.
    ///
    /// ```
    /// # use sim_io::Simulation;
    /// # async fn server() {
    /// #     sim_io::fs::write("/state", "ready").await.unwrap();
    /// #     std::future::pending().await
    /// # }
    /// let simulation = Simulation::new("service").processes(1, |_| server());
    /// simulation.sweep(1).max_runs(2_000).run().expect_clean();
    /// ```
    pub fn sweep(self, seed: u64) -> Sweep<P> {
        let timeline = self.timeline(seed);
        Sweep::new(self, timeline)
    }
}

impl Core {
    /// See [`Sweep::new`].
    pub fn sweep(self: Arc<Self>, timeline: CoreTimeline) -> Sweep<AnyParameters> {
        // A plan that begins later than usual protects the start of the program.
        let first_ms = Some(self.config.faults.first_ms).filter(|ms| *ms > PlanConfig::none().first_ms);
        let core = CoreSweep {
            simulation: self,
            timeline,
            faults: None,
            lasts: None,
            from: Duration::from_millis(first_ms.unwrap_or(0)),
            max_runs: usize::MAX,
            max_time: None,
            shard: (1, 1),
            is_fail_fast: false,
            settings: Settings::default(),
        };
        Sweep { core, parts: PhantomData }
    }
}

/// The settings of a sweep. By default it is complete, on all cores, with the faults that the simulation enables.
#[must_use = "a sweep does nothing until `run` is called"]
pub struct Sweep<P = ()> {
    core: CoreSweep,
    /// It has the auto traits of these.
    parts: PhantomData<(Arc<Simulation<P>>, P)>,
}

struct CoreSweep {
    simulation: Arc<Core>,
    timeline: CoreTimeline,
    faults: Option<OrderedSet<SweepFault>>,
    lasts: Option<Duration>,
    from: Duration,
    max_runs: usize,
    max_time: Option<Duration>,
    /// From 1, and their number.
    shard: (u64, u64),
    is_fail_fast: bool,
    settings: Settings,
}

impl<P> fmt::Debug for Sweep<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sweep").field("seed", &self.core.timeline.seed).finish_non_exhaustive()
    }
}

/// The state of a sweep that is under way.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct SweepProgress {
    /// Runs that have ended.
    pub runs: u64,
    /// Runs that it makes, unless it is stopped.
    pub planned: u64,
    /// Runs that have failed.
    pub failed: u64,
}

impl<P: Parameters> Sweep<P> {
    /// A sweep of any timeline of `simulation`. The faults that the timeline has stay.
    pub fn new(simulation: impl Into<Arc<Simulation<P>>>, timeline: SimulationTimeline<P>) -> Self {
        let core = Arc::new(simulation.into().core.clone()).sweep(erase_timeline(&timeline)).core;
        Self { core, parts: PhantomData }
    }

    /// Tries these faults, whether or not the simulation enables them.
    pub fn faults(mut self, faults: impl IntoIterator<Item = SweepFault>) -> Self {
        self.core.faults = Some(faults.into_iter().collect());
        self
    }

    /// Removes the planned faults of the timeline, so that each run has only the fault of the sweep.
    pub fn without_planned_faults(mut self) -> Self {
        self.core.timeline.plan.faults.clear();
        self
    }

    /// Sets how long a node is down, paused or isolated, and a message held back. By default a node is down for 10 ms, and the
    /// others take the longest duration of the fault plan.
    ///
    /// # Panics
    /// Unless it is between 1 µs and 12 hours.
    #[track_caller]
    pub fn lasts(mut self, lasts: Duration) -> Self {
        assert!(
            (Duration::from_micros(1)..=LONGEST / 2).contains(&lasts),
            "invalid duration {lasts:?}: expected 1 µs to 12 hours"
        );
        self.core.lasts = Some(lasts);
        self
    }

    /// Skips the moments before this virtual time.
    pub fn start_at(mut self, from: Duration) -> Self {
        self.core.from = from;
        self
    }

    /// Makes only the first `runs` runs, of all shards together.
    pub fn max_runs(mut self, runs: u64) -> Self {
        self.core.max_runs = runs.try_into().unwrap_or(usize::MAX);
        self
    }

    /// Begins no run after this much real time. The result then depends on the machine.
    pub fn max_time(mut self, time: Duration) -> Self {
        self.core.max_time = Some(time);
        self
    }

    /// Sets the number of worker threads.
    ///
    /// # Panics
    /// Unless it is 1 to 256.
    #[track_caller]
    pub fn jobs(mut self, jobs: usize) -> Self {
        assert!((1..=MOST_JOBS).contains(&jobs), "invalid number of jobs {jobs}: expected 1 to {MOST_JOBS}");
        self.core.settings.jobs = jobs;
        self
    }

    /// Makes only the runs of part `number` of `of` parts. The counts of all parts add up to those of the whole.
    ///
    /// # Panics
    /// Unless `number` is 1 to `of`.
    #[track_caller]
    pub fn shard(mut self, number: u64, of: u64) -> Self {
        assert!((1..=of).contains(&number), "invalid shard {number}/{of}: expected I/N with 1 <= I <= N");
        self.core.shard = (number, of);
        self
    }

    /// Ends with the first injection that fails.
    pub fn fail_fast(mut self) -> Self {
        self.core.is_fail_fast = true;
        self
    }

    /// Makes the base run and, if that passes, one run for each injection.
    pub fn run(self) -> SweepReport<P> {
        self.run_with_progress(|_| {})
    }

    /// [`Sweep::run`], with a call after each run.
    pub(crate) fn run_with_progress(self, mut on_run: impl FnMut(SweepProgress)) -> SweepReport<P> {
        self.core.run(&|run| run(), &mut on_run, &mut |_, _| {}).typed()
    }
}

#[doc(hidden)]
impl<P: Parameters> Sweep<P> {
    /// Begins no run once `stop` is set.
    pub fn stop_on(mut self, stop: Arc<AtomicBool>) -> Self {
        self.core.settings.stop = stop;
        self
    }

    /// [`Sweep::run_with_progress`] for a command. `watch_pilot` calls the pilot run, and `on_found` gets each kind of failure at once.
    pub fn run_observed(
        self,
        watch_pilot: &WatchPilot<'_>,
        on_run: &mut dyn FnMut(SweepProgress),
        on_found: &mut OnFound<'_>,
    ) -> SweepReport<P> {
        self.core.run(watch_pilot, on_run, on_found).typed()
    }
}

type WatchPilot<'a> = dyn Fn(&mut dyn FnMut()) + 'a;
type OnFound<'a> = dyn FnMut(&CoreTimeline, Found<'_>) + 'a;

impl CoreSweep {
    #[expect(clippy::disallowed_methods, reason = "the budget is one of real time")]
    fn run(
        mut self,
        watch_pilot: &WatchPilot<'_>,
        on_run: &mut dyn FnMut(SweepProgress),
        on_found: &mut OnFound<'_>,
    ) -> SweepReport<AnyParameters> {
        let deadline = self.max_time.and_then(|time| Instant::now().checked_add(time));
        let from_ns = self.from.as_nanos().try_into().unwrap_or(u64::MAX);
        let mut faults = fault::Choice::new(&self.simulation, &self.timeline, self.faults);

        // A future that the seed drops would not reach its later waits.
        let mut base = self.timeline.clone();
        if faults.faults.contains(&SweepFault::Cancel)
            && DecisionKind::Cancellation.pinned_in(&base.overrides).is_none()
        {
            DecisionKind::Cancellation.pin(&mut base.overrides, []);
        }

        let mut pilot = None;
        watch_pilot(&mut || pilot = Some(Pilot::run(&self.simulation, &base, from_ns)));
        let mut pilot = pilot.expect("the function was called");
        if pilot.has_marks {
            self.timeline = base;
        } else if !faults.is_explicit {
            faults.faults.remove(&SweepFault::Cancel);
        }
        if pilot.report.findings.category() != Category::Pass && !pilot.report.findings.is_accepted() {
            // Every strike would be blamed for that.
            (pilot.moments, pilot.classes) = Default::default();
        }
        if pilot.is_limited && !faults.is_explicit {
            faults.keep_stops();
        }
        let has_probes = self.simulation.probes.is_some();
        let strikes = Arc::new(Strikes::new(self.timeline, pilot, faults, self.lasts, has_probes));

        let (number, of) = self.shard;
        let own: Vec<u64> =
            (0..strikes.order.len() as u64).filter(|index| index % of == number - 1).collect();
        let planned = own.partition_point(|index| (*index as usize) < self.max_runs);
        let (failed, is_fail_fast) = (self.settings.failed.clone(), self.is_fail_fast);
        let queue = Vec::from(&own[..planned]).into_iter().take_while(move |_| {
            !(is_fail_fast && failed.load(Ordering::Relaxed))
                && deadline.is_none_or(|end| Instant::now() < end)
        });
        let missed = Arc::new(Mutex::new(OrderedSet::new()));
        let run_one = runner(self.simulation.clone(), strikes.clone(), missed.clone());
        let (mut known_runs, mut cut_short) = (0, OrderedSet::new());
        let mut accepted = OrderedSet::new();
        let mut checks_by_run = Vec::new();
        let observed = campaign::run_observed(run_one, queue, &self.settings, &mut |event| {
            if let Event::Found(index, found) = event {
                on_found(&strikes.timeline(strikes.order[index as usize]).0, found);
            }
            let Event::Ended(report, summary) = event else { return };
            if let Some(report) = report.filter(|report| report.findings.are_all_known()) {
                known_runs += 1;
                cut_short.extend((known::cut_short(&report.coverage) > 0).then_some(report.seed));
            }
            if let Some(report) = report {
                accepted.extend(report.findings.is_accepted().then_some(report.seed));
                checks_by_run.extend(
                    is_fail_fast.then(|| (report.seed, CheckTable::of(report.seed, &report.findings))),
                );
            }
            let failed = summary.failed() - known_runs;
            on_run(SweepProgress { runs: summary.runs, planned: planned as u64, failed });
        });

        let is_last = |failure: &Failure| is_fail_fast && !self.simulation.known.contains(failure);
        let (made, is_interrupted) = counted_runs(&own[..planned], &observed, &is_last);
        let missed = missed.lock().unwrap_or_else(PoisonError::into_inner);

        // Runs after the first failure depend on the workers, and do not count.
        let mut checks_of_made = CheckTable::default();
        checks_by_run.retain(|(index, _)| own[..made].binary_search(index).is_ok());
        checks_by_run.iter().for_each(|(_, checks)| checks_of_made.merge(checks));

        let runs = report::Runs {
            accepted: &accepted,
            checks: if is_fail_fast { &checks_of_made } else { &observed.summary.checks },
            own: &own,
            made,
            missed: &missed,
            cut_short: &cut_short,
            abandoned: &observed.abandoned,
            summary: &observed.summary,
            is_interrupted,
        };
        SweepReport::new(self.simulation, &strikes, &runs)
    }
}

/// Runs the strike with an index, and notes it in `missed` unless its fault began at its moment.
fn runner(
    simulation: Arc<Core>,
    strikes: Arc<Strikes>,
    missed: Arc<Mutex<OrderedSet<u64>>>,
) -> impl Fn(u64, &RunContext) -> RunReport + Send + Sync + 'static {
    move |index, context| {
        let strike = strikes.order[index as usize];
        let (timeline, id) = strikes.timeline(strike);
        let mut moments = None;
        let watch = |world: &mut World| moments = Some(world.handle().device::<Moments>());
        let mut report = simulation.play(&timeline, context, false, Box::new(watch)).report;
        let has_struck = match id {
            Some(id) => {
                moments.and_then(|moments| moments.struck_at(id)) == Some(strikes.moment(strike).ordinal)
            }
            None => Handle::cancelled_in(&report.coverage) > 0,
        };
        if !has_struck {
            missed.lock().unwrap_or_else(PoisonError::into_inner).insert(index);
        }
        // The summary names runs by this.
        report.seed = index;
        report
    }
}

/// How many of the `planned` runs count, and whether time or a signal has ended the sweep.
///
/// Workers take runs in order, so those that were begun are the first. Runs after the first failure of a sweep
/// that fails fast are ignored, because their number depends on the workers.
fn counted_runs(planned: &[u64], observed: &Observed, is_last: &dyn Fn(&Failure) -> bool) -> (usize, bool) {
    let Observed { summary, abandoned, .. } = observed;
    match summary.failures.iter().find(|run| run.first.category.is_failure() && is_last(&run.first)) {
        Some(first) => (planned.partition_point(|index| *index <= first.seed), !abandoned.is_empty()),
        None => (summary.runs as usize + abandoned.len(), (summary.runs as usize) < planned.len()),
    }
}
