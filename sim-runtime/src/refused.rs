//! System calls of node processes that are not simulated, counted by name.
//!
//! The counts are part of the [`Coverage`], so they add up over runs and shards.

use sim_ordered::{CompactSort, OrderedMap};

use crate::counter::Counter;
use crate::device::Coverage;
use crate::handle::Handle;
use crate::node::NodeId;
use crate::words::listed;

/// The counter of all refused calls.
const TOTAL: &str = "system calls that are not supported";
crate::declare_counters!(SystemCalls: TOTAL);

/// Further names of one node are counted together: a program can try any number of options.
const MAX_NAMES: usize = 100;

/// Further names are only counted in a warning.
const SHOWN: usize = 20;

#[derive(Default)]
pub(crate) struct RefusedCalls(OrderedMap<NodeId, OrderedMap<String, u64>>);

impl RefusedCalls {
    pub(crate) fn coverage(&self) -> Coverage {
        let mut coverage = Coverage::default();
        for (name, count) in self.0.values().flatten() {
            coverage.add(&Counter::RefusedCall(name).stored_name(), *count);
        }
        coverage
    }
}

#[doc(hidden)]
impl Handle {
    /// Counts a system call, or an option of one, that fails because it is not simulated. Tests and campaigns list these names
    /// in their result, also when they pass.
    pub fn refuse_call(&self, name: &str) {
        self.count(TOTAL, 1);
        let mut refused = self.core.refused.borrow_mut();
        let counts = refused.0.entry(self.owner().node).or_default();
        let name = if counts.len() < MAX_NAMES || counts.contains_key(name) { name } else { "other calls" };
        *counts.entry(name.to_owned()).or_default() += 1;
    }

    /// The names of the calls that were refused to `node` in this run.
    pub fn calls_refused_to(&self, node: NodeId) -> Vec<String> {
        self.core.refused.borrow().0.get(&node).into_iter().flat_map(OrderedMap::keys).cloned().collect()
    }
}

impl Coverage {
    /// The system calls that failed because they are not simulated, by name, with their counts.
    pub fn refused_calls(&self) -> impl Iterator<Item = (&str, u64)> {
        self.counters().filter_map(|(counter, count)| match counter {
            Counter::RefusedCall(name) => Some((name, count)),
            _ => None,
        })
    }

    /// One line that names the refused calls, the most frequent first; `None` if there are none.
    pub fn refused_calls_warning(&self) -> Option<String> {
        let mut calls: Vec<_> = self.refused_calls().collect();
        calls.compact_sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        let names = listed(calls.iter().map(|(name, count)| format!("{name} ({count})")), SHOWN);
        (!calls.is_empty()).then(|| format!("warning: refused system calls (not simulated): {names}"))
    }
}
