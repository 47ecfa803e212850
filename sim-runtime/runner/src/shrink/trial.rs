//! Running candidates on all threads: which is the first that may be kept.
//!
//! ```text
//!   candidate ──run──► the same failure, no more harm? ──without its faults──► passes, if the timeline that it replaces does? ──► kept
//! ```
//!
//! Invariant: what is found depends on the candidates and their order, never on the number of threads.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;

use sim_ordered::OrderedSet;
use sim_runtime::condition::{ALL_CONDITIONS, Override, Set};
use sim_runtime::rng::mix;
use sim_runtime::verdict::{Failure, RunReport};

use super::{LargeReduction, Settings};
use crate::scenario::{Scenario, Timeline};

/// Timelines to try, in order. Each is made when it is run, since all at once may be large.
pub(super) trait Candidates<C, P>: Sync {
    /// How many places there are.
    fn len(&self) -> usize;

    /// The candidate at `place`, if there is one.
    fn get(&self, place: usize) -> Option<Timeline<C, P>>;
}

/// Timelines, each under several seeds: all of one timeline, then all of the next.
pub(super) struct Seeded<'a, C, P> {
    pub(super) reductions: &'a [Timeline<C, P>],
    /// The numbers of the seeds, of which 0 is the timeline's own.
    pub(super) seeds: Range<u32>,
}

impl<C: Clone + Sync, P: Clone + Sync> Candidates<C, P> for Seeded<'_, C, P> {
    fn len(&self) -> usize {
        self.reductions.len() * self.seeds.len()
    }

    fn get(&self, place: usize) -> Option<Timeline<C, P>> {
        let timeline = self.reductions.get(place / self.seeds.len())?;
        Some(under_seed(timeline, self.seeds.start + (place % self.seeds.len()) as u32))
    }
}

/// Timelines in turn: all under one seed, then all under the next.
pub(super) struct InTurn<'a, C, P> {
    pub(super) reductions: &'a [Timeline<C, P>],
    pub(super) seeds: Range<u32>,
}

impl<C: Clone + Sync, P: Clone + Sync> Candidates<C, P> for InTurn<'_, C, P> {
    fn len(&self) -> usize {
        self.reductions.len() * self.seeds.len()
    }

    fn get(&self, place: usize) -> Option<Timeline<C, P>> {
        let number = self.seeds.clone().nth(place.checked_div(self.reductions.len())?)?;
        Some(under_seed(&self.reductions[place % self.reductions.len()], number))
    }
}

/// Large reductions in the order of their worth.
pub(super) struct Chosen<'a, C, P> {
    pub(super) reductions: &'a [LargeReduction<C, P>],
    /// Places of reductions, with numbers of seeds.
    pub(super) order: &'a [(usize, u32)],
}

impl<C: Clone + Sync, P: Clone + Sync> Candidates<C, P> for Chosen<'_, C, P> {
    fn len(&self) -> usize {
        self.order.len()
    }

    fn get(&self, place: usize) -> Option<Timeline<C, P>> {
        let (reduction, number) = *self.order.get(place)?;
        let LargeReduction { timeline, reseeded_from_ns, .. } = &self.reductions[reduction];
        Some(match reseeded_from_ns {
            Some(from_ns) if number > 0 => reseeded(timeline, *from_ns, number),
            _ => under_seed(timeline, number),
        })
    }
}

/// The same run before `from_ns`, and one with other delays, losses and scheduling after it.
fn reseeded<C: Clone, P: Clone>(timeline: &Timeline<C, P>, from_ns: u64, number: u32) -> Timeline<C, P> {
    let seed_of = |edit: &Override| match edit.set {
        Set::Reseed(seed) if edit.condition == ALL_CONDITIONS => Some(seed),
        _ => None,
    };
    let mut timeline = timeline.clone();
    let latest = timeline.overrides.iter().rev().find_map(seed_of).unwrap_or(timeline.seed);
    let set = Set::Reseed(mix(latest, number.into()) >> 1);
    let edits = &mut timeline.overrides;
    edits.retain(|edit| seed_of(edit).is_none() || edit.from_ns < from_ns);
    // Later overrides win, and what is disabled must stay so.
    let place = edits.iter().rposition(|edit| edit.set != Set::Disabled).map_or(0, |last| last + 1);
    edits.insert(
        place,
        Override { condition: ALL_CONDITIONS.to_owned(), key: None, from_ns, to_ns: u64::MAX, set },
    );
    timeline
}

/// Number 0 is the timeline's own seed.
fn under_seed<C: Clone, P: Clone>(timeline: &Timeline<C, P>, number: u32) -> Timeline<C, P> {
    let own = timeline.seed;
    let seed = if number == 0 { own } else { mix(own, u64::from(number)) >> 1 };
    Timeline { seed, ..timeline.clone() }
}

/// A run that failed.
pub(super) struct Failed {
    pub(super) failure: Failure,
    pub(super) report: RunReport,
}

/// What a candidate has to be like to be kept.
pub(super) struct Wanted {
    /// How it fails, as [`Failure::fingerprint`] says.
    pub(super) failure: u64,
    /// The rule whose breach leads to that, if there is one.
    pub(super) origin: Option<u64>,
    /// That of the timeline that shrinking began with.
    pub(super) most_harm: u64,
    /// How the timeline that it replaces fails without faults: none if that passes.
    pub(super) controls: OrderedSet<u64>,
    /// Whether it is run without its faults.
    pub(super) is_controlled: bool,
}

pub(super) fn origin_of(report: &RunReport) -> Option<u64> {
    report.findings.origin().map(Failure::fingerprint)
}

/// Runs timelines on all threads, and counts the runs.
pub(super) struct Runner<'a, S> {
    scenario: &'a S,
    settings: &'a Settings,
    runs: &'a AtomicU64,
}

impl<'a, S: Scenario> Runner<'a, S> {
    pub(super) fn new(scenario: &'a S, settings: &'a Settings, runs: &'a AtomicU64) -> Self {
        Self { scenario, settings, runs }
    }

    /// How many runs there were.
    pub(super) fn runs(&self) -> u64 {
        self.runs.load(Ordering::Relaxed)
    }

    /// How `timeline` fails; `None` when it passes.
    pub(super) fn failure_of(&self, timeline: &Timeline<S::Config, S::Plan>) -> Option<Failed> {
        self.first_finding(timeline).filter(|found| found.failure.category.is_failure())
    }

    /// The same for the timeline that shrinking begins with. `first` gets its report, also if it does not fail.
    pub(super) fn failure_of_start(
        &self,
        start: &Timeline<S::Config, S::Plan>,
        first: &OnceLock<RunReport>,
    ) -> Option<Failed> {
        let report = self.report_of(start)?;
        first.get_or_init(|| report.clone());

        let failure = report.findings.first().filter(|found| found.category.is_failure())?.clone();
        Some(Failed { failure, report })
    }

    fn first_finding(&self, timeline: &Timeline<S::Config, S::Plan>) -> Option<Failed> {
        let report = self.report_of(timeline)?;
        Some(Failed { failure: report.findings.first()?.clone(), report })
    }

    fn report_of(&self, timeline: &Timeline<S::Config, S::Plan>) -> Option<RunReport> {
        self.runs.fetch_add(1, Ordering::Relaxed);
        // A candidate may make no sense to the scenario, which may say so by a panic.
        catch_unwind(AssertUnwindSafe(|| self.scenario.replay(timeline))).ok()
    }

    /// How `timeline`, which fails as `failure` says, fails without its faults; `None` when it passes, or when the
    /// scenario has no such timeline.
    fn control(&self, timeline: &Timeline<S::Config, S::Plan>, failure: &Failure) -> Option<u64> {
        let found = self.first_finding(&self.scenario.without_faults(timeline)?)?.failure;
        // A program that did nothing has not shown that it could have made progress.
        let has_failed = found.category.is_failure() || failure.category.is_about_progress();
        has_failed.then(|| found.fingerprint())
    }

    /// How `timeline` fails without its faults under its own seed, and whether `failure` itself occurs there under any of
    /// `seeds` seeds, since it may be rare. A failure of progress is tried under its own seed only: a run that has too little
    /// time looks the same. After a stop, only its own seed is tried.
    pub(super) fn controls(
        &self,
        timeline: &Timeline<S::Config, S::Plan>,
        failure: &Failure,
        seeds: u32,
    ) -> OrderedSet<u64> {
        let seeds = if failure.category.is_about_progress() { 1 } else { seeds.max(1) };
        let candidates = Seeded { reductions: std::slice::from_ref(timeline), seeds: 0..seeds };
        let (next, controls) = (AtomicUsize::new(0), Mutex::new(OrderedSet::new()));
        self.on_all_threads(|| {
            loop {
                let place = next.fetch_add(1, Ordering::Relaxed);
                let is_due = place == 0 || !self.settings.stop.load(Ordering::Relaxed);
                let Some(timeline) = candidates.get(place).filter(|_| is_due) else { return };
                let counts = |control: &u64| place == 0 || *control == failure.fingerprint();
                let control = self.control(&timeline, failure).filter(counts);
                controls.lock().unwrap_or_else(PoisonError::into_inner).extend(control);
            }
        });
        controls.into_inner().unwrap_or_else(PoisonError::into_inner)
    }

    /// How `candidate` fails if it may be kept.
    fn accept(&self, candidate: &Timeline<S::Config, S::Plan>, wanted: &Wanted) -> Option<Failed> {
        let is_alike = |failed: &Failed| {
            failed.failure.fingerprint() == wanted.failure
                && wanted.origin.is_none_or(|origin| origin_of(&failed.report) == Some(origin))
                && failed.report.findings.harm() <= wanted.most_harm
        };
        let failed = self.failure_of(candidate).filter(is_alike)?;
        let control = wanted.is_controlled.then(|| self.control(candidate, &failed.failure)).flatten();
        control.is_none_or(|control| wanted.controls.contains(&control)).then_some(failed)
    }

    /// Runs the candidates at `places` until one may be kept: the place of the first, and how it fails.
    pub(super) fn first_accepted(
        &self,
        candidates: &impl Candidates<S::Config, S::Plan>,
        places: Range<usize>,
        wanted: &Wanted,
    ) -> Option<(usize, Failed)> {
        let next = AtomicUsize::new(places.start);
        let first = AtomicUsize::new(usize::MAX);
        let found = Mutex::new(None::<(usize, Failed)>);
        self.on_all_threads(|| {
            loop {
                let place = next.fetch_add(1, Ordering::Relaxed);
                // Places are handed out in order, so whatever is before the first is being run or was.
                if place >= places.end
                    || place > first.load(Ordering::Relaxed)
                    || self.settings.stop.load(Ordering::Relaxed)
                {
                    return;
                }
                let accepted = candidates.get(place).and_then(|candidate| self.accept(&candidate, wanted));
                if let Some(failure) = accepted {
                    first.fetch_min(place, Ordering::Relaxed);
                    let mut found = found.lock().unwrap_or_else(PoisonError::into_inner);
                    if found.as_ref().is_none_or(|(known, _)| place < *known) {
                        *found = Some((place, failure));
                    }
                }
            }
        });
        found.into_inner().unwrap_or_else(PoisonError::into_inner)
    }

    fn on_all_threads(&self, work: impl Fn() + Sync) {
        thread::scope(|scope| {
            for _ in 1..self.settings.jobs.max(1) {
                scope.spawn(&work);
            }
            work();
        });
    }
}

#[cfg(test)]
mod tests {
    use super::super::disable_conditions;
    use super::*;

    #[test]
    fn a_new_seed_replaces_later_ones_and_enables_nothing() {
        let start = Timeline { seed: 1, config: (), plan: (), overrides: Vec::new() };
        let start = disable_conditions(&start, &["loss"]).remove(0);
        let times = |timeline: &Timeline<(), ()>| -> Vec<_> {
            timeline.overrides.iter().map(|edit| (edit.from_ns, edit.set == Set::Disabled)).collect()
        };
        let twice = reseeded(&reseeded(&start, 10, 1), 30, 1);
        assert_eq!((twice.seed, times(&twice)), (1, vec![(10, false), (30, false), (0, true)]));
        assert_ne!(twice.overrides[0].set, twice.overrides[1].set);
        assert_eq!(times(&reseeded(&twice, 20, 1)), [(10, false), (20, false), (0, true)]);
    }
}
