//! Wakes that are held back for a while, as by a busy machine.
//!
//! Without this, two tasks of a node would hardly ever be ready at once, and their order would not matter.
//!
//! Invariants: the host's wakes are never held; held wakes are released together, by a timer.

use std::cell::Cell;

use crate::condition::{BUCKET_NS, Condition};
use crate::device::Coverage;
use crate::node::{Node, NodeId};
use crate::timer::{TimerAction, Timers};
use crate::world::Core;

/// How long the wakes of a node are held back.
pub const WAKE_HOLD: Condition = Condition::new("wake hold");

const _: () = assert!(BUCKET_NS > 50_000, "a held quantum ends within the next bucket");

const HELD: &str = "wakes held";
const HELD_LONG: &str = "wakes held for long";
crate::declare_counters!(Nodes: HELD => "wake-ups delayed", HELD_LONG => "wake-ups delayed for long");

/// Counts pairs of node and time bucket in which wakes were held back.
#[derive(Debug, Default)]
pub(crate) struct Holds {
    short: Cell<u64>,
    long: Cell<u64>,
}

impl Holds {
    pub(crate) fn coverage(&self, coverage: &mut Coverage) {
        let counts = [(HELD, self.short.get()), (HELD_LONG, self.long.get())];
        counts.iter().filter(|(_, count)| *count > 0).for_each(|(name, count)| coverage.add(name, *count));
    }
}

/// Whether a wake on the node is not held back now.
#[inline(always)]
pub(super) fn passes_at_once(core: &Core, node: &mut Node, id: NodeId) -> bool {
    if node.paused {
        return false;
    }

    let now_ns = core.now_ns.get();
    if now_ns >= node.hold_known_until_ns {
        read_hold(core, node, id, now_ns);
    }
    node.hold_until_ns <= now_ns && node.hold_quantum_ns == 0
}

/// Sets the timer that releases a wake which did not pass at once. Those of a paused node wait for it to resume.
pub(super) fn hold(timers: &mut Timers, node: &mut Node, id: NodeId, now_ns: u64) {
    if node.paused {
        return;
    }

    if node.hold_until_ns <= now_ns {
        node.hold_until_ns = (now_ns / node.hold_quantum_ns + 1) * node.hold_quantum_ns;
    }
    if !node.release_armed {
        node.release_armed = true;
        timers.insert(node.hold_until_ns, TimerAction::ReleaseWakes(id));
    }
}

/// Reads for how long the wakes of this node are held in this bucket.
#[inline(never)]
fn read_hold(core: &Core, node: &mut Node, id: NodeId, now_ns: u64) {
    node.hold_known_until_ns = WAKE_HOLD.bucket_end_ns(now_ns);
    node.hold_quantum_ns = 0;
    let (short, long) = (core.options.hold_per_million, core.options.long_hold_per_million);
    if short == 0 && long == 0 {
        return;
    }
    let row = *node.hold_key.get_or_insert_with(|| core.conditions.key(WAKE_HOLD, u64::from(id.0)));
    let sample = core.conditions.read_key(row, WAKE_HOLD.bucket(now_ns), now_ns);
    // One question for both kinds; the answer is no almost always.
    if !sample.chance(short.saturating_add(long)) {
        return;
    }
    if sample.chance(long) {
        node.hold_until_ns = now_ns + sample.split(1).range(5_000_000, 40_000_000);
        core.holds.long.set(core.holds.long.get() + 1);
    } else {
        node.hold_quantum_ns = sample.split(3).range(1_000, 50_000);
        core.holds.short.set(core.holds.short.get() + 1);
    }
}
