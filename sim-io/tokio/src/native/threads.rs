//! The program of a task node with threads, and what its tasks tell the threads' scheduler.
//!
//! Not here: that scheduler (`task/threads` in crate `sim-process`).

use std::future::poll_fn;
use std::hint::black_box;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::Poll;

use futures::future::LocalBoxFuture;
use sim_io::runtime::freedom;
use sim_process::task::{self, threads};
use sim_runner::isolation::awaiting_other_runs;
use tokio::runtime::{Builder, RuntimeFlavor};

use super::raw_task::RawTask;
use super::wakers::TaskWaker;
use super::{PREPARED, THREAD_NAME, block_on, build, report_panic, workers};

/// Only the process of a test whose seeds have threads sets this.
static HAS_THREADS: AtomicBool = AtomicBool::new(false);

/// Before the first run with threads, while no other thread of this process runs.
pub(crate) fn prepare_threads() -> Result<(), &'static str> {
    if !PREPARED.statics.can_seed() {
        return Err("this executable is stripped, or its tokio is not supported");
    }
    let probes: [threads::Probe; 2] =
        [|value| _ = black_box(value.load(Ordering::Acquire)), |value| value.store(0, Ordering::Release)];
    threads::install(if cfg!(optimised) { &[] } else { &probes })?;
    HAS_THREADS.store(true, Ordering::Relaxed);
    Ok(())
}

/// Whether the caller is a thread of such a node. Each poll asks, also in tests without any.
#[inline]
pub(super) fn is_inside() -> bool {
    HAS_THREADS.load(Ordering::Relaxed) && threads::is_inside()
}

/// Such a node has tokio's statics to itself, also among the runs that explain a failure within the test's own process.
pub(super) fn await_turn() -> MutexGuard<'static, ()> {
    static RUNNING: Mutex<()> = Mutex::new(());
    // A fork has one thread, and must stay away from the gate of other runs.
    RUNNING
        .try_lock()
        .unwrap_or_else(|_| awaiting_other_runs(|| RUNNING.lock().unwrap_or_else(PoisonError::into_inner)))
}

/// Returns whether `main` has returned.
pub(super) fn host(builder: fn() -> Builder, mut main: LocalBoxFuture<'static, ()>) -> bool {
    PREPARED.statics.reset();
    let runtime = build(builder().thread_name(THREAD_NAME));
    threads::note_runtime();
    PREPARED.statics.seed_select_of_futures();

    let has_workers = runtime.handle().runtime_flavor() != RuntimeFlavor::CurrentThread;
    let mut noted = std::pin::pin!(poll_fn(|cx| {
        if has_workers {
            task::begin_event_loop(cx.waker());
        }
        let mut result = Poll::Pending;
        threads::poll_task(0, || {
            result = freedom::lend(cx.waker(), &threads::note_wait, &mut |cx| main.as_mut().poll(cx));
            result.is_ready()
        });
        result
    }));

    let run = || match has_workers {
        true => workers::block_on(&runtime, noted.as_mut()),
        false => block_on(&runtime, noted.as_mut()),
    };
    report_panic(run).is_some()
}

/// Has `poll` poll a task, so that a report can tell whether that still waits.
pub(super) fn poll(task: RawTask, poll: fn(RawTask)) {
    // A worker is a job too, within which others are polled.
    let Some(waker) = TaskWaker::of(&task).filter(|_| !task.is_job()) else { return poll(task) };
    threads::poll_task(task.address(), || {
        poll(task);
        waker.has_ended()
    });
}

/// The waker of a spawned task is being cloned.
#[inline]
pub(super) fn note_clone() {
    if HAS_THREADS.load(Ordering::Relaxed) {
        threads::note_wait();
    }
}
