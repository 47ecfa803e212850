//! The state of the services in one run. It stands for that of the container engine, so no fault touches it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use sim_io::NodeId;
use sim_runtime::device::DeviceApi;
use sim_runtime::{Handle, Owner};

use super::{Shared, status};
use crate::model::Run;
use crate::model::cluster::{Host, ServiceId};
use crate::model::prepared::Prepared;

#[derive(Default)]
pub(crate) struct State {
    pub(crate) hosts: BTreeMap<NodeId, HostState>,
    /// Spare services that an operator command has started.
    pub(crate) started_spares: BTreeSet<ServiceId>,
    /// When every client had been answered.
    pub(crate) ready_ns: Option<u64>,
    pub(crate) has_faults: bool,
    pub(crate) healed_ns: Option<u64>,
    /// Whether a fault has begun, and the hosts that have tried to connect to others. Only known without a client.
    pub(crate) has_had_fault: bool,
    pub(crate) callers: BTreeSet<NodeId>,
}

impl State {
    pub(crate) fn host(&mut self, node: NodeId) -> &mut HostState {
        self.hosts.entry(node).or_default()
    }

    /// When the program of a host was started, if it runs.
    pub(crate) fn running_since(&self, node: NodeId) -> Option<u64> {
        let (owner, since_ns) = self.hosts.get(&node)?.running?;
        Handle::current().is_live(owner).then_some(since_ns)
    }
}

#[derive(Default)]
pub(crate) struct HostState {
    pub(crate) has_started: bool,
    pub(crate) running: Option<(Owner, u64)>,
    /// The incarnation whose program is healthy.
    pub(crate) healthy: Option<u32>,
    pub(crate) was_healthy: bool,
    /// It has exited with 0, and is not restarted.
    pub(crate) has_completed: bool,
    /// A fault has taken it for good.
    pub(crate) is_lost: bool,
    /// The incarnation in which a fault has killed one of the processes of its program.
    pub(crate) lost_process: Option<u32>,
    /// It has completed after the cluster was ready.
    pub(crate) has_left: bool,
    /// It has exited with 0, is restarted, and has not become healthy since. Only set without a client.
    pub(crate) is_periodic: bool,
    /// Where it listened before the faults. Only noted without a client.
    pub(crate) usual_ports: Vec<u16>,
    /// The time and the description of the last failure after which its policy restarted it.
    pub(crate) last_failure: Option<(u64, String)>,
    /// The number of commands of `post_start` that have succeeded.
    pub(crate) finished_hooks: usize,
    /// The last incarnation with the old command.
    pub(crate) upgraded_from: Option<u32>,
    /// Its last exit or failed health check since it was healthy.
    pub(crate) trouble: Option<String>,
}

/// The services of a cluster in one run.
#[derive(Clone)]
pub(crate) struct Services {
    pub(crate) cluster: Arc<Prepared>,
    pub(crate) run: Run,
    pub(crate) state: Shared<State>,
}

impl Services {
    pub(crate) fn new(cluster: &Arc<Prepared>, run: &Run) -> Self {
        Self { cluster: cluster.clone(), run: run.clone(), state: Shared::of(run) }
    }

    pub(crate) fn ready_ns(&self) -> Option<u64> {
        self.state.read(|state| state.ready_ns)
    }

    pub(crate) fn healed_ns(&self) -> Option<u64> {
        self.state.read(|state| state.healed_ns)
    }

    pub(crate) async fn until_ready(&self) {
        self.state.until(|state| state.ready_ns.is_some()).await;
    }

    pub(crate) fn read_host<T: Default>(&self, node: NodeId, read: impl FnOnce(&HostState) -> T) -> T {
        self.state.read(|state| state.hosts.get(&node).map(read).unwrap_or_default())
    }

    pub(crate) fn change_host<T>(&self, node: NodeId, change: impl FnOnce(&mut HostState) -> T) -> T {
        self.state.change(|state| change(state.host(node)))
    }

    /// The measured time in which the cluster recovers from an outage. A timeline keeps it as its timeout.
    pub(crate) fn recovery(&self) -> Duration {
        Duration::from_millis(self.run.config().timeout_ms)
    }

    /// The hosts that should run, and are not healthy.
    pub(crate) fn unhealthy_hosts<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a Host> {
        self.cluster.hosts.iter().filter(|host| {
            let should_run =
                !self.cluster.service_of(host).is_spare || state.started_spares.contains(&host.service);
            let is_live = |incarnation| Handle::current().is_live(Owner { node: host.node, incarnation });
            let is_well = |known: &HostState| {
                known.has_completed || known.is_periodic || known.healthy.is_some_and(is_live)
            };
            should_run && !state.hosts.get(&host.node).is_some_and(is_well)
        })
    }

    pub(crate) fn unhealthy_nodes(&self) -> Vec<NodeId> {
        self.state.read(|state| self.unhealthy_hosts(state).map(|host| host.node).collect())
    }

    /// The hosts that have started, and are up.
    pub(crate) fn running_hosts(&self) -> impl Iterator<Item = &Host> {
        self.cluster.hosts.iter().filter(|host| {
            let has_started = self.read_host(host.node, |host| host.has_started);
            has_started && Handle::current().is_up(host.node)
        })
    }

    pub(crate) async fn all_hosts_healthy(&self) {
        self.state.until(|state| self.unhealthy_hosts(state).next().is_none()).await;
    }

    /// A note for the evidence of a failure; empty if the node has printed nothing.
    pub(crate) fn last_lines(&self, node: NodeId) -> String {
        status::last_lines(&Handle::current(), node)
    }
}
