//! The state of the services in one run. It stands for that of the container engine, so no fault touches it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use faultrun_common::status;
pub(crate) use faultrun_http::context::world::since;
use sim_io::NodeId;
use sim_process::Activity;
use sim_runtime::Handle;

use super::Shared;
use super::deploy::Stage;
use super::host::HostState;
use crate::model::cluster::{Host, Service, ServiceId, Version};
use crate::model::prepared::Prepared;
use crate::model::{Run, pace};

/// The start of a program costs about as much as so many system calls.
const CALLS_PER_PROGRAM: u64 = 200;
/// Loading so much code takes about as long as a system call.
const BYTES_PER_CALL: u64 = 512;

#[derive(Default)]
pub(crate) struct State {
    pub(crate) hosts: BTreeMap<NodeId, HostState>,
    /// Spare services that an operator command has started.
    pub(crate) started_spares: BTreeSet<ServiceId>,
    /// When every client had been answered.
    pub(crate) ready_ns: Option<u64>,
    pub(crate) has_faults: bool,
    pub(crate) healed_ns: Option<u64>,
    /// In a focused seed: when the current fault began, and the longest so far.
    pub(crate) outage_from_ns: Option<u64>,
    pub(crate) longest_round: Duration,
    /// Whether an operator command has begun. It may have removed a server from its cluster.
    pub(crate) has_had_command: bool,
    /// Whether programs with time limits of their own use the services.
    pub(crate) is_in_use: bool,
    /// When a host last became healthy, or the faults ended.
    pub(crate) recovered_ns: u64,
    /// If a host has failed again after the faults: the longest time for which one had been healthy before.
    pub(crate) relapse: Option<Duration>,
    pub(crate) watch: Watch,
    /// The first start that this run interrupts has begun.
    pub(crate) awaits_interruption: bool,
    /// The services are stopped for good, so no exit counts.
    pub(crate) is_stopping: bool,
    /// Those that have been due. Each waits for the one before.
    pub(crate) deploys: Vec<Version>,
    pub(crate) finished_deploys: usize,
    pub(crate) first_deploy_ns: Option<u64>,
}

/// How far the services have been watched since the load has ended.
#[derive(Copy, Clone, PartialEq, Eq, Default)]
pub(crate) enum Watch {
    #[default]
    NotBegun,
    Running,
    /// Each host must pass a check that begins at this time or later.
    LastCheck(u64),
    Passed,
}

impl State {
    pub(crate) fn host(&mut self, node: NodeId) -> &mut HostState {
        self.hosts.entry(node).or_default()
    }

    pub(crate) fn is_deploying(&self) -> bool {
        self.finished_deploys < self.deploys.len()
    }

    /// The deploy that is under way, or else the last one.
    pub(crate) fn latest_deploy(&self) -> Option<Version> {
        self.deploys.get(self.finished_deploys).or(self.deploys.last()).copied()
    }

    /// Whether any host runs another version than in the pilot run.
    pub(crate) fn is_upgraded(&self) -> bool {
        self.hosts.values().any(|host| host.upgraded_from.is_some() || host.version == Some(Version::New))
    }

    pub(crate) fn end_outage(&mut self) {
        self.longest_round =
            self.longest_round.max(self.outage_from_ns.take().map(since).unwrap_or_default());
    }

    /// Notes that a host has failed after it was healthy for `time`.
    pub(super) fn note_relapse(&mut self, time: Duration) {
        self.relapse = self.relapse.max(self.healed_ns.map(|_| time));
    }

    /// When the program of a host was started, if it runs.
    pub(crate) fn running_since(&self, node: NodeId) -> Option<u64> {
        self.hosts.get(&node)?.running_since()
    }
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

    /// The version of its service that `host` runs now.
    pub(crate) fn version_of(&self, host: &Host) -> &Service {
        self.cluster.service_of(host).in_version(self.program_version(host))
    }

    /// `None` if `host` has the program of the cluster file, and no deploy has replaced it.
    pub(super) fn program_version(&self, host: &Host) -> Option<Version> {
        let first = self.cluster.starts_upgraded.then_some(Version::New);
        self.read_host(host.node, |host| host.version).or(first)
    }

    pub(crate) fn is_starting_anew(&self, host: &Host) -> bool {
        self.read_host(host.node, |host| host.stage == Stage::Starting)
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

    /// The time that a long outage adds to the limits after the faults.
    pub(crate) fn outage_allowance(&self) -> Duration {
        if self.run.parameters().rounds.is_some() {
            let longest = self.state.read(|state| state.longest_round);
            return Duration::from_secs(if longest > self.recovery() * pace::USUAL_FAULT {
                longest.as_secs()
            } else {
                0
            });
        }

        let from_ns = self.run.parameters().requests.map_or(0, |requests| requests.from_ms * 1_000_000);
        let lasted_ns = self.state.read(|state| state.healed_ns?.checked_sub(state.ready_ns?.max(from_ns)));
        let lasted = Duration::from_nanos(lasted_ns.unwrap_or(0));

        let test = &self.cluster.test;
        let stored = self.run.parameters().duration_ms.map(Duration::from_millis);
        let usual = stored.unwrap_or(pace::duration(test, self.recovery()));
        pace::outage_allowance(test, self.recovery(), lasted.saturating_sub(usual))
    }

    /// The hosts that should run, and are not healthy.
    pub(crate) fn unhealthy_hosts<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a Host> {
        self.cluster.hosts.iter().filter(|host| {
            let should_run =
                !self.cluster.service_of(host).is_spare || state.started_spares.contains(&host.service);
            let is_well = |known: &HostState| {
                let does_its_duty = known.is_periodic() || known.is_healthy();
                known.is_gone() || (known.stage == Stage::Settled && does_its_duty)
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
            let has_started = self.read_host(host.node, |host| host.has_started());
            has_started && Handle::current().is_up(host.node)
        })
    }

    pub(crate) async fn all_hosts_healthy(&self) {
        self.state.until(|state| !state.is_deploying() && self.unhealthy_hosts(state).next().is_none()).await;
    }

    /// Whether it had a port when the cluster was ready, or has passed its health check.
    pub(crate) fn has_served(&self, host: &Host) -> bool {
        let has_check = self.version_of(host).health.is_some();
        self.ready_ns().is_some()
            && self
                .read_host(host.node, |known| has_check && known.was_healthy || !known.usual_ports.is_empty())
    }

    /// Whether this seed watches the services closely after the faults, whatever that costs.
    pub(crate) fn is_thorough(&self) -> bool {
        self.run.parameters().checks(Handle::current().seed()).has_long_watch
    }

    /// What remains of a `limit` of the load that began at `from_ns`. It begins again when the services have recovered, so that they
    /// get their own verdict first.
    pub(crate) fn time_left(&self, from_ns: u64, limit: Duration) -> Duration {
        self.state.read(|state| match state.watch {
            Watch::Running | Watch::LastCheck(_) => limit,
            Watch::NotBegun if self.unhealthy_hosts(state).next().is_some() => limit,
            Watch::NotBegun => limit.saturating_sub(since(from_ns.max(state.recovered_ns))),
            Watch::Passed => limit.saturating_sub(since(from_ns)),
        })
    }

    /// A note for the evidence of a failure, if the node has printed anything.
    pub(crate) fn last_lines(&self, node: NodeId) -> Option<String> {
        status::last_lines(&Handle::current(), node)
    }
}

/// The cost of what these nodes have done since their boots, in system calls.
pub(crate) fn work(nodes: impl IntoIterator<Item = NodeId>) -> u64 {
    nodes.into_iter().map(Activity::of).map(cost).sum()
}

/// The same for one node, with the files that it has read. Interpreters spend their start on those.
pub(crate) fn effort(node: NodeId) -> u64 {
    with_files(Activity::of(node))
}

/// The effort of all nodes since the run began.
pub(crate) fn effort_of_run() -> u64 {
    with_files(Activity::of_run())
}

fn with_files(activity: Activity) -> u64 {
    cost(activity) + activity.read_bytes / BYTES_PER_CALL
}

fn cost(activity: Activity) -> u64 {
    activity.calls + activity.programs * CALLS_PER_PROGRAM
}
