//! Chooses the seeds that are worth a check: those that reach something which the earlier ones do not.
//!
//! Invariant: the choice does not depend on the order in which runs end.

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::counter::Counter;
use sim_runtime::verdict::RunReport;

/// Something that a run can reach.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Feature {
    Event(String),
    /// An assertion, and whether its condition held.
    Assertion(&'static str, bool),
    Counter(String),
}

impl Feature {
    /// Whether it stands for a path through the program's code, and not for a fault or an act of a device.
    fn is_of_program(&self) -> bool {
        let Self::Counter(name) = self else { return true };
        matches!(
            Counter::of_stored_name(name),
            Counter::WindowOpened(_) | Counter::CustomFaultSeen(_) | Counter::FailPoint(_)
        )
    }
}

struct Reached {
    first_seed: u64,
    runs: u64,
}

/// What the runs of a test have reached.
#[derive(Default)]
pub(crate) struct Novelty(OrderedMap<Feature, Reached>);

impl Novelty {
    pub(crate) fn add(&mut self, report: &RunReport) {
        let events = report.events.events().map(|(name, count)| (Feature::Event(name.to_owned()), count));
        let counters = report.coverage.iter().map(|(name, count)| (Feature::Counter(name.to_owned()), count));
        let assertions = report.assertions.iter().flat_map(|(site, hits)| {
            [(true, hits.so), (false, hits.not_so)]
                .map(|(held, count)| (Feature::Assertion(site.message, held), count))
        });

        for (feature, _) in events.chain(counters).chain(assertions).filter(|(_, count)| *count > 0) {
            let reached = self.0.entry(feature).or_insert(Reached { first_seed: report.seed, runs: 0 });
            reached.first_seed = reached.first_seed.min(report.seed);
            reached.runs += 1;
        }
    }

    /// At most `most` seeds above `checked` that are the first to reach something. Paths of the program come first, and then the
    /// rarest features.
    pub(crate) fn seeds_after(&self, checked: u64, most: usize) -> Vec<u64> {
        let mut unchecked: Vec<_> =
            self.0.iter().filter(|(_, reached)| reached.first_seed > checked).collect();
        unchecked.compact_sort_by_key(|(feature, reached)| {
            (!feature.is_of_program(), reached.runs, reached.first_seed)
        });

        let mut seeds = Vec::new();
        for (_, Reached { first_seed, .. }) in unchecked {
            if seeds.len() < most && !seeds.contains(first_seed) {
                seeds.push(*first_seed);
            }
        }
        seeds
    }
}
