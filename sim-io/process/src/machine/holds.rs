//! What a machine, an address space and a thread know about holds.
//!
//! Not here: all decisions (`run::holds`).

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::time::Duration;

use sim_ordered::{OrderedMap, OrderedSet};
use sim_world::holds::{Decision, FunctionSite};

use super::process::AddressSpace;
use super::{Process, Thread};
use crate::abi::Tid;
use crate::native::code::{Breakpoints, CodeMemory};
use crate::watchpoint::FunctionFinder;

/// A time in which threads are held.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) struct Window {
    pub(crate) fault: u64,
    /// The same for all windows of a node, since setting breakpoints takes longer than a short window.
    pub(crate) pattern: Decision,
    pub(crate) longest: Duration,
}

#[derive(Default)]
pub(crate) struct MachineHolds {
    /// Hits, less what system calls have paid for.
    pub(crate) cost: Cell<i64>,
    /// The time in which any thread was held, less what has been forgiven, and the end of the last hold.
    pub(crate) delay_ns: Cell<u64>,
    pub(crate) until_ns: Cell<u64>,
    /// One for all processes, since real descriptors are limited.
    memory: RefCell<Option<(Weak<AddressSpace>, Rc<CodeMemory>)>>,
}

/// Where a thread can be held.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Position {
    /// Before the instruction with this address.
    Site(u64),
    /// After the system call with this number.
    Call(i64),
    Start,
    /// Before it ends its process.
    Exit,
    /// Before it reads a clock. Only a delay is there.
    Reading,
    /// Before it begins a job of tokio's blocking pool.
    Job,
}

#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Interpreter {
    Java,
    Python,
}

#[derive(Copy, Clone, Default)]
pub(crate) struct Place {
    /// The same in each run, wherever its file is mapped.
    pub(crate) key: u64,
    pub(crate) hits: u64,
    /// Since its breakpoint was set.
    pub(crate) hits_of_turn: u64,
    /// A bit for each thread that has been here, by its id.
    pub(crate) threads: u128,
    /// With one, it is in the code of a bytecode, and stands for many lines of the program.
    pub(crate) interpreter: Option<Interpreter>,
    /// `None` in an interpreter, and in code without symbols.
    pub(crate) site: Option<FunctionSite>,
}

/// The places of an address space.
#[derive(Clone, Default)]
pub(crate) struct Places {
    pub(crate) window: Option<Window>,
    pub(crate) all: OrderedMap<Position, Place>,
    /// The sites that have had their turn, and have no breakpoint now.
    pub(crate) resting: Vec<u64>,
    pub(crate) turns: u64,
    /// The sites at which a thread is held now, and those at which a hold has made another thread spin at great cost.
    pub(crate) held: Vec<u64>,
    pub(crate) stalling: OrderedSet<u64>,
    pub(crate) are_mappings_known: bool,
    /// The starts of the mappings whose sites have been chosen.
    pub(crate) mappings: OrderedSet<u64>,
    /// The process is a JVM whose interpreter has not been found yet.
    pub(crate) awaits_interpreter: bool,
    /// These all get their turn together.
    pub(crate) resting_bytecodes: Vec<u64>,
    pub(crate) has_java: bool,
    pub(crate) has_python: bool,
    /// Set at its first use.
    pub(crate) function_finder: Option<Option<FunctionFinder>>,
    /// The hits for which a thread, or all, will still be followed, and those so far.
    pub(crate) followed: OrderedMap<Option<Tid>, u64>,
    pub(crate) followed_hits: u64,
    /// The end of the last sequel.
    pub(crate) sequel_until_ns: u64,
}

#[derive(Clone, Default)]
pub(crate) struct SpaceHolds {
    pub(crate) breakpoints: RefCell<Breakpoints>,
    pub(crate) places: RefCell<Places>,
    /// It may share memory with a parent or a child.
    pub(crate) has_forked: Cell<bool>,
}

#[derive(Default)]
pub(crate) struct ThreadHolds {
    /// The site whose breakpoint it passes when it goes on.
    pub(crate) at_site: Cell<Option<u64>>,
    /// It has started a thread or a process.
    pub(crate) is_parent: Cell<bool>,
    /// It was held in CPython, and has not passed the lock on yet.
    pub(crate) awaits_sequel: Cell<bool>,
}

impl Thread {
    /// Whether it gets no holds, because it belongs to a runner, or no other thread of its test could overtake it.
    pub(crate) fn is_spared(&self) -> bool {
        self.process.launch.tokio.as_ref().is_some_and(|watch| watch.is_spared(self.process.id, self.id()))
    }

    /// Whether delays take the place of its holds.
    pub(crate) fn has_no_rival(&self) -> bool {
        self.process.thread_count() == 1 || self.is_spared()
    }
}

impl Process {
    pub(crate) fn code_memory(&self) -> Rc<CodeMemory> {
        let (machine, space) = (self.machine(), Rc::downgrade(&self.space()));
        let mut last = machine.holds.memory.borrow_mut();
        last.take_if(|(of, _)| !of.ptr_eq(&space));
        last.get_or_insert_with(|| (space, CodeMemory::open(self.memory).into())).1.clone()
    }
}
