//! Progress, judged whenever a part of the cluster has been sound for long enough.
//!
//! ```text
//!   every two timeouts:  Health ──the program's closure──► obligations ──same mark, sound all the time──► failure
//!   every fault:         obligations of the nodes that it strikes begin again
//!   a suspicious lag:    no fault begins or ends until the mark changes
//! ```
//!
//! Not here: the progress of workloads after the last fault (`workload_watch.rs`).

use std::cell::{Cell, RefCell};
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use sim_runtime::details::{Details, Stall};
use sim_runtime::invariant::{Invariant, View};
use sim_runtime::rng::hash_name;
use sim_runtime::time::sleep;
use sim_runtime::trace::{Kind, NodeDown, NodeUp, Payload};
use sim_runtime::verdict::{Category, Findings};
use sim_runtime::{Handle, NodeId, Owner, World};

use super::{CoreRun, MS, Phase};
use crate::nemesis::quiet;
use crate::net::Net;
use crate::plan::{FaultKind, IDLE, PROBING};
use crate::records::{FaultBegan, FaultEnded};

/// The property of the failures.
const PROGRESS: &str = "progress";

/// The closure of `Simulation::progress`.
pub type Obligations = Arc<dyn Fn(&CoreRun, &Health) -> Vec<Obligation> + Send + Sync>;

/// Work that some nodes must advance without help from the others; see `Simulation::progress`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Obligation {
    complaint: &'static str,
    nodes: Vec<NodeId>,
    mark: u64,
    within: Duration,
    suspicious_after: Option<Duration>,
}

impl Obligation {
    /// `complaint` describes the failure. `mark` is any number that changes when the work advances, such as an offset. It must change
    /// `within` this time, which must allow for the loss and the delays that links and disks have without faults.
    pub fn new(complaint: &'static str, nodes: &[NodeId], mark: u64, within: Duration) -> Self {
        Self { complaint, nodes: nodes.to_vec(), mark, within, suspicious_after: None }
    }

    /// Once the mark has stayed for this long, the run goes on without its later faults, and the active ones last, until the mark
    /// changes. Otherwise the next fault often frees a stuck node before its time is up. During the faults, the work is then listed twice
    /// within this time, and at most four times per timeout.
    #[must_use]
    pub fn suspicious_after(self, time: Duration) -> Self {
        Self { suspicious_after: Some(time), ..self }
    }
}

/// Which nodes and links are free of faults now; see `Simulation::progress`.
pub struct Health {
    world: Handle,
    run: CoreRun,
    /// The active faults of nodes, as opposed to links.
    faults: RefCell<Vec<FaultBegan>>,
    changed_ns: Cell<u64>,
}

impl fmt::Debug for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Health").field("faults", &self.faults).finish_non_exhaustive()
    }
}

impl Health {
    /// Whether these nodes run, and no fault hits them, their disks, or a link between two of them.
    ///
    /// A node is not sound while unfinished TCP handshakes fill its backlog, which can outlast a partition.
    pub fn is_sound(&self, nodes: &[NodeId]) -> bool {
        let net = self.world.device::<Net>();
        let reaches_all = |from: &NodeId| nodes.iter().all(|to| from == to || !net.is_impaired(*from, *to));
        nodes.iter().all(|node| self.is_well(*node) && !net.is_full_of_handshakes(*node))
            && nodes.iter().all(reaches_all)
    }

    fn is_well(&self, node: NodeId) -> bool {
        // A record names only the first 64 nodes.
        let strikes = |fault: &FaultBegan| node.0 >= 64 || fault.nodes >> node.0 & 1 == 1;
        let has_bad_disk =
            self.run.phase() == Phase::Faults && self.run.config().bad_disks.contains_key(&node);
        self.world.is_up(node)
            && !self.world.is_paused(node)
            && !has_bad_disk
            && !self.faults.borrow().iter().any(strikes)
    }
}

#[doc(hidden)]
impl Health {
    /// Whether no message passes between the two, because one is down or their link is cut both ways.
    pub fn are_separated(&self, one: NodeId, other: NodeId) -> bool {
        let net = self.world.device::<Net>();
        !self.world.is_up(one) || !self.world.is_up(other) || net.is_cut(one, other) && net.is_cut(other, one)
    }

    /// The time since a fault began or ended, or a node started or stopped.
    pub fn unchanged_for(&self) -> Duration {
        Duration::from_nanos(self.world.now_ns() - self.changed_ns.get())
    }
}

/// Whether a fault of this kind impairs the nodes that its record names. The network knows which links are impaired.
fn impairs_nodes(kind: u64) -> bool {
    use FaultKind::*;
    match FaultKind::of_hash(kind) {
        Some(
            Partition | Bridge | Isolate | CutLink | CutOneWay | SlowLinks | LossBurst | DuplicationBurst
            | JitterBurst | ShortWrites | ShortReads,
        ) => false,
        Some(_) => true,
        None => [IDLE, PROBING].iter().all(|name| hash_name(name.as_str()) != kind),
    }
}

struct State {
    health: Health,
    /// The obligations of sound nodes, each with the time since which it has been the same.
    open: RefCell<Vec<(Obligation, u64)>>,
}

/// Judges the progress of `run` from now on.
pub fn watch_progress(run: &CoreRun, world: &mut World, obligations: Obligations) {
    let health = Health {
        world: world.handle(),
        run: run.clone(),
        faults: RefCell::default(),
        changed_ns: Cell::new(0),
    };
    let state = Rc::new(State { health, open: RefCell::default() });
    world.watch_rare(FaultWatch(state.clone()));
    let judge = async move {
        state.judge(obligations).await;
        quiet().set_suspended(false);
    };
    drop(world.handle().spawn_on(Owner::HOST, PROGRESS, 0, judge));
}

impl State {
    async fn judge(&self, obligations: Obligations) {
        let Health { world, run, .. } = &self.health;
        let interval = 2 * Duration::from_millis(run.config().timeout_ms.max(1));
        let mut during_faults = interval;
        loop {
            sleep(if run.phase() == Phase::Faults { during_faults } else { interval }).await;
            if run.phase() > Phase::Recovery {
                return;
            }
            let (now_ns, before) = (world.now_ns(), self.open.take());
            for owed in obligations(run, &self.health) {
                during_faults = owed
                    .suspicious_after
                    .map_or(during_faults, |time| (time / 2).clamp(interval / 8, during_faults));
                if !self.health.is_sound(&owed.nodes) {
                    continue;
                }
                let since_ns =
                    before.iter().find(|(known, _)| *known == owed).map_or(now_ns, |(_, since_ns)| *since_ns);
                if Duration::from_nanos(now_ns - since_ns) > owed.within {
                    let names: Vec<_> = owed.nodes.iter().map(|node| run.node_name(*node)).collect();
                    let (complaint, names, from_ms) = (owed.complaint, names.join(", "), since_ns / MS);
                    let evidence =
                        format!("{complaint}: no progress since {from_ms} ms, although {names} had no fault");
                    let details = Details::new(evidence).with(Stall { nodes: owed.nodes, since_ns });
                    return world.fail_with(Category::Invariant, PROGRESS, complaint, details);
                }
                self.open.borrow_mut().push((owed, since_ns));
            }
            let lags = |(owed, since_ns): &(Obligation, u64)| {
                owed.suspicious_after.is_some_and(|time| Duration::from_nanos(now_ns - since_ns) >= time)
            };
            quiet().set_suspended(self.open.borrow().iter().any(lags));
        }
    }
}

/// Sees the faults that begin and end between two calls of the closure.
struct FaultWatch(Rc<State>);

impl Invariant for FaultWatch {
    fn name(&self) -> &'static str {
        PROGRESS
    }

    fn concerns(&self, kind: Kind) -> bool {
        matches!(kind, FaultBegan::KIND | FaultEnded::KIND | NodeUp::KIND | NodeDown::KIND)
    }

    fn observe(&mut self, view: &View<'_>, _found: &mut Findings) {
        let State { health, open } = &*self.0;
        for record in view.fresh().iter().filter(|record| self.concerns(record.kind)) {
            health.changed_ns.set(record.time_ns);
            if let Some(began) = record.get::<FaultBegan>().filter(|began| impairs_nodes(began.kind)) {
                health.faults.borrow_mut().push(began);
            } else if let Some(FaultEnded { id, .. }) = record.get() {
                health.faults.borrow_mut().retain(|fault| fault.id != id);
            }
            open.borrow_mut()
                .retain(|(owed, _)| !owed.nodes.contains(&record.node) && health.is_sound(&owed.nodes));
        }
    }
}
