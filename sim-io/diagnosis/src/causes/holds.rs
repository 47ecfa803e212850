//! Removes most of the holds of a failure with few runs.
//!
//! A test runner makes thousands of calls before its first test. A hold is known by the number of its hit, and without an earlier hold
//! the later hits have other numbers. So removing half of the holds is nearly a new seed, and rarely fails again. Two things do work:
//!
//! 1. Removing the last holds changes nothing before them. A bisection finds the hold that completes the failure.
//! 2. A new search that holds threads only at the place of that hold, or in its function, soon fails again with few holds.

use std::time::Duration;

use sim_io::simulation::{Core, CoreTimeline};
use sim_runtime::words::counted;
use sim_world::circumstances::Circumstances;
use sim_world::holds::{FunctionSite, HIT, Hold, JOB, PATTERN, PLACE, is_selection};

use super::delays::place_in_program;
use super::order::effect_of_holds;
use super::runs::run_seen;
use super::{Cause, Inquiry, Part, under_seed};
use crate::fewer_holds::{distinct, pin};
use crate::race::{HoldEffect, ORDER_ONLY};

/// The usual shrinking is quick with so few.
pub(super) const FEW_HOLDS: usize = 3;
/// A new search makes so many runs.
const SEARCH_RUNS: u64 = 12;
const MOST_ROUNDS: usize = 3;

pub(super) fn with_only_holds(timeline: &CoreTimeline, kept: &[Hold]) -> CoreTimeline {
    let mut fewer = timeline.clone();
    pin(&mut fewer, PATTERN, &distinct(kept, |hold| hold.pattern));
    pin(&mut fewer, HIT, &distinct(kept, |hold| hold.hit));
    fewer
}

impl Inquiry<'_> {
    pub(super) fn remove_most_holds(&mut self) {
        for round in 0..MOST_ROUNDS {
            self.remove_last_holds();
            let holds = self.seen().holds.clone();
            if holds.len() <= 1 || self.remove_first_holds(&holds) && self.seen().holds.len() <= FEW_HOLDS {
                return;
            }
            if self.seen().holds.len() <= FEW_HOLDS || round == MOST_ROUNDS - 1 || !self.search_again() {
                return;
            }
        }
    }

    /// The best timeline with only these of its holds.
    pub(super) fn with_holds(&self, kept: &[Hold]) -> CoreTimeline {
        with_only_holds(self.trials.best(), kept)
    }

    fn remove_last_holds(&mut self) {
        let holds = self.seen().holds.clone();
        let mut passing = 0;
        let mut failing = holds.len();
        while failing - passing > 1 && !self.trials.is_stopped() {
            let middle = passing.midpoint(failing);
            if self.trials.keep_first(&[self.with_holds(&holds[..middle])]) {
                failing = middle;
            } else {
                passing = middle;
            }
        }
    }

    /// Tries the last hold alone, then the last two, four and so on.
    fn remove_first_holds(&mut self, holds: &[Hold]) -> bool {
        let counts = [1, 2, 4, 16, 64].into_iter().filter(|count| *count < holds.len());
        let candidates = Vec::from_iter(counts.map(|count| self.with_holds(&holds[holds.len() - count..])));
        self.trials.keep_first(&candidates)
    }

    /// Searches with holds only at the place of the last one, and only near its line, in turn.
    fn search_again(&mut self) -> bool {
        if self.trials.is_stopped() || !self.observed.may_run(1) {
            return false;
        }

        let seen = self.seen();
        let last = &seen.holds[seen.holds.len() - 1..];
        let mut unpinned = self.trials.best().clone();
        unpinned.overrides.retain(|edit| !is_selection(edit));

        let mut at_place = self.trials.best().clone();
        at_place.overrides.retain(|edit| edit.condition != HIT.name());
        pin(&mut at_place, PATTERN, &distinct(last, |hold| hold.pattern));
        pin(&mut at_place, PLACE, &distinct(last, |hold| hold.place));

        let lines = run_seen(self.observed.core, self.trials.best(), Some(seen.holds.len() - 1)).lines;
        let sites = lines.iter().flat_map(|line| [line.site].into_iter().chain(line.callee));
        let mut near_line = unpinned;
        near_line.overrides.extend(sites.map(FunctionSite::as_override));

        let candidate = |number: u64| match number {
            0 => at_place.clone(),
            _ if lines.is_empty() || number.is_multiple_of(2) => under_seed(&at_place, number),
            _ => under_seed(&near_line, number),
        };
        let before = self.trials.best().clone();
        if !self.trials.keep_first(&Vec::from_iter((0..SEARCH_RUNS).map(candidate))) {
            return false;
        }

        self.remove_last_holds();
        // Otherwise the search has gained nothing.
        self.seen().holds.len() < seen.holds.len() || !self.trials.keep_first(&[before])
    }
}

/// Names the last hold of `shrunk`, which has completed the failure.
pub(super) fn cause_in_holds(core: &Core, shrunk: &CoreTimeline) -> Cause {
    let pinned = shrunk.overrides.iter().filter(|edit| edit.condition == HIT.name() && edit.key.is_some());
    let from = pinned.count().saturating_sub(FEW_HOLDS);
    let seen = run_seen(core, shrunk, Some(from));

    // If shrinking has ended before it pinned the holds, the lines are those of the first ones.
    let are_last = seen.holds.len() <= from + FEW_HOLDS;
    let last = seen.lines.iter().rev().take(if are_last { FEW_HOLDS } else { 0 });
    let lines = Vec::from_iter(last.rev().map(ToString::to_string));
    let at = if lines.is_empty() { String::new() } else { format!(" at {}", lines.join(" and ")) };
    let all: Duration = seen.holds.iter().map(|hold| hold.lasts).sum();
    let has_late_jobs = Circumstances::of(&shrunk.overrides).has_late_jobs;

    Part::Threads.cause(match seen.holds.len() {
        1.. if has_late_jobs => {
            format!("depends on the order of its threads: {JOB} begins late, and later work overtakes it")
        }
        1 if effect_of_holds(core, shrunk, &seen) == Some(HoldEffect::Order) => {
            format!("depends on the order of its threads: another one runs while one stops{at}")
        }
        1 if all < ORDER_ONLY => {
            format!("depends on the order of its threads, or on the time that they take: one stops for {all:.1?}{at}")
        }
        1 => {
            let at = place_in_program(core, shrunk, &seen).unwrap_or(at);
            format!("needs a delay of {all:.1?} in one thread{at}, while the others go on")
        }
        count @ ..=FEW_HOLDS => {
            format!("needs {} of threads{at}, {all:.1?} in all", counted(count as u64, "preemption"))
        }
        count if lines.is_empty() => {
            format!("depends on the timing of its threads; {count} preemptions are left")
        }
        count => format!("depends on the timing of its threads; {count} preemptions are left, the last{at}"),
    })
}
