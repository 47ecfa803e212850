//! Events and records that invariants look for, and whether they ever occurred.
//!
//! ```text
//!   View::since(name) ──► Subscriptions ─┐
//!   events as they are captured ─────────┴─► EventCoverage of a run ──merge──► of many runs ──► blind invariants
//! ```
//!
//! An invariant that looks for an event under a wrong name sees nothing, and objects to nothing.
//!
//! Invariants: merging is commutative and associative as long as there are at most [`MOST_NAMES`] names; beyond them
//! no invariant is called blind.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};

use crate::trace::{EventCaptured, Kind, LibraryEvent, OPEN_KINDS, Payload, kinds_of_concern};
use crate::words::counted;
use crate::world::World;

/// So many names of events are counted apart. Programs that write numbers into names have more.
pub const MOST_NAMES: usize = 1_024;

/// What an invariant looks for.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Subject {
    /// `tracing` events of this name.
    Event(String),
    /// Trace records of any of these kinds.
    Records(Vec<Kind>),
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Event(name) => write!(f, "events named {name:?}"),
            Self::Records(kinds) => {
                let kinds: Vec<String> = kinds.iter().map(|Kind(kind)| kind.to_string()).collect();
                write!(f, "records of kind {}", kinds.join(", "))
            }
        }
    }
}

/// What the invariants of one run look for.
#[derive(Debug, Default)]
pub(crate) struct Subscriptions(Vec<Subscription>);

#[derive(Debug)]
struct Subscription {
    /// The place of the invariant in its world.
    place: usize,
    invariant: &'static str,
    subject: Subject,
}

impl Subscriptions {
    /// Called at every look of an invariant: there are few entries.
    pub(crate) fn add(&mut self, place: usize, invariant: &'static str, event: &str) {
        let is_it = |known: &Subscription| {
            known.place == place && matches!(&known.subject, Subject::Event(name) if name == event)
        };
        if !self.0.iter().any(is_it) && self.0.len() < MOST_NAMES {
            self.0.push(Subscription { place, invariant, subject: Subject::Event(event.to_owned()) });
        }
    }

    /// Invariants that look at all kinds of records are not taken to look for any.
    pub(crate) fn add_records(
        &mut self,
        place: usize,
        invariant: &'static str,
        concerns: impl Fn(Kind) -> bool,
    ) {
        let mut wanted = kinds_of_concern(concerns);
        if wanted.len() == usize::from(OPEN_KINDS) {
            return;
        }

        wanted.retain(|kind| ![EventCaptured::KIND, LibraryEvent::KIND].contains(kind));
        if !wanted.is_empty() {
            self.0.push(Subscription { place, invariant, subject: Subject::Records(wanted) });
        }
    }

    /// What the invariant at `place` looks for.
    pub(crate) fn of(&self, place: usize) -> impl Iterator<Item = &Subject> {
        self.0.iter().filter(move |known| known.place == place).map(|known| &known.subject)
    }
}

/// Which events occurred in one run or many, and what invariants looked for.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct EventCoverage {
    pub(crate) counts: BTreeMap<String, u64>,
    /// By invariant and subject: in how many runs it occurred.
    subscriptions: OrderedMap<(&'static str, Subject), u64>,
}

impl EventCoverage {
    /// An event of this name occurred.
    pub(crate) fn count(&mut self, name: &str) {
        self.add(name, 1);
    }

    fn add(&mut self, name: &str, n: u64) {
        if let Some(count) = self.counts.get_mut(name) {
            *count += n;
        } else if self.counts.len() <= MOST_NAMES {
            self.counts.insert(name.to_owned(), n);
        }
    }

    /// How often each event occurred, by name.
    pub fn events(&self) -> impl Iterator<Item = (&str, u64)> {
        self.counts.iter().map(|(name, count)| (name.as_str(), *count))
    }

    /// How often `subject` occurred, if it is an event. Records are not counted.
    pub(crate) fn occurrences(&self, subject: &Subject) -> u64 {
        match subject {
            Subject::Event(name) => self.counts.get(name).copied().unwrap_or(0),
            Subject::Records(_) => 0,
        }
    }

    /// What invariants looked for and never occurred: the invariant, and what.
    pub fn missing(&self) -> impl Iterator<Item = (&'static str, &Subject)> {
        let is_known = self.counts.len() <= MOST_NAMES;
        let missing = self.subscriptions.iter().filter(move |(_, runs)| is_known && **runs == 0);
        missing.map(|((invariant, subject), _)| (*invariant, subject))
    }

    /// Invariants for which nothing of what they looked for ever occurred: they cannot have found anything.
    pub fn blind(&self) -> BTreeSet<&'static str> {
        let seeing = self.subscriptions.iter().filter(|(_, runs)| **runs > 0);
        let seeing: OrderedSet<&str> = seeing.map(|((invariant, _), _)| *invariant).collect();
        self.missing().map(|(invariant, _)| invariant).filter(|name| !seeing.contains(name)).collect()
    }

    /// What is missing, a line each, with the names of events that may have been meant.
    pub fn missing_lines(&self, runs: u64) -> Vec<String> {
        let line = |(invariant, subject): (&str, &Subject)| {
            let similar = match subject {
                Subject::Event(name) => self.similar(name),
                Subject::Records(_) => Vec::new(),
            };
            let occurred = if similar.is_empty() {
                String::new()
            } else {
                format!("; events that did: {}", similar.join(", "))
            };
            let runs = counted(runs, "run");
            format!("invariant {invariant:?} looks for {subject}, and none occurred in {runs}{occurred}")
        };
        self.missing().map(line).collect()
    }

    /// The names nearest to `name`, quoted.
    fn similar(&self, name: &str) -> Vec<String> {
        const SHOWN: usize = 3;
        let mut names: Vec<_> = self.counts.keys().map(|other| (distance(name, other), other)).collect();
        names.compact_sort();
        names.into_iter().take(SHOWN).map(|(_, name)| format!("{name:?}")).collect()
    }

    /// Adds those of other runs.
    pub fn merge(&mut self, other: &Self) {
        other.events().for_each(|(name, n)| self.add(name, n));
        for ((invariant, subject), runs) in &other.subscriptions {
            *self.subscriptions.entry((invariant, subject.clone())).or_default() += runs;
        }
    }
}

impl World {
    /// Whether `subject` may have occurred although `events` has no count for it.
    pub(crate) fn may_have_occurred(&self, subject: &Subject, events: &EventCoverage) -> bool {
        let occurred = self.handle.core.trace.borrow().kinds();
        match subject {
            Subject::Event(_) => events.counts.len() > MOST_NAMES,
            Subject::Records(kinds) => kinds.iter().any(|Kind(kind)| occurred.has(*kind)),
        }
    }

    pub(crate) fn event_coverage(&self) -> EventCoverage {
        let core = &self.handle.core;
        let occurred = core.trace.borrow().kinds();
        let mut coverage = core.events.borrow().coverage().clone();
        for Subscription { invariant, subject, .. } in &core.subscriptions.borrow().0 {
            let has_occurred = match subject {
                Subject::Event(name) => coverage.counts.contains_key(name),
                Subject::Records(kinds) => kinds.iter().any(|Kind(kind)| occurred.has(*kind)),
            };
            *coverage.subscriptions.entry((invariant, subject.clone())).or_default() +=
                u64::from(has_occurred);
        }
        coverage
    }
}

/// How many letters have to be inserted, deleted or replaced to make one text of the other; case does not count.
fn distance(left: &str, right: &str) -> usize {
    strsim::levenshtein(&left.to_lowercase(), &right.to_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(events: &[&str], looked_for: &[(&'static str, &str)]) -> EventCoverage {
        let mut coverage = EventCoverage::default();
        events.iter().for_each(|name| coverage.count(name));
        for (invariant, event) in looked_for {
            let seen = u64::from(events.contains(event));
            coverage.subscriptions.insert((invariant, Subject::Event((*event).to_owned())), seen);
        }
        coverage
    }

    #[test]
    fn an_invariant_is_blind_when_no_run_had_anything_that_it_looks_for() {
        let looked_for = [("a", "x"), ("a", "y"), ("b", "z")];
        let mut both = run(&["w"], &looked_for);
        assert_eq!(both.blind(), BTreeSet::from(["a", "b"]));
        both.merge(&run(&["y"], &looked_for));
        assert_eq!(both.blind(), BTreeSet::from(["b"]));
        assert_eq!(both.missing().count(), 2);
    }

    #[test]
    fn the_nearest_name_is_told_first() {
        let coverage =
            run(&["lets go of the lock", "holds the lock", "is primary"], &[("a", "Holds teh lock")]);
        let lines = coverage.missing_lines(7);
        let expected = "invariant \"a\" looks for events named \"Holds teh lock\", and none occurred in 7 runs; \
                        events that did: \"holds the lock\", ";
        assert!(lines.len() == 1 && lines[0].starts_with(expected), "{lines:?}");
    }

    #[test]
    fn where_names_are_countless_nobody_is_blind() {
        let mut coverage = run(&[], &[("a", "x")]);
        (0..2_000).for_each(|n| coverage.count(&format!("took {n} ms")));
        assert!(coverage.blind().is_empty() && coverage.counts.len() <= MOST_NAMES + 1);
    }

    #[test]
    fn distances_count_letters() {
        assert_eq!([distance("", "abc"), distance("abc", "Abd"), distance("kitten", "sitting")], [3, 1, 3]);
    }
}
