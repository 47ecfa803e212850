//! Task nodes: programs that run within tasks of the simulator, and make their system calls without a process. For `sim-tokio`.
//!
//! ```text
//!   task of the simulator ──poll──► fiber: the program ──system call──► the handler that processes use
//!            ▲                                                               │ has to wait
//!            └──────────────────────────────Pending──────────────────────────┘
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `node` | the state of a task node, and that of all of a run |
//! | `thread` | a fiber as a task: its waits, and its end |
//! | `threads` | the threads of a test's body, which can switch at each atomic operation |
//! | `spawned` | the threads of a node in a `Simulation`, which take turns at their waits |
//! | `real` | the waits and wakes between such a node and real threads |
//! | `calls` | answers system calls |
//! | `shortcuts` | the three most frequent ones |
//! | `support` | which calls a task node can make |
//! | `futex` | waits for locks |
//! | `watcher` | answers the functions that the guard replaces |
//! | `wakers` | shows the waits of other executors to a report |
//!
//! Invariant: a call is simulated, is harmless (`native/fiber/housekeeping.rs`), or ends the run as undecided.

mod node;
mod thread;
pub mod threads;
mod spawned;
mod real;
mod calls;
mod shortcuts;
mod support;
mod futex;
mod watcher;
mod wakers;

use std::ffi::c_int;
use std::future::pending;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::task::Waker;
use std::time::Duration;

use sim_runtime::Handle;
use sim_runtime::external::{end_run_undecided, needs_process};
use sim_runtime::verdict::{NEEDS_PROCESS, UNFIT_MACHINE};

pub use self::node::{FIRST_DESCRIPTOR, SIGNAL_PIPE};
use self::node::{TaskNode, TaskNodes};
use self::thread::{TaskThread, Wait, with_current};
use crate::native::fiber::Fiber;
pub use crate::native::fiber::system_call;
use crate::native::requirements::note_nested_node;
use crate::test_environment::TestEnvironment;

/// The threads that a task node may start.
#[derive(Copy, Clone, Debug)]
pub enum Threading {
    /// Those of [`permit_thread`].
    Jobs,
    /// Any, and each runs until it waits. One that is no job first calls `on_start`.
    InTurns {
        /// It must not wait.
        on_start: fn(),
    },
    /// Any, with switches. It must be the only node of its process at a time, after [`threads::install`].
    Any,
}

static HAS_REFUSED_THREAD: AtomicBool = AtomicBool::new(false);

/// Whether a run of this process has ended because its node wanted [`Threading::Any`].
pub fn has_refused_thread() -> bool {
    HAS_REFUSED_THREAD.load(Ordering::Relaxed)
}

/// Runs `main`, which must not panic, as a task node. `next_task_id` is tokio's.
///
/// # Cancel safety
/// Not cancel safe: dropping the future kills the node.
pub async fn run(
    test: Option<Arc<TestEnvironment>>,
    next_task_id: Option<u64>,
    threading: Threading,
    main: Box<dyn FnOnce()>,
) {
    refuse_in_task("starts another task node");
    if let Some(obstacle) = crate::native::confinement::runs::obstacle() {
        end_run_undecided(UNFIT_MACHINE, obstacle);
        return pending().await;
    }
    if let Some(obstacle) = crate::native::confinement::runs::obstacle_of_test() {
        end_run_undecided(NEEDS_PROCESS, obstacle);
        return pending().await;
    }
    LazyLock::force(&watcher::REPLACED);
    wakers::watch_if_wanted();
    // Only the body of a test is alone in its process, so that all later ids are those of its tasks.
    crate::tokio_tasks::memory::offer_task_node(test.as_ref().and(next_task_id));

    match Fiber::spawn(test.as_ref().map(|test| test.thread_name.as_str()), main) {
        Ok(fiber) => TaskThread::first(TaskNode::new(test, threading), fiber).await,
        Err(error) => {
            match note_nested_node() {
                Some(obstacle) => end_run_undecided(UNFIT_MACHINE, obstacle),
                None => needs_process(&format!("cannot start, because {error}")),
            }
            pending().await
        }
    }
}

/// In a task node, ends the run because the program does `what`, and never returns.
pub fn refuse_in_task(what: &str) {
    with_current(|thread| sim_guard::unwatched(|| thread.refuse(what)));
}

/// In a task node, ends the run unless the entry of `/proc/PID` with these `names` can do without a real process.
fn check_entry_of_proc(names: &[&str]) {
    let is_own_descriptor =
        |number: &str| number.parse().is_ok_and(|number: c_int| number >= FIRST_DESCRIPTOR);
    match names {
        [] | ["cgroup" | "cwd" | "exe" | "fd" | "maps" | "mountinfo" | "mounts" | "net" | "root"] => {}
        ["fd", number] if is_own_descriptor(number) => {}
        _ => refuse_in_task(&format!("reads /proc/self/{}", names.join("/"))),
    }
}

/// The calling task node has looked for a host name that the simulation lacks.
pub fn note_unknown_host() {
    with_current(|thread| thread.node.context.machine.attempts.note_lacking_server());
}

/// Whether the caller is the code of a task node.
pub fn is_inside() -> bool {
    with_current(|_| ()).is_some()
}

/// Whether the caller is a thread that a node with [`Threading::InTurns`] has started itself.
pub fn is_spawned() -> bool {
    with_current(TaskThread::is_spawned) == Some(true)
}

/// Whether the caller is a task node that was killed. All its calls fail, and it should return without further work.
pub fn is_killed() -> bool {
    with_current(|thread| thread.node.is_over.get()) == Some(true)
}

/// Lets `duration_ns` pass if the caller is a task node. Returns `false` instead if that node [was killed](is_killed).
pub fn take_time_if_alive(duration_ns: u64) -> bool {
    let is_killed = with_current(|thread| {
        let is_over = thread.node.is_over.get();
        if !is_over {
            // The node's own handle does not show that the simulator is at work.
            thread.as_simulator(|| thread.node.world.take_time(duration_ns));
        }
        is_over
    });
    !matches!(is_killed, Some(true))
}

/// The caller has set up its event loop, on the first descriptor that it opened. A kill wakes `waker`.
pub fn begin_event_loop(waker: &Waker) {
    with_current(|thread| thread.as_simulator(|| thread.node.begin_event_loop(waker)));
}

/// Lets the caller start one thread, for a job of its event loop. Only threads that end with their node may run in it: one that a static keeps would be missing in
/// the next run.
pub fn permit_thread() {
    with_current(|thread| thread.may_start_thread.set(thread.node.event_loop.get().is_some()));
}

/// In the event loop of a task node: lets its jobs run until they wait or end. It returns at once after a kill.
pub fn let_jobs_run() {
    with_current(|thread| {
        if let Some(threads) = &thread.node.threads {
            sim_guard::unwatched(|| threads.within_simulator(|| threads.give_way(thread)));
        } else if thread.node.jobs.borrow().iter().any(|job| !job.is_finished()) {
            let _ = thread.wait(Wait::EventLoop, sim_runtime::yield_now());
        }
    });
}

/// In a job of a task node: waits. Unlike `thread::sleep`, it does not panic after a kill.
pub fn delay_job(delay: Duration) {
    with_current(|thread| thread.as_simulator(|| thread.wait(Wait::Call, sim_runtime::time::sleep(delay))));
}

/// If `descriptor` is an `eventfd` of a task node in this run, adds to it. Any node may hold a waker that does this.
pub fn signal_event(descriptor: c_int) {
    let Some(world) = Handle::try_current() else { return real::note_event(descriptor) };
    if world.device::<TaskNodes>().signal_event(descriptor).is_some() {
        with_current(|thread| thread.check_event(descriptor));
    }
}
