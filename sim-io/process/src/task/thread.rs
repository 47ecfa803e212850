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
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};

use sim_diagnosis::pools::{Site, StartedThreads};
use sim_runtime::Handle;
use sim_runtime::device::DeviceApi;
use sim_runtime::external::{THREAD_OF_NODE, needs_process, needs_process_to_end, without_watchdog};
use sim_runtime::frames::Frames;
use sim_runtime::guest::{self, GuestHooks};
use sim_runtime::verdict::Category;

use super::calls::Pace;
use super::node::TaskNode;
use super::threads::{self, Member, Source};
use super::watcher::TaskWatcher;
use super::{HAS_REFUSED_THREAD, Threading};
use crate::native::fiber::{Access, Caller, Fiber, Kernel, points};

/// All system calls count as uses of this, which is no address of a program.
const ADDRESS_OF_KERNEL: u64 = 1;

static HOOKS: GuestHooks =
    GuestHooks { call_outside: Fiber::call_outside, is_over: super::is_killed, on_need };

/// The objects of `sim-io` use the world without a sign, so a switch could fall within them.
fn on_need() {
    with_current(|thread| {
        if thread.node.threads.is_some() {
            thread.refuse("calls `sim-io` beside threads");
        }
    });
}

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

#[derive(Copy, Clone, PartialEq, Eq)]
enum Origin {
    /// The node ends with it.
    First,
    /// Of `spawn_blocking`, or any further one of a node with `threads`.
    Job,
    /// See `spawned.rs`.
    Spawned(Site),
}

/// The simulator's handlers use the stack of the thread that calls them. A stack of 256 KiB has this left beside its thread-locals.
const LEAST_STACK_BYTES: u64 = 224 << 10;

pub(super) struct TaskThread {
    this: Weak<Self>,
    pub(super) node: Rc<TaskNode>,
    pub(super) fiber: Rc<Fiber>,
    origin: Origin,
    pub(super) has_begun: Cell<bool>,
    /// Only a node with `threads` uses it.
    pub(super) member: Member,
    /// That of its task, which may change with each poll.
    waker: RefCell<Waker>,
    /// Set while it is suspended in [`TaskThread::wait`].
    pub(super) wait: Cell<Option<Wait>>,
    /// Its latest turn only looked at a lock, and ran no code of the program.
    has_only_looked: Cell<bool>,
    pub(super) pace: Pace,
    pub(super) may_start_thread: Cell<bool>,
    /// Of the thread that it is about to spawn.
    pub(super) site_of_spawn: Cell<Site>,
    /// Where it has woken a real thread since it last waited. That may be the thread of another run.
    pub(super) woken_futex: Cell<Option<u64>>,
    /// It is never resumed.
    pub(super) is_abandoned: Cell<bool>,
}

impl TaskThread {
    /// The node ends with this thread.
    pub(super) fn first(node: Rc<TaskNode>, fiber: Rc<Fiber>) -> ThreadFuture {
        ThreadFuture(Self::new(node, fiber, Origin::First))
    }

    fn new(node: Rc<TaskNode>, fiber: Rc<Fiber>, origin: Origin) -> Rc<Self> {
        let thread = Rc::new_cyclic(|this: &Weak<Self>| {
            fiber.attach(this.clone());
            Self {
                this: this.clone(),
                node,
                fiber,
                origin,
                has_begun: Cell::new(false),
                member: Member::default(),
                waker: RefCell::new(Waker::noop().clone()),
                wait: Cell::new(None),
                has_only_looked: Cell::new(false),
                pace: Pace::default(),
                may_start_thread: Cell::new(false),
                site_of_spawn: Cell::new(0),
                woken_futex: Cell::new(None),
                is_abandoned: Cell::new(false),
            }
        });
        if let Some(threads) = &thread.node.threads {
            thread.waker.replace(threads.add(thread.clone()));
        }
        thread
    }

    pub(super) fn is_spawned(&self) -> bool {
        matches!(self.origin, Origin::Spawned(_))
    }

    /// On the fiber: calls `code` of the simulator, within which no other thread of the node runs unless it waits.
    #[inline(always)]
    pub(super) fn as_simulator<R>(&self, code: impl FnOnce() -> R) -> R {
        let Some(threads) = &self.node.threads else { return code() };
        sim_guard::unwatched(|| {
            let result = threads.within_simulator(code);
            threads.take_wakes();
            result
        })
    }

    /// On the fiber: lets the simulation run until `future` is ready.
    #[inline]
    pub(super) fn wait<F: Future>(&self, wait: Wait, future: F) -> Result<F::Output, Killed> {
        {
            let mut future = pin!(future);
            let since_ns = self.node.world.now_ns();
            let mut is_resumed = false;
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
                self.has_only_looked.set(is_resumed && wait == Wait::Lock);
                match &self.node.threads {
                    Some(threads) => threads.suspend(),
                    None if self.is_spawned() && wait != Wait::EventLoop => {
                        let address = std::ptr::from_ref(self).addr();
                        self.node.world.as_blocked_thread(address, since_ns, Fiber::suspend);
                    }
                    None => Fiber::suspend(),
                }
                is_resumed = true;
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
        if self.node.world.is_aborting_for_panic() {
            self.abandon();
        }
        // No node process is likely to have the same switches.
        if function == Some("abort") && threads::has_switches() {
            self.refuse_with(fail_as_aborted, "the process has aborted");
        }
        let how = function.map(|name| format!(" with `{name}`")).unwrap_or_default();
        self.refuse_with(needs_process_to_end, &format!("ends its process{how}"))
    }

    pub(super) fn refuse_with(&self, end_run: fn(&str), what: &str) -> ! {
        if threads::is_continuation() {
            Fiber::call_outside(&mut || end_run(what));
        } else if !self.node.is_over.get() {
            let backtrace = Backtrace::force_capture();
            Fiber::call_outside(&mut || {
                let text = without_watchdog(|| sim_guard::unwatched(|| backtrace.to_string()));
                let line = Frames::line_of_caller(&text);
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

fn fail_as_aborted(evidence: &str) {
    let world = Handle::current();
    world.fail(Category::Crash, "abort", "abort", evidence.to_owned());
    world.end_run();
}

impl Kernel for TaskThread {
    fn begin(&self) {
        CURRENT.with(|current| current.replace(self.this.upgrade()));
        self.node.access.enter(&HOOKS);
        self.has_begun.set(true);
        sim_guard::watch::watch_thread(&TaskWatcher);
        if let Some(threads) = &self.node.threads {
            threads.begin();
        }
        if let Threading::InTurns { on_start } = self.node.threading
            && self.is_spawned()
        {
            on_start();
        }
    }

    fn call(&self, number: c_long, arguments: [u64; 6]) -> i64 {
        match &self.node.threads {
            Some(threads) => {
                // The order of two calls matters as that of two atomic operations does, for example for one file.
                if !matches!(number, libc::SYS_futex | libc::SYS_sched_yield) {
                    threads.point(self, Access::Write(ADDRESS_OF_KERNEL), Source::SystemCall(number));
                }
                self.as_simulator(|| threads.answer(self, number, arguments))
            }
            None => self.answer(number, arguments),
        }
    }

    fn wake(&self, address: u64, most: u32) -> u32 {
        let Some(threads) = &self.node.threads else {
            self.check_wake(address);
            return 0;
        };
        let woken = threads.futexes.wake(address, most);
        if woken > 0 {
            threads.take_wakes();
        }
        woken
    }

    fn note_real_wake(&self, address: u64) {
        self.woken_futex.set(Some(address));
    }

    fn point(&self, access: Access, caller: Caller) {
        if let Some(threads) = &self.node.threads {
            threads.point(self, access, Source::Atomic(caller));
        }
    }

    fn use_freed(&self, free: u64) -> ! {
        threads::fail_at_freed(self, free)
    }

    fn start_thread(&self, make: &dyn Fn() -> Rc<Fiber>) -> bool {
        if self.node.is_over.get() {
            return false;
        }
        let is_job = self.may_start_thread.take();
        let (origin, name) = match self.node.threading {
            Threading::Jobs if !is_job => {
                HAS_REFUSED_THREAD.store(true, Ordering::Relaxed);
                // The test starts again with threads, and shows no line. To find one, it would read debug information.
                Fiber::call_outside(&mut || needs_process("starts a thread"));
                self.abandon()
            }
            Threading::InTurns { .. } if !is_job => {
                (Origin::Spawned(self.site_of_spawn.get()), THREAD_OF_NODE)
            }
            _ => (Origin::Job, "spawn_blocking"),
        };
        let fiber = make();
        if !is_job && (1..LEAST_STACK_BYTES).contains(&fiber.stack_bytes()) {
            self.refuse("starts a thread with a small stack");
        }

        let thread = Self::new(self.node.clone(), fiber, origin);
        if self.node.threads.is_some() {
            return true;
        }
        if thread.is_spawned() {
            sim_runtime::switches::note_threads_in_turns();
        }
        let job = sim_runtime::task(name).spawn(ThreadFuture(thread));
        let mut jobs = self.node.jobs.borrow_mut();
        jobs.retain(|job| !job.is_finished());
        jobs.push(job);
        true
    }

    fn end(&self) {
        points::set_gate(false);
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

        if let Some(threads) = &thread.node.threads {
            return threads.poll(&thread.node.world, cx);
        }

        thread.waker.borrow_mut().clone_from(cx.waker());
        thread.let_real_threads_catch_up();
        if let Err(error) = thread.fiber.resume() {
            needs_process(&format!("cannot go on, because {error}"));
        }
        thread.let_real_threads_run();
        // Each of many waiters looks many times, and would read the words of all others.
        if !thread.has_only_looked.take() {
            thread.node.all.waiters.wake_changed();
        }

        if let Some(wait) = thread.wait.get() {
            thread.node.world.note_wait(cx.waker(), wait.reason());
        }
        if !thread.fiber.has_ended() {
            return Poll::Pending;
        }
        if let Origin::Spawned(site) = thread.origin {
            StartedThreads::note_end(&thread.node.world, site);
        }
        Poll::Ready(())
    }
}

impl Drop for ThreadFuture {
    fn drop(&mut self) {
        let thread = &self.0;
        let node = &thread.node;
        if thread.fiber.has_ended() && thread.origin != Origin::First {
            return;
        }

        node.is_over.set(true);
        if let Some(threads) = &node.threads {
            threads.end();
            return node.release();
        }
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
