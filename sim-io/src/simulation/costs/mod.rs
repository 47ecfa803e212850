//! Calm runs, which measure what the operations of clients cost in virtual time.
//!
//! ```text
//!   seed ──► its configuration, without faults ──► draw_calm ──► run until enough operations have ended ──► CalmRun
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `meter` | the operations, their latencies, and the messages and syncs between them |
//! | `waits` | the time that tasks wait, and the lines at which they do |
//! | `sites` | the stacks that send, write and sync, and those that wait during the slowest operations |
//!
//! Invariant: a calm run is a further run. The timeline and the digest of its seed stay as they are.
//! Not here: the comparison with a baseline (`command/campaign/baseline` in crate `sim-cli`).

mod meter;
mod waits;
mod sites;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use sim_runner::callers::Shown;
use sim_runner::isolation::{as_repeat, isolated};
use sim_runtime::observer::RunObserver;
use sim_runtime::verdict::{Failure, RunReport};

pub use self::meter::Measure;
use self::meter::{Meter, Readings};
use self::sites::SiteTaker;
use self::waits::{StackTaker, WaitTimer};
use super::{Core, CoreConfig, CoreTimeline, Draws, MS, Parameters, Simulation, SimulationConfig, reduce};

pub(super) type DrawCalm = Arc<dyn Fn(&Draws, &mut CoreConfig) + Send + Sync>;

/// The result of a calm run.
#[derive(Clone, Debug)]
pub struct CalmRun {
    /// Those that the run has, in thousandths of their units.
    pub figures: BTreeMap<Measure, u64>,
    /// By the words for a task and its wait: its thousandths of the time, on the average server or client.
    pub waits: BTreeMap<String, u64>,
    /// For messages, syncs and bytes, by the words for a task: the thousandths that it makes for each operation.
    pub sources: BTreeMap<Measure, BTreeMap<String, u64>>,
    /// A failure that is not marked as known.
    pub failure: Option<Failure>,
}

impl<P: Parameters> Simulation<P> {
    /// Changes the configuration of the calm runs with which `campaign --baseline` compares costs. Called for each of them, when
    /// the configuration of its seed is drawn and the faults are removed.
    ///
    /// A loss shows only under load, so shorten the pauses of the clients here, and give some runs many clients.
    ///
    /// ```
    /// # use sim_io::Simulation;
    /// let simulation = Simulation::new("store").draw_calm(|draws, config| {
    ///     config.workloads = draws.pick("calm clients", &[1, 4, 16]);
    ///     config.operations = 500;
    /// });
    /// ```
    #[must_use]
    pub fn draw_calm(
        mut self,
        draw: impl Fn(&Draws, &mut SimulationConfig<P>) + Send + Sync + 'static,
    ) -> Self {
        self.core.draw_calm = Some(Arc::new(move |draws, config| {
            let mut typed = config.typed();
            draw(draws, &mut typed);
            *config = typed.erased();
        }));
        self
    }
}

impl Core {
    /// The same simulation, in which the timeline of each seed is its calm run.
    #[must_use]
    pub fn calm(&self) -> Self {
        let mut calm = self.clone();
        calm.is_calm = true;
        calm.scripts.clear();
        calm.choices.throughput_percent = 0;
        calm
    }

    pub(super) fn calmed(&self, draws: &Draws, timeline: &CoreTimeline) -> CoreTimeline {
        let mut calm = reduce::without_faults(timeline);
        calm.config.fail_points = false;
        if let Some(draw) = &self.draw_calm {
            draw(draws, &mut calm.config);
            let config = &mut calm.config;
            config.faults = config.faults.clone().for_nodes(config.processes, config.workloads);
            calm.plan.servers = config.processes;
            calm.plan.clients = config.workloads;
            calm.plan.heal_at_ns = config.faults.heal_at_ms.saturating_mul(MS);
        }
        calm
    }

    /// Measures a timeline of [`Core::calm`].
    pub fn measure(&self, timeline: &CoreTimeline) -> (RunReport, CalmRun) {
        self.metered(
            timeline,
            &|readings| WaitTimer::new(timeline.config.processes, readings),
            |timer, readings, report| {
                let mut found = report.findings.clone();
                found.failures.retain(|failure| !readings.follows_cut(failure));
                let failure = found.first().filter(|_| found.has_new_failure());
                let run = CalmRun {
                    figures: readings.figures(),
                    waits: timer.shares(&timeline.config, &report.findings.hosts),
                    sources: timer.sources(),
                    failure: failure.cloned(),
                };
                (report, run)
            },
        )
    }

    /// For each of these keys of [`CalmRun::waits`], the places of the program at which most of its time passes. It makes two runs.
    pub fn places_of_waits(&self, timeline: &CoreTimeline, waits: &[String]) -> Vec<Vec<String>> {
        as_repeat(|| {
            let polls = self.metered(
                timeline,
                &|readings| WaitTimer::new(timeline.config.processes, readings).keeping_polls(),
                |timer, _, _| Vec::from_iter(waits.iter().map(|wait| timer.typical_polls(wait))),
            );
            let stacks =
                self.metered(timeline, &|_| StackTaker::new(polls.concat()), |taker, _, _| taker.take());
            polls.iter().map(|polls| waits::places(polls, &stacks)).collect()
        })
    }

    /// For each of these keys of [`CalmRun::sources`], the places of the program that make most of its figure. It makes one run.
    pub fn places_of_sources(
        &self,
        timeline: &CoreTimeline,
        sources: &[(Measure, &str)],
    ) -> Vec<Vec<String>> {
        let taker = |_| SiteTaker::new(timeline.config.processes);
        let sites = as_repeat(|| self.metered(timeline, &taker, |taker, _, _| taker.take()));
        let mut shown = Shown::default();
        sources.iter().map(|(measure, task)| sites.of_source(*measure, task, &mut shown)).collect()
    }

    /// The waits that are far longer during the slowest operations than in the whole run, a line each. It makes one run.
    pub fn waits_of_slowest(&self, timeline: &CoreTimeline) -> Vec<String> {
        let taker = |_| SiteTaker::new(timeline.config.processes);
        let (sites, (slow_ns, whole_ns)) = as_repeat(|| {
            self.metered(timeline, &taker, |taker, readings, _| (taker.take(), readings.slowest_ns()))
        });
        sites.of_slow_periods(&slow_ns, whole_ns)
    }

    /// Runs `timeline` on a new thread, with a meter and an observer, and calls `read` there.
    fn metered<O: RunObserver + 'static, T: Send>(
        &self,
        timeline: &CoreTimeline,
        observer: &(dyn Fn(Rc<Readings>) -> O + Sync),
        read: impl FnOnce(&O, &Readings, RunReport) -> T + Send,
    ) -> T {
        assert!(self.is_calm, "only calm runs are measured");
        isolated(|context| {
            let readings = Rc::<Readings>::default();
            let observer = Rc::new(observer(readings.clone()));
            let mut metered = self.clone();
            metered.observers.insert(0, Arc::new(meter::keep_latencies));

            let context = context.with_observer(observer.clone());
            let attach = Box::new(|world: &mut sim_runtime::World| {
                world.attach(Meter::new(world.handle(), readings.clone()));
            });
            let recorded = metered.play(timeline, &context, false, attach);
            readings.add_latencies_of(&recorded.run);
            read(&observer, &readings, recorded.report)
        })
    }
}
