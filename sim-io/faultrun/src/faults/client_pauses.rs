//! Pauses a client in the middle of an operation, as a long garbage collection does. Its locks and sessions can expire meanwhile.
//!
//! Not here: the timeout of that operation, which does not count the pause (`session`).

use std::time::Duration;

use sim_io::FaultName;
use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::simulation::{Draws, IDLE, SimulationTimeline};
use sim_runtime::Handle;

use crate::load::CALLED;
use crate::model::{CustomFault, Parameters};

const NAME: FaultName = FaultName::new("pause_client");
const MS: u64 = 1_000_000;

/// The seeds that have pauses.
const SEEDS_PER_MILLION: u32 = 400_000;
/// From the request to the pause. An operation takes from one round trip to some dozens.
const DELAYS_US: (u64, u64) = (250, 32_000);

pub(crate) fn definition() -> CustomFault {
    CustomFault::new(NAME)
        .weight(0)
        // A round that misses its moment has no client to pause.
        .only_on(|run, node| node.0 > run.config().processes)
        .only_on(|_, node| Handle::current().is_up(node) && !Handle::current().is_paused(node))
        .describe(|_| "is paused".to_owned())
        .on_begin(|_, fault| Handle::current().pause(fault.node))
        .on_end(|_, fault| Handle::current().resume(fault.node))
}

/// Adds the pauses of a seed. With a long outage, one lasts until the faults end, so that the other clients go on
/// without that one after its leases have expired.
pub(crate) fn draw(draws: &Draws, timeline: &mut SimulationTimeline<Parameters>) {
    let faults = timeline.config.faults.clone();
    let idle = PlannedCustomFault::all_in(timeline).into_iter().find(|fault| fault.name == IDLE);
    let until_ns = idle.as_ref().map_or(faults.heal_at_ms * MS, |idle| idle.when.earliest_ns());
    if !draws.chance("client pauses", SEEDS_PER_MILLION) || faults.first_ms * MS >= until_ns {
        return;
    }
    let mut times = draws.stream("times of client pauses");
    for nth in 0..times.range(1, 3) {
        let name = |what: &str| format!("client pause {nth}: {what}");
        let mut after_ns = times.range(faults.first_ms * MS, until_ns - 1);
        let mut lasts_us = draws.doubling(&name("duration"), faults.lasts_max_us / 8, faults.lasts_max_us);
        if idle.is_some() && nth == 0 {
            after_ns = until_ns - (until_ns - after_ns) / 4;
            lasts_us = (faults.heal_at_ms * MS - after_ns) / 1_000;
        }
        let when = When::Point {
            name: CALLED,
            after_ns,
            delay_us: draws.doubling(&name("delay"), DELAYS_US.0, DELAYS_US.1),
        };
        PlannedCustomFault::new(NAME, when, Target::Hit, Duration::from_micros(lasts_us)).add_to(timeline);
    }
}
