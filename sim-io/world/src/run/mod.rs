//! [`Run`] and [`Node`]: what programs, invariants and checks can ask about the current run.
//!
//! ```text
//!   Simulation ──one for each run──► Run { configuration, phase, shared values }
//!                                      └──one for each boot──► Node { id, incarnation }
//! ```
//!
//! The other modules are the parts of a `Simulation` that work at many steps of a run:
//!
//! | module | contents |
//! |---|---|
//! | `phase` | [`Phase`], also for a node process |
//! | `workload_watch` | whether workloads make progress after the faults, and so how long a run goes on |
//! | `progress` | [`Obligation`]: work that must advance whenever its nodes are sound |
//! | `probes`, `prober` | [`Probes`]: writes and reads at every server after outages |
//!
//! Invariant: the configuration does not change during a run.

mod phase;
mod workload_watch;
mod progress;
mod probes;
mod prober;

use std::any::{Any, TypeId, type_name};
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::ops::Deref;
use std::panic::Location;
use std::rc::{Rc, Weak};

use sim_runtime::export::is_exporting;
use sim_runtime::frames::is_of_simulator;
use sim_runtime::sync::watch;
use sim_runtime::{Handle, NodeId};

pub use self::phase::{CurrentPhase, Phase, read_phase_with};
use self::phase::{phase_of_process, process_reaches};
pub use self::prober::Prober;
pub use self::probes::{Probe, Probes};
pub use self::progress::{Health, Obligation, Obligations, watch_progress};
pub use self::workload_watch::WorkloadWatch;
use crate::config::{AnyParameters, CoreConfig, Parameters, SimulationConfig};
use crate::net::addr_of;

/// Nanoseconds of a millisecond.
pub const MS: u64 = 1_000_000;

/// A run without the type of its parameters.
pub type CoreRun = Run<AnyParameters>;
/// The same for a node.
pub type CoreNode = Node<AnyParameters>;

/// A run, as its invariants and checks see it. Clones are handles to the same run.
pub struct Run<P = ()> {
    config: Rc<SimulationConfig<P>>,
    state: Rc<State>,
    separation: Option<Separation>,
}

/// For which types [`Run::shared`] gives a second value.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Separation {
    All,
    Only(TypeId),
}

struct State {
    /// The configuration with the program's type of parameters, made at first use.
    typed_config: OnceCell<Rc<dyn Any>>,
    /// Empty where the program does not name its nodes.
    names: BTreeMap<NodeId, String>,
    phase: watch::Sender<Phase>,
    values: RefCell<Vec<SharedValue>>,
}

impl Drop for State {
    fn drop(&mut self) {
        let before = IS_DROPPING_SHARED.replace(true);
        self.values.get_mut().clear();
        IS_DROPPING_SHARED.set(before);
    }
}

/// Whether this thread runs the destructor of a value of [`Run::shared`]. A node may have made that value, so it is no code of the test.
pub fn is_dropping_shared_value() -> bool {
    IS_DROPPING_SHARED.get()
}

struct SharedValue {
    is_separate: bool,
    value: Rc<dyn Any>,
    type_name: &'static str,
    has_destructor: bool,
    /// The first call that has asked for it.
    place: &'static Location<'static>,
    /// The latest call of each node.
    places_of_nodes: Vec<(NodeId, &'static Location<'static>)>,
}

/// A value of [`Run::shared`], for a node process that may get a copy of it.
pub struct SharedValueInfo {
    pub value: Weak<dyn Any>,
    pub type_name: &'static str,
    /// Without one, it owns no allocation.
    pub has_destructor: bool,
    /// Where the program has asked for it.
    pub place: &'static Location<'static>,
    /// The allocations of the [`Run`] itself, which are no part of the value.
    pub of_run: [usize; 3],
}

/// The values that the program has asked for in the run on this thread. `node` decides which call is given as their place.
pub fn shared_values_of_run(node: NodeId) -> Vec<SharedValueInfo> {
    let Some((state, config)) = CURRENT.with_borrow(|(state, config)| Some((state.upgrade()?, *config)))
    else {
        return Vec::new();
    };
    let typed_config = state.typed_config.get().map_or(0, |config| Rc::as_ptr(config).addr());
    let of_run = [Rc::as_ptr(&state).addr(), config, typed_config];

    let info = |shared: &SharedValue| {
        let (own, others): (Vec<_>, Vec<_>) = shared.places_of_nodes.iter().partition(|(id, _)| *id == node);
        let of_nodes = own.into_iter().chain(others).map(|(_, place): (NodeId, _)| place);
        let place = of_nodes.chain([shared.place]).find(|place| !is_of_simulator(place))?;

        let SharedValue { type_name, has_destructor, .. } = *shared;
        Some(SharedValueInfo {
            value: Rc::downgrade(&shared.value),
            type_name,
            has_destructor,
            place,
            of_run,
        })
    };
    state.values.borrow().iter().filter_map(info).collect()
}

thread_local! {
    /// The run on this thread, and the address of its configuration.
    static CURRENT: RefCell<(Weak<State>, usize)> = const { RefCell::new((Weak::new(), 0)) };
    static IS_DROPPING_SHARED: Cell<bool> = const { Cell::new(false) };
}

impl<P> Clone for Run<P> {
    fn clone(&self) -> Self {
        Self { config: self.config.clone(), state: self.state.clone(), separation: self.separation }
    }
}

impl<P> fmt::Debug for Run<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Run").field("phase", &self.phase()).finish_non_exhaustive()
    }
}

#[doc(hidden)]
impl CoreRun {
    pub fn new(config: CoreConfig, names: BTreeMap<NodeId, String>) -> Self {
        let (phase, _) = watch::channel(Phase::Faults);
        let state = State { typed_config: OnceCell::new(), names, phase, values: RefCell::default() };
        Self { config: Rc::new(config), state: Rc::new(state), separation: None }
    }

    /// Makes it the run of [`shared_values_of_run`].
    pub fn make_current(&self) {
        CURRENT.set((Rc::downgrade(&self.state), Rc::as_ptr(&self.config).addr()));
    }

    /// The same run, in which [`Run::shared`] gives a second set of values.
    #[must_use]
    pub fn with_separate_values(self, separation: Separation) -> Self {
        Self { separation: Some(separation), ..self }
    }

    pub fn types_of_shared_values(&self) -> Vec<TypeId> {
        self.state.values.borrow().iter().map(|known| (*known.value).type_id()).collect()
    }

    /// The same run, as the program sees it.
    pub fn typed<P: Parameters>(&self) -> Run<P> {
        let config = self.state.typed_config.get_or_init(|| Rc::new(self.config.typed::<P>())).clone();
        Run {
            config: config.downcast().expect("a run has one type of parameters"),
            state: self.state.clone(),
            separation: self.separation,
        }
    }
}

impl<P> Run<P> {
    /// The configuration.
    pub fn config(&self) -> &SimulationConfig<P> {
        &self.config
    }

    /// The program's parameters.
    pub fn parameters(&self) -> &P {
        &self.config.parameters
    }

    /// All processes.
    pub fn processes(&self) -> Vec<NodeId> {
        (1..=self.config().processes).map(NodeId).collect()
    }

    /// The name of a node: the one from `Simulation::node_names`, or else `n1`, `n2`, and so on.
    pub fn node_name(&self, node: NodeId) -> String {
        self.state.names.get(&node).cloned().unwrap_or_else(|| node.to_string())
    }

    /// The names from `Simulation::node_names`; empty without it.
    pub fn node_names(&self) -> &BTreeMap<NodeId, String> {
        &self.state.names
    }

    /// The current phase.
    pub fn phase(&self) -> Phase {
        if is_exporting() { phase_of_process() } else { self.state.phase.get() }
    }

    /// Waits until `phase` has begun.
    ///
    /// # Cancel safety
    /// Cancel safe: a later call returns also if the phase has begun meanwhile.
    pub async fn until(&self, phase: Phase) {
        if is_exporting() {
            return process_reaches(phase).await;
        }
        let mut phases = self.state.phase.subscribe();
        while phases.get() < phase {
            // The sender lives as long as this run.
            let _ = phases.changed().await;
        }
    }

    #[doc(hidden)]
    pub fn begin(&self, phase: Phase) {
        Handle::current().device::<CurrentPhase>().set(phase);
        self.state.phase.send(phase);
    }

    /// The value of type `T` that everything in this run shares, such as a record of operations that workloads write and an
    /// invariant reads. Made at first use.
    ///
    /// A node process that captures the value gets a copy. If either changes while that process runs, the run is `undecided`.
    ///
    /// # Panics
    /// In a node that is a process of its own: it shares no memory with the run.
    #[track_caller]
    pub fn shared<T: Default + 'static>(&self) -> Rc<T> {
        self.shared_for(None)
    }

    #[track_caller]
    fn shared_for<T: Default + 'static>(&self, node: Option<NodeId>) -> Rc<T> {
        assert!(
            !is_exporting(),
            "`shared` is not available in a node that runs as a process of its own: use `tracing` events"
        );
        let mut values = self.state.values.borrow_mut();
        let is_separate = self
            .separation
            .is_some_and(|it| [Separation::All, Separation::Only(TypeId::of::<T>())].contains(&it));
        let place = Location::caller();
        let known = values.iter().position(|known| known.is_separate == is_separate && known.value.is::<T>());
        let index = known.unwrap_or_else(|| {
            clear_stack();
            values.push(SharedValue {
                is_separate,
                value: Rc::<T>::default(),
                type_name: type_name::<T>(),
                has_destructor: std::mem::needs_drop::<T>(),
                place,
                places_of_nodes: Vec::new(),
            });
            values.len() - 1
        });

        let shared = &mut values[index];
        if let Some(node) = node {
            shared.note_call(node, place);
        }
        shared.value.clone().downcast().expect("it was found by its type")
    }
}

/// Before the program builds a value. The unused bytes of that come from the stack, and old addresses among them would make data of the
/// simulator look like a part of it: see `value_copy` in crate `sim-io`.
#[inline(never)]
fn clear_stack() {
    std::hint::black_box(&mut [0_u8; 8 << 10]);
}

impl SharedValue {
    fn note_call(&mut self, node: NodeId, place: &'static Location<'static>) {
        match self.places_of_nodes.iter_mut().find(|(id, _)| *id == node) {
            Some((_, latest)) => *latest = place,
            None => self.places_of_nodes.push((node, place)),
        }
    }
}

/// A node at one boot: what the factories of processes and workloads are given. It knows its [`Run`].
pub struct Node<P = ()> {
    /// This node.
    pub id: NodeId,
    /// 1 at the first boot.
    pub incarnation: u32,
    #[doc(hidden)]
    pub run: Run<P>,
}

impl<P> Clone for Node<P> {
    fn clone(&self) -> Self {
        Self { id: self.id, incarnation: self.incarnation, run: self.run.clone() }
    }
}

impl<P> fmt::Debug for Node<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node").field("id", &self.id).field("incarnation", &self.incarnation).finish()
    }
}

impl<P> Deref for Node<P> {
    type Target = Run<P>;

    fn deref(&self) -> &Run<P> {
        &self.run
    }
}

#[doc(hidden)]
impl CoreNode {
    /// The same node, as the program sees it.
    pub fn typed<P: Parameters>(&self) -> Node<P> {
        clear_stack();
        Node { id: self.id, incarnation: self.incarnation, run: self.run.typed() }
    }
}

impl<P> Node<P> {
    /// See [`Run::shared`].
    #[track_caller]
    pub fn shared<T: Default + 'static>(&self) -> Rc<T> {
        self.run.shared_for(Some(self.id))
    }

    /// An address of this node.
    pub fn address(&self, port: u16) -> SocketAddr {
        addr_of(self.id, port)
    }

    /// The number of this workload, from 1; 0 for a process.
    pub fn workload(&self) -> u16 {
        self.id.0.saturating_sub(self.config().processes)
    }

    /// The operations that this workload carries out, from 1 to `Simulation::operations`.
    /// Shrinking leaves some out.
    ///
    /// ```
    /// # use sim_io::simulation::{Node, Simulation};
    /// async fn client(me: Node) {
    ///     for number in me.operations() {
    ///         tracing::info!(number, "requested");
    ///     }
    /// }
    /// let simulation = Simulation::new("requests").workloads(3, client).operations(20);
    /// ```
    pub fn operations(&self) -> impl Iterator<Item = u64> + use<P> {
        let node = self.clone();
        (1..=self.config().operations).filter(move |operation| !node.omits(*operation))
    }

    /// Whether this workload leaves out that operation.
    pub fn omits(&self, operation: u64) -> bool {
        operation > self.config().operations || self.config().omitted.contains(&(self.workload(), operation))
    }
}
