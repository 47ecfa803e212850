//! Exactly-once: "if it receives a command whose serial number has already been executed, it responds immediately
//! without re-executing the request" (§8).
//!
//! Three checks: no operation takes effect twice in one state (wrapper around the store); a retry gets the first reply
//! again (wrapper around the session table); a key has no more writes than clients requested.
//!
//! Not here: whether an acknowledged operation took effect at all (`durability.rs`).

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

use crate::instrumented::{FORGOTTEN, NO_REPLY};
use crate::operation_names::operation;
use crate::property::{Property, Report};
use crate::records::{Acknowledged, Applied, Executed, Invoked};
use crate::states::States;

/// The number of writes that clients requested.
#[derive(Debug, Default)]
pub(crate) struct ExactlyOnce {
    writes_by_key: OrderedMap<u64, u64>,
}

impl ExactlyOnce {
    /// An operation takes effect in the state of `node`.
    pub fn executes(
        states: &mut States,
        at: usize,
        node: NodeId,
        executed: &Executed,
        report: &mut Report<'_>,
    ) {
        let Executed { session, sequence, index } = *executed;
        let known = states.entry(at, session, sequence);
        if known.index != 0 {
            report_repetition(node, executed, known.index, report);
        }
        known.index = index;
    }

    /// An entry, possibly a retry, is applied to the state of `node`.
    pub fn applies(states: &mut States, at: usize, node: NodeId, applied: &Applied, report: &mut Report<'_>) {
        let Applied { session, sequence, reply, index, .. } = *applied;
        if reply == NO_REPLY || reply == FORGOTTEN {
            return;
        }
        let known = states.entry(at, session, sequence);
        if known.reply == NO_REPLY {
            known.reply = reply;
        } else if known.reply != reply {
            report.violation(Property::ExactlyOnce, "a retry gets another reply", || {
                format!(
                    "at {node}, entry {index} repeats {} with a different reply",
                    operation(session, sequence)
                )
            });
        }
    }

    /// A client begins an operation.
    pub fn invoked(&mut self, invoked: &Invoked) {
        if invoked.write != 0 {
            *self.writes_by_key.entry(invoked.key).or_default() += 1;
        }
    }

    /// A client got a reply, with the version of its key.
    pub fn acknowledged(&self, client: NodeId, acknowledged: &Acknowledged, report: &mut Report<'_>) {
        let Acknowledged { session, sequence, key, version, .. } = *acknowledged;
        let asked = self.writes_by_key.get(&key).copied().unwrap_or(0);
        if version > asked {
            report.violation(Property::ExactlyOnce, "a key has seen more writes than were asked for", || {
                format!("the reply to {} at {client} says that key {key} has {version} writes; clients requested {asked}", operation(session, sequence))
            });
        }
    }
}

/// An operation takes effect in a state that already has its effect from the entry `first`.
#[cold]
pub(crate) fn report_repetition(node: NodeId, executed: &Executed, first: u64, report: &mut Report<'_>) {
    let Executed { session, sequence, index } = *executed;
    report.violation(Property::ExactlyOnce, "one operation takes effect twice", || {
        format!(
            "{node} executed {} for entry {first}, and again for entry {index}",
            operation(session, sequence)
        )
    });
}
