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
use super::waits::{Link, Waits};
use crate::plan::ids::{FIRST_OF_MINORITY, FIRST_SCRIPTED};
use crate::records::FaultBegan;

/// What has happened since [`Seen::forget`].
#[derive(Default)]
pub(super) struct Seen {
    /// The processes that have exchanged a message with a workload.
    pub(super) used: RefCell<OrderedSet<NodeId>>,
    pub(super) waits: RefCell<Waits>,
    /// The nodes whose program has ended.
    pub(super) ended: RefCell<OrderedSet<NodeId>>,
    /// A script has begun a fault.
    pub(super) has_other_fault: Cell<bool>,
}

impl Seen {
    pub(super) fn forget(&self) {
        self.used.take();
        self.waits.take();
        self.ended.take();
        self.has_other_fault.set(false);
    }
}

pub(super) struct PremiseWatch {
    pub(super) seen: Rc<Seen>,
    pub(super) last_process: NodeId,
}

impl PremiseWatch {
    fn note_message(&self, from: NodeId, to: NodeId, now_ns: u64) {
        // Workloads are the nodes after the processes.
        let link = Link { client: from.max(to), server: from.min(to) };
        if link.client <= self.last_process || link.server > self.last_process {
            return;
        }
        self.seen.used.borrow_mut().insert(link.server);

        let mut waits = self.seen.waits.borrow_mut();
        if to == link.server { waits.note_request(link, now_ns) } else { waits.note_reply(link, now_ns) }
    }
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

            if let Some(sender) = sender {
                self.note_message(sender, record.node, record.time_ns);
            }
        }
    }
}
