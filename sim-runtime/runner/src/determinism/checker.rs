//! All comparisons of a seed, and the explanation of what differs.
//!
//! ```text
//!   first run ──► one run for each perturbation ──► the same recording?
//!                                                     └─no─► smaller timeline ──► origin of the entry ──► cause
//! ```
//!
//! Invariant: a difference with a known cause is left out, and the rest of the runs is still compared where they go on in
//! the same way.

use std::sync::Mutex;
use std::sync::PoisonError;
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::Value;
use sim_ordered::OrderedSet;
use sim_runtime::ambient::{HostCall, HostVariation, Variables};
use sim_runtime::status;
use sim_runtime::verdict::NEEDS_PROCESS;

use super::cause::{Cause, Evidence, explain};
use super::divergence::{ANYTHING, Answer, Difference, Divergence, Side};
use super::generator::Generator;
use super::known::Accepted;
use super::origin::{Mark, Origin};
use super::perform::{Conditions, perform};
use super::perturbation::Perturbation;
use super::process::{Children, Surroundings};
use super::run_log::Recording;
use super::smaller::{Smaller, smaller};
use super::statics::{self, Writer};
use super::{CauseKind, Settings, Step};
use crate::scenario::{Scenario, Timeline};

/// Seeds whose divergences are explained.
const EXPLAINED_SEEDS: u64 = 3;

/// The perturbations of a seed run up to so many of the following seeds, before it or beside it.
const SEEDS_OF_PERTURBATIONS: u64 = 4;

/// Differences with a known cause that are left out of the comparison of a seed.
const MOST_LEFT_OUT: usize = 100;

pub(super) struct Checker<'a, S> {
    pub(super) scenario: &'a S,
    pub(super) settings: &'a Settings,
    children: Children<'a>,
    perturbations: &'a [Perturbation],
    runs: AtomicU64,
    /// Those that were begun, in that order.
    seeds: Mutex<Vec<u64>>,
    /// Seeds that diverge.
    diverging: AtomicU64,
    /// How often each known cause was found.
    accepted: Mutex<Vec<u64>>,
}

/// The result of one seed or more.
#[derive(Default)]
pub(super) struct OfSeed {
    pub(super) divergences: Vec<Divergence>,
    /// Perturbations whose process gave no answer.
    pub(super) silent: OrderedSet<Perturbation>,
    /// The first run has ended because a task node needs a process, so nothing was compared.
    pub(super) is_refused: bool,
}

/// The first run of a timeline.
pub(super) struct Baseline {
    pub(super) run: Recording,
    /// Its fingerprints, without those that are not compared.
    expected: Vec<u64>,
}

impl Baseline {
    /// Entry `at` and what depends on it differ by a known cause.
    fn leave_out(&mut self, at: usize) {
        self.expected[at] = ANYTHING;
        for depending in self.run.depending_on(at) {
            self.expected[depending] = ANYTHING;
        }
    }
}

/// The first difference of two runs.
pub(super) struct Parted {
    pub(super) perturbation: Perturbation,
    first: Side,
    first_mark: Mark,
    record: u64,
    second: Difference,
}

/// The result of comparing with one perturbation.
pub(super) enum Compared {
    Alike,
    Parted(Box<Parted>),
    /// The other process gave no answer.
    Silent,
}

type TimelineOf<S> = Timeline<<S as Scenario>::Config, <S as Scenario>::Plan>;

impl<'a, S: Scenario<Config: PartialEq, Plan: PartialEq>> Checker<'a, S> {
    pub(super) fn new(
        scenario: &'a S,
        children: Children<'a>,
        settings: &'a Settings,
        perturbations: &'a [Perturbation],
    ) -> Self {
        Self {
            scenario,
            settings,
            children,
            perturbations,
            runs: AtomicU64::new(0),
            seeds: Mutex::default(),
            diverging: AtomicU64::new(0),
            accepted: Mutex::new(vec![0; settings.accept.len()]),
        }
    }

    /// How many runs there were, and how often each known cause was found.
    pub(super) fn counts(&self) -> (u64, Vec<u64>) {
        (
            self.runs.load(Ordering::Relaxed),
            self.accepted.lock().unwrap_or_else(PoisonError::into_inner).clone(),
        )
    }

    pub(super) fn check_seed(&self, seed: u64, progress: &dyn Fn(Step)) -> OfSeed {
        self.seeds.lock().unwrap_or_else(PoisonError::into_inner).push(seed);
        let timeline = self.scenario.timeline(seed);
        let mut baseline = self.baseline(&timeline);
        if baseline
            .run
            .report
            .iter()
            .flat_map(|it| &it.findings.failures)
            .any(|it| it.property == NEEDS_PROCESS)
        {
            return OfSeed { is_refused: true, ..OfSeed::default() };
        }

        let mut of_seed = OfSeed::default();
        let mut parted = Vec::new();
        for (number, &perturbation) in (1..).zip(self.perturbations) {
            if status::is_interrupted() {
                return of_seed;
            }
            progress(Step::Comparing { seed, perturbation, number, count: self.perturbations.len() });
            match self.compare(&timeline, &baseline, perturbation) {
                Compared::Alike => {}
                Compared::Parted(difference) => parted.push(*difference),
                Compared::Silent => drop(of_seed.silent.insert(perturbation)),
            }
        }
        if parted.is_empty() || status::is_interrupted() {
            return of_seed;
        }
        progress(Step::Explaining { seed });
        let has_left_out = self.leave_out_known(&timeline, &mut baseline, &mut parted);
        if !parted.is_empty() {
            let is_explained = self.diverging.fetch_add(1, Ordering::Relaxed) < EXPLAINED_SEEDS;
            of_seed.divergences = self.divergences(&timeline, parted, is_explained, !has_left_out);
        }
        of_seed
    }

    /// Compares without the differences that have a known cause, for as long as they are the first.
    fn leave_out_known(
        &self,
        timeline: &TimelineOf<S>,
        baseline: &mut Baseline,
        parted: &mut Vec<Parted>,
    ) -> bool {
        let mut has_left_out = false;
        if self.settings.accept.is_empty() || parted.is_empty() {
            return has_left_out;
        }
        let isolated = self.isolate(timeline);
        while let Some(first) = parted.first() {
            let cause = self.cause(timeline, parted, isolated.as_ref());
            let Some(known) = self.settings.accept.iter().position(|known| known.is(&cause)) else { break };
            self.accepted.lock().unwrap_or_else(PoisonError::into_inner)[known] += 1;
            let at = first.second.at;
            if has_left_out_most(baseline) {
                parted.clear();
                break;
            }
            baseline.leave_out(at);
            has_left_out = true;
            // Runs that do something else from there on cannot be compared any further.
            parted.retain(|parted| parted.second.at != at || parted.second.is_in_content);
            let again = std::mem::take(parted).into_iter().map(|parted| parted.perturbation);
            let compared =
                again.filter_map(|perturbation| match self.compare(timeline, baseline, perturbation) {
                    Compared::Parted(difference) => Some(*difference),
                    Compared::Alike | Compared::Silent => None,
                });
            parted.extend(compared);
        }
        has_left_out
    }

    fn conditions(&self, conditions: Conditions) -> Conditions {
        Conditions { known: self.settings.accept.clone(), ..conditions }
    }

    fn perform(&self, timeline: &TimelineOf<S>, conditions: Conditions) -> Recording {
        self.runs.fetch_add(1, Ordering::Relaxed);
        let run = perform(self.scenario, timeline, &self.conditions(conditions));
        self.note_accepted(&run.accepted);
        run
    }

    fn ask(
        &self,
        surroundings: Surroundings,
        timeline: &TimelineOf<S>,
        conditions: Conditions,
        expected: Option<&[u64]>,
    ) -> Option<Answer> {
        self.runs.fetch_add(1, Ordering::Relaxed);
        let conditions = self.conditions(conditions);
        let answer = self.children.ask(surroundings, &as_json(timeline), &conditions, expected)?;
        self.note_accepted(&answer.accepted);
        Some(answer)
    }

    fn note_accepted(&self, accepted: &Accepted) {
        let mut counts = self.accepted.lock().unwrap_or_else(PoisonError::into_inner);
        counts.iter_mut().zip(&accepted.found).for_each(|(count, found)| *count += found);
    }

    fn baseline(&self, timeline: &TimelineOf<S>) -> Baseline {
        let run = self.perform(timeline, Conditions::default());
        Baseline { expected: run.fingerprints(), run }
    }

    fn compare(&self, timeline: &TimelineOf<S>, baseline: &Baseline, perturbation: Perturbation) -> Compared {
        let conditions = perturbation.conditions(timeline.seed);
        let difference = match perturbation.surroundings() {
            Surroundings::SameProcess => {
                Difference::first(&baseline.expected, &self.perform(timeline, conditions))
            }
            surroundings => match self.ask(surroundings, timeline, conditions, Some(&baseline.expected)) {
                Some(answer) => answer.difference,
                None => return Compared::Silent,
            },
        };
        let Some(second) = difference else { return Compared::Alike };
        Compared::Parted(Box::new(Parted {
            perturbation,
            first: Side::of(&baseline.run, second.at),
            first_mark: baseline.run.mark(second.at),
            record: baseline.run.records_before(second.at),
            second,
        }))
    }

    /// Runs `timeline` twice and compares.
    pub(super) fn compare_anew(
        &self,
        timeline: &TimelineOf<S>,
        perturbation: Perturbation,
    ) -> (Baseline, Compared) {
        let baseline = self.baseline(timeline);
        let compared = self.compare(timeline, &baseline, perturbation);
        (baseline, compared)
    }

    /// Explains the first difference, on a smaller timeline. Its cause stands for all of the seed.
    fn divergences(
        &self,
        timeline: &TimelineOf<S>,
        mut parted: Vec<Parted>,
        is_explained: bool,
        may_shrink: bool,
    ) -> Vec<Divergence> {
        let (mut smallest, mut shrink_steps) = (timeline.clone(), 0);
        if is_explained
            && may_shrink
            && self.settings.shrink
            && let Some(Smaller { timeline, steps, parted: first }) =
                smaller(self, timeline, parted[0].perturbation)
        {
            (smallest, shrink_steps, parted[0]) = (timeline, steps, *first);
        }
        let cause = if is_explained {
            self.with_static(self.cause(&smallest, &parted, self.isolate(&smallest).as_ref()), &smallest)
        } else {
            explain(&evidence(&parted, &[], None))
        };
        let divergence = |(number, parted): (usize, Parted)| {
            let Parted { perturbation, first, record, second, .. } = parted;
            let is_first = number == 0;
            Divergence {
                seed: timeline.seed,
                perturbation,
                timeline: as_json(if is_first { &smallest } else { timeline }),
                shrink_steps: if is_first { shrink_steps } else { 0 },
                is_explained: is_explained && is_first,
                entry: second.at as u64,
                record,
                first,
                second: second.side,
                cause: cause.clone(),
            }
        };
        parted.into_iter().enumerate().map(divergence).collect()
    }

    /// The likely cause of the first of `parted`.
    fn cause(
        &self,
        timeline: &TimelineOf<S>,
        parted: &[Parted],
        isolated: Option<&OrderedSet<Perturbation>>,
    ) -> Cause {
        let mut origins = self.origins(timeline, &parted[0]);
        let guess = explain(&evidence(parted, &origins, isolated));
        if guess.kind == CauseKind::Thread && !guess.is_at_source() {
            // A library starts its thread once in a process, which only a fresh one shows.
            let conditions = Conditions { mark: Some(Mark::END), ..Conditions::default() };
            origins
                .extend(self.ask(Surroundings::Process, timeline, conditions, None).and_then(|it| it.origin));
        }

        let evidence = evidence(parted, &origins, isolated);
        let cause = explain(&evidence);
        if cause.kind != CauseKind::Environment {
            return cause;
        }
        explain(&Evidence { variable: self.variable(timeline, &evidence), ..evidence })
    }

    /// Adds the line that writes the static or draws from the generator, if one is the cause.
    fn with_static(&self, cause: Cause, timeline: &TimelineOf<S>) -> Cause {
        if cause.kind != CauseKind::SurvivingState {
            return cause;
        }

        let ask = |earlier_run| {
            self.ask(
                Surroundings::Process,
                timeline,
                Conditions { earlier_run, ..Conditions::default() },
                None,
            )
        };
        match statics::find(&self.seeds_of_process(timeline.seed), &ask) {
            Some(Writer { line, generator: Some(generator), .. }) => cause.with_generator(&generator, line),
            Some(Writer { line, .. }) => cause.with_static_of(line),
            None => match self.generator_of_clock(timeline) {
                Some((generator, line)) => cause.with_generator(&generator, line),
                None => cause,
            },
        }
    }

    /// The seeds that may have changed a static before `seed` was compared. Some perturbations run those after it.
    fn seeds_of_process(&self, seed: u64) -> Vec<u64> {
        let checked = self.seeds.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let following = (1..=SEEDS_OF_PERTURBATIONS).map(|distance| seed.wrapping_add(distance));

        let mut seen = OrderedSet::new();
        let candidates = checked.first().copied().into_iter().chain(following).chain(checked.iter().copied());
        candidates.filter(|seed| seen.insert(*seed)).collect()
    }

    /// A generator that reads the clock for its seed, if the clock alone makes fresh processes differ. Such a seed also has the id of the
    /// thread, which no line of the program writes.
    fn generator_of_clock(&self, timeline: &TimelineOf<S>) -> Option<(Generator, String)> {
        let marked = Conditions { mark: Some(Mark::END), ..Conditions::default() };
        let found = self.perform(timeline, marked).origin?.seeded_by_clock?;

        let digest = |conditions| Some(self.ask(Surroundings::Process, timeline, conditions, None)?.digest);
        let with_other_clock = digest(Perturbation::MonotonicClock.conditions(timeline.seed))?;
        (digest(Conditions::default())? != with_other_clock).then_some(found)
    }

    /// Origins of the entries that differ. The second run is asked only where the first was not in the program.
    fn origins(&self, timeline: &TimelineOf<S>, parted: &Parted) -> Vec<Origin> {
        let marked = |mark, conditions| Conditions { mark: Some(mark), ..conditions };
        let mut origins = Vec::new();
        if !parted.first.ended {
            let run = self.perform(timeline, marked(parted.first_mark, Conditions::default()));
            origins.extend(run.origin);
        }
        if !parted.second.side.ended && !origins.iter().any(Origin::is_in_program) {
            let Parted { perturbation, second, .. } = parted;
            let conditions = marked(second.mark, perturbation.conditions(timeline.seed));
            let origin = match perturbation.surroundings() {
                Surroundings::SameProcess => self.perform(timeline, conditions).origin,
                surroundings => {
                    self.ask(surroundings, timeline, conditions, None).and_then(|answer| answer.origin)
                }
            };
            origins.extend(origin);
        }
        origins
    }

    /// Which perturbations make fresh processes differ; `None` when there are no processes.
    fn isolate(&self, timeline: &TimelineOf<S>) -> Option<OrderedSet<Perturbation>> {
        let digest = |perturbation: Perturbation| {
            let conditions = perturbation.conditions(timeline.seed);
            Some(self.ask(Surroundings::Process, timeline, conditions, None)?.digest)
        };
        let fresh = digest(Perturbation::FreshProcess)?;
        let differs =
            |perturbation: &Perturbation| digest(*perturbation).is_some_and(|digest| digest != fresh);
        Some([Perturbation::Again, Perturbation::HeapOrder].into_iter().filter(differs).collect())
    }

    /// The variable that matters, if several are read.
    fn variable(&self, timeline: &TimelineOf<S>, evidence: &Evidence<'_>) -> Option<String> {
        let host_calls = evidence.first.host_calls.iter().chain(&evidence.second.host_calls);
        let names: OrderedSet<&str> =
            host_calls.filter(|note| note.is(HostCall::Environment)).map(|note| note.what.as_str()).collect();
        if names.len() < 2 {
            return None;
        }
        let expected = self.baseline(timeline).expected;
        let matters = |name: &&str| {
            let host =
                HostVariation { variables: Some(Variables::opposite_of(name)), ..HostVariation::default() };
            let conditions = Conditions { host, ..Conditions::default() };
            let answer = self.ask(Surroundings::Process, timeline, conditions, Some(&expected));
            answer.is_some_and(|answer| answer.difference.is_some())
        };
        names.into_iter().find(matters).map(str::to_owned)
    }
}

fn has_left_out_most(baseline: &Baseline) -> bool {
    baseline.expected.iter().filter(|expected| **expected == ANYTHING).count() >= MOST_LEFT_OUT
}

fn evidence<'a>(
    parted: &'a [Parted],
    origins: &'a [Origin],
    isolated: Option<&'a OrderedSet<Perturbation>>,
) -> Evidence<'a> {
    let diverging = parted.iter().map(|parted| parted.perturbation).collect();
    let Parted { first, second, .. } = &parted[0];
    Evidence { diverging, isolated, first, second: &second.side, origins, variable: None }
}

fn as_json<C: serde::Serialize, P: serde::Serialize>(timeline: &Timeline<C, P>) -> Value {
    serde_json::to_value(timeline).expect("a timeline is plain data")
}
