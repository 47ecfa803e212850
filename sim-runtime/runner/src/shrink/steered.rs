//! Shrinking whose caller chooses each candidate from the results of the earlier ones, as a bisection does.

use std::sync::atomic::Ordering;

use sim_ordered::OrderedSet;
use sim_runtime::decision::DecisionKind;

use super::decisions::{RUNS_FOR_BLAME, Search};
use super::trial::{self, Failed, Runner, Seeded, Wanted};
use super::{Settings, Shrunk, Watch};
use crate::scenario::{Scenario, Timeline};

type Of<S> = Timeline<<S as Scenario>::Config, <S as Scenario>::Plan>;

/// A failing timeline, and the means to try others. No candidate is run without its faults.
pub struct Trials<'a, S: Scenario> {
    scenario: &'a S,
    runner: Runner<'a, S>,
    settings: &'a Settings,
    watch: &'a Watch<S::Config, S::Plan>,
    wanted: Wanted,
    best: Shrunk<S::Config, S::Plan>,
}

impl<'a, S: Scenario> Trials<'a, S> {
    /// Runs `start`; `None` when it does not fail.
    pub fn new(
        scenario: &'a S,
        start: Of<S>,
        settings: &'a Settings,
        watch: &'a Watch<S::Config, S::Plan>,
    ) -> Option<Self> {
        let runner = Runner::new(scenario, settings, &watch.runs);
        let Failed { failure, report } = runner.failure_of_start(&start, &watch.first)?;
        let wanted = Wanted {
            failure: failure.fingerprint(),
            origin: trial::origin_of(&report),
            most_harm: report.findings.harm(),
            controls: OrderedSet::new(),
            is_controlled: false,
        };

        let best = Shrunk { timeline: start, failure, tried: runner.runs(), steps: 0, interrupted: false };
        watch.show(&best, report);
        Some(Self { scenario, runner, settings, watch, wanted, best })
    }

    /// The timeline that was kept last.
    pub fn best(&self) -> &Of<S> {
        &self.best.timeline
    }

    /// After a stop, no candidate is run.
    pub fn is_stopped(&self) -> bool {
        self.settings.stop.load(Ordering::Relaxed)
    }

    /// Whether `candidate` fails in the same way. `None` after a stop.
    pub fn fails(&self, candidate: &Of<S>) -> Option<bool> {
        let has_failed = self.first_alike(std::slice::from_ref(candidate)).is_some();
        (has_failed || !self.is_stopped()).then_some(has_failed)
    }

    /// Keeps the first of `candidates` that fails in the same way, and says whether there was one.
    pub fn keep_first(&mut self, candidates: &[Of<S>]) -> bool {
        let Some((place, failed)) = self.first_alike(candidates) else { return false };
        self.keep(candidates[place].clone(), failed);
        true
    }

    /// Keeps the fewest decisions of `kind` with which the timeline fails in the same way.
    pub fn reduce_decisions(&mut self, kind: DecisionKind) {
        let Self { scenario, runner, wanted, .. } = &*self;
        let mut search =
            Search { scenario: *scenario, runner, wanted, left: RUNS_FOR_BLAME, may_move: false };
        if let Some((timeline, failed)) = search.reduce(&self.best.timeline, self.best.failure.time_ns, kind)
        {
            self.keep(timeline, failed);
        }
    }

    fn keep(&mut self, timeline: Of<S>, Failed { failure, report }: Failed) {
        self.best.timeline = timeline;
        self.best.failure = failure;
        self.best.steps += 1;
        self.watch.show(&self.best, report);
    }

    /// The timeline that was kept last, with the runs so far.
    pub fn result(&self) -> Shrunk<S::Config, S::Plan> {
        Shrunk { tried: self.runner.runs(), interrupted: self.is_stopped(), ..self.best.clone() }
    }

    fn first_alike(&self, reductions: &[Of<S>]) -> Option<(usize, Failed)> {
        self.runner.first_accepted(&Seeded { reductions, seeds: 0..1 }, 0..reductions.len(), &self.wanted)
    }
}
