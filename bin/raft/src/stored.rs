//! The form that [`Parameters::patient_clients`] has in timeline files and digests: a fault at the start of the run.
//!
//! Three things of that fault enter a digest:
//!
//! - The task that carries it out takes part in the schedule.
//! - The records of its beginning and its end have its name, its node and its id. In a seed, that id follows the greatest one of the plan.
//! - A client can make its first call at time 0 before that task has run. Such a call is not patient: see [`has_begun`].
//!
//! Invariant: only the parameter puts the fault into a run.

use std::cell::Cell;
use std::time::Duration;

use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::simulation::Run;
use sim_io::{CustomFault, FaultName};
use sim_runtime::NodeId;

use super::parameters::{Parameters, RaftTimeline};

const PATIENT_CLIENTS: FaultName = FaultName::new("patient clients");

/// A shared value of a run.
#[derive(Default)]
struct Begun(Cell<bool>);

/// Whether the fault has had its turn at time 0.
pub(super) fn has_begun(run: &Run<Parameters>) -> bool {
    run.shared::<Begun>().0.get()
}

pub(super) fn definition() -> CustomFault<Parameters> {
    CustomFault::new(PATIENT_CLIENTS)
        .weight(0)
        .only_on(|run: &Run<Parameters>, node| node.0 > run.config().processes)
        .on_begin(|run, _| run.shared::<Begun>().0.set(true))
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
