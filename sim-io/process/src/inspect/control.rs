//! Lets a debugger follow the threads of a run, and stop them at any instruction.
//!
//! A *stretch* is one uninterrupted execution of a thread: from the answer to a call up to its next call, fault or spin. Each run of
//! a timeline has the same stretches in the same order.
//!
//! Invariant: traps exist only within a stretch, so neither the program nor the simulator can see them.
//! Not here: moving the real thread (`run::debugged`).

use std::cell::RefCell;
use std::rc::Rc;

use super::{ProcessView, Watchpoint};

/// A thread is stopped before an instruction.
#[derive(Clone, Debug)]
pub struct Arrival {
    /// The address of that instruction.
    pub address: u64,
    /// How it has come there.
    pub by: Approach,
    /// The watchpoints that the instruction before has hit.
    pub touched: Vec<Watchpoint>,
}

/// The way to an [`Arrival`].
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Approach {
    /// The stretch begins here.
    Start,
    /// One instruction after the last arrival.
    Step,
    /// Any number of instructions after it.
    Run,
}

/// What a thread does after an [`Arrival`]. The processor holds four watchpoints and `instructions` in all.
#[derive(Clone, Debug)]
pub enum Move {
    /// It runs one instruction.
    Step(Vec<Watchpoint>),
    /// It runs until it hits a trap, none of which may be at its own address.
    Run {
        /// The memory at whose access it stops.
        watchpoints: Vec<Watchpoint>,
        /// Breakpoints of the processor. A wrong address does no harm.
        instructions: Vec<u64>,
        /// Breakpoints in the code. Each must be the start of an instruction.
        patches: Vec<u64>,
    },
}

/// How a process has ended.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Ending {
    /// With the status 0.
    Success,
    /// With another status.
    Error,
    /// By a fault of its own, or `abort`.
    Crash {
        /// The number of the signal.
        signal: i32,
        /// It is known that the run fails for this reason.
        is_failure: bool,
    },
    /// By another signal, or with its node.
    Killed(i32),
}

/// It may block in any method, while the whole run stands still. Threads are given by their ids in the node.
pub trait Debugger {
    /// Whether it may want to follow the next stretch of the run, which is one of `process`.
    fn may_follow(&mut self, process: &ProcessView) -> bool;

    /// A stretch begins. Returns whether it is to hear of its arrivals, which requires [`Debugger::may_follow`].
    fn begin(&mut self, process: &ProcessView, thread: u32) -> bool;

    /// The thread of the stretch is stopped.
    fn arrive(&mut self, process: &ProcessView, thread: u32, arrival: &Arrival) -> Move;

    /// The stretch has ended, after a [`Move`] of this kind.
    fn end(&mut self, process: &ProcessView, thread: u32, by: Approach);

    /// A call has had its effect, and is not yet answered. `has_executed` if it has replaced the program.
    fn called(&mut self, process: &ProcessView, thread: u32, has_executed: bool);

    /// The process has ended, and can be looked at for the last time. `thread` is the one that ran last.
    fn exits(&mut self, process: &ProcessView, thread: u32, ending: Ending);

    /// Whether it has no more use for the run. Programs are then killed as soon as possible.
    fn has_left(&self) -> bool;
}

thread_local! {
    static DEBUGGER: RefCell<Option<Rc<RefCell<dyn Debugger>>>> = const { RefCell::new(None) };
}

/// Sets or removes the debugger of the run on this thread.
pub fn debug_with(debugger: Option<Rc<RefCell<dyn Debugger>>>) {
    DEBUGGER.set(debugger);
}

/// `None` without a debugger, and while the debugger itself runs programs.
#[cfg(supported)]
#[inline]
pub(crate) fn with_debugger<T>(call: impl FnOnce(&mut dyn Debugger) -> T) -> Option<T> {
    let debugger = DEBUGGER.try_with(|debugger| debugger.borrow().clone()).ok()??;
    let mut debugger = debugger.try_borrow_mut().ok()?;
    Some(sim_guard::unwatched(|| call(&mut *debugger)))
}
