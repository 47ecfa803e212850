//! The counters of [`Handle::count`](crate::Handle::count) during a run.
//!
//! A name is found by its address, in a fifth of the instructions that comparing texts takes. One text may have several
//! addresses; the report adds their counts.
//!
//! Invariant: no address reaches a report.

use sim_ordered::OrderedMap;

use crate::device::Coverage;

/// Names and counts, by the address and the length of the name.
#[derive(Default)]
pub(crate) struct Tally(OrderedMap<(usize, usize), (&'static str, u64)>);

impl Tally {
    pub(crate) fn add(&mut self, name: &'static str, n: u64) {
        let (_, count) = self.0.entry((name.as_ptr().addr(), name.len())).or_insert((name, 0));
        *count += n;
    }

    pub(crate) fn get(&self, name: &str) -> u64 {
        self.0.values().filter(|(known, _)| *known == name).map(|(_, count)| count).sum()
    }

    pub(crate) fn coverage(&self, into: &mut Coverage) {
        self.0.values().for_each(|(name, count)| into.add(name, *count));
    }
}
