//! Holds threads of the hosts, in short windows that begin with a request.

use std::time::Duration;

use sim_io::NodeId;
use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_world::holds::{HOLD_THREADS, LONGEST_US};

use super::planner::{Plan, Seed};
use crate::load::CALLED;
use crate::model::cluster::Cluster;
use crate::model::faults::Fault;

const WINDOWS: u64 = 8;
const WINDOW: Duration = Duration::from_millis(250);
/// Enough for another request to overtake. `pause` has the times that exceed timeouts.
const LONGEST: Duration = Duration::from_millis(20);
/// The id of the one window of a seed with pairs, which lasts as long as they do.
pub(super) const ID_WITH_PAIRS: u32 = 500_000;
const MS: u64 = 1_000_000;

/// The hosts whose threads may be held.
pub(super) fn hosts(cluster: &Cluster) -> Vec<NodeId> {
    let faults = &cluster.test.faults;
    let hosts = cluster.hosts.iter().filter(|host| faults.strikes(&Fault::HoldThreads, host.service));
    hosts.map(|host| host.node).collect()
}

pub(super) fn add(seed: &Seed<'_>, plan: &mut Plan) {
    plan.config.parameters.has_processors = true;
    let window = |when, lasts| {
        PlannedCustomFault::new(HOLD_THREADS, when, Target::Nodes(hosts(seed.cluster)), lasts)
            .with(LONGEST_US, LONGEST.as_micros() as u64)
    };

    if plan.config.parameters.pairs.is_some() {
        let mut whole = window(When::At { at_ns: 0 }, super::pairs::LONGEST_RUN);
        whole.id = ID_WITH_PAIRS;
        return plan.faults.push(whole.into());
    }

    let first_ns = plan.config.faults.first_ms * MS;
    let gap_ns = (plan.config.faults.heal_at_ms * MS).saturating_sub(first_ns) / WINDOWS;
    // The first window has the first requests, for which programs initialise much.
    for after_ns in (0..WINDOWS).map(|nth| if nth == 0 { 0 } else { first_ns + nth * gap_ns }) {
        let when = if seed.has_calls() {
            When::Point { name: CALLED, after_ns, delay_us: 0 }
        } else {
            When::At { at_ns: after_ns }
        };
        plan.faults.push(window(when, WINDOW).into());
    }
}
