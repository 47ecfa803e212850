//! The checks of invariants and assertions, which need not know of checks. Their evidence is what they have been shown.

use super::{CheckHandle, Need, RunChecks};
use crate::assert::{Assertions, Duty};
use crate::handle::Handle;
use crate::subscriptions::{EventCoverage, Subject};
use crate::verdict::RunReport;
use crate::world::World;

impl Handle {
    /// Declares the check of the invariant at `place` in the world.
    pub(crate) fn declare_invariant(&self, place: usize, name: &str) {
        let check = self.check(name);
        check.need(Need::Expected);
        self.core.checks.borrow_mut().watched.push((place, check.place));
    }

    /// The check of the invariant at `place`. An observer of the harness has none.
    pub(crate) fn check_of_invariant(&self, place: usize) -> Option<CheckHandle> {
        let checks = self.core.checks.borrow();
        let (_, check) = checks.watched.iter().find(|(invariant, _)| *invariant == place)?;
        Some(CheckHandle { world: self.clone(), place: *check })
    }
}

impl World {
    /// The checks for `report`. Those of the world stay as they are, since it can go on.
    pub(crate) fn concluded_checks(&self, report: &RunReport) -> RunChecks {
        let checks = &self.handle.core.checks;
        let before = checks.borrow().clone();

        self.conclude_invariants(&report.events);
        self.conclude_assertions(&report.assertions);
        checks.replace(before)
    }

    /// Reports for the invariants that have reached the end of the run, and have said nothing about their checks.
    fn conclude_invariants(&self, events: &EventCoverage) {
        let checks = (0..self.invariants.len())
            .filter_map(|place| Some((place, self.handle.check_of_invariant(place)?)));
        let silent: Vec<_> = checks.filter(|(_, check)| check.entry().state.is_none()).collect();

        let subscriptions = self.handle.core.subscriptions.borrow();
        for (place, check) in silent {
            let subjects: Vec<&Subject> = subscriptions.of(place).collect();
            let seen_events: u64 = subjects.iter().map(|subject| events.occurrences(subject)).sum();
            let may_have_seen = subjects.iter().any(|subject| self.may_have_occurred(subject, events));

            if seen_events > 0 {
                check.held(seen_events, "event");
            } else if subjects.is_empty() || may_have_seen {
                check.held(1, "run");
            } else {
                let subjects: Vec<String> = subjects.iter().map(ToString::to_string).collect();
                check.not_applicable(format!("the program has left no {}", subjects.join(" and no ")));
            }
        }
    }

    /// Adds the check of the assertions that must always hold, if the run has reached one.
    fn conclude_assertions(&self, assertions: &Assertions) {
        for (site, hits) in assertions.iter().filter(|(site, _)| site.duty == Duty::Always) {
            self.handle.check("assertions").covers(&[site.message]).held(hits.reached(), "evaluation");
        }
    }
}
