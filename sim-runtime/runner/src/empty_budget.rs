//! Turns a failure into a warning if it needs a poll that begins without any budget. Today's tokio never makes such a poll.
//!
//! ```text
//!   a seed fails ──without empty budgets, not so───► other draws of tokio's orders and freedoms, each with and without them
//!                                                        ├── one without them fails ──► the failure stands
//!                                                        ├── too few with them fail ──► the failure stands
//!                                                        └── otherwise ──► a warning, and the seed runs without them
//! ```
//!
//! One run that passes proves little, since one poll more moves all later decisions, and so can hide any rare failure.
//!
//! Invariants: a failure that has occurred in a run without empty budgets is never excused; a pass is that of a run that has passed.

use std::sync::{Mutex, MutexGuard, PoisonError};

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::decision::{Decision, DecisionKind};
use sim_runtime::freedom::{self, Freedom, Occurrence};
use sim_runtime::verdict::{Category, Failure, RunReport};
use sim_runtime::waiting_loops;

use crate::interruption::is_overdue;
use crate::isolation::as_repeat;
use crate::scenario::{Scenario, Timeline};
use crate::shrink::log_of;

type Of<S> = Timeline<<S as Scenario>::Config, <S as Scenario>::Plan>;

/// So many draws must pass without empty budgets. A failure of one draw in 20 is then missed once in 27 times, and the search goes on.
const LEAST_DRAWS: u64 = 64;
/// With them, the failure must recur so often. If they made no difference, all of those would fall on one side once in 16 times, and
/// that only for a failure that is rare in this seed too.
const RECURRENCES: u64 = 4;
/// A failure that takes more draws for a recurrence needs much else, and the further runs would delay its report.
const DRAWS_PER_RECURRENCE: u64 = 48;

/// How a run has ended for one failure.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Trial {
    /// It has that failure.
    Fails,
    /// The test that had it has passed.
    Passes,
    /// It has ended in another way, or was not made.
    Unclear,
}

impl Trial {
    /// For a run that is one test.
    pub fn of(report: &RunReport, failure: &Failure) -> Self {
        if has(report, failure) {
            Self::Fails
        } else if report.findings.category() == Category::Pass {
            Self::Passes
        } else {
            Self::Unclear
        }
    }
}

fn has(report: &RunReport, failure: &Failure) -> bool {
    report.findings.failures.iter().any(|other| other.fingerprint() == failure.fingerprint())
}

/// Whether a failure needs an empty budget.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Need {
    /// Its seed fails without one too.
    No,
    /// The [`control`] with this number fails.
    NotInDraw(u64),
    /// The runs have shown neither.
    Unsure,
    /// It recurs with one, and never without.
    Yes,
}

impl Need {
    /// `None` if the other needs of the failure decide.
    pub fn occurrence(self) -> Option<Occurrence> {
        match self {
            Self::No | Self::NotInDraw(_) => None,
            Self::Unsure => Some(Occurrence::Unknown),
            Self::Yes => Some(Occurrence::NotOnTokio),
        }
    }
}

/// `timeline` without empty budgets, and with the orders and freedoms of another `draw` if that is given.
pub fn control<C: Clone, P: Clone>(timeline: &Timeline<C, P>, draw: Option<u64>) -> Timeline<C, P> {
    let mut control = timeline.clone();
    if let Some(number) = draw {
        freedom::draw_anew(&mut control.overrides, number);
    }
    freedom::forbid_empty_budgets(&mut control.overrides);
    control
}

/// Examines a failure of `timeline`. `run` makes one run of `scenario`.
pub fn need<S: Scenario>(scenario: &S, timeline: &Of<S>, run: &dyn Fn(&Of<S>) -> Trial) -> Need {
    let empty_budgets = || {
        let log = as_repeat(|| log_of(scenario, timeline)).unwrap_or_default();
        let mut taken = log.until(DecisionKind::Freedom, u64::MAX);
        taken.retain(|decision| Freedom::of(*decision) == Some((Freedom::Budget, 0)));
        taken
    };
    compare_draws(timeline, &empty_budgets, run)
}

/// `empty_budgets` returns those of `timeline`.
fn compare_draws<C: Clone, P: Clone>(
    timeline: &Timeline<C, P>,
    empty_budgets: &dyn Fn() -> Vec<Decision>,
    run: &dyn Fn(&Timeline<C, P>) -> Trial,
) -> Need {
    if run(&control(timeline, None)) == Trial::Fails {
        return Need::No;
    }

    let of_seed = empty_budgets();
    let mut passes = 0;
    let mut recurrences = 0;
    for draw in 1.. {
        if is_overdue() || draw > (recurrences + 1) * DRAWS_PER_RECURRENCE {
            break;
        }
        // A run that fails in another way has shown nothing about this failure.
        match run(&control(timeline, Some(draw))) {
            Trial::Fails => return Need::NotInDraw(draw),
            Trial::Unclear => continue,
            Trial::Passes => passes += 1,
        }

        if recurrences < RECURRENCES {
            let mut free = timeline.clone();
            freedom::draw_anew(&mut free.overrides, draw);
            // A draw rarely empties the budget of the one poll that matters. But the failure may need other freedoms beside it.
            if draw % 2 == 1 {
                DecisionKind::Freedom.pin(&mut free.overrides, of_seed.iter().copied());
            }
            recurrences += u64::from(run(&free) == Trial::Fails);
        }
        if recurrences == RECURRENCES && passes >= LEAST_DRAWS {
            return Need::Yes;
        }
    }
    Need::Unsure
}

/// What a search has found out about the failures of its seeds.
#[derive(Default)]
pub struct Review {
    /// A seed is replaced only by a run that fails too.
    wants_failure: bool,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// By fingerprint.
    kinds: OrderedMap<u64, Kind>,
    /// The seeds that run without empty budgets.
    replaced: OrderedSet<u64>,
    /// By seed: the fingerprints that are left out of its report. A second run of the seed must have the same failures.
    left_out: OrderedMap<u64, Vec<u64>>,
}

/// A kind of failure.
#[derive(Clone)]
pub struct Kind {
    /// Its lowest seed among those that `need` is about.
    pub seed: u64,
    /// As that seed has it.
    pub failure: Failure,
    /// Once it is [`Need::No`] or [`Need::NotInDraw`], it stays.
    pub need: Need,
}

/// Examines one failure of a timeline, usually with [`need`].
pub type Examine<'a, S> = &'a dyn Fn(&Of<S>, &Failure) -> Need;

impl Review {
    /// For one seed that is run to look at its failure. That is the one which a search has reported, or else has warned of.
    pub(crate) fn for_one_seed() -> Self {
        Self { wants_failure: true, ..Self::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The timeline that the search runs for `seed`.
    pub fn timeline<S: Scenario>(&self, scenario: &S, seed: u64) -> Of<S> {
        let timeline = scenario.timeline(seed);
        if self.state().replaced.contains(&seed) { control(&timeline, None) } else { timeline }
    }

    /// `None` for a failure that no run has had.
    pub fn kind_of(&self, failure: &Failure) -> Option<Kind> {
        self.state().kinds.get(&failure.fingerprint()).cloned()
    }

    /// The kinds that have occurred only because of empty budgets.
    pub fn excused(&self) -> Vec<Kind> {
        self.state().kinds.values().filter(|kind| kind.need == Need::Yes).cloned().collect()
    }

    /// Takes the `report` of the [timeline](Self::timeline) of `seed`, and returns the one that counts.
    pub fn judge<S: Scenario>(
        &self,
        scenario: &S,
        seed: u64,
        mut report: RunReport,
        examine: Examine<'_, S>,
    ) -> RunReport {
        // The first of these would hang again, and the second is run again.
        let has_hung = report.findings.failures.iter().any(|failure| failure.category == Category::Hung);
        if !report.findings.has_new_failure() || has_hung || waiting_loops::has_found(&report) {
            return report;
        }
        if !freedom::is_taken_in(&report.coverage) || self.state().replaced.contains(&seed) {
            self.note_as_real(seed, &report);
            return report;
        }

        if let Some(left_out) = self.state().left_out.get(&seed) {
            report.findings.failures.retain(|failure| !left_out.contains(&failure.fingerprint()));
            return report;
        }

        let timeline = scenario.timeline(seed);
        for failure in &report.findings.failures {
            if self.kind_of(failure).is_none() {
                let is_examined = failure.category.is_failure() && !failure.is_from_machine();
                let need = if is_examined { as_repeat(|| examine(&timeline, failure)) } else { Need::No };
                self.note(seed, failure, need);
            }
        }
        let is_open = |failure: &Failure| matches!(self.need_of(failure), Need::Yes | Need::Unsure);
        if !report.findings.failures.iter().any(is_open) {
            self.state().left_out.insert(seed, Vec::new());
            return report;
        }

        let replacement = as_repeat(|| scenario.replay(&control(&timeline, None)));
        for failure in report.findings.failures.iter().filter(|failure| has(&replacement, failure)) {
            self.note(seed, failure, Need::No);
        }

        let excused = report.findings.failures.iter().filter(|failure| self.need_of(failure) == Need::Yes);
        let excused = Vec::from_iter(excused.map(Failure::fingerprint));
        if excused.len() < report.findings.failures.len() {
            // The replacement may lack the other failures, and one run that has them is never outvoted.
            report.findings.failures.retain(|failure| !excused.contains(&failure.fingerprint()));
            self.state().left_out.insert(seed, excused);
            return report;
        }
        if self.wants_failure && !replacement.findings.has_new_failure() {
            self.state().left_out.insert(seed, Vec::new());
            return report;
        }

        for failure in &report.findings.failures {
            self.note(seed, failure, Need::Yes);
        }
        self.state().replaced.insert(seed);
        self.note_as_real(seed, &replacement);
        replacement
    }

    fn need_of(&self, failure: &Failure) -> Need {
        self.kind_of(failure).map_or(Need::No, |kind| kind.need)
    }

    fn note_as_real(&self, seed: u64, report: &RunReport) {
        for failure in &report.findings.failures {
            self.note(seed, failure, Need::No);
        }
    }

    fn note(&self, seed: u64, failure: &Failure, need: Need) {
        let new = Kind { seed, failure: failure.clone(), need };
        let mut state = self.state();
        let kind = state.kinds.entry(failure.fingerprint()).or_insert_with(|| new.clone());

        // Several workers can examine one kind at once. The result that fails the search wins.
        let doubt = |need| match need {
            Need::No | Need::NotInDraw(_) => 0,
            Need::Unsure => 1,
            Need::Yes => 2,
        };
        if (doubt(need), seed) < (doubt(kind.need), kind.seed) {
            *kind = new;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::Trial::*;
    use super::*;

    /// `with` and `without` give the result of a draw, by its number. The seed's own has 0.
    fn need_if(with: fn(u64) -> Trial, without: fn(u64) -> Trial) -> Need {
        let timeline = Timeline { seed: 2, config: (), plan: (), overrides: Vec::new() };
        let draw = Cell::new(0);
        compare_draws(&timeline, &Vec::new, &|candidate| {
            if *candidate == control(candidate, None) {
                without(draw.replace(draw.get() + 1))
            } else {
                with(draw.get() - 1)
            }
        })
    }

    #[test]
    fn only_a_failure_that_recurs_with_empty_budgets_and_never_without_is_excused() {
        let often = |draw: u64| if draw.is_multiple_of(8) { Fails } else { Passes };
        assert_eq!(need_if(often, |_| Passes), Need::Yes);
        assert_eq!(need_if(often, |_| Fails), Need::No);
        assert_eq!(need_if(often, |draw| if draw == 60 { Fails } else { Passes }), Need::NotInDraw(60));
        assert_eq!(need_if(often, |_| Unclear), Need::Unsure);
        assert_eq!(need_if(often, |draw| if draw == 0 { Passes } else { Unclear }), Need::Unsure);
        assert_eq!(need_if(|_| Passes, |_| Passes), Need::Unsure);
        assert_eq!(need_if(|draw| if draw == 5 { Fails } else { Passes }, |_| Passes), Need::Unsure);
    }
}
