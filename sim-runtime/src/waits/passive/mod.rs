//! Takes stacks in a run that repeats a failed one: at its panics, or where its threads and the tasks of any executor wait.
//!
//! ```text
//!   Plan::passive ──► the run again ──► Hosts::stands of its report
//! ```
//!
//! An examined run needs to see each poll, so it knows only our executor and tokio. A *passive* run sees only the use of wakers. It changes
//! none, so it finds no cause, but it also repeats a hang that needs one order of threads.
//!
//! Invariant: a passive run has the steps of the plain one.
//! Not here: how the use of a waker is noticed (`wakers` in crate `sim-process`), and the words (`hang` and `callers` in crate `sim-runner`).

mod wakers;

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize};
use sim_ordered::{OrderedMap, OrderedSet};

use self::wakers::{Cloned, WakerLog};
pub use self::wakers::{StoredClone, WakerCall, WakerUse};
use super::Plan;
use crate::cancel::Stack;
use crate::context;
use crate::device::DeviceApi;
use crate::frames::Frames;
use crate::handle::Handle;
use crate::node::{NodeId, Owner};
use crate::query::StackFrame;

/// What a passive run looks for.
#[derive(Clone, Debug)]
pub enum Wanted {
    /// The panics at these places.
    Panics(Vec<String>),
    /// The waits at its end, with the stacks of the clones that have these numbers. A run without any tells which ones matter.
    Waits(OrderedSet<u64>),
}

/// Reads the stack of a thread in another process.
pub type ReadStack<'a> = &'a dyn Fn() -> Vec<StackFrame>;

/// A stack that a passive run has found.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Stand {
    /// What happens there.
    pub kind: StandKind,
    /// Its node.
    pub node: NodeId,
    /// The test of Rust's harness to which it belongs, if that is known.
    pub test: Option<String>,
    /// When it was reached, if that is known.
    pub since_ns: Option<u64>,
    #[serde(with = "as_frames")]
    stack: Option<Arc<Stack>>,
}

/// The kinds of [`Stand`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum StandKind {
    /// With its place, unless the program has none of our code.
    Panic(Option<String>),
    /// A thread of a process at the end of the run.
    Thread,
    /// A clone of a waker.
    Wait(StoredClone),
}

impl Stand {
    /// A thread of a process, with its `frames`.
    pub fn of_thread(
        node: NodeId,
        test: Option<String>,
        since_ns: Option<u64>,
        frames: Vec<StackFrame>,
    ) -> Self {
        Self {
            kind: StandKind::Thread,
            node,
            test,
            since_ns,
            stack: Some(Arc::new(Stack::OfProcess(frames))),
        }
    }

    /// It may read debug information. `None` for a wait whose stack was not wanted.
    pub fn frames(&self) -> Option<Frames> {
        self.stack.as_ref().map(|stack| stack.frames())
    }
}

/// A run in a fork sends its report to the parent.
mod as_frames {
    use serde::{Deserializer, Serializer};

    use super::*;

    pub(super) fn serialize<S: Serializer>(stack: &Option<Arc<Stack>>, to: S) -> Result<S::Ok, S::Error> {
        stack.as_ref().map(|stack| stack.frames().into_stack()).serialize(to)
    }

    pub(super) fn deserialize<'a, D: Deserializer<'a>>(from: D) -> Result<Option<Arc<Stack>>, D::Error> {
        Ok(Option::deserialize(from)?.map(|frames| Arc::new(Stack::OfProcess(frames))))
    }
}

/// Returns the threads of a process, or `None` once it has ended.
pub type ReadThreads = Box<dyn Fn() -> Option<Vec<Stand>>>;

/// The memory in which wakers have their addresses: a process, or else a task node.
struct Space {
    threads: Option<ReadThreads>,
    wakers: WakerLog,
}

pub(crate) struct Passive {
    wanted: Wanted,
    is_overdue: Arc<AtomicBool>,
    state: RefCell<State>,
}

#[derive(Default)]
struct State {
    /// By their numbers and owners. Processes count from 1, and a task node has 0.
    spaces: OrderedMap<(u32, Owner), Space>,
    processes: u32,
    clones: u64,
}

impl Passive {
    pub(crate) fn of(plan: &Plan) -> Option<Box<Self>> {
        let is_overdue = plan.bounds.is_overdue.clone();
        Some(Box::new(Self { wanted: plan.passive.clone()?, is_overdue, state: RefCell::default() }))
    }
}

/// Whether the current run looks for waits.
#[inline]
pub fn wants_waits() -> bool {
    wants(|wanted| matches!(wanted, Wanted::Waits(_)))
}

/// Whether it looks for panics.
#[inline]
pub fn wants_panics() -> bool {
    wants(|wanted| matches!(wanted, Wanted::Panics(_)))
}

#[inline]
fn wants(is_wanted: fn(&Wanted) -> bool) -> bool {
    context::with(|world| world.core.passive.as_ref().is_some_and(|it| is_wanted(&it.wanted))) == Some(true)
}

/// In any run: the current node has a process with code of Rust, whose stacks can be read.
pub fn note_rust_program() {
    let world = Handle::current();
    super::recorder::add_once(&mut world.core.hosts.borrow_mut().rust_programs, world.owner().node);
}

/// A thread of the current node panics. Without `in_process`, it is the calling one.
pub fn note_panic(place: Option<&str>, test: Option<String>, in_process: Option<ReadStack<'_>>) {
    let Some(world) = Handle::try_current() else { return };
    let Some(Wanted::Panics(places)) = world.core.passive.as_ref().map(|it| &it.wanted) else { return };
    if place.is_some_and(|place| places.iter().all(|wanted| wanted != place)) {
        return;
    }

    let stand = Stand {
        kind: StandKind::Panic(place.map(str::to_owned)),
        node: world.owner().node,
        test,
        since_ns: Some(world.now_ns()),
        stack: Some(Arc::new(Stack::of_caller(in_process))),
    };
    world.core.hosts.borrow_mut().stands.push(stand);
}

/// In a run that looks for waits: adds a process of the current node, and returns its number.
pub fn add_process(threads: ReadThreads) -> u32 {
    let world = Handle::current();
    let state = &mut *world.core.passive.as_ref().expect("the run is passive").state.borrow_mut();
    let owner = world.owner();

    state.processes += 1;
    let space = Space { threads: Some(threads), wakers: WakerLog::default() };
    state.spaces.insert((state.processes, owner), space);
    state.processes
}

/// The `process` with this number, or with 0 the calling task node, uses a waker.
///
/// Returns false if the run has taken too long, and is ended.
pub fn note_waker(process: u32, call: &WakerCall<'_>) -> bool {
    let Some(world) = Handle::try_current() else { return true };
    let Some(passive) = world.core.passive.as_deref() else { return true };
    let Wanted::Waits(stacks) = &passive.wanted else { return true };
    if passive.is_overdue.load(Ordering::Relaxed) {
        world.end_run();
        return false;
    }

    let (owner, number) = (world.owner(), passive.state.borrow().clones);
    let is_wanted = call.purpose == WakerUse::Clone && stacks.contains(&number);
    let stack = is_wanted.then(|| Arc::new(Stack::of_caller(call.in_process)));

    let State { spaces, clones, .. } = &mut *passive.state.borrow_mut();
    let note = match call.purpose {
        WakerUse::Release => WakerLog::note_release,
        WakerUse::WakeByRef => WakerLog::note_wake_by_ref,
        WakerUse::Clone => {
            *clones += 1;
            let new = || Space { threads: None, wakers: WakerLog::default() };
            let space = spaces.entry((process, owner)).or_insert_with(new);
            let cloned =
                Cloned { number, depth: call.stack, at_ns: world.now_ns(), test: (call.test)(), stack };
            space.wakers.note_clone(call.waker, cloned);
            return true;
        }
    };
    // Task nodes share their memory, so one can wake the task of another.
    for (_, space) in spaces.iter_mut().filter(|((its, _), _)| *its == process) {
        note(&mut space.wakers, call.waker);
    }
    true
}

impl Handle {
    pub(super) fn conclude_passive_run(&self) {
        let Some(passive) = self.core.passive.as_deref() else { return };
        let spaces = std::mem::take(&mut passive.state.borrow_mut().spaces);

        for ((_, owner), Space { threads, wakers }) in spaces {
            let threads = threads.map_or(Some(Vec::new()), |read| read());
            if let Some(threads) = threads.filter(|_| self.is_live(owner)) {
                self.core.hosts.borrow_mut().stands.extend(wakers.into_stands(owner.node).chain(threads));
            }
        }
    }
}

/// Notes the waits of the current run so far. Its processes hang, and may be killed next.
pub fn conclude() {
    Handle::current().conclude_passive_run();
}
