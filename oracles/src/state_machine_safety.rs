//! State machine safety: "if a server has applied a log entry at a given index to its state machine, no other
//! server will ever apply a different log entry for the same index" (§5.4.3, Figure 3).
//!
//! Checked with the records of the wrapper around the state machine, not with the log. The replies are compared, too:
//! equal entries must have equal replies on all servers.
//!
//! A snapshot stands for the entries that it covers (§7). So servers that save their state after the same entry must save
//! the same state, and a restored state must be one that was saved after its entry.

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

use crate::dense::Dense;
use crate::operation_names::operation;
use crate::property::{Property, Report};
use crate::records::{Applied, Restored};

pub(crate) const STATES_DIFFER: &str = "servers have different states after the same entry";

#[derive(Copy, Clone, Debug)]
struct First {
    applied: Applied,
    by: NodeId,
    record: u64,
}

/// A state that a server saved.
#[derive(Copy, Clone, Debug)]
struct SavedState {
    digest: u64,
    by: NodeId,
    record: u64,
}

/// The first application of each index, and the first saved state.
#[derive(Debug)]
pub(crate) struct StateMachineSafety {
    /// By index.
    first: Dense<Option<First>>,
    /// By the last applied index.
    saved: OrderedMap<u64, SavedState>,
}

impl Default for StateMachineSafety {
    fn default() -> Self {
        Self { first: Dense::of(None), saved: OrderedMap::new() }
    }
}

impl StateMachineSafety {
    /// A server applied an entry.
    pub fn applies(&mut self, by: NodeId, applied: &Applied, report: &mut Report<'_>) {
        let index = applied.index;
        let record = report.record();
        let first = self.first.entry(index as usize);
        let first = first.get_or_insert_with(|| First { applied: *applied, by, record });
        let entry = |a: &Applied| (a.term, a.digest);
        if entry(&first.applied) != entry(applied) {
            let shape = "different entries are applied at one index";
            report.because([first.record]).violation(Property::StateMachineSafety, shape, || {
                if applied.term == 0 {
                    return format!("at index {index}, {} and {by} applied different commands", first.by);
                }
                let say = |a: &Applied| match a.session {
                    0 => format!("an entry of term {}", a.term),
                    session => format!("an entry of term {} with {}", a.term, operation(session, a.sequence)),
                };
                let (one, other) = (say(&first.applied), say(applied));
                format!("at index {index}, {} applied {one}, but {by} applied {other}", first.by)
            });
        } else if first.applied.reply != applied.reply {
            let shape = "the same entry has different replies";
            report.because([first.record]).violation(Property::StateMachineSafety, shape, || {
                let Applied { session, sequence, .. } = *applied;
                format!(
                    "at index {index}, {} and {by} answer {} differently",
                    first.by,
                    operation(session, sequence)
                )
            });
        }
    }

    /// Entry `index` as it was first applied, if any server has applied it.
    pub fn first_applied(&self, index: u64) -> Option<Applied> {
        self.first.get(index as usize).map(|first| first.applied)
    }

    /// A server saved its state after it had applied entry `index`.
    pub fn saves(&mut self, by: NodeId, index: u64, digest: u64, report: &mut Report<'_>) {
        let record = report.record();
        let first = *self.saved.entry(index).or_insert(SavedState { digest, by, record });
        if first.digest != digest {
            report.because([first.record]).violation(Property::StateMachineSafety, STATES_DIFFER, || {
                format!("after entry {index}, the states of {} and {by} differ", first.by)
            });
        }
    }

    pub(crate) fn has_state_after(&self, index: u64) -> bool {
        self.saved.contains_key(&index)
    }

    /// A server replaced its state.
    pub fn restores(&self, by: NodeId, restored: &Restored, report: &mut Report<'_>) {
        let Restored { index, digest } = *restored;
        if self.saved.get(&index).is_none_or(|saved| saved.digest != digest) {
            let shape = "a restored state is not that of its entry";
            report.violation(Property::StateMachineSafety, shape, || {
                format!("{by} restores a state after entry {index} that no server had after that entry")
            });
        }
    }
}
