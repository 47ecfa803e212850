//! Finds the class of a failed test with few runs.
//!
//! Any change to a run can hide a rare failure, so one run that passes without a part proves little. The failure must also stay while
//! the other parts change, more often than its rate in the search explains.
//!
//! Invariant: a class is stated only if a run without that part has passed.

use std::time::Duration;

use sim_io::diagnoser::causes::FailureClass;
use sim_io::simulation::{Core, CoreTimeline};
use sim_runner::shrink::{Settings, Trials, Watch};
use sim_runtime::freedom::Occurrence;
use sim_world::circumstances::{Circumstances, Style};

use super::holds::FEW_HOLDS;
use super::order::{NO_TIME, effect_of_holds};
use super::runs::{Observed, RunBudget, RunCache};
use super::{DRAWN, Inquiry, OTHER_VALUES, Part, changed, undisturbed, with_other, without_holds};
use crate::fewer_holds::with_longest;
use crate::race::{HoldEffect, INTERPRETER_SWITCH, ORDER_ONLY};

/// The accepted probability that runs agree with a wrong class.
pub(super) const COINCIDENCE: f64 = 0.01;

/// What a search knows about a failed test.
#[derive(Clone, Debug)]
pub struct Sighting {
    /// A run in which it fails.
    pub timeline: CoreTimeline,
    /// Runs of other seeds, in which it is not known to fail.
    pub controls: Vec<CoreTimeline>,
    /// The fingerprint of its failure.
    pub kind: u64,
    /// The share of runs in which it fails, above 0 and below 1.
    pub rate: f64,
    /// Whether the command has a second thread or process.
    pub is_concurrent: bool,
}

/// What the runs have shown about a failed test.
#[derive(Copy, Clone, Default, Debug)]
pub struct Classification {
    /// What it needs.
    pub class: FailureClass,
    /// `None` if they have not shown whether it needs an order of tokio's tasks.
    pub can_happen: Option<Occurrence>,
}

/// Classifies the failed tests of one simulation, which share its runs.
#[derive(Default)]
pub struct Classifier(RunCache);

impl Classifier {
    /// Returns the class, and how many of `most_runs` it has taken.
    pub fn classify(&self, core: &Core, sighting: &Sighting, most_runs: u64) -> (Classification, u64) {
        if most_runs == 0 {
            return (Classification::default(), 0);
        }

        // Further workers would spend the budget on candidates after the one that is kept.
        let settings = Settings { jobs: 1, ..Settings::default() };
        let budget = RunBudget { left: most_runs.into(), stop: &settings.stop };
        let observed = Observed { core, cache: &self.0, kind: Some(sighting.kind), budget: Some(budget) };

        let class = Trials::new(&observed, sighting.timeline.clone(), &settings, &Watch::default())
            .map(|trials| Inquiry { observed: &observed, trials }.classify(sighting));
        (class.unwrap_or_default(), most_runs - observed.budget.map_or(0, |budget| budget.left.into_inner()))
    }
}

impl Inquiry<'_> {
    fn classify(&mut self, sighting: &Sighting) -> Classification {
        let is_usual = self.keep_usual_order();
        let class = self.class(sighting).unwrap_or_default();
        if is_usual {
            return Classification { class, can_happen: Some(Occurrence::AsItIs) };
        }

        // Another order can move any hold or delay, so the first run says little. The few that are left of them stay in place.
        if class == FailureClass::Unknown {
            return Classification::default();
        }
        if self.keep_usual_order() {
            return Classification { class, can_happen: Some(Occurrence::AsItIs) };
        }
        if !self.passes_in_usual_order(self.trials.best()) {
            // Any class but that of the order would make it look like a failure that today's tokio produces.
            return Classification::default();
        }

        let class = match class {
            FailureClass::Delay { us, is_least } => FailureClass::DelayAndTaskOrder { us, is_least },
            _ => FailureClass::TaskOrder,
        };
        Classification { class, can_happen: Some(Occurrence::WithOtherOrder) }
    }

    fn class(&mut self, sighting: &Sighting) -> Option<FailureClass> {
        let plain = undisturbed(self.trials.best());
        if self.trials.keep_first(std::slice::from_ref(&plain)) {
            return self.class_without_pauses(sighting);
        }
        if !self.passes(&plain) {
            return None;
        }

        let unheld = without_holds(self.trials.best());
        let has_delays = !self.seen().delays.is_empty();
        if has_delays && self.trials.keep_first(&[unheld]) {
            return self.class_of_delays(sighting);
        }
        if has_delays && !self.trials.keep_first(&[self.changed(|it| it.lateness = None)]) {
            return None;
        }
        self.class_of_holds(sighting)
    }

    fn class_without_pauses(&self, sighting: &Sighting) -> Option<FailureClass> {
        if sighting.is_concurrent && sighting.rate > 0.5 && self.rare_order_passes(sighting) {
            return self.is_only_order().then_some(FailureClass::Race);
        }

        let decides = |part: &Part| {
            let others = Vec::from_iter(DRAWN.into_iter().filter(|other| other != part));
            self.decides(*part, &others, sighting.rate)
        };
        match DRAWN.into_iter().find(decides)? {
            Part::RandomBytes => Some(FailureClass::RandomBytes),
            Part::Time => Some(FailureClass::TimeOfDay),
            Part::FolderOrder => Some(FailureClass::FolderOrder),
            _ => (sighting.is_concurrent && self.is_only_order()).then_some(FailureClass::Race),
        }
    }

    /// Whether only the order of threads decides about a test that usually fails. Few orders pass, and perhaps none without a hold,
    /// so this takes them from the controls.
    fn rare_order_passes(&self, sighting: &Sighting) -> bool {
        let best = self.trials.best();
        let with_values_of = |timeline: &CoreTimeline, other: &CoreTimeline| {
            changed(timeline, |it| {
                *it = Circumstances {
                    lateness: None,
                    selection: it.selection,
                    has_late_jobs: it.has_late_jobs,
                    ..Circumstances::of(&other.overrides)
                }
            })
        };

        // If random bytes or the time let a control pass, the first of these runs shows it.
        let pairs = COINCIDENCE.log(sighting.rate * (1.0 - sighting.rate)).ceil().max(2.0) as usize;
        let Some(values) = sighting.controls.get(..pairs) else { return false };
        if !values.iter().all(|other| self.trials.fails(&with_values_of(best, other)) == Some(true)) {
            return false;
        }

        let passes_in_no_time = |timeline: &CoreTimeline| {
            self.passes(timeline) && self.observed.seen(timeline).is_some_and(|seen| seen.paused() <= NO_TIME)
        };
        let mut orders = sighting.controls.iter().map(|other| with_values_of(&with_longest(other, 1), best));
        orders
            .find(passes_in_no_time)
            .is_some_and(|order| values.iter().all(|other| self.passes(&with_values_of(&order, other))))
    }

    /// Whether the test passes with another value of `part`, and the `others` make no difference.
    fn decides(&self, part: Part, others: &[Part], rate: f64) -> bool {
        let best = self.trials.best();
        let still_fails = |number| self.trials.fails(&with_other(best, others, number)) == Some(true);

        // The rarer result is the better evidence. These runs come first, since they soon rule out a wrong part.
        let is_rare = rate <= 0.5;
        let runs = runs_against_chance(rate);
        if !(0..if is_rare { runs } else { 2 }).all(still_fails) {
            return false;
        }

        let Some(passing) = self.passing_with_other(part) else { return false };
        is_rare || (0..runs).all(|number| self.passes(&with_other(&passing, others, number)))
    }

    /// Whether the holds or delays do more than choose a random value or a reading of the clock.
    fn pauses_decide(&self, rate: f64) -> bool {
        let other = |number| with_other(self.trials.best(), &[Part::RandomBytes, Part::Time], number);

        // Other random bytes can move a hold, so a few runs may pass. Each doubles the ways in which chance could agree.
        let mut chance = 1.0;
        let mut misses = 0;
        for number in 0..2 * OTHER_VALUES {
            let timeline = other(number);
            match self.trials.fails(&timeline) {
                Some(true) if rate <= 0.5 => chance *= rate,
                Some(true) if self.passes(&undisturbed(&timeline)) => chance *= rate * (1.0 - rate),
                Some(false) if misses < 2 => {
                    misses += 1;
                    chance *= 2.0;
                }
                _ => return false,
            }
            if number > misses && chance <= COINCIDENCE {
                return true;
            }
        }
        false
    }

    fn class_of_delays(&mut self, sighting: &Sighting) -> Option<FailureClass> {
        // Unless they are pinned, delays depend on the time.
        if !self.trials.keep_first(&[self.with_only(&self.pinned())]) {
            return None;
        }
        if !self.pauses_decide(sighting.rate) {
            let needs_time = self.decides(Part::Time, &[Part::RandomBytes, Part::FolderOrder], sighting.rate);
            // A margin below a second can also depend on how the clock is rounded, or on the threads that a reading wakes.
            return (needs_time && !sighting.is_concurrent).then_some(FailureClass::TimeOfDay);
        }

        if sighting.is_concurrent && self.keep_delays_of(ORDER_ONLY / 2) {
            if !self.keep_delays_of(NO_TIME / 2) {
                self.remove_delays();
            }
            return (self.effect()? == HoldEffect::Order).then_some(FailureClass::Race);
        }
        if sighting.is_concurrent && self.trials.is_stopped() {
            return None;
        }

        self.remove_delays();
        self.join_delays();
        self.shorten_delay();
        let class = self.as_delay();

        // A thread that is late for a reading of the clock keeps the lock of its interpreter, so a race needs milliseconds, too.
        let style = Circumstances::of(&self.trials.best().overrides).lateness?.style;
        let may_be_switch = self.trials.is_stopped() || self.seen().paused() <= INTERPRETER_SWITCH;
        if sighting.is_concurrent && style != Style::WakeUps && may_be_switch {
            let is_order = self.effect() == Some(HoldEffect::Order);
            return (!is_order && !self.trials.is_stopped()).then_some(class);
        }
        Some(class)
    }

    /// Makes the delays so short that their sum is `total`, if the test still fails then.
    fn keep_delays_of(&mut self, total: Duration) -> bool {
        let mut delays = self.pinned();
        let each = total / delays.len().max(1) as u32;
        delays.iter_mut().for_each(|(_, lasts)| *lasts = each.min(*lasts));
        self.trials.keep_first(&[self.with_only(&delays)])
    }

    fn class_of_holds(&mut self, sighting: &Sighting) -> Option<FailureClass> {
        self.keep_holds_of(1);
        if self.seen().paused() > NO_TIME {
            self.remove_most_holds();
            self.shorten_holds();
        }

        let class = match self.effect()? {
            HoldEffect::Order => FailureClass::Race,
            HoldEffect::Time => self.as_delay(),
        };
        // The search for fewer holds may have changed the seed.
        let are_needed = self.passes(&undisturbed(self.trials.best()));
        (are_needed && self.pauses_decide(sighting.rate)).then_some(class)
    }

    /// Limits the length of each hold, if the test still fails then.
    fn keep_holds_of(&mut self, longest_us: u64) -> bool {
        self.trials.keep_first(&[with_longest(&self.with_holds(&self.seen().holds), longest_us)])
    }

    /// Bisects the logarithm of the length, to within a quarter.
    fn shorten_holds(&mut self) {
        if self.keep_holds_of(1) || self.seen().holds.len() > FEW_HOLDS {
            return;
        }

        let mut passing_us = NO_TIME.as_micros() as u64;
        let mut failing_us =
            self.seen().holds.iter().map(|hold| hold.lasts.as_micros() as u64).max().unwrap_or(0);
        while failing_us > passing_us + passing_us / 4 && !self.trials.is_stopped() {
            let middle = (passing_us * failing_us).isqrt();
            *(if self.keep_holds_of(middle) { &mut failing_us } else { &mut passing_us }) = middle;
        }
    }

    fn effect(&self) -> Option<HoldEffect> {
        let seen = self.seen();
        let are_few = seen.holds.len() + seen.delays.len() <= FEW_HOLDS;
        let can_tell = seen.paused() <= NO_TIME || (are_few && self.observed.may_run(1));
        can_tell.then(|| effect_of_holds(self.observed.core, self.trials.best(), &seen))?
    }

    fn as_delay(&self) -> FailureClass {
        let seen = self.seen();
        let is_single = seen.holds.len() + seen.delays.len() == 1;
        FailureClass::Delay {
            us: seen.paused().as_micros() as u64,
            is_least: is_single && !self.trials.is_stopped(),
        }
    }
}

/// So many runs in a row must have the rarer result of a test that fails at this rate.
fn runs_against_chance(rate: f64) -> u64 {
    COINCIDENCE.log(rate.min(1.0 - rate)).ceil().max(2.0) as u64
}
