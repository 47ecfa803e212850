//! Notices when two of the program's own jobs of `spawn_blocking` overlap, in a body without threads.
//!
//! Such jobs take turns only where they wait, and most never do. So one that ends before the next begins still overlaps it, if that was
//! already spawned. The ids of tasks show this, since they grow in the order of spawning.
//!
//! Not here: which jobs are tokio's own (`layout` in crate `sim-tasks`), and where the test runs next (`attribute/stage.rs`).

use std::sync::{Mutex, PoisonError};

use sim_io::runtime::Handle;
use sim_process::task;

use super::PREPARED;
use super::raw_task::RawTask;

#[derive(Default)]
struct Watch {
    /// The jobs of the current run that have begun, and not ended.
    running: u64,
    /// Each task with a lower id was spawned before the latest job of the current run had ended.
    next_id_at_end: u64,
    /// In any run of this process.
    has_job: bool,
    has_overlap: bool,
}

/// Only the process of a test sets this. Its runs follow each other.
static WATCH: Mutex<Option<Watch>> = Mutex::new(None);

/// `None` unless jobs are watched.
fn with_watch<R>(use_it: impl FnOnce(&mut Watch) -> R) -> Option<R> {
    WATCH.lock().unwrap_or_else(PoisonError::into_inner).as_mut().map(use_it)
}

/// Before each run of a body in a task node without threads.
pub(crate) fn watch_jobs() {
    let mut watch = WATCH.lock().unwrap_or_else(PoisonError::into_inner);
    let watch = watch.get_or_insert_default();
    watch.running = 0;
    watch.next_id_at_end = 0;
}

/// Whether any watched run has had a job of the program.
pub(crate) fn has_had_job() -> bool {
    with_watch(|watch| watch.has_job) == Some(true)
}

/// Whether two such jobs have overlapped in any watched run.
pub(crate) fn have_jobs_overlapped() -> bool {
    with_watch(|watch| watch.has_overlap) == Some(true)
}

/// Runs `job` to its end.
pub(super) fn run(job: RawTask) {
    // After `keep_task_order`, threads would not switch either.
    let may_race = || Handle::try_current().is_some_and(|world| !world.has_renounced_freedoms());
    if !job.is_job_of_program() || !task::is_inside() || !may_race() {
        return job.poll();
    }

    let id = job.header().map(|(header, _)| header.id);
    with_watch(|watch| {
        watch.has_job = true;
        watch.has_overlap |= watch.running > 0 || id.is_some_and(|id| id < watch.next_id_at_end);
        watch.running += 1;
    });
    job.poll();
    with_watch(|watch| {
        watch.running = watch.running.saturating_sub(1);
        watch.next_id_at_end = PREPARED.statics.next_task_id().unwrap_or(0);
    });
}
