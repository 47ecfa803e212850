//! Makes a failing timeline smaller while it fails in the same way.
//!
//! ```text
//!   timeline ──reductions──► candidates, each under several seeds ──run──► the first that may be kept ──► timeline, again
//! ```
//!
//! A candidate may be kept if three things hold.
//! - It fails in the same way: same category, property and shape ([`Failure::fingerprint`]). Two bugs that violate one
//!   property in one shape count as one, and shrinking may go from the one to the other. If a broken premise has led to the
//!   failure, the same one is broken first.
//! - It shows no more [harm](sim_runtime::verdict::Findings::with_harm) than the timeline that shrinking began with: one
//!   lost value does not become fifteen.
//! - It passes without its faults, if the timeline that it replaces does ([`Scenario::without_faults`]). So the faults that
//!   are left explain the failure, and a program without the defect passes the timeline. A safety violation that also
//!   occurs without faults, under one of several seeds, needs none.
//!
//! Without one fault, the rest of a run takes another course, and a failure that needs a race is gone although the fault
//! had no part in it. So every candidate is tried under several seeds, with the same configuration and plan. If no move
//! helps, the coarse ones are tried under many more seeds ([`Scenario::coarse_reductions`]). That can take thousands of runs.
//! [`shrink_large_first`] gets most of the way in a few hundred, before it does the same. `shrink_costly` makes only the large
//! reductions, and ends on a plateau.
//!
//! At last, the seed stays. Faults that wait for a moment are replaced by faults at a time ([`Scenario::concrete`]), and the
//! timeline gets the few decisions that matter, such as the order of tasks and the dropped futures.
//!
//! Invariant: the result does not depend on the number of threads (of the candidates that may be kept, the first in order is).
//! Not here: which timelines are simpler ([`Scenario::reductions`]), the order of large reductions (`large.rs`), running candidates
//! (`trial.rs`), the search among decisions (`decisions.rs`).

mod decisions;
mod disable;
mod large;
mod steered;
mod trial;
mod watch;

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use sim_ordered::OrderedSet;
use sim_runtime::decision::DecisionKind;
use sim_runtime::verdict::{Failure, RunReport};

use crate::scenario::{Scenario, Timeline};
pub(crate) use decisions::log_of;
pub use decisions::{blame, fewer_decisions};
pub use disable::{disable_conditions, disable_in_part};
use large::Estimates;
pub use large::{LargeReduction, Part};
pub use steered::Trials;
use trial::{Candidates, Chosen, Failed, InTurn, Runner, Seeded, Wanted};
pub use watch::Watch;

/// How to shrink.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Worker threads.
    pub jobs: u16,
    /// Under how many seeds each candidate is tried, its own included; 1 or more.
    pub seeds: u32,
    /// Under how many when nothing else is left to try, and much would be gone: see [`Scenario::coarse_reductions`].
    pub many_seeds: u32,
    /// After this many candidates the best so far is the result. What is left to try is not tried, so shrinking what came
    /// of it may go on.
    pub most: u64,
    /// Only the result is run without its faults, not each step on the way. If it fails then, shrinking begins again.
    pub controls_last: bool,
    /// Set from outside: stop, and keep the best so far.
    pub stop: Arc<AtomicBool>,
}

impl Default for Settings {
    fn default() -> Self {
        let jobs = thread::available_parallelism().map_or(1, usize::from);
        Self {
            jobs: u16::try_from(jobs).unwrap_or(u16::MAX),
            seeds: 8,
            many_seeds: 120,
            most: u64::MAX,
            controls_last: false,
            stop: Arc::default(),
        }
    }
}

/// What shrinking came to.
#[derive(Clone, Debug)]
pub struct Shrunk<C, P> {
    /// The smallest timeline found.
    pub timeline: Timeline<C, P>,
    /// How it fails.
    pub failure: Failure,
    /// Runs that were made.
    pub tried: u64,
    /// How often a candidate was kept.
    pub steps: u64,
    /// Whether it was stopped from outside.
    pub interrupted: bool,
}

/// More steps than this are a mistake in the reductions: each is to make something smaller.
const MOST_STEPS: u64 = 10_000;

/// Shrinks `start`; `None` when it does not fail. `progress` is called after each step.
pub fn shrink<S>(
    scenario: &S,
    start: Timeline<S::Config, S::Plan>,
    settings: &Settings,
    progress: impl FnMut(&Shrunk<S::Config, S::Plan>),
) -> Option<Shrunk<S::Config, S::Plan>>
where
    S: Scenario,
    S::Config: PartialEq + Send + Sync,
    S::Plan: PartialEq + Send + Sync,
{
    shrink_in(Order::AsListed, scenario, start, settings, &Watch::default(), progress)
}

/// [`shrink`] for runs that are costly, or time that is short: [`Scenario::large_reductions`] come first, and are tried under
/// several seeds before any run is spent on a small one. With [`Settings::seeds`] of 1 the order is that of [`shrink`].
pub fn shrink_large_first<S>(
    scenario: &S,
    start: Timeline<S::Config, S::Plan>,
    settings: &Settings,
    watch: &Watch<S::Config, S::Plan>,
) -> Option<Shrunk<S::Config, S::Plan>>
where
    S: Scenario,
    S::Config: PartialEq + Send + Sync,
    S::Plan: PartialEq + Send + Sync,
{
    let order = if settings.seeds > 1 { Order::LargeFirst } else { Order::AsListed };
    shrink_in(order, scenario, start, settings, watch, |_| {})
}

/// [`shrink`] for runs that take seconds. It makes only [`Scenario::large_reductions`], and ends when none is worth a run, or when
/// three times [`Settings::seeds`] candidates in a row were not kept. Only the first and the last timeline are run without their faults.
pub fn shrink_costly<S: Scenario<Config: PartialEq, Plan: PartialEq>>(
    scenario: &S,
    start: Timeline<S::Config, S::Plan>,
    settings: &Settings,
    watch: &Watch<S::Config, S::Plan>,
) -> Option<Shrunk<S::Config, S::Plan>> {
    let settings = Settings { controls_last: true, ..settings.clone() };
    shrink_in(Order::LargeOnly, scenario, start, &settings, watch, |_| {})
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum Order {
    AsListed,
    LargeFirst,
    LargeOnly,
}

impl Order {
    /// So many large reductions in a row that are not kept are a plateau.
    fn patience(self, settings: &Settings) -> usize {
        /// Enough to try each half and each quarter once.
        const LEAST: usize = 8;
        if self == Self::LargeOnly { LEAST.max(3 * settings.seeds as usize) } else { usize::MAX }
    }
}

fn shrink_in<S: Scenario<Config: PartialEq, Plan: PartialEq>>(
    order: Order,
    scenario: &S,
    start: Timeline<S::Config, S::Plan>,
    settings: &Settings,
    watch: &Watch<S::Config, S::Plan>,
    progress: impl FnMut(&Shrunk<S::Config, S::Plan>),
) -> Option<Shrunk<S::Config, S::Plan>> {
    let runner = Runner::new(scenario, settings, &watch.runs);
    let Failed { failure, report } = runner.failure_of_start(&start, &watch.first)?;
    let wanted = Wanted {
        failure: failure.fingerprint(),
        origin: trial::origin_of(&report),
        most_harm: report.findings.harm(),
        controls: OrderedSet::new(),
        is_controlled: !settings.controls_last,
    };
    let best = Shrunk { timeline: start, failure, tried: runner.runs(), steps: 0, interrupted: false };
    watch.show(&best, report.clone());
    let (left, patience) = (settings.most, order.patience(settings));
    let mut shrinking =
        Shrinking { scenario, settings, order, runner, wanted, best, left, patience, watch, progress };
    if order == Order::LargeOnly {
        shrinking.run_to_plateau(&report);
    } else {
        shrinking.run(&report);
    }
    let interrupted = settings.stop.load(Ordering::Relaxed);
    Some(Shrunk { interrupted, tried: shrinking.runner.runs(), ..shrinking.best })
}

struct Shrinking<'a, S: Scenario, F> {
    scenario: &'a S,
    settings: &'a Settings,
    order: Order,
    runner: Runner<'a, S>,
    wanted: Wanted,
    best: Shrunk<S::Config, S::Plan>,
    /// How many candidates may still be tried, counted by places, which do not depend on the number of threads.
    left: u64,
    /// How many more large reductions may be tried before one is kept.
    patience: usize,
    watch: &'a Watch<S::Config, S::Plan>,
    progress: F,
}

impl<S, F> Shrinking<'_, S, F>
where
    S: Scenario<Config: PartialEq, Plan: PartialEq>,
    F: FnMut(&Shrunk<S::Config, S::Plan>),
{
    fn is_stopped(&self) -> bool {
        self.left == 0 || self.settings.stop.load(Ordering::Relaxed)
    }

    fn run(&mut self, first_report: &RunReport) {
        self.wanted.controls = self.controls(1);
        let start = self.best.clone();
        loop {
            self.search();
            self.pin();
            if self.wanted.is_controlled
                || self.controls(self.settings.many_seeds).is_subset(&self.wanted.controls)
            {
                return;
            }
            (self.best, self.left, self.wanted.is_controlled) = (start.clone(), self.settings.most, true);
            self.watch.show(&self.best, first_report.clone());
        }
    }

    /// Makes the reductions that may change the seed.
    fn search(&mut self) {
        let Settings { seeds, many_seeds, .. } = *self.settings;
        loop {
            self.reduce_large();
            // A few seeds are enough for now: runs may still be long.
            if self.finds_faults_needless(seeds) {
                continue;
            }
            self.reduce();
            if !self.finds_faults_needless(many_seeds) {
                return;
            }
        }
    }

    /// Fixes the moments and decisions of the run. These fit only its own seed, so no other is tried after that.
    fn pin(&mut self) {
        while self.fix_moments() || self.reduce_decisions() {
            self.reduce_under(0..1);
        }
    }

    /// Whether the failure turns out to occur without faults, under one of so many seeds. Candidates may then do so too.
    fn finds_faults_needless(&mut self, seeds: u32) -> bool {
        let Wanted { failure, is_controlled, .. } = self.wanted;
        let is_open = is_controlled && !self.is_stopped() && !self.wanted.controls.contains(&failure);
        is_open && self.controls(seeds).contains(&failure) && self.wanted.controls.insert(failure)
    }

    fn run_to_plateau(&mut self, first_report: &RunReport) {
        /// With less to gain, it does not pay to assume that the failure is rare.
        const MUCH_GAIN: f64 = 3.0;
        self.wanted.controls = self.controls(1);
        let start = self.best.clone();
        loop {
            for repeats in [0.5, 0.2] {
                let mut estimates = Estimates::new(repeats);
                while self.large_step(&mut estimates) {}
                let left = self.scenario.large_reductions(&self.best.timeline, &self.best.failure);
                if left.iter().all(|reduction| reduction.gain < MUCH_GAIN) {
                    break;
                }
            }
            self.fix_moments();
            if self.wanted.is_controlled || self.best.steps == 0 {
                return;
            }
            // A violation of safety is one also without faults. A lack of progress may be due to the reductions.
            let is_safety = !self.best.failure.category.is_about_progress();
            let is_fair = |control: &u64| {
                self.wanted.controls.contains(control) || is_safety && *control == self.wanted.failure
            };
            if self.controls(1).iter().all(is_fair) {
                return;
            }
            (self.best, self.left, self.wanted.is_controlled) = (start.clone(), self.settings.most, true);
            self.patience = self.order.patience(self.settings);
            self.watch.show(&self.best, first_report.clone());
        }
    }

    fn controls(&self, seeds: u32) -> OrderedSet<u64> {
        self.runner.controls(&self.best.timeline, &self.best.failure, seeds)
    }

    /// Makes large reductions while one is worth a run: first as if the failure repeated in every second run, then as if it
    /// were rarer.
    fn reduce_large(&mut self) {
        if self.order == Order::LargeFirst {
            for repeats in [0.5, 0.2] {
                let mut estimates = Estimates::new(repeats);
                while self.large_step(&mut estimates) {}
            }
        }
    }

    /// Makes the first large reduction that may be kept. Whether there was one.
    fn large_step(&mut self, estimates: &mut Estimates) -> bool {
        /// So many candidates are chosen ahead, whatever the number of threads.
        const AHEAD: usize = 64;
        let mut reductions = self.scenario.large_reductions(&self.best.timeline, &self.best.failure);
        reductions.retain(|reduction| self.may_fail(&reduction.timeline));
        estimates.forget_reductions();
        while !self.is_stopped() {
            let mut ahead = estimates.clone();
            let order: Vec<_> =
                std::iter::from_fn(|| ahead.next(&reductions)).take(AHEAD.min(self.patience)).collect();
            let candidates = Chosen { reductions: &reductions, order: &order };
            if let Some((place, failed)) = self.first_alike(&candidates, 0..usize::MAX) {
                (0..place).for_each(|_| _ = estimates.next(&reductions));
                self.keep(candidates.get(place).expect("it was run"), failed);
                return true;
            }
            *estimates = ahead;
            self.patience -= order.len();
            if order.len() < AHEAD {
                break;
            }
        }
        false
    }

    /// A timeline without faults is its own control: it may be kept only if the failure needs no fault.
    fn may_fail(&self, timeline: &Timeline<S::Config, S::Plan>) -> bool {
        self.wanted.controls.contains(&self.wanted.failure)
            || self.scenario.without_faults(timeline).as_ref() != Some(timeline)
    }

    /// Makes all reductions until none may be kept.
    fn reduce(&mut self) {
        let Settings { seeds, many_seeds, .. } = *self.settings;
        loop {
            // Under its own seed, a candidate takes one run.
            self.reduce_under(0..1);
            // A step opens the way for the other reductions again.
            let has_moved = self.reduce_under(1..seeds) || self.coarse_step(seeds..many_seeds);
            if self.is_stopped() || !has_moved {
                return;
            }
        }
    }

    /// Makes reductions that may be kept under one of these seeds, until there is none. Whether there was one.
    fn reduce_under(&mut self, seeds: Range<u32>) -> bool {
        let steps_before = self.best.steps;
        let mut places = 0..usize::MAX;
        loop {
            places = match self.step(places.clone(), seeds.clone()) {
                // The reductions before this one had no effect a moment ago, so the others come first.
                Some(place) => place..usize::MAX,
                None if places.start == 0 => return self.best.steps > steps_before,
                None => 0..places.start,
            };
        }
    }

    /// Makes the first reduction at one of `places` that may be kept under one of the seeds. Returns its place.
    fn step(&mut self, places: Range<usize>, seeds: Range<u32>) -> Option<usize> {
        let mut reductions = self.scenario.reductions(&self.best.timeline, &self.best.failure);
        reductions.retain(|reduced| self.may_fail(reduced));
        let each = seeds.len();
        let candidates = Seeded { reductions: &reductions, seeds };
        let places = places.start * each..places.end.saturating_mul(each);
        let (place, failure) = self.first_alike(&candidates, places)?;
        self.keep(candidates.get(place)?, failure);
        Some(place / each)
    }

    /// Makes a coarse reduction that may be kept under one of these seeds. Whether there was one.
    fn coarse_step(&mut self, seeds: Range<u32>) -> bool {
        let mut reductions = self.scenario.coarse_reductions(&self.best.timeline, &self.best.failure);
        reductions.retain(|reduced| self.may_fail(reduced));
        if reductions.is_empty() {
            return false;
        }

        // A failure that repeats under none of the seeds rarely does so with less.
        let unchanged = [self.best.timeline.clone()];
        let repeats = Seeded { reductions: &unchanged, seeds: seeds.clone() };
        if self.first_alike(&repeats, 0..usize::MAX).is_none() {
            return false;
        }

        let candidates = InTurn { reductions: &reductions, seeds };
        let Some((place, failed)) = self.first_alike(&candidates, 0..usize::MAX) else { return false };
        self.keep(candidates.get(place).expect("it was run"), failed);
        true
    }

    /// Replaces faults that wait for a moment by faults at a time, while the run fails alike. Whether there were any.
    fn fix_moments(&mut self) -> bool {
        let steps_before = self.best.steps;
        while !self.is_stopped() {
            let mut reductions = self.scenario.concrete(&self.best.timeline);
            reductions.retain(|concrete| *concrete != self.best.timeline);
            let candidates = Seeded { reductions: &reductions, seeds: 0..1 };
            let Some((place, failure)) = self.first_alike(&candidates, 0..usize::MAX) else { break };
            self.keep(reductions.swap_remove(place), failure);
        }
        self.best.steps > steps_before
    }

    /// Leaves the fewest decisions of each kind. Whether that has changed the timeline.
    fn reduce_decisions(&mut self) -> bool {
        let steps_before = self.best.steps;
        for kind in DecisionKind::ALL {
            if self.is_stopped() || !self.scenario.has_cheap_decisions() {
                break;
            }

            let left = usize::try_from(self.left).unwrap_or(usize::MAX);
            let mut search = decisions::Search {
                scenario: self.scenario,
                runner: &self.runner,
                wanted: &self.wanted,
                left,
                may_move: true,
            };
            let reduced = search.reduce(&self.best.timeline, self.best.failure.time_ns, kind);
            self.left -= (left - search.left) as u64;
            if let Some((timeline, failed)) = reduced {
                self.keep(timeline, failed);
            }
        }
        self.best.steps > steps_before
    }

    /// The first candidate at one of `places` that may be kept.
    fn first_alike(
        &mut self,
        candidates: &impl Candidates<S::Config, S::Plan>,
        places: Range<usize>,
    ) -> Option<(usize, Failed)> {
        let left = usize::try_from(self.left).unwrap_or(usize::MAX);
        let until = candidates.len().min(places.end).min(places.start.saturating_add(left));
        let found = self.runner.first_accepted(candidates, places.start..until, &self.wanted);
        let passed = found.as_ref().map_or(until, |(place, _)| place + 1).saturating_sub(places.start);
        self.left -= passed as u64;
        found
    }

    fn keep(&mut self, timeline: Timeline<S::Config, S::Plan>, Failed { failure, report }: Failed) {
        self.best.timeline = timeline;
        self.best.failure = failure;
        self.best.tried = self.runner.runs();
        self.best.steps += 1;
        self.patience = self.order.patience(self.settings);
        assert!(self.best.steps < MOST_STEPS, "shrinking goes round in circles");
        self.watch.show(&self.best, report);
        (self.progress)(&self.best);
    }
}

#[cfg(test)]
mod tests;
