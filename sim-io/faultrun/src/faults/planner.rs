//! What the planner of a strategy gets, and what it returns.

use std::time::Duration;

use sim_io::FaultKind::{self, *};
use sim_io::nemesis::{self, Entry, Links, PlannedFault, Target, When, faults};
use sim_io::simulation::{Draws, SimulationTimeline};
use sim_io::{FaultName, NodeId};
use sim_runtime::condition::Override;

use crate::model::choices::{Part, SeedChoices};
use crate::model::cluster::Cluster;
use crate::model::needs::{Calls, Needs};
use crate::model::pace::Pace;
use crate::model::prepared::Prepared;
use crate::model::{Parameters, SimulationConfig};

pub(super) type Timeline = SimulationTimeline<Parameters>;

/// Plans the faults of the seeds that have one strategy. `choices` has a row for each planner.
pub(super) trait Planner: Sync {
    /// Whether the cluster can have this strategy. Otherwise its seeds have mixed faults instead.
    fn is_possible(&self, _cluster: &Prepared, _pace: &Pace) -> bool {
        true
    }

    /// The number of seeds that it needs, if its row reserves them. Later ones keep what they have drawn.
    fn turns(&self, _cluster: &Prepared, _pace: &Pace) -> u64 {
        u64::MAX
    }

    /// Returns the custom faults that the simulator draws for it even in a seed without mixed faults.
    fn drawn_faults(&self, _cluster: &Prepared) -> Vec<FaultName> {
        Vec::new()
    }

    /// Returns the faults to add to those that the simulator has `drawn`. It may only add faults that the user has enabled, on
    /// hosts that they may strike; see [`Cluster::targets_of`].
    fn plan(&self, seed: &Seed<'_>, drawn: &Timeline) -> Plan;
}

/// One seed of a cluster.
pub(super) struct Seed<'a> {
    pub(super) cluster: &'a Prepared,
    /// The measurements of the pilot run, with the times that this seed has made of them. Its `recovery` is the time in which the
    /// cluster serves again after a kill.
    pub(super) pace: Pace,
    /// When the cluster was ready in the pilot run. `pace.ready` can be later, to allow for a slower start.
    pub(super) measured_ready: Duration,
    pub(super) needs: Needs,
    pub(super) choices: SeedChoices,
    /// The source of all random numbers. Each name has a stream of its own.
    pub(super) draws: &'a Draws,
}

impl Seed<'_> {
    pub(super) fn has(&self, part: Part) -> bool {
        self.choices.has(part)
    }

    /// Returns the number of requests, or of runs of the tests, that are spread over the faults.
    pub(super) fn spread_calls(&self) -> Option<u64> {
        match self.needs.calls {
            Calls::Requests(count) => Some(count),
            Calls::RepeatedTests(count) => self.has(Part::TestsDuringFaults).then_some(count),
            Calls::Unknown | Calls::OfClients | Calls::SingleTests => None,
        }
    }

    /// Whether faults can be aimed at the calls of the load.
    pub(super) fn has_calls(&self) -> bool {
        self.needs.calls == Calls::OfClients || self.spread_calls().is_some()
    }
}

/// The result of a planner.
pub(super) struct Plan {
    /// The configuration of the run, which the planner may change.
    pub(super) config: SimulationConfig,
    /// When all faults end at the latest.
    pub(super) heal_at_ns: u64,
    /// A fault with the id 0 gets a free one.
    pub(super) faults: Vec<Entry>,
    /// Conditions that the seed does not draw.
    pub(super) overrides: Vec<Override>,
}

impl Plan {
    /// Returns a plan that adds and changes nothing.
    pub(super) fn after(drawn: &Timeline) -> Self {
        Self {
            config: drawn.config.clone(),
            heal_at_ns: drawn.plan.heal_at_ns,
            faults: Vec::new(),
            overrides: Vec::new(),
        }
    }

    pub(super) fn add_to(self, timeline: &mut Timeline) {
        timeline.config = self.config;
        timeline.plan.heal_at_ns = self.heal_at_ns;
        timeline.overrides.extend(self.overrides);

        for fault in self.faults {
            if let Some(kind) = fault.action.kind()
                && !timeline.plan.kinds.contains(&kind)
            {
                timeline.plan.kinds.push(kind);
            }
            timeline.plan.add(fault);
        }
    }
}

/// A built-in fault on whole hosts.
pub(super) struct Strike {
    /// A kill, a power loss, an isolation, a freeze, a pause, a partition or a reset of connections.
    pub(super) kind: FaultKind,
    pub(super) hosts: Vec<NodeId>,
    pub(super) when: When,
    /// After this time, hosts boot or go on, and links work again.
    pub(super) lasts: Duration,
}

impl Strike {
    /// Returns it as an entry of a plan. With the id 0, it gets a free one.
    pub(super) fn planned(self, cluster: &Cluster, id: u32) -> Entry {
        let target = Target::Nodes(self.hosts.clone());
        let what: nemesis::Fault = match self.kind {
            PowerOff => faults::PowerOff { target }.into(),
            Kill => faults::Kill { target }.into(),
            Isolate => faults::Isolate { target }.into(),
            Freeze => faults::Freeze { target }.into(),
            Pause => faults::Pause { target }.into(),
            Partition => faults::Partition { sides: sides(cluster, &self.hosts) }.into(),
            ResetConnections => faults::ResetConnections { links: Links::Of(target) }.into(),
            other => panic!("the fault `{}` needs more than its hosts", other.name()),
        };
        PlannedFault { id, when: self.when, what, lasts_us: self.lasts.as_micros() as u64 }.into()
    }
}

/// Returns the sides of a partition that cuts off `hosts`. A replica keeps its own clients, so that it can give them wrong answers.
fn sides(cluster: &Cluster, hosts: &[NodeId]) -> Vec<Vec<NodeId>> {
    let has_replicas = cluster.test.servers.len() > 1;
    let is_own_client = |node: NodeId| {
        cluster.host(node).is_none() && has_replicas && hosts.contains(&cluster.server_of(node))
    };

    let nodes = (1..=cluster.hosts.len() as u16 + cluster.test.clients).map(NodeId);
    let (side, rest) = nodes.partition(|node| hosts.contains(node) || is_own_client(*node));
    vec![side, rest]
}
