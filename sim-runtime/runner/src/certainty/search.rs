//! Chooses the steps after which continuations are run, within a budget.
//!
//! ```text
//!   bisect for the onset ──► points for the plot ──► if the last rise is small: bisect the greatest one
//! ```
//!
//! Invariant: every step gets the continuations with the same numbers, in the same order. Their results then change only at steps
//! that draw something, so a bisection ends at such a step, and not at the noise of its samples.

use sim_ordered::OrderedMap;

use super::trial::{Continuation, Subject};
use super::{Cut, Onset, Point, Rise, Settings, Trials};

/// The steps and records of all continuations. The Raft takes about 8 CPU seconds for them, in a build for tests.
const BUDGET: u64 = 12_000_000;
/// A run needs a thread and a world, however short it is.
const COST_OF_START: u64 = 1_000;
/// The steps of a real process do not show its cost. This allows about a hundred runs.
const COST_OF_PROCESSES: u64 = BUDGET / 100;

/// With a true share of 1 in 2, 22 of 24 fail once in 50,000 samples.
const MOST_SAMPLES: u32 = 24;
/// Fewer say too little about "nearly all".
const LEAST_SAMPLES: u32 = 6;
/// One continuation in so many may pass after the onset.
const SAMPLES_PER_PASS: u32 = 12;
/// A search makes about as many runs as so many full samples have: half of its dozen bisections end after a few runs.
const SAMPLES_PER_SEARCH: u64 = 14;

/// The plot has points at so many equal distances of time.
const PARTS_OF_PLOT: u64 = 8;

pub(super) struct Search<'a> {
    trials: &'a dyn Trials,
    must_stop: &'a dyn Fn() -> bool,
    /// The continuations of a full sample.
    samples: u32,
    budget: u64,
    /// By the shared steps: whether each continuation fails, in the order of their numbers.
    results: OrderedMap<u64, Vec<bool>>,
    cut: Option<Cut>,
}

impl<'a> Search<'a> {
    pub(super) fn new(trials: &'a dyn Trials, must_stop: &'a dyn Fn() -> bool) -> Self {
        let runs = BUDGET / trials.usual_cost();
        let samples = (runs / SAMPLES_PER_SEARCH).clamp(LEAST_SAMPLES.into(), MOST_SAMPLES.into()) as u32;

        // Fewer runs than three samples could not narrow anything down.
        let cut = if runs < 3 * u64::from(samples) { Some(Cut::Budget) } else { None };
        Self { trials, must_stop, samples, budget: BUDGET, results: OrderedMap::new(), cut }
    }

    pub(super) fn cut(&self) -> Option<Cut> {
        self.cut
    }

    pub(super) fn runs(&self) -> u64 {
        self.results.values().map(|results| results.len() as u64).sum()
    }

    /// The narrowest rise that is known to contain the onset. `None` if no step is known to precede it.
    pub(super) fn find_onset(&mut self) -> Option<Rise> {
        if self.is_certain(0)? {
            return None;
        }

        let mut low = 0;
        let mut high = self.trials.last_step();
        while high - low > 1 {
            let middle = low.midpoint(high);
            match self.is_certain(middle) {
                Some(true) => high = middle,
                Some(false) => low = middle,
                None => break,
            }
        }

        // The bisection has left a step as soon as a few continuations passed, and has assumed its upper bound.
        self.sample(low, self.samples);
        self.sample(high, self.samples);
        Some(Rise { before: self.point(low), after: self.point(high) })
    }

    /// The meaning of the result of [`Search::find_onset`].
    pub(super) fn onset(&self, rise: Option<Rise>, symptom_ns: u64) -> Onset {
        let Some(rise) = rise else {
            let start = self.point(0);
            return if self.has_nearly_all(start) { Onset::FromStart(start) } else { Onset::Unknown };
        };

        if self.has_nearly_all(rise.after) && rise.after.time_ns < symptom_ns {
            match (rise.is_clear(), rise.before.runs == self.samples) {
                (true, _) => Onset::Within(rise),
                (false, true) => Onset::Gradual(rise.before),
                (false, false) => Onset::Unknown,
            }
        } else if rise.after.steps <= rise.before.steps + 1 {
            Onset::AtSymptom(rise.before)
        } else {
            Onset::Unknown
        }
    }

    /// Spends what is left of the budget on points at equal distances up to `end`. `steps_until` turns a distance into steps.
    pub(super) fn fill_plot(&mut self, end: u64, steps_until: &dyn Fn(u64) -> u64) {
        for part in 0..=PARTS_OF_PLOT {
            let steps = steps_until(end / PARTS_OF_PLOT * part);
            self.sample(if part == 0 { 0 } else { steps }, self.samples / 2);
        }
    }

    /// An earlier step that explains the failure, if the `last` rise does not. Chance can cure a stall until shortly before its
    /// symptom, so that the stall is likely long before it is certain.
    pub(super) fn find_greater_rise(&mut self, last: Rise) -> Option<Rise> {
        if last.is_great() {
            return None;
        }

        // The step at which the share first passes half of its later level.
        let points = self.points();
        let half = last.before.percent().midpoint(points.first()?.percent());
        let first_above = points.iter().position(|point| point.percent() > half)?;
        let mut low = points[first_above.checked_sub(1)?].steps;
        let mut high = points[first_above].steps;
        while high - low > 1 {
            let middle = low.midpoint(high);
            if self.sample(middle, self.samples / 2)?.percent() > half { high = middle } else { low = middle }
        }

        let rise = Rise { before: self.sample(low, self.samples)?, after: self.sample(high, self.samples)? };
        if rise.is_great() && high < last.after.steps { Some(rise) } else { None }
    }

    /// The points that have enough runs for a plot, in order.
    pub(super) fn points(&self) -> Vec<Point> {
        let all = self.results.keys().map(|steps| self.point(*steps));
        all.filter(|point| point.runs >= self.samples / 2).collect()
    }

    /// The known continuations after `steps` that do not fail in the same way.
    pub(super) fn passing(&self, steps: u64) -> Vec<Continuation> {
        let results = (0..).zip(self.results.get(&steps).into_iter().flatten());
        results
            .filter(|(_, has_failed)| !**has_failed)
            .map(|(number, _)| Continuation { steps, number })
            .collect()
    }

    fn most_passes(&self) -> u32 {
        self.samples / SAMPLES_PER_PASS
    }

    fn has_nearly_all(&self, point: Point) -> bool {
        point.runs == self.samples && point.runs - point.failed <= self.most_passes()
    }

    /// `None` if the search is cut before that is known.
    fn is_certain(&mut self, steps: u64) -> Option<bool> {
        loop {
            let point = self.point(steps);
            if point.runs - point.failed > self.most_passes() {
                return Some(false);
            }
            if point.runs == self.samples {
                return Some(true);
            }
            self.run_next(steps)?;
        }
    }

    /// The point with at least so many `runs`. `None` if the search is cut before.
    fn sample(&mut self, steps: u64, runs: u32) -> Option<Point> {
        while self.point(steps).runs < runs {
            self.run_next(steps)?;
        }
        Some(self.point(steps))
    }

    fn point(&self, steps: u64) -> Point {
        let results = self.results.get(&steps).map_or(&[][..], Vec::as_slice);
        Point {
            steps,
            time_ns: self.trials.time_ns(steps),
            runs: results.len() as u32,
            failed: results.iter().filter(|has_failed| **has_failed).count() as u32,
        }
    }

    fn run_next(&mut self, steps: u64) -> Option<()> {
        if self.cut.is_none() && self.budget == 0 {
            self.cut = Some(Cut::Budget);
        }
        if self.cut.is_none() && (self.must_stop)() {
            self.cut = Some(Cut::Stopped);
        }
        if self.cut.is_some() {
            return None;
        }

        let results = self.results.entry(steps).or_default();
        let (has_failed, cost) = self.trials.try_out(steps, results.len() as u64);
        results.push(has_failed);
        self.budget = self.budget.saturating_sub(cost);
        Some(())
    }
}

/// The continuations of a run whose steps are those of its executor.
pub(super) struct OfExecutor<'a> {
    pub(super) subject: &'a Subject<'a>,
    pub(super) settings: Settings<'a>,
}

impl OfExecutor<'_> {
    /// `work` counts the steps and records of a run.
    fn cost(&self, work: u64) -> u64 {
        if self.settings.is_costly {
            return COST_OF_PROCESSES;
        }
        let has_processes = !self.subject.report.findings.hosts.programs.is_empty();
        work + if has_processes { COST_OF_PROCESSES } else { COST_OF_START }
    }
}

impl Trials for OfExecutor<'_> {
    fn last_step(&self) -> u64 {
        self.subject.last_step()
    }

    fn usual_cost(&self) -> u64 {
        // Most continuations end at about the time of the symptom.
        let Subject { failure, report, .. } = self.subject;
        self.cost(self.last_step() + failure.record.min(report.records))
    }

    fn try_out(&self, steps: u64, number: u64) -> (bool, u64) {
        let outcome = self.subject.try_out(Continuation { steps, number });
        let report = outcome.as_ref().map_or(&self.subject.report, |(_, report)| report);
        (
            outcome.as_ref().is_some_and(|(has_failed, _)| *has_failed),
            self.cost(report.steps + report.records),
        )
    }

    fn time_ns(&self, steps: u64) -> u64 {
        self.subject.time_ns(steps)
    }
}
