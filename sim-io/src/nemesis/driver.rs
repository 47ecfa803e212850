//! The task that begins and ends the faults of a plan.
//!
//! ```text
//!   for each fault a task on the host:  wait for its moment ──► begin ──► wait ──► end
//!   at heal_at_ns:                      drop those tasks, end all active faults
//! ```
//!
//! Faults may overlap. One that is aimed at an automatic moment has no task until it begins: `crate::moments` calls here.
//!
//! Invariants: when [`run`] returns, no fault is active; a fault is counted when it begins, and only if it finds its
//! targets. Its effects are counted by the devices.
//! Not here: which faults (`plan.rs`), what each does (`faults.rs`).

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use sim_runtime::device::DeviceApi;
use sim_runtime::probe::{Moment, Opened};
use sim_runtime::rng::hash_name;
use sim_runtime::time::sleep;
use sim_runtime::{Handle, JoinHandle, NodeId, Owner, probe, task};

use super::cluster::{Cluster, Effect, End};
use super::deploy::Deploy;
use super::full_plan::{FullPlan, PlanEntry};
use super::moment_faults::MomentFault;
use super::plan::Plan;
use super::planned::When;
use super::table::{AnyFault, Kind, Table};
use crate::fs::Disks;
use crate::moments::{AutomaticAim, Classifier, Fate, MomentAim, Moments, Passed, Striker, Timing};
use crate::net::Net;
use crate::records::{FaultBegan, FaultEnded};

/// How often a fault that waits for a role looks for it.
const ROLE_POLL: Duration = Duration::from_millis(5);

const FIRED: &str = "aimed faults fired";
const NEVER_FIRED: &str = "aimed faults never fired";
const IDLE: &str = "faults that found nothing to do";
sim_runtime::declare_counters!(FaultPlan: FIRED, NEVER_FIRED, IDLE);
const CLIENTS: &str = "clients killed or paused";

/// Carries out `plan` and returns when everything is healed at `heal_at_ns`. Runs on the host.
///
/// Returns the faults that found their targets as another plan, each with the time when it began and the nodes that it
/// struck.
///
/// # Panics
/// Outside a run, or if the plan names nodes that do not exist, or two of its faults have the same id.
pub async fn run(plan: Plan) -> Plan {
    let (plan, begun) = (FullPlan::from(plan), Begun::default());
    run_full(plan.clone(), Table::default(), Rc::default(), begun.clone(), None).await;
    begun.in_place_of(plan).built_in()
}

/// Faults as they began. It can be read after a run that ended before its faults did.
#[derive(Clone, Default)]
pub(crate) struct Begun(Rc<RefCell<Vec<PlanEntry>>>);

impl Begun {
    /// `plan` with these faults.
    pub fn in_place_of(&self, plan: FullPlan) -> FullPlan {
        let mut faults = self.0.take();
        faults.sort_by_key(|fault| (fault.when.earliest_ns(), fault.id));
        FullPlan { faults, take_turns: false, ..plan }
    }
}

/// Is told of each fault that takes nodes away, right after it has begun and ended.
pub(crate) trait OutageWatch {
    fn began(self: Rc<Self>, nodes: &[NodeId]);

    fn ended(self: Rc<Self>, nodes: &[NodeId]);
}

/// [`run`] for faults of any kind in `table`.
pub(crate) async fn run_full(
    plan: FullPlan,
    table: Table,
    deploy: Rc<Deploy>,
    begun: Begun,
    outages: Option<Rc<dyn OutageWatch>>,
) {
    let ids: BTreeSet<u32> = plan.faults.iter().map(|fault| fault.id).collect();
    assert_eq!(ids.len(), plan.faults.len(), "each fault of a plan has an id of its own");
    let world = Handle::current();
    let heal_at_ns = plan.heal_at_ns;
    let nemesis = Rc::new(Nemesis {
        world: world.clone(),
        net: world.device(),
        disks: world.device(),
        at_classes: faults_at_classes(&plan),
        plan,
        table,
        deploy,
        active: RefCell::default(),
        unfired: RefCell::default(),
        taken: RefCell::default(),
        found: RefCell::default(),
        begun,
        outages,
        ending: RefCell::default(),
    });
    nemesis.declare_counters();
    nemesis.watch_moments();
    let drive = |(at, fault): (usize, &PlanEntry)| {
        let nemesis = nemesis.clone();
        task("fault")
            .key(u64::from(fault.id))
            .spawn(async move { nemesis.drive(&nemesis.plan.faults[at]).await })
    };
    let with_task =
        nemesis.plan.faults.iter().enumerate().filter(|(_, fault)| fault.when.automatic().is_none());
    let driven: Vec<_> = with_task.map(drive).collect();
    sleep(Duration::from_nanos(heal_at_ns.saturating_sub(world.now_ns()))).await;
    driven.iter().chain(&nemesis.ending.take()).for_each(JoinHandle::abort);
    nemesis.net.watch(None);
    nemesis.disks.watch(false);
    nemesis.heal().await;
}

/// Faults with the same aim begin together.
fn faults_at_classes(plan: &FullPlan) -> BTreeMap<u32, Vec<MomentFault>> {
    let is_at_class =
        |fault: &&PlanEntry| matches!(fault.when.automatic(), Some((AutomaticAim::NewClass { .. }, _)));
    let aimed: Vec<_> = plan.faults.iter().filter(is_at_class).collect();
    let at = |when: &When| {
        aimed
            .iter()
            .filter(|fault| fault.when == *when)
            .filter_map(|fault| fault.what.moment_fault())
            .collect()
    };
    aimed.iter().map(|fault| (fault.id, at(&fault.when))).collect()
}

/// A fault that has begun.
struct Active {
    /// The name of its kind.
    kind: &'static str,
    nodes: Vec<NodeId>,
    end: End,
}

struct Nemesis {
    world: Handle,
    net: Rc<Net>,
    disks: Rc<Disks>,
    plan: FullPlan,
    /// By id of a fault that is aimed at a class: what must fit its moment.
    at_classes: BTreeMap<u32, Vec<MomentFault>>,
    table: Table,
    deploy: Rc<Deploy>,
    /// By id of the fault.
    active: RefCell<BTreeMap<u32, Active>>,
    /// Aimed faults that have not fired yet.
    unfired: RefCell<BTreeSet<u32>>,
    /// By moment: when a fault last began at it.
    taken: RefCell<BTreeMap<Moment, u64>>,
    /// By id of a fault that was aimed at a class: its moment.
    found: RefCell<BTreeMap<u32, When>>,
    begun: Begun,
    outages: Option<Rc<dyn OutageWatch>>,
    /// The tasks that end the faults of automatic moments.
    ending: RefCell<Vec<JoinHandle<()>>>,
}

impl Striker for Nemesis {
    fn classifier(&self) -> Classifier {
        Classifier { processes: self.plan.servers, workloads: self.plan.clients }
    }

    fn fits(&self, id: u32, moment: &Passed<'_>) -> bool {
        !self.is_client(moment.call.owner.node) && self.at_classes[&id].iter().all(|fault| fault.fits(moment))
    }

    fn found(&self, id: u32, moment: MomentAim<'static>, node: NodeId) {
        let (name, after_ns) = (moment.window(), self.world.now_ns());
        self.found
            .borrow_mut()
            .insert(id, When::Window { name, node: Some(node), after_ns, fraction_per_mille: 0 });
    }

    fn timing(&self, id: u32, node: NodeId) -> Timing {
        let fault = self.fault(id);
        if fault.what.moment_fault().is_some_and(MomentFault::changes_call) {
            return Timing::During;
        }
        let (kind, cluster) = (self.table.kind_of(&fault.what), self.cluster(fault, Some(node)));
        let is_target = fault.what.concrete(|target| cluster.nodes(target)).nodes().contains(&node);
        Timing::After(if is_target && kind.takes_down() {
            Fate::Fails
        } else if is_target && kind.stops_nodes() {
            Fate::Late { by_ns: fault.lasts_us.saturating_mul(1_000) }
        } else {
            Fate::Usual
        })
    }

    fn strike(self: Rc<Self>, id: u32, node: NodeId) -> bool {
        let fault = self.fault(id);
        self.note_fired(id);
        let has_begun = self.begin(fault, Some(node));
        if has_begun {
            let (nemesis, lasts) = (self.clone(), Duration::from_micros(fault.lasts_us));
            let end = async move {
                nemesis.deploy.await_exit(&nemesis.world, id).await;
                sleep(lasts).await;
                nemesis.end(id);
            };
            self.ending.borrow_mut().push(self.world.spawn_on(Owner::HOST, "fault", id.into(), end));
        }
        has_begun
    }
}

impl Nemesis {
    /// Counters of what is switched on exist from the beginning: 0 says "on, but never reached". Those for which 0 is the
    /// best result are left out.
    fn declare_counters(&self) {
        let kinds = self.plan.kinds.iter().copied().map(Kind::BuiltIn);
        let kinds = kinds.chain(self.table.enabled_custom().map(|(kind, _)| kind));
        let expected = self.plan.faults.iter().filter(|fault| !fault.when.awaits_premise());
        let kinds = kinds.chain(expected.map(|fault| self.table.kind_of(&fault.what)));
        let kinds: BTreeMap<_, _> = kinds.map(|kind| (kind.number(), kind)).collect();
        for counter in
            kinds.values().flat_map(|kind| kind.expected_counters(self.plan.servers, self.plan.clients))
        {
            self.world.count(counter, 0);
        }
        if self.plan.faults.iter().any(|fault| self.stops_a_client(&fault.what)) {
            self.world.count(CLIENTS, 0);
        }
        let aimed =
            self.plan.faults.iter().filter(|fault| fault.when.is_aimed() && !fault.when.awaits_premise());
        self.unfired.borrow_mut().extend(aimed.map(|fault| fault.id));
        if !self.unfired.borrow().is_empty() {
            self.world.count(FIRED, 0);
        }
    }

    /// Has the devices report their calls, if a fault is aimed at one or the run is a pilot run.
    fn watch_moments(self: &Rc<Self>) {
        let moments = self.world.device::<Moments>();
        for fault in &self.plan.faults {
            if let Some((aim, node)) = fault.when.automatic() {
                moments.aim(fault.id, aim, node, fault.when.earliest_ns());
            }
        }
        if self.plan.faults.iter().any(|fault| fault.what.moment_fault().is_some()) {
            MomentFault::install(&self.world);
        }
        if moments.start(self.clone(), self.plan.heal_at_ns) {
            self.net.watch(Some(moments));
            self.disks.watch(true);
        }
    }

    fn fault(&self, id: u32) -> &PlanEntry {
        self.plan.faults.iter().find(|fault| fault.id == id).expect("only faults of the plan are aimed")
    }

    /// As planned, but with the call in place of a class.
    fn when(&self, fault: &PlanEntry) -> When {
        self.found.borrow().get(&fault.id).unwrap_or(&fault.when).clone()
    }

    fn note_fired(&self, id: u32) {
        self.unfired.borrow_mut().remove(&id);
        self.world.count(FIRED, 1);
    }

    fn is_client(&self, node: NodeId) -> bool {
        node.0 > self.plan.servers
    }

    fn stops_a_client(&self, fault: &AnyFault) -> bool {
        self.table.kind_of(fault).stops_nodes() && fault.nodes().into_iter().any(|node| self.is_client(node))
    }

    async fn drive(&self, fault: &PlanEntry) {
        let hit = self.moment(&fault.when).await;
        if fault.when.is_aimed() {
            self.note_fired(fault.id);
        }
        self.deploy.await_turn(fault).await;
        if self.begin(fault, hit) {
            self.deploy.await_exit(&self.world, fault.id).await;
            sleep(Duration::from_micros(fault.lasts_us)).await;
            self.end(fault.id);
        }
    }

    /// Waits until the fault is due; returns the node that was aimed at.
    async fn moment(&self, when: &When) -> Option<NodeId> {
        sleep(Duration::from_nanos(when.earliest_ns().saturating_sub(self.world.now_ns()))).await;
        match when {
            When::At { .. } => None,
            When::Window { name, node, fraction_per_mille, .. } => {
                let window = self.next(*name, *node).await;
                let into_ns = window.expected_ns.unwrap_or(0) / 1_000 * u64::from(*fraction_per_mille);
                sleep(Duration::from_nanos(into_ns)).await;
                Some(window.node)
            }
            When::Point { name, delay_us, .. } => {
                let point = self.next(*name, None).await;
                sleep(Duration::from_micros(*delay_us)).await;
                Some(point.node)
            }
            When::Role { role, .. } => loop {
                match self.world.latest_with_role(*role) {
                    Some(player) => return Some(player),
                    None => sleep(ROLE_POLL).await,
                }
            },
        }
    }

    /// The next such moment, and where faults take turns, the next that no other fault has begun at.
    async fn next(&self, name: Moment, node: Option<NodeId>) -> Opened {
        loop {
            let opened = probe::next(name, node).await;
            // The invariant may have noticed it in a record of a client, which the plan need not strike.
            if name == probe::PREMISE_BROKEN && self.is_client(opened.node) {
                continue;
            }
            let now_ns = self.world.now_ns();
            if !self.plan.take_turns || self.taken.borrow_mut().insert(name, now_ns) != Some(now_ns) {
                return opened;
            }
        }
    }

    /// Applies the fault; false when it found nothing to do.
    fn begin(&self, fault: &PlanEntry, hit: Option<NodeId>) -> bool {
        let (id, kind) = (u64::from(fault.id), self.table.kind_of(&fault.what));
        let cluster = self.cluster(fault, hit);
        let effect = self.deploy.graceful_stop(fault, &cluster);
        let Some(Effect { nodes, begin }) = effect.or_else(|| fault.what.effect(&cluster, fault.lasts_us))
        else {
            self.world.count(IDLE, 1);
            return false;
        };
        // A time alone does not tell the calls of one instant apart.
        let when = cluster.moment.map_or(When::At { at_ns: self.world.now_ns() }, |_| self.when(fault));
        self.begun.0.borrow_mut().push(PlanEntry {
            when,
            what: fault.what.concrete(|target| cluster.nodes(target)),
            ..fault.clone()
        });
        let mask = nodes.iter().filter(|node| node.0 < 64).fold(0, |mask, node| mask | 1 << node.0);
        let began = FaultBegan { id, kind: hash_name(kind.name()), nodes: mask };
        if self.world.owner() == Owner::HOST {
            self.world.emit(began)
        } else {
            self.world.emit_for(Owner::HOST, began)
        }
        self.count(kind, &nodes);
        let mut end = begin();
        if let Some(watch) = self.outages.clone().filter(|_| kind.takes_away()) {
            watch.clone().began(&nodes);
            let nodes = nodes.clone();
            end = Box::new(move || {
                end();
                watch.ended(&nodes);
            });
        }
        self.active.borrow_mut().insert(fault.id, Active { kind: kind.name(), nodes, end });
        true
    }

    fn cluster(&self, fault: &PlanEntry, hit: Option<NodeId>) -> Cluster {
        let active = self.active.borrow();
        Cluster {
            world: self.world.clone(),
            net: self.net.clone(),
            disks: self.disks.clone(),
            servers: self.plan.servers,
            fault: fault.id.into(),
            hit,
            moment: match self.when(fault).automatic() {
                Some((AutomaticAim::Call(aim), _)) => Some(aim),
                _ => None,
            },
            active: active.values().map(|fault| (fault.kind, fault.nodes.clone())).collect(),
        }
    }

    fn count(&self, kind: Kind<'_>, nodes: &[NodeId]) {
        let counter = match (kind.counters(), nodes.len()) {
            ([counter], _) | ([counter, ..], 0 | 1) => counter,
            ([_, several, _], n) if n < usize::from(self.plan.servers) => several,
            (counters, _) => counters.last().expect("each kind has a counter"),
        };
        self.world.count(counter, 1);
        let clients = nodes.iter().filter(|node| self.is_client(**node)).count() as u64;
        if kind.stops_nodes() && clients > 0 {
            self.world.count(CLIENTS, clients);
        }
    }

    /// Ends the fault.
    fn end(&self, id: u32) {
        let Active { kind, end, .. } = self.active.borrow_mut().remove(&id).expect("the fault has begun");
        end();
        self.world.emit(FaultEnded { id: u64::from(id), kind: hash_name(kind) });
    }

    async fn heal(&self) {
        let mut active: Vec<u32> = self.active.borrow().keys().copied().collect();
        active.sort_by_key(|id| self.deploy.is_stopping(*id));
        for id in active {
            self.deploy.await_exit(&self.world, id).await;
            self.end(id);
        }
        let unfired = self.unfired.borrow().len();
        if unfired > 0 {
            self.world.count(NEVER_FIRED, unfired as u64);
        }
    }
}
