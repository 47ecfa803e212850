//! Reports the polls and wakers of a process that has none of our code. The simulator sees them, and calls this in their place.
//!
//! Each waker of the process has a [`Waker`] here that stands for it, so `polls.rs` can track it as any other.

use std::rc::Rc;
use std::task::Waker;

use super::polls::{self, Origin, POLL_FRAME, PollState, Running, Step, TokioTask};
use super::recorder::{Reply, Request, TaskId, WaitId};
use crate::handle::Handle;
use crate::query::StackReader;

/// A process in an examined run.
#[derive(Copy, Clone)]
pub struct RemoteProcess(u32);

impl RemoteProcess {
    /// `None` in any other run.
    pub fn open() -> Option<Self> {
        match (Request::Open { is_process: true }).send() {
            Reply::Process(number) => Some(Self(number)),
            _ => None,
        }
    }

    /// Ends the log of the run, since its hanging processes are about to be killed.
    pub fn conclude() {
        Handle::current().conclude_examination();
    }

    /// The future of the task at `address` was dropped outside its polls.
    pub fn forget_task(self, address: u64) {
        Request::Gone { task: self.task(address) }.send();
    }

    fn task(self, address: u64) -> TaskId {
        TaskId { process: self.0, address: address as usize }
    }
}

/// A use of a waker that may begin a wait.
pub struct RemoteWait<'a> {
    /// The data of that waker.
    pub waker: u64,
    /// The stack pointer of its thread.
    pub stack: u64,
    /// The words of the waker that the process gets in place of a clone.
    pub stored: [u64; 2],
    /// See [`super::track`].
    pub is_nested: bool,
    /// Returns a number that is equal only for equal stacks.
    pub site: &'a dyn Fn() -> Option<u64>,
}

/// A thread of such a process.
pub struct RemoteThread {
    process: RemoteProcess,
    stack: StackReader,
    state: PollState,
    /// The polls within which the running one has begun.
    outer: Vec<Option<Running>>,
}

impl RemoteThread {
    /// `stack` reads the frames of its innermost poll.
    pub fn new(process: RemoteProcess, stack: StackReader) -> Self {
        let stack = Rc::new(move || stack().into_iter().chain([(POLL_FRAME.to_owned(), None)]).collect());
        Self { process, stack, state: PollState::default(), outer: Vec::new() }
    }

    /// The address of the task that it polls.
    pub fn running(&self) -> Option<u64> {
        self.state.running.map(|running| running.task.address as u64)
    }

    /// Returns what is to be done with the task at `address`.
    pub fn begin_poll(&mut self, address: u64, kind: TokioTask) -> Step {
        let task = self.process.task(address);
        self.outer.push(self.state.running.replace(Running::new(task, 0)));
        match self.send(Request::Begin { task, kind }) {
            Reply::Step { step, .. } => step,
            _ => Step::Poll,
        }
    }

    /// Ends the innermost poll. Returns the address of a task that an experiment wants woken.
    pub fn end_poll(&mut self, has_ended: bool) -> Option<u64> {
        self.within(polls::deliver_postponed);
        let Running { task, .. } = std::mem::replace(&mut self.state.running, self.outer.pop()?)?;
        match self.send(Request::End { task, has_ended }) {
            Reply::Wake(address) => Some(address as u64),
            _ => None,
        }
    }

    /// Lets `code` wake and drop tracked wakers as if it ran on this thread.
    pub fn within<R>(&mut self, code: impl FnOnce() -> R) -> R {
        self.state.swap();
        let result = code();
        self.state.swap();
        result
    }

    /// See [`super::track`].
    pub fn track(&mut self, clone: Waker, wait: &RemoteWait<'_>) -> Waker {
        let Some(running) = self.state.running else { return clone };
        let origin = Origin { waker: wait.waker as usize, depth: wait.stack as usize };
        let stack = self.stack.clone();
        self.within(|| polls::track_from(running, origin, clone, &|| begin_wait(running.task, wait, &stack)))
    }

    /// The running task wakes itself without a clone of its waker.
    pub fn note_self_wake(&self, wait: &RemoteWait<'_>) {
        if let Some(wait) = self.state.running.and_then(|running| begin_wait(running.task, wait, &self.stack))
        {
            self.send(Request::Yields { wait });
        }
    }

    /// Whether an experiment goes on when the running poll ends, and that poll may just have begun its last wait.
    pub fn is_before_experiment(&self) -> bool {
        Handle::current().is_before_experiment(self.process.0)
    }

    fn send(&self, request: Request) -> Reply {
        Handle::current().hear_of_wait(request, Some(&self.stack))
    }
}

fn begin_wait(task: TaskId, used: &RemoteWait<'_>, stack: &StackReader) -> Option<WaitId> {
    let Reply::Wait { wait, wants_stack } = (Request::Cloned { task, is_nested: used.is_nested }).send()
    else {
        return None;
    };
    if wait.wants_queue {
        Request::Stores { wait, waker: used.stored, stack: used.stack }.send();
    }
    if wants_stack {
        let site = (used.site)().unwrap_or(wait.number);
        Handle::current().hear_of_wait(Request::Stands { wait, site }, Some(stack));
    }
    Some(wait)
}
