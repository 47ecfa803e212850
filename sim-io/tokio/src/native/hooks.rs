//! The functions that tokio calls in place of those that poll, wake and drop its tasks.
//!
//! Invariant: outside nodes they only call the original ones, so a `#[tokio::test]` beside a simulation runs as always.

use std::cell::{Cell, RefCell};
use std::mem::ManuallyDrop;
use std::sync::atomic::{AtomicBool, Ordering};

use sim_io::runtime::export::is_exporting;
use sim_io::runtime::tokio_order::{self, Obstacle};
use sim_io::runtime::{Handle, freedom};
use sim_ordered::CompactSort;
use sim_process::task;
use tokio::runtime::{Runtime, RuntimeMetrics};

use super::raw_task::{RawTask, replace_functions};
use super::{jobs, order, own_runtimes, threads, wakers, workers};

/// Only a process that has one node sets these.
static DELAYS_JOBS: AtomicBool = AtomicBool::new(false);
static NEEDS_NO_WARNING: AtomicBool = AtomicBool::new(false);

/// Only the process of a test sets this.
static POLLS_TAKE_TIME: AtomicBool = AtomicBool::new(false);
const POLL_TAKES_NS: u64 = 1_000;

/// A runtime that is being dropped, and the tasks that it has given up so far.
struct Teardown {
    metrics: RuntimeMetrics,
    tasks: Vec<RawTask>,
}

thread_local! {
    /// Without a destructor, since that of another thread-local may drop a runtime.
    static TEARDOWN: ManuallyDrop<RefCell<Option<Teardown>>> = const { ManuallyDrop::new(RefCell::new(None)) };
}

pub(super) fn install() {
    replace_functions(poll, schedule, shutdown);
    wakers::install();
}

/// In a process whose runtime has one thread. In any other, the workers are jobs too.
pub(super) fn let_jobs_begin_late() {
    DELAYS_JOBS.store(true, Ordering::Relaxed);
}

/// The node wants no other orders.
pub(super) fn leave_foreign_runtimes_alone() {
    if is_exporting() || threads::is_inside() {
        workers::keep_order();
        NEEDS_NO_WARNING.store(true, Ordering::Relaxed);
    }
}

/// For a node that is alone in its runs. Tests expect that some time has passed after an `.await`, and a sleep to last a little longer.
pub(crate) fn let_polls_take_time() {
    POLLS_TAKE_TIME.store(true, Ordering::Relaxed);
}

/// Returns whether the poll may take place, which it may not in a node that was killed.
pub(super) fn begin_poll() -> bool {
    if POLLS_TAKE_TIME.load(Ordering::Relaxed) {
        task::take_time_if_alive(POLL_TAKES_NS)
    } else {
        !task::is_killed()
    }
}

fn poll(task: RawTask) {
    let is_job = task.is_job();
    if is_job {
        delay_job();
    }
    // The rounds of a sentinel take no time.
    if order::has_round_left(&task) && !task::is_killed() {
        return task.schedule();
    }
    if !begin_poll() {
        return task.shutdown();
    }

    let Err(task) = order::offer(task) else { return };
    if is_job {
        return jobs::run(task);
    }
    if !is_exporting() && !threads::is_inside() {
        note_own_runtime();
        return task.poll();
    }
    if !NEEDS_NO_WARNING.swap(true, Ordering::Relaxed) {
        tokio_order::note_obstacle(workers::obstacle());
    }
    workers::poll(task);
}

/// The caller polls a task of a runtime that is none of ours. In a task node, it runs on a further thread.
fn note_own_runtime() {
    thread_local! {
        static IS_NOTED: Cell<bool> = const { Cell::new(false) };
    }

    if task::is_spawned() && !own_runtimes::can_repeat() {
        task::refuse_in_task(
            "has a runtime of its own, whose seeds repeat only on x86-64, in a build that has not inlined tokio's function for them",
        );
    }
    if task::is_inside()
        && !IS_NOTED.replace(true)
        && Handle::try_current().is_some_and(|world| !world.has_renounced_freedoms())
    {
        tokio_order::note_obstacle(Obstacle::Foreign);
    }
}

fn schedule(task: RawTask) {
    order::note_wake(&task);
    task.schedule();
}

#[expect(clippy::disallowed_methods, reason = "the sleep of a node process is simulated")]
fn delay_job() {
    if task::is_inside() {
        // Workers are jobs too. With switches, the threads have their orders without delays.
        if !task::is_killed()
            && !workers::exist()
            && !task::threads::has_switches()
            && let Some(delay) = freedom::delay_of_job()
        {
            task::delay_job(delay);
        }
    } else if DELAYS_JOBS.load(Ordering::Relaxed)
        && let Some(delay) = freedom::delay_of_job()
    {
        std::thread::sleep(delay);
    }
}

/// Calls `end`, so that it drops the tasks in the order of their spawning. tokio's order depends on their ids, and so on earlier runs.
pub(super) fn drop_tasks_in_order(runtime: Runtime, end: fn(Runtime)) {
    TEARDOWN.with(|slot| slot.replace(Some(Teardown { metrics: runtime.metrics(), tasks: Vec::new() })));
    end(runtime);
    TEARDOWN.with(|slot| slot.take()).into_iter().for_each(Teardown::finish);
}

fn shutdown(task: RawTask) {
    let Some(mut teardown) = TEARDOWN.with(|slot| slot.take()) else { return task.shutdown() };

    teardown.tasks.push(task);
    if teardown.metrics.num_alive_tasks() == 0 {
        teardown.finish();
    } else {
        TEARDOWN.with(|slot| slot.replace(Some(teardown)));
    }
}

impl Teardown {
    fn finish(mut self) {
        self.tasks.compact_sort_by_key(|task| task.header().map(|(header, _)| header.id));
        self.tasks.into_iter().for_each(RawTask::shutdown);
    }
}
