//! Advice for a service that fails under faults, and may not be what the user tests: the faults to spare it.
//!
//! Invariant: the notes change nothing in a run.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use sim_io::{FaultKind, NodeId};
use sim_runtime::trace::{Down, NodeDown};
use sim_runtime::{Handle, Owner};

use super::state::Services;
use crate::model::Run;
use crate::model::cluster::Host;
use crate::model::faults::Fault;

/// The faults that end a process, in the order of the advice.
const STOPS: [Fault; 4] =
    [Fault::Kind(FaultKind::PowerOff), Fault::Kind(FaultKind::Kill), Fault::KillProcess, Fault::LostDisk];

/// Those that have struck each host, with their ids.
#[derive(Default)]
struct Strikes(RefCell<Vec<(NodeId, Fault, u64)>>);

impl Strikes {
    /// The first name of a fault counts: the loss of a disk is also a power loss.
    fn add(&self, node: NodeId, fault: Fault, id: u64) {
        let mut all = self.0.borrow_mut();
        if !all.iter().any(|(other, _, other_id)| (*other, *other_id) == (node, id)) {
            all.push((node, fault, id));
        }
    }
}

/// Notes that the fault with this `id` strikes a host.
pub(crate) fn note_strike(run: &Run, node: NodeId, fault: Fault, id: u64) {
    run.shared::<Strikes>().add(node, fault, id);
}

/// Is dropped with the main task of a host, and notes the fault that has taken the host down.
pub(crate) struct NoteOfEnd {
    world: Handle,
    owner: Owner,
    strikes: Rc<Strikes>,
}

impl NoteOfEnd {
    pub(crate) fn of(services: &Services, node: NodeId) -> Self {
        let world = Handle::current();
        Self {
            owner: Owner { node, incarnation: world.incarnation(node) },
            world,
            strikes: services.run.shared(),
        }
    }
}

impl Drop for NoteOfEnd {
    fn drop(&mut self) {
        let (kind, id) = match self.world.end_of(self.owner) {
            Some(NodeDown { how: Down::Kill, fault }) => (FaultKind::Kill, fault),
            Some(NodeDown { how: Down::PowerOff, fault }) => (FaultKind::PowerOff, fault),
            _ => return,
        };
        self.strikes.add(self.owner.node, Fault::Kind(kind), id);
    }
}

/// A note for the evidence of a host that has failed. If no fault has ended one of its processes, it proposes to spare it all faults.
pub(crate) fn how_to_spare(services: &Services, host: &Host) -> Option<String> {
    let exposure = &services.cluster.test.faults.services[host.service];
    let is_tested = services.read_host(host.node, |host| host.version.is_some());
    if exposure.struck.is_empty() || services.ready_ns().is_none() || is_tested {
        return None;
    }
    let strikes = services.run.shared::<Strikes>();
    let strikes = strikes.0.borrow();
    let own = strikes.iter().filter(|(node, fault, _)| *node == host.node && exposure.struck.contains(fault));
    let struck: BTreeSet<_> = own.map(|(_, fault, _)| fault).collect();
    // The list replaces the one that the service has.
    let spared = STOPS.iter().filter(|fault| struck.contains(fault) || exposure.spared.contains(fault));
    let list = if struck.is_empty() {
        "none".to_owned()
    } else {
        spared.map(|fault| format!("no_{}", fault.name())).collect::<Vec<_>>().join(", ")
    };
    // Without a kill or a power loss, the service may well fail by itself.
    let alternative = if struck.is_empty() { ", or leave it out with `deploy: {replicas: 0}`" } else { "" };
    Some(format!(
        "if `{}` is not what you test, give that service `x-faultrun: {{faults: [{list}]}}`{alternative}; that can also hide a bug of your own",
        services.cluster.service_of(host).name
    ))
}
