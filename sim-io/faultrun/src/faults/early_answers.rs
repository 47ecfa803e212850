//! Cuts the power of a server that has acknowledged a write and is still syncing.
//!
//! That state is shorter than one sync, so faults at other moments rarely meet it. It is no failure by itself: the server
//! may not promise that the write is durable.
//!
//! Invariant: a cluster in which any host syncs a write before the answer never gets these faults.

use sim_io::nemesis::faults::PowerOff;
use sim_io::nemesis::{PlannedFault, Target, When};
use sim_io::simulation::{Draws, SimulationTimeline};
use sim_io::{FaultKind, NodeId};
use sim_runtime::probe::ACKNOWLEDGED_DURING_SYNC;

use crate::model::Parameters;
use crate::model::cluster::Cluster;
use crate::model::faults::Fault;

/// A power loss can keep the write, and a later write can replace it before it is read.
const POWER_LOSSES: u64 = 3;
const OF_ALL_SERVERS_PER_MILLION: u32 = 500_000;
const MS: u64 = 1_000_000;

/// Adds the faults to a seed that has power losses.
pub(crate) fn draw(cluster: &Cluster, draws: &Draws, timeline: &mut SimulationTimeline<Parameters>) {
    let (test, faults) = (&cluster.test, timeline.config.faults.clone());
    let may_strike = |server: &NodeId| {
        let power_off = Fault::Kind(FaultKind::PowerOff);
        cluster.host(*server).is_some_and(|host| test.faults.strikes(&power_off, host.service))
    };
    let is_wanted = test.load.workload().is_some() && faults.kinds.contains_key(&FaultKind::PowerOff);
    if !is_wanted || !test.servers.iter().all(may_strike) {
        return;
    }
    let mut stream = draws.stream("power losses after early answers");
    for nth in 0..POWER_LOSSES {
        // The first does not wait for the other faults, after which the server may hardly answer again.
        let after_ns = if nth == 0 { 0 } else { (faults.first_ms + nth * timeline.config.timeout_ms) * MS };
        if after_ns >= faults.heal_at_ms * MS {
            break;
        }
        let target = if stream.chance(OF_ALL_SERVERS_PER_MILLION) { Target::AllServers } else { Target::Hit };
        let when = When::Point { name: ACKNOWLEDGED_DURING_SYNC, after_ns, delay_us: 0 };
        let (what, lasts_us) = (PowerOff { target }.into(), faults.lasts_min_us);
        PlannedFault { id: 0, when, what, lasts_us }.add_to(timeline);
    }
}
