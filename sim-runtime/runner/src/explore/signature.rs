//! What a state of the whole system is, so that two can be told to be alike: the automatic guide of a search.
//!
//! A signature is to be coarse: what is new in it should be worth starting from. It knows no time, no numbers of nodes
//! (two states that differ in which server it is are one), and counts only as far as small numbers go.
//!
//! Not here: when it is taken, and what a search makes of it.

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::event::Event;
use sim_runtime::node::{NodeId, NodeSnapshot};
use sim_runtime::observer::StepView;
use sim_runtime::rng::{hash_bytes, hash_name, mix};
use sim_runtime::trace::Record;

/// Follows a run and says in what state it is. Made anew for each run; it must change nothing.
pub trait Signature {
    /// Receives a record. Returns the name of the moment, if it is one that an edit may refer to, as in "vote granted".
    fn record(&mut self, record: &Record) -> Option<&'static str> {
        let _ = record;
        None
    }

    /// Hears of a `tracing` event; its name is a moment in any case.
    fn event(&mut self, event: &Event) {
        let _ = event;
    }

    /// The state now, as a number. Asked after each step with a moment in it: a window that opens, a point, an event, a
    /// named record.
    fn state(&mut self, world: &StepView<'_>) -> u64;
}

/// A hash that is common to nodes whose names differ in digits only: "server 3" is a "server ".
pub fn class_of(node: &NodeSnapshot) -> u64 {
    let letters: Vec<u8> = node.name.bytes().filter(|byte| !byte.is_ascii_digit()).collect();
    hash_bytes(0, &letters)
}

/// The hash of some descriptions in which their order does not matter.
pub fn unordered(mut parts: Vec<u64>) -> u64 {
    parts.compact_sort();
    parts.into_iter().fold(0, mix)
}

/// The signature of any program: of each node whether it is up, its role, its open windows and the name of the last
/// event that it logged.
#[derive(Debug, Default)]
pub struct General {
    latest: OrderedMap<NodeId, u64>,
}

impl Signature for General {
    fn event(&mut self, event: &Event) {
        self.latest.insert(event.node, hash_bytes(0, event.name.as_bytes()));
    }

    fn state(&mut self, world: &StepView<'_>) -> u64 {
        let describe = |snapshot: &NodeSnapshot| {
            let NodeSnapshot { node, is_up, is_paused, role, windows, .. } = snapshot;
            let latest = if *is_up { self.latest.get(node).copied().unwrap_or(0) } else { 0 };
            let flags = u64::from(*is_up) << 1 | u64::from(*is_paused);
            [hash_name(role), *windows, latest, flags].into_iter().fold(class_of(snapshot), mix)
        };
        unordered(world.nodes().iter().map(describe).collect())
    }
}
