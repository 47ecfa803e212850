//! A thread of a task node, as a task of the simulator: its waits, and its end.
//!
//! | at the kill of its node, a thread that | |
//! |---|---|
//! | waits in the event loop | returns from it at once, and so runs the destructors of its futures |
//! | waits in another call, or sleeps | stands still until the run is over. Then that call and all later ones fail |
//! | does not end after such errors | is never resumed, and its memory stays |

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::ffi::c_long;
use std::mem::ManuallyDrop;
use std::pin::{Pin, pin};
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, Waker};

use sim_runtime::device::DeviceApi;
use sim_runtime::external::{needs_process, needs_process_to_end, without_watchdog};
use sim_runtime::frames::Frames;
use sim_runtime::guest::{self, GuestHooks};

use super::calls::Pace;
use super::node::TaskNode;
use super::watcher::TaskWatcher;
use crate::native::fiber::{Fiber, Kernel};

static HOOKS: GuestHooks = GuestHooks { call_outside: Fiber::call_outside, is_over: super::is_killed };

thread_local! {
    /// Without a destructor, since those of other thread-locals still make calls.
    static CURRENT: ManuallyDrop<RefCell<Option<Rc<TaskThread>>>> = const { ManuallyDrop::new(RefCell::new(None)) };
}

/// Calls `use_it` if the caller is a thread of a task node.
#[inline]
pub(super) fn with_current<R>(use_it: impl FnOnce(&TaskThread) -> R) -> Option<R> {
    CURRENT.with(|current| current.borrow().as_deref().map(use_it))
}

/// The node was killed during a wait.
pub(super) struct Killed;

/// What a thread waits for.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Wait {
    EventLoop,
    Lock,
    Call,
}

impl Wait {
    /// For the report of a stuck run.
    fn reason(self) -> &'static str {
        match self {
            Self::EventLoop => "a socket, timer or waker of its tokio tasks",
            Self::Lock => "another thread, which blocks this one",
            Self::Call => "a blocking system call",
        }
    }
}

pub(super) struct TaskThread {
    this: Weak<Self>,
    pub(super) node: Rc<TaskNode>,
    fiber: Rc<Fiber>,
    is_first: bool,
    /// That of its task, which may change with each poll.
    waker: RefCell<Waker>,
    /// Set while it is suspended in [`TaskThread::wait`].
    wait: Cell<Option<Wait>>,
    pub(super) pace: Pace,
    pub(super) may_start_thread: Cell<bool>,
    /// It is never resumed.
    is_abandoned: Cell<bool>,
}

impl TaskThread {
    /// The node ends with this thread.
    pub(super) fn first(node: Rc<TaskNode>, fiber: Rc<Fiber>) -> ThreadFuture {
        Self::future(node, fiber, true)
    }

    fn future(node: Rc<TaskNode>, fiber: Rc<Fiber>, is_first: bool) -> ThreadFuture {
        ThreadFuture(Rc::new_cyclic(|this: &Weak<Self>| {
            fiber.attach(this.clone());
            Self {
                this: this.clone(),
                node,
                fiber,
                is_first,
                waker: RefCell::new(Waker::noop().clone()),
                wait: Cell::new(None),
                pace: Pace::default(),
                may_start_thread: Cell::new(false),
                is_abandoned: Cell::new(false),
            }
        }))
    }

    /// On the fiber: lets the simulation run until `future` is ready.
    #[inline]
    pub(super) fn wait<F: Future>(&self, wait: Wait, future: F) -> Result<F::Output, Killed> {
        {
            let mut future = pin!(future);
            while !self.node.is_over.get() {
                if let Poll::Ready(output) =
                    future.as_mut().poll(&mut Context::from_waker(&self.waker.borrow()))
                {
                    return Ok(output);
                }

                if wait != Wait::EventLoop {
                    sim_runtime::waits::note_block();
                }
                self.wait.set(Some(wait));
                Fiber::suspend();
                self.wait.set(None);
                self.pace.note_wait();
            }
        }

        // The future has let go of its files and timers.
        match self.node.event_loop.get() {
            Some(waker) if wait == Wait::EventLoop => waker.wake_by_ref(),
            _ => Fiber::suspend(),
        }
        Err(Killed)
    }

    /// On the fiber: ends the run, because the program does `what`.
    ///
    /// An error instead could be ignored, or poison a static for all later runs.
    pub(super) fn refuse(&self, what: &str) -> ! {
        self.refuse_with(needs_process, what)
    }

    /// The same for an attempt to end the process, by a system call or by a `function` of libc.
    pub(super) fn refuse_exit(&self, function: Option<&str>) -> ! {
        let how = function.map(|name| format!(" with `{name}`")).unwrap_or_default();
        self.refuse_with(needs_process_to_end, &format!("ends its process{how}"))
    }

    fn refuse_with(&self, end_run: fn(&str), what: &str) -> ! {
        if !self.node.is_over.get() {
            let backtrace = Backtrace::force_capture();
            Fiber::call_outside(&mut || {
                let text = without_watchdog(|| sim_guard::unwatched(|| backtrace.to_string()));
                // Lines of libc would be taken for the program's.
                let is_of_c = |line: &str| line.trim_start().starts_with("at ") && !line.contains(".rs:");
                let frames =
                    Frames::parse(&String::from_iter(text.split_inclusive('\n').filter(|it| !is_of_c(it))));
                let line = frames.program_line().or_else(|| frames.dependency_line());
                end_run(&line.map_or_else(|| what.to_owned(), |line| format!("{what}, at {line}")));
            });
        }
        self.abandon()
    }

    /// On the fiber.
    pub(super) fn abandon(&self) -> ! {
        self.is_abandoned.set(true);
        loop {
            Fiber::suspend();
        }
    }

    /// Lets a thread of a killed node go on. Returns whether there is nothing more to do for it.
    pub(super) fn run_to_end(&self) -> bool {
        self.fiber.resume().is_err() || self.fiber.has_ended() || self.is_abandoned.get()
    }
}

impl Kernel for TaskThread {
    fn begin(&self) {
        CURRENT.with(|current| current.replace(self.this.upgrade()));
        self.node.access.enter(&HOOKS);
        sim_guard::watch::watch_thread(&TaskWatcher);
    }

    fn call(&self, number: c_long, arguments: [u64; 6]) -> i64 {
        self.answer(number, arguments)
    }

    fn start_thread(&self, make: &dyn Fn() -> Rc<Fiber>) -> bool {
        if self.node.is_over.get() {
            return false;
        }
        if !self.may_start_thread.take() {
            self.refuse("starts a thread");
        }

        let job = sim_runtime::task("spawn_blocking").spawn(Self::future(self.node.clone(), make(), false));
        let mut jobs = self.node.jobs.borrow_mut();
        jobs.retain(|job| !job.is_finished());
        jobs.push(job);
        true
    }

    fn end(&self) {
        CURRENT.with(|current| current.take());
        guest::leave();
    }
}

/// Runs a thread to its end. Dropping it earlier kills its node.
pub(super) struct ThreadFuture(Rc<TaskThread>);

impl Future for ThreadFuture {
    type Output = ();

    #[inline(always)]
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let thread = &*self.0;
        if thread.is_abandoned.get() || thread.node.is_over.get() {
            return Poll::Pending;
        }

        thread.waker.borrow_mut().clone_from(cx.waker());
        if let Err(error) = thread.fiber.resume() {
            needs_process(&format!("cannot go on, because {error}"));
        }
        thread.node.all.waiters.wake_changed();

        if let Some(wait) = thread.wait.get() {
            thread.node.world.note_wait(cx.waker(), wait.reason());
        }
        if thread.fiber.has_ended() { Poll::Ready(()) } else { Poll::Pending }
    }
}

impl Drop for ThreadFuture {
    fn drop(&mut self) {
        let thread = &self.0;
        let node = &thread.node;
        if thread.fiber.has_ended() && !thread.is_first {
            return;
        }

        node.is_over.set(true);
        node.release();
        if thread.wait.get().is_some() {
            // A killed process would say nothing more, so the events of its destructors must not reach a check.
            node.world.unobserved(|| guest::as_host(|| _ = thread.fiber.resume()));
            node.all.waiters.wake_changed();
        }
        if !thread.fiber.has_ended() {
            node.all.interrupted.borrow_mut().push(thread.clone());
        }
    }
}
