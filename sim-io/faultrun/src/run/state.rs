//! What the nodes of one run know of each other. It stands for the container engine and the test's control node, so no fault
//! touches it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use sim_io::NodeId;
use sim_io::sync::Notify;
use sim_runtime::device::DeviceApi;
use sim_runtime::{Handle, Owner};

use super::open_calls::OpenCall;
use super::status;
use super::tally::Tally;
use crate::cluster::{Cluster, Host, ServiceId};
use crate::pace;
use crate::parameters::Rules;
use crate::simulation::Run;
use crate::workload::Ledger;

#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Measures the pace: clients write without end, and nothing is judged.
    Pilot,
    Test,
}

#[derive(Default)]
pub(crate) struct State {
    pub(crate) hosts: BTreeMap<NodeId, HostState>,
    pub(crate) clients: BTreeMap<NodeId, ClientState>,
    /// Spare services that an operator command has started.
    pub(crate) started_spares: BTreeSet<ServiceId>,
    pub(crate) is_set_up: bool,
    pub(crate) setup_error: Option<String>,
    /// When every client had been answered.
    pub(crate) ready_ns: Option<u64>,
    pub(crate) has_faults: bool,
    pub(crate) healed_ns: Option<u64>,
    /// Whether a fault has begun, and the hosts that have tried to connect to others. Only known without a client.
    pub(crate) has_had_fault: bool,
    pub(crate) callers: BTreeSet<NodeId>,
    /// The evidence for a run that gets stuck in its current step; see [`Context::awaiting`].
    pub(crate) awaited: Option<String>,
    pub(crate) ledger: Ledger,
    /// When the newest acknowledged write was invoked.
    pub(crate) last_write_ns: Option<u64>,
    /// The acknowledged writes that began after the faults.
    pub(crate) writes_after_faults: u64,
    /// Whether `max_latency` applies from now on.
    pub(crate) is_latency_bounded: bool,
    pub(crate) tally: Tally,
    /// `recovery_timeout` counts from this time, if that is after the faults; see [`Context::allow`].
    pub(crate) waits_from_ns: u64,
    /// The first server that lacked acknowledged writes when its time was up, as a note for the evidence.
    pub(crate) overdue: Option<String>,
    /// The note of `dead_calls` at that time.
    pub(super) dead_call: Option<String>,
}

impl State {
    /// When the program of a host was started, if it runs.
    pub(crate) fn running_since(&self, node: NodeId) -> Option<u64> {
        let (owner, since_ns) = self.hosts.get(&node)?.running?;
        Handle::current().is_live(owner).then_some(since_ns)
    }
}

#[derive(Default)]
pub(crate) struct HostState {
    pub(crate) has_started: bool,
    pub(super) running: Option<(Owner, u64)>,
    /// The incarnation whose program is healthy.
    pub(crate) healthy: Option<u32>,
    pub(crate) was_healthy: bool,
    /// It has exited with 0, and is not restarted.
    pub(crate) has_completed: bool,
    /// That was after the cluster was ready.
    pub(super) has_left: bool,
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

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) enum Stage {
    #[default]
    Starting,
    Working,
    /// It needs one acknowledged write after the faults.
    Writing,
    /// It is ready for the calls that `max_latency` bounds.
    Recovered,
    Reading,
    Finished,
}

#[derive(Default)]
pub(crate) struct ClientState {
    pub(crate) stage: Stage,
    /// The number of its last planned operation.
    pub(crate) last_planned: u64,
    /// Its writes outside the plan, without probes.
    pub(crate) further_writes: u64,
    /// The host that its program is given, once that is another than its own.
    pub(crate) further_server: Option<NodeId>,
    /// The result of its last operation, unless that was `ok`.
    pub(crate) trouble: Option<String>,
    /// Its last operation had no answer in time.
    pub(crate) has_timed_out: bool,
    /// It has asked for the lock since its last successful `release`, and was not refused.
    pub(super) may_hold_lock: bool,
    /// The calls of earlier programs that have not returned, oldest first.
    pub(super) open_calls: Vec<OpenCall>,
}

#[derive(Default)]
struct Shared {
    state: RefCell<State>,
    changed: Notify,
}

/// The cluster, and its state in one run.
#[derive(Clone)]
pub(crate) struct Context {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) mode: Mode,
    pub(crate) run: Run,
    shared: Rc<Shared>,
}

impl Context {
    pub(crate) fn new(cluster: &Arc<Cluster>, mode: Mode, run: &Run) -> Self {
        Self { cluster: cluster.clone(), mode, run: run.clone(), shared: run.shared() }
    }

    pub(crate) fn read<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.shared.state.borrow())
    }

    pub(crate) fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let result = change(&mut self.shared.state.borrow_mut());
        self.shared.changed.notify_waiters();
        result
    }

    /// Wakes nobody, as an observer must not.
    pub(super) fn change_quietly(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.shared.state.borrow_mut());
    }

    /// Waits for `step`. If a deadline ends the run meanwhile, it gives `evidence` as the cause.
    pub(super) async fn awaiting(&self, evidence: String, step: impl Future<Output = ()>) {
        self.change_quietly(|state| state.awaited = Some(evidence));
        step.await;
        self.change_quietly(|state| state.awaited = None);
    }

    pub(crate) fn change_host<T>(&self, node: NodeId, change: impl FnOnce(&mut HostState) -> T) -> T {
        self.change(|state| change(state.hosts.entry(node).or_default()))
    }

    pub(crate) fn change_client<T>(&self, node: NodeId, change: impl FnOnce(&mut ClientState) -> T) -> T {
        self.change(|state| change(state.clients.entry(node).or_default()))
    }

    pub(crate) async fn until(&self, holds: impl Fn(&State) -> bool) {
        while !self.read(&holds) {
            self.shared.changed.notified().await;
        }
    }

    /// The measured time in which the cluster recovers from an outage. A timeline keeps it as its timeout.
    pub(crate) fn recovery(&self) -> Duration {
        Duration::from_millis(self.run.config().timeout_ms)
    }

    /// The time between readiness and the first fault.
    pub(crate) fn calm(&self) -> Duration {
        match self.run.parameters().has_early_faults {
            true => Duration::ZERO,
            false => pace::calm(&self.cluster.test, self.recovery()),
        }
    }

    /// How long each step after the faults may take.
    pub(crate) fn patience(&self) -> Duration {
        self.cluster.test.recovery_timeout + self.outage_allowance()
    }

    /// The part of [`Context::patience`] that a long outage has added.
    pub(super) fn outage_allowance(&self) -> Duration {
        let lasted_ns = self.read(|state| state.healed_ns?.checked_sub(state.ready_ns?));
        let lasted =
            Duration::from_nanos(lasted_ns.filter(|_| self.rules() >= Rules::Applications).unwrap_or(0));
        pace::outage_allowance(&self.cluster.test, self.recovery(), lasted)
    }

    /// The words for [`Context::patience`].
    pub(super) fn source_of_patience(&self) -> &'static str {
        if self.outage_allowance().is_zero() {
            "`recovery_timeout`"
        } else {
            "`recovery_timeout` plus the long outage"
        }
    }

    pub(super) fn rules(&self) -> Rules {
        self.run.parameters().rules
    }

    /// The recovery has made a step, and the next one begins after `pause`. It has the whole `recovery_timeout`.
    pub(crate) fn allow(&self, pause: Duration) {
        let from_ns = Handle::current().now_ns() + pause.as_nanos() as u64;
        self.change(|state| state.waits_from_ns = state.waits_from_ns.max(from_ns));
    }

    /// The client nodes of this run; shrinking removes some.
    pub(crate) fn clients(&self) -> impl Iterator<Item = NodeId> + use<> {
        let config = self.run.config();
        (config.processes + 1..=config.processes + config.workloads).map(NodeId)
    }

    /// The first client that has not reached `stage`.
    pub(crate) fn client_before(&self, stage: Stage, state: &State) -> Option<NodeId> {
        self.clients().find(|client| state.clients.get(client).is_none_or(|client| client.stage < stage))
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

    /// The hosts that have started, and are up.
    pub(super) fn running_hosts(&self) -> impl Iterator<Item = &Host> {
        self.cluster.hosts.iter().filter(|host| {
            let has_started =
                self.read(|state| state.hosts.get(&host.node).is_some_and(|host| host.has_started));
            has_started && Handle::current().is_up(host.node)
        })
    }

    pub(crate) async fn all_hosts_healthy(&self) {
        self.until(|state| self.unhealthy_hosts(state).next().is_none()).await;
    }

    /// A note for the evidence of a failure; empty if the node has printed nothing.
    pub(crate) fn last_lines(&self, node: NodeId) -> String {
        status::last_lines(&Handle::current(), node)
    }
}
