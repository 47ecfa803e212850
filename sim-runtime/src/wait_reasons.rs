//! The reasons of waiting tasks, for the report of a stuck run.
//!
//! ```text
//!   primitive returns Pending ──► its task's own waker ──► one reason a task: that of the last poll
//!                             └─► another waker ──────────► one reason a waker, kept with it
//! ```
//!
//! `FuturesUnordered` and its like give each of their futures a waker of its own, and poll only those that were woken.
//! So the last poll of such a task may have touched none of its waiting futures. Their wakers are kept instead. At the end of
//! a run each is woken, the latest first; one that reaches its task gives the reason.
//!
//! Recording the reasons takes less than 1 % of a Raft seed, so it is always on.
//!
//! Invariants: nothing here influences a run; a bounded number of wakers is kept, and they are dropped outside borrows.

use std::cell::RefCell;
use std::fmt::{self, Write};
use std::task::Waker;

use sim_ordered::{CompactSort, OrderedMap};

use crate::context;
use crate::external::THREAD_OF_NODE;
use crate::node::{NodeId, Owner};
use crate::task::{TaskEntry, take_woken_outside};
use crate::waits;
use crate::world::Core;

/// The reason of a task that awaits no primitive of the simulation, but a lock or channel of another crate.
pub(crate) const UNKNOWN: &str = "something that the simulation does not know";

/// Of more futures than this, those that began to wait last are kept. What is older was mostly dropped with its set.
const KEPT: usize = 1_024;

struct Wait {
    waker: Waker,
    task: u32,
    reason: &'static str,
    /// Grows with every wait of the world.
    number: u64,
}

/// Waits of futures that have wakers of their own.
#[derive(Default)]
pub(crate) struct NestedWaits(RefCell<Waits>);

#[derive(Default)]
struct Waits {
    /// By the address that the waker holds. No other waker has it as long as this one is kept.
    by_waker: OrderedMap<usize, Wait>,
    /// Addresses by number.
    by_age: OrderedMap<u64, usize>,
    numbers: u64,
}

impl Waits {
    fn remove(&mut self, address: usize) -> Option<Wait> {
        let wait = self.by_waker.remove(&address)?;
        self.by_age.remove(&wait.number);
        Some(wait)
    }
}

impl NestedWaits {
    /// The future behind `waker`, a part of `task`, waits for `reason`.
    fn note(&self, task: u32, waker: &Waker, reason: &'static str) {
        let gone = {
            let waits = &mut *self.0.borrow_mut();
            let address = waker.data().addr();
            let known = waits.remove(address);
            let number = waits.numbers;
            waits.numbers += 1;
            waits.by_age.insert(number, address);
            waits.by_waker.insert(address, Wait { waker: waker.clone(), task, reason, number });
            let oldest = waits.by_age.first_key_value().filter(|_| waits.by_age.len() > KEPT);
            let oldest = oldest.map(|(_, address)| *address);
            (known, oldest.and_then(|address| waits.remove(address)))
        };
        drop(gone);
    }

    /// The future behind `waker` is going to be polled.
    #[inline(always)]
    pub(crate) fn forget(&self, waker: &Waker) {
        if !self.0.borrow().by_waker.is_empty() {
            self.remove(waker.data().addr());
        }
    }

    #[inline(never)]
    fn remove(&self, address: usize) {
        let gone = self.0.borrow_mut().remove(address);
        drop(gone);
    }

    /// Everything that could hold a task.
    pub(crate) fn take(&self) -> impl Sized + use<> {
        self.0.take()
    }
}

/// Wakes a future that a primitive of the simulation has held back.
#[inline]
pub(crate) fn wake(waker: Waker) {
    context::with(|world| world.core.nested_waits.forget(&waker));
    waker.wake();
}

impl Core {
    /// Notes that the current task waits for `reason`. `waker` ends the wait; it may belong to one of several futures of the
    /// task.
    #[inline(always)]
    pub(crate) fn note_wait(&self, waker: &Waker, reason: &'static str) {
        let Some(id) = self.current.get().task else { return };
        let is_nested = {
            let task = &mut self.executor.borrow_mut().tasks[id as usize];
            task.waiting = reason;
            !task.waker.will_wake(waker)
        };
        if is_nested || self.observer.is_some() {
            self.note_unusual_wait(is_nested.then_some(id), waker, reason);
        }
    }

    #[cold]
    fn note_unusual_wait(&self, nested_in: Option<u32>, waker: &Waker, reason: &'static str) {
        self.observed(|observer| observer.on_wait(reason));
        if let Some(id) = nested_in.filter(|_| waits::is_watched()) {
            return self.note_reason_of_wait(id, reason);
        }
        // `Waker::noop` holds no address and reaches no task. While it is kept, every wake searches the list: 1 % of a Raft seed.
        if let Some(id) = nested_in.filter(|_| !waker.data().is_null()) {
            self.nested_waits.note(id, waker, reason);
        }
    }
}

/// A task as the reader of a report knows it.
pub(crate) fn describe(core: &Core, id: u32) -> String {
    let mut text = String::new();
    write_task(&mut text, core.executor.borrow().tasks.get(id as usize)).expect("a string takes any text");
    text
}

/// The same, without allocating.
pub(crate) fn write_task(out: &mut dyn Write, task: Option<&TaskEntry>) -> fmt::Result {
    let Some(TaskEntry { name, key, place, info, .. }) = task else {
        return out.write_str("a task that is gone");
    };
    out.write_str(if name.is_empty() { "unnamed task" } else { name })?;
    if *key != 0 {
        write!(out, "({key})")?;
    }
    let Owner { node, incarnation } = info.owner;
    write!(out, " of {node} (incarnation {incarnation})")?;
    if *name == THREAD_OF_NODE { Ok(()) } else { write!(out, ", spawned at {place}") }
}

/// The name of the main task of a node, and of the run.
pub(crate) const MAIN: &str = "main";

/// The tasks with their reasons to wait, oldest first.
pub(crate) struct WaitingList {
    pub(crate) all: Vec<String>,
    /// Without the main task of the run, which always waits.
    pub(crate) abridged: Vec<String>,
}

/// Only for a run that is over: it wakes futures.
pub(crate) fn waiting_list(core: &Core) -> WaitingList {
    let nested = nested_reasons(core);
    let mut tasks: Vec<(u64, u32, &str)> = {
        let executor = core.executor.borrow();
        let tasks = executor.tasks.iter().map(|(id, task)| (id as u32, task));
        tasks.map(|(id, task)| (task.born, id, nested.get(&id).copied().unwrap_or(task.waiting))).collect()
    };
    tasks.compact_sort();
    const SHOWN: usize = 40;
    let (mut all, mut abridged) = (Vec::new(), Vec::new());
    for (_, id, waiting) in tasks.iter().take(SHOWN) {
        let line = format!("{} waits for {waiting}", describe(core, *id));
        let task = &core.executor.borrow().tasks[*id as usize];
        if (task.name, task.key, task.info.owner.node) != (MAIN, 0, NodeId::HOST) {
            abridged.push(line.clone());
        }
        all.push(line);
    }
    let more = (tasks.len() > SHOWN).then(|| format!("and {} more tasks", tasks.len() - SHOWN));
    all.extend(more.clone());
    abridged.extend(more);
    WaitingList { all, abridged }
}

/// The latest nested wait of each task that has not ended. A future that is done or dropped wakes nobody.
fn nested_reasons(core: &Core) -> OrderedMap<u32, &'static str> {
    let waits = core.nested_waits.0.take();
    let mut reasons = OrderedMap::new();
    // Outside of the world, so that woken tasks come to the inbox instead of being scheduled.
    let left = context::leave();
    let mut woken = take_woken_outside(core.number);
    for address in waits.by_age.values().rev() {
        let Wait { waker, task, reason, .. } = &waits.by_waker[address];
        if reasons.contains_key(task) {
            continue;
        }
        waker.wake_by_ref();
        let reached = take_woken_outside(core.number);
        if reached.iter().any(|reached| reached.task.metadata().id == *task) {
            reasons.insert(*task, *reason);
        }
        woken.extend(reached);
    }
    drop(left);
    let mut executor = core.executor.borrow_mut();
    woken.into_iter().for_each(|wake| executor.ready.push(wake.task));
    reasons
}
