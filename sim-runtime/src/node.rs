//! Nodes: simulated machines.
//!
//! ```text
//!   boot ──► incarnation 1 ──kill, power off, exit──► down ──restart──► incarnation 2 ──► ..
//! ```
//!
//! A node's *incarnation* owns its tasks and open handles; the *node* owns what survives (its disk, in sim-io).
//! Whatever a dead incarnation still holds is inert: handles check [`Owner`] before they act.
//!
//! Invariants: incarnations of a node count from 1 and never repeat; node 0 is the host (scenario, nemesis)
//! and never goes down.
//! Not here: dropping the tasks of a dead incarnation (`teardown.rs`), disks and sockets (sim-io).

use std::future::Future;
use std::panic::Location;
use std::rc::Rc;
use std::task::Waker;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
pub use sim_hooks::NodeId;

use crate::condition::ConditionKey;
use crate::context;
use crate::handle::Handle;
use crate::rng::Stream;
use crate::task::{Runnable, TasksOfNode};
use crate::time::NodeClock;
use crate::trace::NodeDown;

/// One incarnation of a node: the owner of tasks and handles.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Owner {
    /// The node.
    pub node: NodeId,
    /// Which of its incarnations; 0 is none.
    pub incarnation: u32,
}

impl Owner {
    /// The host.
    pub const HOST: Self = Self { node: NodeId::HOST, incarnation: 1 };

    /// The word of no incarnation.
    pub(crate) const NOBODY: u64 = u64::MAX;

    /// In one word.
    #[inline]
    pub(crate) fn bits(self) -> u64 {
        u64::from(self.node.0) << 32 | u64::from(self.incarnation)
    }
}

/// What starts a node: called anew at each boot.
pub(crate) type Boot = Rc<dyn Fn() -> LocalBoxFuture<'static, ()>>;

pub(crate) struct Node {
    pub(crate) name: String,
    /// `None` on the host only.
    pub(crate) boot: Option<Boot>,
    /// Where the program was given to the node: the place of its main task.
    pub(crate) place: &'static Location<'static>,
    pub(crate) incarnation: u32,
    /// How many copies of the program were started beside the first in this incarnation.
    pub(crate) copies: u32,
    pub(crate) up: bool,
    pub(crate) paused: bool,
    /// The machine stands still with its kernel; then it is paused too.
    pub(crate) frozen: bool,
    /// Wakes are held back until then.
    pub(crate) hold_until_ns: u64,
    /// The condition of held wakes at this node, once it was read.
    pub(crate) hold_key: Option<ConditionKey>,
    /// When the condition is to be read again.
    pub(crate) hold_known_until_ns: u64,
    /// In this bucket, wakes are rounded up to multiples of this; 0 means they are not.
    pub(crate) hold_quantum_ns: u64,
    pub(crate) release_armed: bool,
    pub(crate) held: Vec<Runnable>,
    pub(crate) tasks: TasksOfNode,
    pub(crate) clock: NodeClock,
    /// The program's own randomness, of this incarnation.
    pub(crate) stream: Stream,
    pub(crate) shutdown: Shutdown,
    /// The run is expected to end when this node and others like it have: see [`Handle::expect_end_of`].
    ///
    /// [`Handle::expect_end_of`]: crate::Handle::expect_end_of
    pub(crate) is_expected_to_end: bool,
    pub(crate) role: &'static str,
    /// When the role was taken, as a count of role changes in the world.
    pub(crate) role_since: u64,
}

impl Node {
    pub(crate) fn new(
        name: String,
        boot: Option<Boot>,
        place: &'static Location<'static>,
        stream: Stream,
    ) -> Self {
        Self {
            name,
            boot,
            place,
            incarnation: 0,
            copies: 0,
            up: false,
            paused: false,
            frozen: false,
            hold_until_ns: 0,
            hold_key: None,
            hold_known_until_ns: 0,
            hold_quantum_ns: 0,
            release_armed: false,
            held: Vec::new(),
            tasks: TasksOfNode::default(),
            clock: NodeClock::default(),
            stream,
            shutdown: Shutdown::default(),
            is_expected_to_end: false,
            role: "",
            role_since: 0,
        }
    }

    #[inline]
    pub(crate) fn is_live(&self, incarnation: u32) -> bool {
        self.up && self.incarnation == incarnation
    }
}

/// A node as seen from outside.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeSnapshot {
    /// Which node.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Whether its process is up.
    pub is_up: bool,
    /// Whether it is paused.
    pub is_paused: bool,
    /// The latest role that it reported.
    pub role: &'static str,
    /// A hash of the names of its open windows.
    pub windows: u64,
}

impl Handle {
    /// Adds a node that is not booted yet; `boot` makes its main future at every boot, and when that future
    /// returns the process has ended. The caller's line is shown as the place where the main task is spawned.
    #[track_caller]
    pub fn add_node<F>(&self, name: &str, boot: impl Fn() -> F + 'static) -> NodeId
    where
        F: Future<Output = ()> + 'static,
    {
        self.add_node_from(Location::caller(), name, boot)
    }

    pub(crate) fn node_snapshots(&self) -> Vec<NodeSnapshot> {
        let windows = self.core.windows.borrow();
        let executor = self.core.executor.borrow();
        let snapshot = |(at, node): (usize, &Node)| {
            let id = NodeId(at as u16);
            NodeSnapshot {
                node: id,
                name: node.name.clone(),
                is_up: node.up,
                is_paused: node.paused,
                role: node.role,
                windows: windows.open_on(id),
            }
        };
        executor.nodes.iter().enumerate().skip(1).map(snapshot).collect()
    }
}

#[doc(hidden)]
impl Handle {
    /// The same for a harness that was given the program at another line than its own.
    pub fn add_node_from<F>(
        &self,
        place: &'static Location<'static>,
        name: &str,
        boot: impl Fn() -> F + 'static,
    ) -> NodeId
    where
        F: Future<Output = ()> + 'static,
    {
        self.assert_simulated("`Handle::add_node`");
        let boot = Rc::new(move || -> LocalBoxFuture<'static, ()> { boot().boxed_local() });
        let nodes = &mut self.core.executor.borrow_mut().nodes;
        let id = NodeId(u16::try_from(nodes.len()).expect("fewer than 65,536 nodes"));
        let stream = Stream::new(0, self.core.draws.clone());
        let mut node = Node::new(name.to_owned(), Some(boot), place, stream);
        node.clock.start_offset_ns = nodes[NodeId::HOST.index()].clock.start_offset_ns;
        nodes.push(node);
        id
    }
}

/// A request that the node end by itself, and the tasks that wait for it.
#[derive(Default)]
pub(crate) struct Shutdown {
    pub(crate) requested: bool,
    pub(crate) waiting: Vec<Waker>,
    /// How many external programs hear the request.
    pub(crate) external_programs: u32,
    /// How the incarnation has ended.
    pub(crate) end: Option<NodeDown>,
}

/// The node on which the caller runs.
///
/// # Panics
/// Outside a simulation: a program that runs for real takes its identity from its configuration.
#[track_caller]
pub fn id() -> NodeId {
    let world = context::current();
    world.assert_simulated("`node::id`");
    world.owner().node
}

/// The incarnation on which the caller runs.
///
/// # Panics
/// Outside a simulation.
#[track_caller]
pub fn incarnation() -> u32 {
    let world = context::current();
    world.assert_simulated("`node::incarnation`");
    world.owner().incarnation
}

/// Resolves when the harness asks this incarnation to end by itself ([`crate::Handle::shutdown`]).
///
/// In a program that runs for real, SIGTERM and SIGINT ask for that, from the first call on.
///
/// # Cancel safety
/// Cancel safe: the request stays, so every later call sees it.
pub fn shutdown_requested() -> impl Future<Output = ()> {
    let handle = context::current();
    #[cfg(feature = "real")]
    crate::real::hear_signals(&handle);
    let owner = handle.owner();
    std::future::poll_fn(move |cx| handle.poll_shutdown(owner, cx))
}
