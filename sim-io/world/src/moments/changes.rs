//! The distinct changes of files that a run makes, so that the faults of other runs can be aimed at each.

use std::cell::RefCell;
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use sim_ordered::OrderedMap;
use sim_runtime::export::interned;
use sim_runtime::{Handle, NodeId};

use super::{MomentAim, MomentKind, Moments};
use crate::fs::Disks;
use crate::nemesis::When;
use crate::plan::Trigger;

/// A program that gives its files random names makes ever new changes.
const MOST_CHANGES: usize = 1_000;

/// One step of a write.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct FileChange {
    /// The call.
    pub kind: MomentKind,
    /// Its pattern, which has `#` in place of numbers.
    pub path: String,
    /// The node that makes the call.
    pub node: NodeId,
}

impl FileChange {
    /// The first such change from this time on.
    pub fn next_after(&self, after_ns: u64) -> When {
        let aim = MomentAim { kind: self.kind, nth: 1, object: interned(&self.path) };
        When::new(after_ns, Trigger::call(aim, self.node))
    }
}

/// How often each change has occurred.
pub type ChangeCounts = OrderedMap<FileChange, u64>;

/// Counts how often each change occurs from now on. The run must have no faults.
pub fn count_changes(world: &Handle) -> Rc<RefCell<ChangeCounts>> {
    let counts = Rc::new(RefCell::new(OrderedMap::new()));
    let of_recorder = counts.clone();

    let moments = world.device::<Moments>();
    moments.record(move |_, passed| {
        let call = passed.call;
        if !call.kind.changes_file() {
            return;
        }
        let change = FileChange { kind: call.kind, path: (call.object)(), node: call.owner.node };
        let mut counts = of_recorder.borrow_mut();
        if counts.len() < MOST_CHANGES || counts.contains_key(&change) {
            *counts.entry(change).or_insert(0) += 1;
        }
    });
    moments.watch_without_faults();
    world.device::<Disks>().watch(true);
    counts
}
