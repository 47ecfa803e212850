//! Windows and points: moments that are worth a fault.
//!
//! A fault at a random time rarely hits a critical state. So code and devices mark such states ("fsync in flight", "election
//! in progress"), and the nemesis waits for them. Hits are counted here: the windows that were open when a node went down.
//!
//! ```text
//!   code, device ──open──► Windows ◄──next(name, node)── nemesis
//!                             ▲
//!                        node goes down: open windows of that node are hits
//! ```
//!
//! Invariants: a window belongs to an incarnation and closes with it; windows do not influence the run unless
//! somebody waits for them.
//! Not here: choosing faults (sim-io's nemesis).

mod waiters;

use std::future::Future;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

pub use sim_hooks::backend::Role;
pub use sim_hooks::probe::{Moment, point};
use sim_ordered::{CompactSort, OrderedSet};
use slab::Slab;

use self::waiters::Waiters;
#[doc(hidden)]
pub use crate::activity::Activity;
use crate::context;
use crate::counter::Counter;
use crate::device::{Coverage, DeviceApi};
use crate::handle::Handle;
use crate::node::{NodeId, Owner};
use crate::query::{self, Topic};
use crate::rng::{hash_name, mix};
use crate::sync::oneshot;
use crate::trace::WindowHit;

/// The point at which an invariant reports a [protocol rule](crate::verdict::Findings::premise). Its node is the one that left the
/// latest record. A correct program never reaches it, so reports do not list it as missed.
pub const PREMISE_BROKEN: Moment = Moment::new("premise broken");

/// The point at which a server has answered a write and is still syncing. It need not be wrong, and many servers never reach it.
pub const ACKNOWLEDGED_DURING_SYNC: Moment = Moment::new("write acknowledged during a sync");

/// Whether faults wait for this moment only in case it comes, so that reports do not list it as missed.
#[doc(hidden)]
pub fn is_unexpected(moment: &str) -> bool {
    [PREMISE_BROKEN, ACKNOWLEDGED_DURING_SYNC].iter().any(|known| known.name() == moment)
}

/// The moment whose name has this hash, if a run of this process has reached it. For reports only.
pub fn moment_of_hash(hash: u64) -> Option<Moment> {
    reached_names().iter().copied().find(|name| hash_name(name) == hash).map(Moment::new)
}

fn reached_names() -> MutexGuard<'static, OrderedSet<&'static str>> {
    static NAMES: Mutex<OrderedSet<&'static str>> = Mutex::new(OrderedSet::new());
    NAMES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A window or point, as one who waited for it gets to know it.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Opened {
    /// On which node.
    pub node: NodeId,
    /// When, in global virtual time.
    pub(crate) opened_ns: u64,
    /// How long it is going to be open, where that is known.
    pub expected_ns: Option<u64>,
}

struct Open {
    name: &'static str,
    owner: Owner,
    opened_ns: u64,
}

struct Count {
    name: &'static str,
    opened: u64,
    hit: u64,
    /// For points: the latest on each node, in global virtual time.
    latest_ns: Vec<Option<u64>>,
}

/// A node that goes down this soon after a point was hit there.
const POINT_HIT_NS: u64 = 2_000_000;

/// All windows of a world.
pub(crate) struct Windows {
    open: Slab<Open>,
    counts: Vec<Count>,
    /// Where in `counts` a name was found lately, by its address: a guess, which the name there confirms or not.
    guesses: [u8; GUESSES],
    waiters: Waiters,
    /// What somebody has waited for. One that no code uses is reported as never reached.
    awaited: OrderedSet<&'static str>,
}

const GUESSES: usize = 64;

impl Default for Windows {
    fn default() -> Self {
        Self {
            open: Slab::new(),
            counts: Vec::new(),
            guesses: [0; GUESSES],
            waiters: Waiters::default(),
            awaited: OrderedSet::new(),
        }
    }
}

impl Windows {
    fn count(&mut self, name: &'static str) -> &mut Count {
        let guess = usize::from(self.guesses[name.as_ptr().addr() % GUESSES]);
        let right = self.counts.get(guess).is_some_and(|count| std::ptr::eq(count.name, name));
        let at = if right { guess } else { self.look_up(name) };
        &mut self.counts[at]
    }

    #[cold]
    fn look_up(&mut self, name: &'static str) -> usize {
        // There are a dozen names; a list in order of first use beats a map.
        let at = self.counts.iter().position(|count| count.name == name);
        let at = at.unwrap_or_else(|| {
            reached_names().insert(name);
            self.counts.push(Count { name, opened: 0, hit: 0, latest_ns: Vec::new() });
            self.counts.len() - 1
        });
        self.guesses[name.as_ptr().addr() % GUESSES] = u8::try_from(at).unwrap_or(u8::MAX);
        at
    }

    fn wait(&mut self, name: &'static str, node: Option<NodeId>, tell: oneshot::Sender<Opened>) {
        if !is_unexpected(name) {
            self.awaited.insert(name);
        }
        self.waiters.add(name, node, tell);
    }

    /// A hash of the names of the windows that are open on a node.
    pub(crate) fn open_on(&self, node: NodeId) -> u64 {
        let names = self.open.iter().filter(|(_, open)| open.owner.node == node).map(|(_, open)| open.name);
        // Several of one name are as one.
        let mut names: Vec<u64> = names.map(hash_name).collect();
        names.compact_sort();
        names.dedup();
        names.into_iter().fold(0, mix)
    }

    /// The names of the windows that are open on a node, sorted, each once.
    pub(crate) fn names_on(&self, node: NodeId) -> Vec<&'static str> {
        let names = self.open.iter().filter(|(_, open)| open.owner.node == node).map(|(_, open)| open.name);
        names.collect::<OrderedSet<_>>().into_iter().collect()
    }

    pub(crate) fn coverage(&self, into: &mut Coverage) {
        for name in &self.awaited {
            into.add(&Counter::WindowOpened(name).stored_name(), 0);
        }
        for count in &self.counts {
            into.add(&Counter::WindowOpened(count.name).stored_name(), count.opened);
            into.add(&Counter::WindowHit(count.name).stored_name(), count.hit);
        }
    }

    /// Takes everything that could hold a task.
    pub(crate) fn clear(&mut self) -> impl Sized + use<> {
        self.open.clear();
        std::mem::take(&mut self.waiters)
    }
}

/// Names an open window.
#[derive(Copy, Clone, Debug)]
pub struct WindowId {
    slot: usize,
    owner: Owner,
}

impl Handle {
    #[cold]
    pub(crate) fn pass_moments_of_invariants(&self) {
        let latest = self
            .core
            .trace
            .borrow()
            .fresh()
            .1
            .iter()
            .map(|record| record.node)
            .rfind(|node| *node != NodeId::HOST);
        let passed = std::mem::take(&mut self.core.findings.borrow_mut().passed);
        for (moment, node) in passed {
            node.or(latest).into_iter().for_each(|node| self.pass_point(moment.name(), node));
        }
    }

    pub(crate) fn pass_point(&self, name: &'static str, node: NodeId) {
        let opened = Opened { node, opened_ns: self.now_ns(), expected_ns: None };
        let is_awaited = {
            let mut windows = self.core.windows.borrow_mut();
            let count = windows.count(name);
            count.opened += 1;
            let at = opened.node.index();
            if count.latest_ns.len() <= at {
                count.latest_ns.resize(at + 1, None);
            }
            count.latest_ns[at] = Some(opened.opened_ns);
            windows.waiters.may_await(name, node)
        };
        self.core.observed(|observer| observer.on_moment(name, opened.node));
        if is_awaited {
            self.tell_waiters(name, opened);
        }
    }

    fn tell_waiters(&self, name: &'static str, opened: Opened) {
        let told = self.core.windows.borrow_mut().waiters.take(name, opened.node);
        for waiter in told {
            // Who has stopped waiting has dropped the receiver.
            let _ = waiter.tell.send(opened);
        }
    }

    pub(crate) fn count_window_hits(&self, owner: Owner) {
        let now_ns = self.now_ns();
        let hits: Vec<WindowHit> = {
            let mut windows = self.core.windows.borrow_mut();
            let open: Vec<(&'static str, u64)> = (windows.open.iter())
                .filter(|(_, open)| open.owner == owner)
                .map(|(_, open)| (open.name, open.opened_ns))
                .collect();
            let passed = windows.counts.iter_mut().filter_map(|count| {
                let latest_ns = count.latest_ns.get_mut(owner.node.index())?.take()?;
                (now_ns - latest_ns <= POINT_HIT_NS).then_some((count.name, latest_ns))
            });
            let open: Vec<_> = open.into_iter().chain(passed.collect::<Vec<_>>()).collect();
            let count_one = |(name, opened_ns)| {
                windows.count(name).hit += 1;
                WindowHit { window: hash_name(name), open_for_ns: now_ns - opened_ns }
            };
            open.into_iter().map(count_one).collect()
        };
        for hit in hits {
            self.emit_for(owner, hit);
        }
    }

    pub(crate) fn close_windows_of(&self, owner: Owner) {
        self.core.windows.borrow_mut().open.retain(|_, open| open.owner != owner);
    }
}

/// Opens a window on `owner`; for devices. Code uses [`window`].
pub fn open_window(world: &Handle, owner: Owner, moment: Moment, expected_ns: Option<u64>) -> WindowId {
    let name = moment.name();
    let opened_ns = world.now_ns();
    let (slot, is_awaited) = {
        let mut windows = world.core.windows.borrow_mut();
        windows.count(name).opened += 1;
        (windows.open.insert(Open { name, owner, opened_ns }), windows.waiters.may_await(name, owner.node))
    };
    world.core.observed(|observer| observer.on_moment(name, owner.node));
    if is_awaited {
        world.tell_waiters(name, Opened { node: owner.node, opened_ns, expected_ns });
    }
    WindowId { slot, owner }
}

/// Closes a window. One that its node's end has closed already is left alone.
pub fn close_window(world: &Handle, id: WindowId) {
    let mut windows = world.core.windows.borrow_mut();
    if windows.open.get(id.slot).is_some_and(|open| open.owner == id.owner) && world.is_live(id.owner) {
        windows.open.remove(id.slot);
    }
}

/// Whether that window is open on the node.
pub fn is_window_open(world: &Handle, node: NodeId, moment: Moment) -> bool {
    let windows = world.core.windows.borrow();
    windows.open.iter().any(|(_, open)| open.owner.node == node && open.name == moment.name())
}

/// A window of the current node, open until this is dropped.
#[derive(Debug)]
#[must_use = "the window closes when this is dropped"]
pub struct WindowGuard {
    handle: Handle,
    id: WindowId,
}

impl Drop for WindowGuard {
    fn drop(&mut self) {
        close_window(&self.handle, self.id);
    }
}

/// Opens a window on the current node; `expected` says for how long, where that is known.
///
/// # Panics
/// Outside a run.
pub fn window(moment: Moment, expected: Option<Duration>) -> WindowGuard {
    let handle = context::current();
    let expected_ns = expected.map(|d| u64::try_from(d.as_nanos()).unwrap_or(u64::MAX));
    let id = open_window(&handle, handle.owner(), moment, expected_ns);
    WindowGuard { handle, id }
}

/// Handles each call of [`point`]. A point is a window that closes at once.
pub(crate) fn pass(moment: Moment) {
    match context::try_current() {
        Some(handle) => handle.pass_point(moment.name(), handle.owner().node),
        None => point_of_process(moment),
    }
}

#[cold]
fn point_of_process(moment: Moment) {
    query::ask(|| Topic::Point(moment.name().to_owned()));
}

/// Waits for the next such window or point, on `node` or anywhere.
///
/// # Panics
/// Outside a run.
///
/// # Cancel safety
/// Not cancel safe: the wait begins at the call, and a dropped future loses the moment that it was told of. A new call waits
/// for a later one.
pub fn next(moment: Moment, node: Option<NodeId>) -> impl Future<Output = Opened> + use<> {
    let handle = context::current();
    let (tell, told) = oneshot::channel();
    handle.core.windows.borrow_mut().wait(moment.name(), node, tell);
    async move {
        match told.await {
            Ok(opened) => opened,
            // The world ends: whoever waits is about to be dropped.
            Err(_) => std::future::pending().await,
        }
    }
}
