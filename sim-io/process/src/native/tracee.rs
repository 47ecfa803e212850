//! A real thread of a node: runs it, stops it, and answers its calls.
//!
//! ```text
//!   Running ──system call──► InCall ──answer──► Running
//!      │                        └──hold──► Stopped ──resume──► Running
//!      └──fault, stop──────────────────────► ┘
//! ```
//!
//! Invariants: at most one thread of a tree is running. The real signal mask of a running thread is empty.
//! Not here: calls and signal handlers that the simulator starts in a thread (`injection`).

use std::cell::{Cell, RefCell};
use std::ffi::c_int;
use std::os::fd::AsFd;
use std::rc::Rc;
use std::time::Duration;

use sim_runner::isolation;

use super::child_signal::{self, Polled};
use super::memory::Memory;
use super::policy::Denial;
use super::ptrace::{self, Resume};
use super::registers::Registers;
use super::seccomp::{Answer, SystemCall};
use super::traps::HardwareTraps;
use super::tree::{RealTree, fatal_signal};
use crate::abi::{Errno, Result, SigInfo, SigSet, Signal, require};

/// The longest wait for a stop whose SIGCHLD was lost. A shorter timeout reprograms the hardware timer at each call.
pub(crate) const LOOK_EVERY: Duration = Duration::from_millis(5);

#[derive(Copy, Clone, Debug)]
pub(super) enum State {
    Running,
    InCall(SystemCall),
    Stopped,
    Killed(Signal),
}

/// The reason why a thread no longer runs.
#[derive(Copy, Clone, Debug)]
pub(crate) enum Event {
    Call(SystemCall),
    /// An instruction has raised a signal. The thread is stopped, and gets no signal when it is resumed.
    Fault(SigInfo),
    /// Linux or someone outside has killed the process.
    Killed(Signal),
}

/// A stop, as `waitpid` reports it.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Stop {
    Signal(Signal),
    /// The entry or exit of a system call.
    Call,
    /// `PTRACE_EVENT_*`.
    Event(c_int),
}

/// Its methods fail with ESRCH if the thread is dead.
#[derive(Debug)]
pub(crate) struct Tracee {
    pub(super) tree: Rc<RealTree>,
    pub(super) process: c_int,
    /// `execve` changes it to that of the process.
    id: Cell<c_int>,
    pub(super) state: Cell<State>,
    /// The call from which `hold` has taken it, until that call is answered.
    pub(super) held_call: Cell<Option<SystemCall>>,
    pub(super) traps: RefCell<HardwareTraps>,
    /// It is in a real `execve`.
    pub(super) is_executing: Cell<bool>,
}

impl Tracee {
    pub(super) fn new(tree: Rc<RealTree>, process: c_int, id: c_int, state: State) -> Self {
        let (held_call, traps, is_executing) = Default::default();
        Self { tree, process, id: Cell::new(id), state: Cell::new(state), held_call, traps, is_executing }
    }

    /// The main thread of a new tree. It waits in its first call.
    pub(crate) fn first(tree: RealTree) -> Result<Self> {
        child_signal::install();
        let call = isolation::outside(|| tree.listener.next()).ok_or(Errno(libc::ESRCH))?;
        ptrace::seize(call.thread)?;
        let process = tree.group.id;
        tree.group.coverage.begin(process);
        Ok(Self::new(Rc::new(tree), process, call.thread, State::InCall(call)))
    }

    pub(crate) fn id(&self) -> c_int {
        self.id.get()
    }

    pub(crate) fn memory(&self) -> Memory {
        Memory(self.process)
    }

    /// The call in which it waits.
    pub(crate) fn pending_call(&self) -> Option<SystemCall> {
        if let State::InCall(call) = self.state.get() { Some(call) } else { None }
    }

    /// The same, also while it is held.
    pub(crate) fn unfinished_call(&self) -> Option<SystemCall> {
        self.pending_call().or(self.held_call.get())
    }

    /// The signal of which it is known to have died.
    pub(crate) fn fatal_signal(&self) -> Option<Signal> {
        if let State::Killed(signal) = self.state.get() { Some(signal) } else { None }
    }

    /// Of a stopped thread.
    pub(crate) fn registers(&self) -> Result<Registers> {
        ptrace::registers(self.id())
    }

    pub(crate) fn float_registers(&self) -> Result<Vec<u8>> {
        ptrace::float_registers(self.id())
    }

    pub(crate) fn set_registers(&self, registers: Registers) -> Result<()> {
        ptrace::set_registers(self.id(), registers)
    }

    /// Lets a stopped thread run. Does nothing in any other state.
    pub(crate) fn resume(&self) {
        if matches!(self.state.get(), State::Stopped) && self.resume_as(Resume::Freely, 0).is_err() {
            self.state.set(State::Killed(Signal(libc::SIGKILL)));
        }
    }

    pub(super) fn resume_as(&self, how: Resume, signal: c_int) -> Result<()> {
        ptrace::resume(self.id(), how, signal).map(|()| self.state.set(State::Running))
    }

    /// The cheapest wait for a thread that has just begun to run. After `None`, it must be followed by [`Tracee::wait`].
    pub(crate) fn wait_briefly(&self) -> Option<Event> {
        if !matches!(self.state.get(), State::Running) {
            return None;
        }
        let call = isolation::outside(|| child_signal::receive_soon(&self.tree.listener))?;
        self.state.set(State::InCall(call));
        Some(Event::Call(call))
    }

    /// Waits for the next event of a thread that is not stopped. `None` after about `patience` of real time.
    pub(crate) fn wait(&self, patience: Duration) -> Option<Event> {
        loop {
            match self.state.get() {
                State::InCall(call) => return Some(Event::Call(call)),
                State::Killed(signal) => return Some(Event::Killed(signal)),
                State::Running | State::Stopped => {}
            }
            match self.next_call_or_stop(patience) {
                Some(stop) => match self.fault(stop) {
                    Some(info) => return Some(Event::Fault(info)),
                    // A late interrupt, or a signal from outside the simulation.
                    None => self.resume(),
                },
                None if matches!(self.state.get(), State::Running) => return None,
                None => {}
            }
        }
    }

    /// Stops a running thread. Returns the fault for which it has stopped meanwhile. A call that it has begun starts again later.
    pub(crate) fn stop(&self) -> Result<Option<SigInfo>> {
        ptrace::interrupt(self.id())?;
        self.next_stop().map(|stop| self.fault(stop))
    }

    /// The same, and calls `watch` from time to time until it has stopped. Only a kill interrupts an `mmap` with `MAP_POPULATE`.
    pub(super) fn stop_watching(&self, watch: &dyn Fn()) -> Result<Option<SigInfo>> {
        ptrace::interrupt(self.id())?;
        let poll = || isolation::outside(|| child_signal::poll(self.tree.listener.as_fd(), LOOK_EVERY));
        while matches!(self.state.get(), State::Running)
            && matches!(poll(), Polled::Signalled | Polled::TimedOut)
        {
            if let Some(stop) = self.find_stop(self.waitable_id(), libc::WNOHANG) {
                return Ok(self.fault(stop));
            }
            watch();
        }
        self.next_stop().map(|stop| self.fault(stop))
    }

    /// Lets a stopped thread run one instruction, which must not be a system call. Returns its fault, if it has one.
    pub(crate) fn step(&self) -> Result<Option<SigInfo>> {
        // Thousands of steps take seconds on a busy machine.
        sim_runtime::external::note_progress();
        loop {
            self.resume_as(Resume::OneInstruction, 0)?;
            if let Some(mut info) = self.fault(self.next_stop()?) {
                if (info.number, info.code) != (libc::SIGTRAP, libc::TRAP_TRACE) {
                    return Ok(Some(info));
                }
                // Linux reports only the step if it also hits a watchpoint.
                info.code = libc::TRAP_HWBKPT;
                return Ok((!self.touched().is_empty()).then_some(info));
            }
        }
    }

    /// Ends the thread's call, if the policy approves. The thread runs, unless it was stopped during the call.
    pub(crate) fn answer(&self, call: &SystemCall, answer: Answer) -> std::result::Result<(), Denial> {
        if !matches!(self.state.get(), State::InCall(_)) || answer.needs_stop() {
            return self.answer_and_hold(call, answer);
        }
        let is_alive = self.tree.listener.reply(self.tree.policy.check(self.process, call, answer)?).is_ok();
        self.state.set(if is_alive { State::Running } else { State::Killed(Signal(libc::SIGKILL)) });
        Ok(())
    }

    /// Stops a thread that is in a call, just after the call's instruction.
    pub(crate) fn hold(&self) -> Result<()> {
        let State::InCall(call) = self.state.get() else { return Ok(()) };
        ptrace::interrupt(self.id())?;
        self.answer(&call, Answer::Value(0)).map_err(|denial| denial.errno())?;
        self.held_call.set(Some(call));
        self.next_stop().map(drop)
    }

    /// Kills the whole process. None of its code runs any more.
    pub(crate) fn kill(&self) {
        self.tree.group.kill(self.process);
    }

    /// The processes of the tree that were killed from outside, as when the real machine is out of memory.
    pub(crate) fn take_lost_processes(&self) -> impl Iterator<Item = (Memory, Signal)> + use<> {
        self.tree.group.lost.take().into_iter().map(|(process, signal)| (Memory(process), Signal(signal)))
    }

    /// Ends a thread that is in `exit`. The first thread of a process stays there, because memory is accessed by its id.
    pub(crate) fn exit(&self, call: &SystemCall) {
        if self.id() != self.process {
            // It fails only for a thread that is dead.
            let _ = self.answer(call, Answer::Native);
        }
    }

    fn fault(&self, stop: Stop) -> Option<SigInfo> {
        let is_synchronous = matches!(stop, Stop::Signal(signal) if SigSet::SYNCHRONOUS.contains(signal));
        is_synchronous.then(|| ptrace::signal_info(self.id()).ok()).flatten().filter(SigInfo::is_fault)
    }

    /// `None` if the thread is in a call, is dead, or still runs after `patience`.
    pub(super) fn next_call_or_stop(&self, patience: Duration) -> Option<Stop> {
        let listener = &self.tree.listener;
        while matches!(self.state.get(), State::Running) {
            match isolation::outside(|| child_signal::poll(listener.as_fd(), patience)) {
                Polled::Readable => self.state.set(listener.receive().map_or(State::Running, State::InCall)),
                Polled::Closed => return self.next_stop().ok(),
                polled @ (Polled::Signalled | Polled::TimedOut) => {
                    let stop = self.find_stop(None, libc::WNOHANG);
                    if stop.is_some() || polled == Polled::TimedOut {
                        return stop;
                    }
                }
            }
        }
        None
    }

    /// Waits for a thread that will stop before it makes a call.
    pub(super) fn next_stop(&self) -> Result<Stop> {
        require(!matches!(self.state.get(), State::Killed(_)), libc::ESRCH)?;
        let stop = isolation::outside(|| self.find_stop(self.waitable_id(), 0));
        if matches!(self.state.get(), State::Running) {
            self.state.set(State::Killed(Signal(libc::SIGKILL)));
        }
        stop.ok_or(Errno(libc::ESRCH))
    }

    /// Its id, if it can be waited for alone. A wait for the whole group takes time for each of its threads.
    fn waitable_id(&self) -> Option<c_int> {
        Some(self.id()).filter(|id| *id != self.process && !self.is_executing.get())
    }

    /// Without `only`, it reaps the other threads that have ended: Linux reports neither a first thread nor an `execve` before that.
    fn find_stop(&self, only: Option<c_int>, flags: c_int) -> Option<Stop> {
        let status = loop {
            let (thread, status) = self.tree.group.wait(only, flags)?;
            if thread == self.id() || thread == self.process && status >> 16 == libc::PTRACE_EVENT_EXEC {
                self.id.set(thread);
                break status;
            }
        };
        if !libc::WIFSTOPPED(status) {
            self.state.set(State::Killed(Signal(fatal_signal(status))));
            return None;
        }
        self.state.set(State::Stopped);
        Some(match (status >> 16, libc::WSTOPSIG(status)) {
            (0, signal) if signal == libc::SIGTRAP | 0x80 => Stop::Call,
            (0, signal) => Stop::Signal(Signal(signal)),
            (event, _) => Stop::Event(event),
        })
    }
}
