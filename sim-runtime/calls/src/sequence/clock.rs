//! The tasks and the time of tokio's runtime. `no_clock.rs` has the same functions for a build without tokio.
//!
//! The clock is paused or simulated, so a sleep costs no real time, and ends only once no task is ready.

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::runtime::{Builder, Handle};
use tokio::time::Instant;

pub(crate) const HAS_TIME: bool = true;

/// Runs `future` on a new runtime, whose tasks end with it.
pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    let mut builder = Builder::new_current_thread();
    builder.enable_time().start_paused(true);
    let runtime = builder.build().expect("a runtime without I/O needs nothing of the system");

    // Each call stands for a task, so they must not share the budget of one.
    let output = runtime.block_on(tokio::task::unconstrained(future));
    // The destructors of tasks belong to no sequence.
    crate::panics::ignore(|| runtime.shutdown_background());
    output
}

/// The tasks of earlier sequences count too, if the runtime is shared.
pub(crate) fn has_tasks() -> bool {
    Handle::current().metrics().num_alive_tasks() > 0
}

/// How often the runtime has waited for a timer. That measures the cost of time that passes.
pub(crate) fn parks() -> u64 {
    let metrics = Handle::current().metrics();
    (0..metrics.num_workers()).map(|worker| metrics.worker_park_count(worker)).sum()
}

/// A number that changes before any worker runs a task. `None` while one is awake.
pub(crate) fn idle_since() -> Option<u64> {
    let metrics = Handle::current().metrics();
    // The count of a parked worker is odd.
    let counts = (0..metrics.num_workers()).map(|worker| metrics.worker_park_unpark_count(worker));
    counts.map(|count| Some(count).filter(|count| count % 2 == 1)).sum()
}

/// Lets `code` use the caller's runtime from another thread.
pub(crate) fn within_runtime(code: impl FnOnce() + Send) -> impl FnOnce() + Send {
    let runtime = Handle::current();
    move || {
        let _entered = runtime.enter();
        code();
    }
}

pub(crate) struct Stopwatch(Instant);

impl Stopwatch {
    pub(crate) fn start() -> Self {
        Self(Instant::now())
    }

    /// Whether a timer can have fired since its start.
    pub(crate) fn has_ticked(&self) -> bool {
        self.0.elapsed() >= Duration::from_millis(1)
    }
}

pub(crate) async fn run_tasks() {
    tokio::task::yield_now().await;
}

/// Sleeps until `time` has passed, or `is_interrupted`. Returns the time that has passed.
pub(crate) async fn sleep(
    time: Duration,
    is_interrupted: &mut dyn FnMut(&mut Context<'_>) -> bool,
) -> Duration {
    let start = Instant::now();
    let mut timer = pin!(tokio::time::sleep_until(start + time));
    poll_fn(|cx| if is_interrupted(cx) { Poll::Ready(()) } else { timer.as_mut().poll(cx) }).await;
    start.elapsed()
}
