//! The one thread of a confined test that has no seccomp filter. It starts the processes that need a filter of their own.
//!
//! A process inherits the filter of the thread that starts it, and Linux allows only one listener among the filters of a process.
//! Not here: the filter (`native/confinement` in crate `sim-process`).

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{OnceLock, mpsc};
use std::{process, thread};

use sim_runtime::ambient::real_threads::unlisted;
use sim_runtime::ambient::unwatched;

use crate::isolation::STACK_BYTES;

type Job = Box<dyn FnOnce() + Send>;

/// The process that has the thread, since a fork has only a copy of this value; and the queue of the thread.
static THREAD: OnceLock<(u32, mpsc::Sender<Job>)> = OnceLock::new();

/// Call it once, before the filter is installed.
pub fn start_thread() {
    let (jobs, queue) = mpsc::channel::<Job>();
    let builder = thread::Builder::new().name("unconfined".to_owned()).stack_size(STACK_BYTES);
    unlisted(|| builder.spawn(|| queue.into_iter().for_each(|job| job())))
        .expect("the system can start a thread");
    THREAD.set((process::id(), jobs)).expect("a process is confined once");
}

/// Whether the processes that [`call`] starts are children of another thread than its caller.
pub fn has_thread() -> bool {
    THREAD.get().is_some()
}

/// Calls `job` on that thread, or here if this process has none.
///
/// # Panics
/// If `job` does.
pub fn call<R: Send + 'static>(job: impl FnOnce() -> R + Send + 'static) -> R {
    let Some((_, jobs)) = THREAD.get().filter(|(id, _)| *id == unwatched(process::id)) else { return job() };

    let (sender, result) = mpsc::sync_channel(1);
    let job = Box::new(move || drop(sender.send(catch_unwind(AssertUnwindSafe(job)))));
    let result = unwatched(|| {
        jobs.send(job).expect("the thread never ends");
        result.recv().expect("each job has a result")
    });
    result.unwrap_or_else(|payload| resume_unwind(payload))
}
