//! Makes the [`Probes`] of one run.
//!
//! ```text
//!   an outage begins ──► writes on its larger side, until one is acknowledged ──► a read at every server
//!   it ends ──► reads at its servers, until they answer ─┬─► writes at every server, until one is acknowledged ──► the same
//!                                 or one timeout is over ─┘
//! ```
//!
//! The reads come first after an outage, because a write could replace a value that was lost.
//!
//! Invariants: a later outage ends the retries of an earlier one; no call outlasts the faults, so none is acknowledged during the
//! final reads of a workload.
//! Not here: which runs have probes (`draw/probing.rs`).

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use sim_ordered::OrderedMap;
use sim_runtime::counter::Counter;
use sim_runtime::time::{Instant, sleep, timeout};
use sim_runtime::{Handle, JoinHandle, NodeId, Owner, probe, select};

use super::probes::{Call, Probe, Probes};
use super::{CoreRun, Node, Phase};
use crate::config::AnyParameters;
use crate::nemesis::OutageWatch;
use crate::net::Net;
use crate::plan::PROBING;

const WRITES: Counter<'_> = Counter::Probing("writes acknowledged");
const READS: Counter<'_> = Counter::Probing("reads answered");

/// A call is dropped after so many timeouts.
const PATIENCE: u32 = 10;
/// The pause before a retry is this fraction of a timeout, or of the time since the first attempt.
const PAUSE_DIVISOR: u32 = 8;

pub struct Prober {
    probes: Arc<Probes<AnyParameters>>,
    run: CoreRun,
    tasks: Cell<u64>,
    calls: Cell<u64>,
    /// Changes when an outage begins or ends, and with an acknowledged write. Retries of a write end then.
    round: Cell<u64>,
    /// By server: its outages so far. Retries of a read end with the next.
    outages: RefCell<OrderedMap<NodeId, u64>>,
}

impl Prober {
    pub fn new(probes: Arc<Probes<AnyParameters>>, run: CoreRun) -> Rc<Self> {
        Rc::new(Self {
            probes,
            run,
            tasks: Cell::default(),
            calls: Cell::default(),
            round: Cell::default(),
            outages: RefCell::default(),
        })
    }

    /// Call it on the host, before the faults.
    pub fn start(self: &Rc<Self>) {
        [WRITES, READS].into_iter().for_each(|counter| Handle::current().count(counter.interned(), 0));
        let Some(point) = self.probes.takeover else { return };
        self.spawn(async move |me| {
            while me.run.phase() == Phase::Faults {
                let server = probe::next(point, None).await.node;
                if me.servers().contains(&server) {
                    me.spawn(async move |me| {
                        if me.write(server).await {
                            me.read_everywhere();
                        }
                    });
                }
            }
        });
    }

    fn spawn(self: &Rc<Self>, work: impl AsyncFnOnce(Rc<Self>) + 'static) -> JoinHandle<()> {
        let (me, key) = (self.clone(), self.tasks.replace(self.tasks.get() + 1));
        Handle::current().spawn_on(Owner::HOST, "probing", key, async move { work(me).await })
    }

    /// The processes that are probed now.
    fn servers(&self) -> Vec<NodeId> {
        let mut servers = self.run.processes();
        servers.retain(|server| PROBING.active_on(*server).is_some());
        servers
    }

    fn timeout(&self) -> Duration {
        Duration::from_millis(self.run.config().timeout_ms.max(1))
    }

    fn next_round(&self) -> u64 {
        self.round.update(|round| round + 1);
        self.round.get()
    }

    /// Writes at each of `servers` until one has acknowledged, and then reads at every server.
    fn exchange(self: &Rc<Self>, servers: Vec<NodeId>, round: u64) {
        for server in servers.into_iter().filter(|_| self.probes.takeover.is_none()) {
            self.spawn(async move |me| {
                let is_current = || me.round.get() == round;
                if me.repeat(server, is_current, async || me.write(server).await).await && is_current() {
                    me.next_round();
                    me.read_everywhere();
                }
            });
        }
    }

    fn read_everywhere(self: &Rc<Self>) {
        for server in self.servers() {
            self.spawn(async move |me| {
                me.read(server).await;
            });
        }
    }

    fn read_until_answered(self: &Rc<Self>, server: NodeId) -> JoinHandle<()> {
        let outages = self.outages.borrow().get(&server).copied();
        self.spawn(async move |me| {
            let is_current = || me.outages.borrow().get(&server).copied() == outages;
            me.repeat(server, is_current, async || me.read(server).await).await;
        })
    }

    /// Returns whether an attempt has succeeded.
    async fn repeat(
        &self,
        server: NodeId,
        is_wanted: impl Fn() -> bool,
        attempt: impl AsyncFn() -> bool,
    ) -> bool {
        let began = Instant::now();
        while is_wanted() && PROBING.active_on(server).is_some() {
            if attempt().await {
                return true;
            }
            sleep(self.timeout().max(began.elapsed()) / PAUSE_DIVISOR).await;
        }
        false
    }

    async fn write(&self, server: NodeId) -> bool {
        self.call(&self.probes.write, server, WRITES).await
    }

    async fn read(&self, server: NodeId) -> bool {
        self.call(&self.probes.read, server, READS).await
    }

    async fn call(&self, call: &Call<AnyParameters>, server: NodeId, counter: Counter<'_>) -> bool {
        let world = Handle::current();
        let Some(id) = self.caller(server).filter(|_| self.run.phase() == Phase::Faults) else {
            return false;
        };
        self.calls.update(|calls| calls + 1);
        let (probe, incarnation) = (Probe { server, number: self.calls.get() }, world.incarnation(id));
        let (call, node) = (call.clone(), Node { id, incarnation, run: self.run.clone() });
        let patience = self.timeout() * PATIENCE;
        let task = world.spawn_on(Owner { node: id, incarnation }, "probe", probe.number, async move {
            let run = node.run.clone();
            select! {
                () = run.until(Phase::Recovery) => false,
                ended = timeout(patience, async { call(node, probe).await }) => ended.unwrap_or(false),
            }
        });
        // The runtime reports panics.
        let has_succeeded = task.await.unwrap_or(false);
        world.count(counter.interned(), has_succeeded.into());
        has_succeeded
    }

    /// A running workload: if possible, one that has a link to `server`.
    fn caller(&self, server: NodeId) -> Option<NodeId> {
        let (world, config) = (Handle::current(), self.run.config());
        let net = world.device::<Net>();
        let workloads = (1..=config.workloads).map(|number| NodeId(config.processes + number));
        let running = workloads.filter(|node| world.is_up(*node) && !world.is_paused(*node));
        running.min_by_key(|node| net.is_cut(*node, server) || net.is_cut(server, *node))
    }
}

impl OutageWatch for Prober {
    fn began(self: Rc<Self>, nodes: &[NodeId]) {
        let (struck, spared): (Vec<_>, Vec<_>) =
            self.run.processes().into_iter().partition(|server| nodes.contains(server));
        if struck.is_empty() {
            return;
        }
        struck.iter().for_each(|server| *self.outages.borrow_mut().entry(*server).or_default() += 1);
        // The nodes of a partition are one of its sides, and those of a cut link both ends.
        let world = Handle::current();
        let runs = |server: &NodeId| world.is_up(*server) && !world.is_paused(*server);
        let is_majority = struck.len() > spared.len() && struck.iter().all(runs);
        let mut writers = if is_majority { struck } else { spared };
        writers.retain(|server| PROBING.active_on(*server).is_some());
        self.exchange(writers, self.next_round());
    }

    fn ended(self: Rc<Self>, nodes: &[NodeId]) {
        let servers = self.servers();
        if servers.is_empty() || !self.run.processes().iter().any(|server| nodes.contains(server)) {
            return;
        }
        let round = self.next_round();
        let back = servers.iter().filter(|server| nodes.contains(server));
        let reads: Vec<_> = back.map(|server| self.read_until_answered(*server)).collect();
        self.spawn(async move |me| {
            let answered = async {
                for read in reads {
                    let _ = read.await;
                }
            };
            let _ = timeout(me.timeout(), answered).await;
            me.exchange(servers, round);
        });
    }
}
