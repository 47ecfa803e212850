//! The form that [`Parameters::patient_clients`] has in timeline files and digests: a fault at the start of the run.
//!
//! Three things of that fault enter a digest: the task that carries it out, which takes part in the schedule, and the records of its
//! beginning and its end. These have its name, its node and its id. In a seed, that id follows the greatest one of the plan.
//!
//! Invariant: the fault has no effect. Clients and checks read only the parameter.

use std::time::Duration;

use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::simulation::Run;
use sim_io::{CustomFault, FaultName};
use sim_runtime::NodeId;

use super::parameters::{Parameters, RaftTimeline};

const PATIENT_CLIENTS: FaultName = FaultName::new("patient clients");

pub(super) fn definition() -> CustomFault<Parameters> {
    CustomFault::new(PATIENT_CLIENTS)
        .weight(0)
        .only_on(|run: &Run<Parameters>, node| node.0 > run.config().processes)
        // Without an action, reports would expect the program to ask for the fault.
        .on_begin(|_, _| {})
        .describe(|_| {
            "and all other clients become patient: they wait for a server that has read their request"
                .to_owned()
        })
}

/// Replaces the parameter by the fault, if there is a client that it can name.
pub(super) fn write(timeline: &mut RaftTimeline) {
    let config = &mut timeline.config;
    if config.workloads == 0 || !config.parameters.patient_clients {
        return;
    }
    config.parameters.patient_clients = false;

    let first_client = Target::Nodes(vec![NodeId(config.processes + 1)]);
    PlannedCustomFault::new(PATIENT_CLIENTS, When::At { at_ns: 0 }, first_client, Duration::ZERO)
        .add_to(timeline);
}

/// Replaces the fault by the parameter.
pub(super) fn read(timeline: &mut RaftTimeline) {
    for fault in PlannedCustomFault::all_in(timeline).iter().filter(|fault| fault.name == PATIENT_CLIENTS) {
        timeline.plan = timeline.plan.without(fault.id);
        timeline.config.parameters.patient_clients = true;
    }
}
