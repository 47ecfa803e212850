//! The checks of one run, and how its failures decide them.
//!
//! Failures are still added and removed after a world has ended, so the final states are derived when they are read.

use super::{Check, Need, Reason, State, Why, accepted_by};
use crate::verdict::{Category, Failure, Findings};

/// What the code of a run has said about a check.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) name: String,
    pub(super) scope: Option<String>,
    pub(super) need: Need,
    /// `None` until the check reports something. It is never [`State::Broken`].
    pub(super) state: Option<State>,
    /// The properties, besides its name, whose failures belong to the check if no check has reported them.
    pub(super) covered: Vec<&'static str>,
    /// The properties whose failures the check has reported in this run.
    pub(super) reported: Vec<String>,
}

impl Entry {
    fn covers(&self, property: &str) -> bool {
        self.name == property || self.covered.contains(&property)
    }
}

/// The checks of one run, in the order of their declaration.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunChecks {
    pub(super) entries: Vec<Entry>,
    /// The place of each watched invariant in its world, and the place of its check in `entries`.
    pub(super) watched: Vec<(usize, usize)>,
    /// The names of the checks that may be undecided.
    accepted: Vec<String>,
}

impl RunChecks {
    /// The place of the check `name`, which is added if it is new.
    pub(super) fn declare(&mut self, name: &str) -> usize {
        if let Some(place) = self.entries.iter().position(|entry| entry.name == name) {
            return place;
        }
        self.entries.push(Entry {
            name: name.to_owned(),
            scope: None,
            need: Need::Required,
            state: None,
            covered: Vec::new(),
            reported: Vec::new(),
        });
        self.entries.len() - 1
    }

    /// Adds a check of a run that has ended in another process.
    pub(crate) fn restore(&mut self, name: &str, need: Need, state: Option<State>) {
        let place = self.declare(name);
        self.entries[place].need = need;
        self.entries[place].state = state;
    }

    /// The places of the checks to which `failure` belongs. One that belongs to none gets a check named after its property.
    fn owners(&mut self, failure: &Failure) -> Vec<usize> {
        let places = 0..self.entries.len();
        let reporters =
            places.clone().filter(|place| self.entries[*place].reported.contains(&failure.property));
        let mut owners: Vec<usize> = reporters.collect();

        if owners.is_empty() {
            owners.extend(places.filter(|place| self.entries[*place].covers(&failure.property)));
        }
        if owners.is_empty() {
            owners.push(self.declare(&failure.property));
        }
        owners
    }

    /// The checks as they end a run with these failures.
    pub(super) fn decided_by(mut self, failures: &[Failure]) -> Vec<Check> {
        let owners: Vec<_> = failures.iter().map(|failure| self.owners(failure)).collect();

        let not_reached = || State::Undecided(Reason::NotReached, "the run ended before this check".into());
        let check = |entry: Entry| Check {
            is_accepted: self.accepted.contains(&entry.name),
            name: entry.name,
            scope: entry.scope,
            need: entry.need,
            state: entry.state.unwrap_or_else(not_reached),
        };
        let mut checks: Vec<Check> = self.entries.into_iter().map(check).collect();

        for (failure, owners) in failures.iter().zip(owners) {
            for place in owners {
                apply(failure, &mut checks[place].state);
            }
        }
        checks
    }
}

fn apply(failure: &Failure, state: &mut State) {
    let has_own_reason = matches!(state, State::Undecided(reason, _) if *reason != Reason::NotReached);
    if failure.category.is_failure() {
        *state = State::Broken;
    } else if *state != State::Broken && !has_own_reason {
        let reason = match failure.category {
            Category::Idle => Reason::NothingToJudge,
            // Runs with the verdict `undecided` have a rule of their own, which allows for known failures that end them early.
            _ => Reason::Incomplete,
        };
        *state = State::Undecided(reason, Why::from(failure.evidence.lines().next().unwrap_or_default()));
    }
}

#[doc(hidden)]
impl Findings {
    /// The checks of the run, with their results.
    pub fn checks(&self) -> Vec<Check> {
        self.checks.clone().decided_by(&self.failures)
    }

    /// Notes the checks that these patterns of known failures [accept](super::acceptance).
    pub fn accept_checks(&mut self, patterns: &[String]) {
        let names = patterns.iter().filter_map(|pattern| accepted_by(pattern));
        self.checks.accepted = names.map(str::to_owned).collect();
    }

    /// Whether the verdict is `idle` or `undecided` only because of checks that the user has accepted.
    pub fn is_accepted(&self) -> bool {
        if self.checks.accepted.is_empty() || !matches!(self.category(), Category::Idle | Category::Undecided)
        {
            return false;
        }

        let mut checks = self.checks.clone();
        self.failures.iter().all(|failure| {
            let owners = checks.owners(failure);
            let is_accepted = |place: &usize| checks.accepted.contains(&checks.entries[*place].name);
            !failure.is_from_machine() && owners.iter().all(is_accepted)
        })
    }

    /// For a timeline that ends with its faults, and so has nothing for the checks that follow them.
    pub fn excuse_early_end(&mut self) {
        for entry in &mut self.checks.entries {
            if matches!(entry.state, None | Some(State::Undecided(Reason::NotReached, _))) {
                entry.state = Some(State::NotApplicable("the timeline ends before this check".into()));
            }
        }
    }

    /// For a timeline from which shrinking has removed all operations: their lack is then no reason for doubt.
    pub fn excuse_idleness(&mut self) {
        self.failures.retain(|failure| failure.category != Category::Idle);
        for entry in &mut self.checks.entries {
            entry.need = entry.need.min(Need::Required);
            if matches!(entry.state, Some(State::Undecided(Reason::NothingToJudge, _))) {
                entry.state = Some(State::NotApplicable("the timeline has no operations".into()));
            }
        }
    }
}
