//! Reads the trace for the premises of a comparison: which processes the clients use, and whether anything else has struck the cluster.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use sim_ordered::OrderedSet;
use sim_runtime::NodeId;
use sim_runtime::invariant::{Invariant, View};
use sim_runtime::trace::{Kind, NodeDown, Payload};
use sim_runtime::verdict::Findings;
use sim_world::records::{DatagramDelivered, FlightDelivered};

use super::THROUGHPUT;
use crate::plan::ids::{FIRST_OF_MINORITY, FIRST_SCRIPTED};
use crate::records::FaultBegan;

/// What has happened since [`Seen::forget`].
#[derive(Default)]
pub(super) struct Seen {
    /// The processes that have exchanged a message with a workload.
    pub(super) used: RefCell<OrderedSet<NodeId>>,
    /// The nodes whose program has ended.
    pub(super) ended: RefCell<OrderedSet<NodeId>>,
    /// A script has begun a fault.
    pub(super) has_other_fault: Cell<bool>,
}

impl Seen {
    pub(super) fn forget(&self) {
        self.used.take();
        self.ended.take();
        self.has_other_fault.set(false);
    }
}

pub(super) struct PremiseWatch {
    pub(super) seen: Rc<Seen>,
    pub(super) last_process: NodeId,
}

impl Invariant for PremiseWatch {
    fn name(&self) -> &'static str {
        THROUGHPUT
    }

    fn concerns(&self, kind: Kind) -> bool {
        matches!(kind, DatagramDelivered::KIND | FlightDelivered::KIND | NodeDown::KIND | FaultBegan::KIND)
    }

    fn observe(&mut self, view: &View<'_>, _found: &mut Findings) {
        for record in view.fresh() {
            let sender = match record.kind {
                DatagramDelivered::KIND => record.get().map(|DatagramDelivered { from, .. }| from),
                FlightDelivered::KIND => record.get().map(|FlightDelivered { from, .. }| from),
                NodeDown::KIND => {
                    self.seen.ended.borrow_mut().insert(record.node);
                    continue;
                }
                FaultBegan::KIND => {
                    let own = u64::from(FIRST_OF_MINORITY)..u64::from(FIRST_SCRIPTED);
                    if record.get().is_some_and(|FaultBegan { id, .. }| !own.contains(&id)) {
                        self.seen.has_other_fault.set(true);
                    }
                    continue;
                }
                _ => continue,
            };

            // Workloads are the nodes after the processes.
            if let Some(sender) = sender
                && sender.max(record.node) > self.last_process
            {
                self.seen.used.borrow_mut().insert(sender.min(record.node));
            }
        }
    }
}
