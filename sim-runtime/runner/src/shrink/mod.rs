//! Makes a failing timeline smaller while it fails in the same way.
//!
//! ```text
//!   timeline ──reductions──► candidates, each under several seeds ──run──► the first that may be kept ──► timeline, again
//! ```
//!
//! A candidate may be kept if two things hold.
//! - It fails in the same way: same category, property and shape ([`Failure::fingerprint`]). Two bugs that violate one
//!   property in one shape count as one, and shrinking may go from the one to the other.
//! - It passes without its faults, if the timeline that it replaces does ([`Scenario::without_faults`]). So the faults that
//!   are left explain the failure, and a program without the defect passes the timeline. A safety violation that also
//!   occurs without faults, under one of several seeds, needs none.
//!
//! Without one fault, the rest of a run takes another course, and a failure that needs a race is gone although the fault
//! had no part in it. So every candidate is tried under several seeds, with the same configuration and plan. If no move
//! helps, the coarse ones are tried under many more seeds ([`Scenario::coarse_reductions`]), and faults that wait for a moment
//! are replaced by faults at a time ([`Scenario::concrete`]).
//!
//! Invariants: the result does not depend on the number of threads (of the candidates that may be kept, the first in order
//! is). Shrinking a result again changes nothing.
//! Not here: which timelines are simpler ([`Scenario::reductions`]), running candidates (`trial.rs`).

mod disable;
mod trial;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use sim_runtime::verdict::Failure;

use crate::scenario::{Scenario, Timeline};
pub use disable::{disable_conditions, disable_in_part};
use trial::{Candidates, Runner, Seeded, Wanted};

#[allow(deprecated)]
pub use crate::deprecated::{calmer, calmer_in_part};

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
    let runner = Runner::new(scenario, settings);
    let failure = runner.failure_of(&start)?;
    let wanted = Wanted {
        failure: failure.fingerprint(),
        controls: BTreeSet::new(),
        is_controlled: !settings.controls_last,
    };
    let best = Shrunk { timeline: start, failure, tried: runner.runs(), steps: 0, interrupted: false };
    let mut shrinking = Shrinking { scenario, settings, runner, wanted, best, left: settings.most, progress };
    shrinking.run();
    let interrupted = settings.stop.load(Ordering::Relaxed);
    Some(Shrunk { interrupted, tried: shrinking.runner.runs(), ..shrinking.best })
}

struct Shrinking<'a, S: Scenario, F> {
    scenario: &'a S,
    settings: &'a Settings,
    runner: Runner<'a, S>,
    wanted: Wanted,
    best: Shrunk<S::Config, S::Plan>,
    /// How many candidates may still be tried, counted by places, which do not depend on the number of threads.
    left: u64,
    progress: F,
}

impl<S, F> Shrinking<'_, S, F>
where
    S: Scenario,
    S::Config: PartialEq + Send + Sync,
    S::Plan: PartialEq + Send + Sync,
    F: FnMut(&Shrunk<S::Config, S::Plan>),
{
    fn is_stopped(&self) -> bool {
        self.left == 0 || self.settings.stop.load(Ordering::Relaxed)
    }

    fn run(&mut self) {
        let Settings { seeds, many_seeds, .. } = *self.settings;
        // A few seeds are enough for now: runs are still long.
        self.wanted.controls = self.controls(seeds);
        let start = self.best.clone();
        loop {
            self.reduce();
            let has_moved = self.fix_moments();
            // Of the result, so that shrinking it again begins with the same.
            let controls = self.controls(many_seeds);
            if !self.wanted.is_controlled && !controls.is_subset(&self.wanted.controls) {
                (self.best, self.left, self.wanted.is_controlled) = (start.clone(), self.settings.most, true);
                continue;
            }
            if self.is_stopped() || !has_moved && controls == self.wanted.controls {
                return;
            }
            self.wanted.controls = controls;
        }
    }

    fn controls(&self, seeds: u32) -> BTreeSet<u64> {
        self.runner.controls(&self.best.timeline, &self.best.failure, seeds)
    }

    /// Makes all reductions until none may be kept.
    fn reduce(&mut self) {
        let Settings { seeds, many_seeds, .. } = *self.settings;
        loop {
            // Under its own seed, a candidate takes one run.
            self.reduce_under(0..1);
            // A step opens the way for the other reductions again.
            let has_moved = self.reduce_under(1..seeds)
                || self.step(S::coarse_reductions, 0..usize::MAX, seeds..many_seeds).is_some();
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
            places = match self.step(S::reductions, places.clone(), seeds.clone()) {
                // The reductions before this one had no effect a moment ago, so the others come first.
                Some(place) => place..usize::MAX,
                None if places.start == 0 => return self.best.steps > steps_before,
                None => 0..places.start,
            };
        }
    }

    /// Makes the first reduction at one of `places` that may be kept under one of the seeds. Returns its place.
    fn step(&mut self, reductions: Reduce<S>, places: Range<usize>, seeds: Range<u32>) -> Option<usize> {
        let mut reductions = reductions(self.scenario, &self.best.timeline, &self.best.failure);
        // A timeline without faults is its own control.
        if !self.wanted.controls.contains(&self.wanted.failure) {
            reductions.retain(|reduced| self.scenario.without_faults(reduced).as_ref() != Some(reduced));
        }
        let each = seeds.len();
        let candidates = Seeded { reductions: &reductions, seeds };
        let places = places.start * each..places.end.saturating_mul(each);
        let (place, failure) = self.first_alike(&candidates, places)?;
        self.keep(candidates.get(place)?, failure);
        Some(place / each)
    }

    /// Replaces faults that wait for a moment by faults at a time, while the run fails alike. Whether there were any.
    fn fix_moments(&mut self) -> bool {
        let steps_before = self.best.steps;
        loop {
            let mut reductions = self.scenario.concrete(&self.best.timeline);
            reductions.retain(|concrete| *concrete != self.best.timeline);
            let candidates = Seeded { reductions: &reductions, seeds: 0..1 };
            let Some((place, failure)) = self.first_alike(&candidates, 0..usize::MAX) else {
                return self.best.steps > steps_before;
            };
            self.keep(reductions.swap_remove(place), failure);
        }
    }

    /// The first candidate at one of `places` that may be kept.
    fn first_alike(
        &mut self,
        candidates: &impl Candidates<S::Config, S::Plan>,
        places: Range<usize>,
    ) -> Option<(usize, Failure)> {
        let left = usize::try_from(self.left).unwrap_or(usize::MAX);
        let until = candidates.len().min(places.end).min(places.start.saturating_add(left));
        let found = self.runner.first_accepted(candidates, places.start..until, &self.wanted);
        let passed = found.as_ref().map_or(until, |(place, _)| place + 1).saturating_sub(places.start);
        self.left -= passed as u64;
        found
    }

    fn keep(&mut self, timeline: Timeline<S::Config, S::Plan>, failure: Failure) {
        self.best.timeline = timeline;
        self.best.failure = failure;
        self.best.tried = self.runner.runs();
        self.best.steps += 1;
        assert!(self.best.steps < MOST_STEPS, "shrinking goes round in circles");
        (self.progress)(&self.best);
    }
}

/// A method of [`Scenario`] that makes reductions.
type Reduce<S> = fn(
    &S,
    &Timeline<<S as Scenario>::Config, <S as Scenario>::Plan>,
    &Failure,
) -> Vec<Timeline<<S as Scenario>::Config, <S as Scenario>::Plan>>;

#[cfg(test)]
mod tests {
    use super::*;
    use sim_runtime::Options;
    use sim_runtime::observer::RunContext;
    use sim_runtime::verdict::{Category, RunReport};

    /// Fails when the plan holds 3 and 7 and the seed is not a multiple of three.
    struct Picky;

    impl Scenario for Picky {
        type Config = u32;
        type Plan = Vec<u32>;

        fn config(&self, _seed: u64) -> u32 {
            9
        }

        fn plan(&self, _seed: u64, _config: &u32) -> Vec<u32> {
            (0..40).collect()
        }

        fn run(&self, timeline: &Timeline<u32, Vec<u32>>, context: &RunContext) -> RunReport {
            let mut world = context.world(timeline.seed, Options::default());
            let has = |n| timeline.plan.contains(&n);
            if has(3) && has(7) && !timeline.seed.is_multiple_of(3) {
                world.handle().fail(Category::Invariant, "no pair", "pair", String::new());
            } else if has(5) {
                world.handle().fail(Category::Invariant, "no five", "five", String::new());
            }
            world.report()
        }

        fn reductions(
            &self,
            timeline: &Timeline<u32, Vec<u32>>,
            _: &Failure,
        ) -> Vec<Timeline<u32, Vec<u32>>> {
            let without = |at: usize| {
                let mut simpler = timeline.clone();
                simpler.plan.remove(at);
                simpler
            };
            let lower =
                (timeline.config > 0).then(|| Timeline { config: timeline.config - 1, ..timeline.clone() });
            (0..timeline.plan.len()).map(without).chain(lower).collect()
        }
    }

    #[test]
    fn what_the_failure_does_not_need_goes_and_no_other_failure_takes_its_place() {
        for jobs in [1, 2, 5] {
            let settings = Settings { jobs, ..Settings::default() };
            let shrunk = shrink(&Picky, Picky.timeline(1), &settings, |_| {}).expect("seed 1 fails");
            assert_eq!((shrunk.timeline.plan.as_slice(), shrunk.timeline.config), ([3, 7].as_slice(), 0));
            assert_eq!(shrunk.failure.property, "no pair");
            let again = shrink(&Picky, shrunk.timeline.clone(), &settings, |_| {}).expect("it fails");
            assert_eq!((again.timeline, again.steps), (shrunk.timeline, 0));
        }
    }

    #[test]
    fn a_timeline_that_passes_is_not_shrunk() {
        let start = Timeline { plan: vec![1], ..Picky.timeline(1) };
        assert!(shrink(&Picky, start, &Settings::default(), |_| {}).is_none());
    }

    #[test]
    fn who_stops_it_keeps_the_best_so_far() {
        let settings = Settings { jobs: 1, ..Settings::default() };
        let stop = settings.stop.clone();
        let shrunk = shrink(&Picky, Picky.timeline(1), &settings, |best| {
            if best.steps == 3 {
                stop.store(true, Ordering::Relaxed);
            }
        });
        let shrunk = shrunk.expect("seed 1 fails");
        assert!(shrunk.interrupted);
        assert_eq!(shrunk.timeline.plan.len(), 37);
    }

    #[test]
    fn a_limit_ends_it_at_the_same_place_whatever_the_number_of_threads() {
        for most in [1, 2, 20] {
            let of = |jobs| {
                let settings = Settings { jobs, most, ..Settings::default() };
                shrink(&Picky, Picky.timeline(1), &settings, |_| {}).expect("seed 1 fails")
            };
            let (alone, together) = (of(1), of(3));
            assert_eq!((&alone.timeline, alone.steps), (&together.timeline, together.steps));
            assert!(alone.steps <= most && !alone.interrupted && alone.timeline.plan.len() > 2, "{most}");
        }
    }

    /// Fails when `needed` is in the plan, and only under one seed of many once the rest is gone.
    struct Rare;

    impl Scenario for Rare {
        type Config = ();
        type Plan = Vec<u32>;

        fn config(&self, _seed: u64) {}

        fn plan(&self, _seed: u64, (): &()) -> Vec<u32> {
            vec![1, 2]
        }

        fn run(&self, timeline: &Timeline<(), Vec<u32>>, context: &RunContext) -> RunReport {
            let mut world = context.world(timeline.seed, Options::default());
            // Of the first seeds that are tried, none is such a multiple.
            if timeline.plan.len() == 2 || timeline.plan == [2] && timeline.seed.is_multiple_of(16) {
                world.handle().fail(Category::Invariant, "rare", "", String::new());
            }
            world.report()
        }

        fn reductions(&self, timeline: &Timeline<(), Vec<u32>>, _: &Failure) -> Vec<Timeline<(), Vec<u32>>> {
            let mut simpler = timeline.clone();
            simpler.plan.remove(0);
            vec![simpler]
        }

        fn coarse_reductions(
            &self,
            timeline: &Timeline<(), Vec<u32>>,
            failure: &Failure,
        ) -> Vec<Timeline<(), Vec<u32>>> {
            self.reductions(timeline, failure)
        }

        fn concrete(&self, timeline: &Timeline<(), Vec<u32>>) -> Vec<Timeline<(), Vec<u32>>> {
            let of = |plan| Timeline { plan, ..timeline.clone() };
            vec![of(Vec::new()), of(timeline.plan.iter().map(|_| 2).collect())]
        }
    }

    #[test]
    fn coarse_reductions_are_tried_under_many_seeds_and_what_is_concrete_is_kept_where_it_fails() {
        let few = Settings { many_seeds: 8, ..Settings::default() };
        let with_few = shrink(&Rare, Rare.timeline(1), &few, |_| {}).expect("it fails");
        assert_eq!(with_few.timeline.plan, [2, 2]);
        let shrunk = shrink(&Rare, Rare.timeline(1), &Settings::default(), |_| {}).expect("it fails");
        assert_eq!(shrunk.timeline.plan, [2]);
        assert!(shrunk.timeline.seed.is_multiple_of(16));
    }

    /// Fails when 3 is in the plan, and with a configuration of 0, which any program fails.
    struct Fragile;

    impl Scenario for Fragile {
        type Config = u32;
        type Plan = Vec<u32>;

        fn config(&self, _seed: u64) -> u32 {
            2
        }

        fn plan(&self, _seed: u64, _config: &u32) -> Vec<u32> {
            vec![1, 3]
        }

        fn run(&self, timeline: &Timeline<u32, Vec<u32>>, context: &RunContext) -> RunReport {
            let mut world = context.world(timeline.seed, Options::default());
            if timeline.plan.contains(&3) || timeline.config == 0 {
                world.handle().fail(Category::Invariant, "no three", "three", String::new());
            }
            world.report()
        }

        fn reductions(
            &self,
            timeline: &Timeline<u32, Vec<u32>>,
            failure: &Failure,
        ) -> Vec<Timeline<u32, Vec<u32>>> {
            Picky.reductions(timeline, failure)
        }

        fn without_faults(&self, timeline: &Timeline<u32, Vec<u32>>) -> Option<Timeline<u32, Vec<u32>>> {
            Some(Timeline { plan: Vec::new(), ..timeline.clone() })
        }
    }

    #[test]
    fn the_result_passes_without_its_faults_whenever_that_is_checked() {
        for controls_last in [false, true] {
            let settings = Settings { controls_last, ..Settings::default() };
            let shrunk = shrink(&Fragile, Fragile.timeline(1), &settings, |_| {}).expect("it fails");
            assert_eq!((shrunk.timeline.config, shrunk.timeline.plan), (1, vec![3]), "{controls_last}");
        }
    }
}
