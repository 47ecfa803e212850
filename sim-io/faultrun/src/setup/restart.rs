//! Takes the start of a pilot run from saved disks as its measurement of a restart.
//!
//! Killing a large application and starting it once more costs up to a third of the time before the first seed. The result sets the
//! scale of the faults. The limit for a recovery is `recovery_timeout` in any case.

use std::collections::BTreeMap;
use std::time::Duration;

use sim_io::NodeId;

use crate::load::Context;
use crate::model::cluster::{Load, Test};
use crate::model::costs::CALLS_OF_LARGE_START;
use crate::model::pace::{Pace, SHORTEST_RECOVERY, duration};
use crate::services::state::{effort, effort_of_run, since};

/// Hosts wait for their dependencies in a start, but not after a kill. In a longer start, the two times can differ too much.
const LONGEST_START: Duration = Duration::from_secs(10);

pub(super) struct Restart {
    /// The time from the start of the last program until the cluster was ready.
    time: Duration,
    calls: BTreeMap<NodeId, u64>,
}

impl Restart {
    /// Call it when the cluster has become ready. Returns `None` if a restart has to be measured.
    pub(super) fn of_second_start(context: &Context) -> Option<Self> {
        let Context { cluster, services, .. } = context;
        let is_second_start = cluster.installation.is_some() && matches!(cluster.test.load, Load::Http(_));
        if !is_second_start || effort_of_run() < CALLS_OF_LARGE_START || since(0) > LONGEST_START {
            return None;
        }

        let nodes = Vec::from_iter(services.running_hosts().map(|host| host.node));
        let began_ns = |node: &NodeId| services.state.read(|state| state.running_since(*node));
        Some(Self {
            time: since(nodes.iter().filter_map(began_ns).max()?),
            calls: nodes.into_iter().map(|node| (node, effort(node))).collect(),
        })
    }

    pub(super) fn add_to(self, pace: &mut Pace, test: &Test) {
        pace.recovery = Duration::from_secs(self.time.as_secs()).max(SHORTEST_RECOVERY);
        pace.duration = duration(test, pace.recovery).max(Duration::from_millis(10));
        pace.is_from_second_start = true;
        pace.costs.restarts = self.calls;
    }
}
