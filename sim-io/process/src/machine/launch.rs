//! The state that one program of a node shares with its descendants. Each [`crate::Process`] has one.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use sim_runtime::external::ExternalProgram;

use super::container::Role;
use super::pace::CallPace;
use super::run_queue::RunQueue;
use super::timing::Timing;
use crate::abi::{Credentials, Signal};
use crate::child_end::ChildEnd;
use crate::objects::clock::TimerQueues;
use crate::output::Output;
use crate::program_tree::ProgramTree;
use crate::tap::Tap;
use crate::tokio_tasks::TokioWatch;

/// See [`crate::Process::on_child_crash`].
pub(crate) type CrashListener = Box<dyn Fn(&str, &str)>;

#[derive(Default)]
pub(crate) struct Launch {
    /// See [`crate::Process::crashes_between_calls`].
    pub(crate) changes_take_time: bool,
    /// Those of its first thread, at the start.
    pub(crate) credentials: Rc<Credentials>,
    pub(crate) role: Role,
    /// The program of a command. Such a node returns only if `exec` fails.
    pub(crate) executable: Option<String>,
    /// The error of that `exec`.
    pub(crate) start_error: RefCell<Option<String>>,
    /// In place of SIGTERM.
    pub(crate) stop_signal: Option<Signal>,
    pub(crate) timing: Timing,
    pub(crate) pace: CallPace,
    pub(crate) timers: Rc<TimerQueues>,
    pub(crate) traces_calls: bool,
    /// Its registration with the run, until it ends.
    pub(crate) program: RefCell<Option<ExternalProgram>>,
    /// The real time for which a thread has run without a system call.
    pub(crate) silent_for: Cell<Duration>,
    /// The real time for which its threads have only spun and handed locks to each other.
    pub(crate) contended_for: Cell<Duration>,
    /// One of its processes may have failed because of `ulimit`.
    pub(crate) shell_limit_note: RefCell<Option<String>>,
    /// It hangs, uses too much memory, or was killed from outside.
    pub(crate) has_ended_run: Cell<bool>,
    pub(crate) output: Rc<RefCell<Output>>,
    pub(crate) tap: Option<Box<dyn Tap>>,
    pub(crate) crash_listener: Option<CrashListener>,
    pub(crate) end_listener: Option<Box<dyn Fn(ChildEnd)>>,
    pub(crate) program_tree: Option<Rc<ProgramTree>>,
    /// Set for a debugger's command.
    pub(crate) effect_listener: Option<Box<dyn Fn(crate::effect::Effect)>>,
    /// See [`crate::Process::crash_is_failure`].
    pub(crate) crash_is_failure: bool,
    pub(crate) tokio: Option<TokioWatch>,
    pub(crate) queue: RunQueue,
}

impl Launch {
    /// `None` when the program has ended.
    pub(crate) fn with_program<T>(&self, call: impl FnOnce(&ExternalProgram) -> T) -> Option<T> {
        self.program.borrow().as_ref().map(call)
    }
}
