//! Polls the tasks of a runtime with several threads, which is the only one of ours in its process.
//!
//! Tasks are not held back there, since one could wait behind another that blocks its thread. The seed switches threads before each
//! poll instead, and within polls if it takes that freedom.

use std::future::poll_fn;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;

use sim_io::runtime::tokio_order::{self, Obstacle, Step};
use sim_ordered::OrderedMap;
use sim_process::task::threads;
use sim_tasks::freedoms::{Freedoms, StepOutcome};
use sim_tasks::layout::Header;
use tokio::runtime::Runtime;

use super::raw_task::RawTask;
use super::{CONTROLS, Main};

static HAS_WORKERS: AtomicBool = AtomicBool::new(false);
static IS_VARIED: AtomicBool = AtomicBool::new(false);

/// By the id of a task, which counts from 1 in a process: its polls so far, and the outcome of the latest.
static TASKS: Mutex<OrderedMap<u64, (u64, StepOutcome)>> = Mutex::new(OrderedMap::new());

thread_local! {
    static FREEDOMS: Option<Rc<Freedoms>> = Freedoms::of_run(CONTROLS, false);
}

pub(super) fn block_on(runtime: &Runtime, mut main: Main<'_>) {
    HAS_WORKERS.store(true, Ordering::Relaxed);
    let is_varied = !threads::has_switches() && tokio_order::open_queue().is_some();
    IS_VARIED.store(is_varied, Ordering::Relaxed);
    tasks().clear();

    let freedoms = if is_varied { FREEDOMS.with(Clone::clone) } else { None };
    let Some(freedoms) = freedoms else { return runtime.block_on(main) };
    let mut step = Step { task: 0, polls: 0, code: 0 };
    let mut previous = StepOutcome::default();
    runtime.block_on(poll_fn(|cx| {
        let result;
        (result, previous) = freedoms.poll_main(step, previous, cx.waker(), &mut |cx| main.as_mut().poll(cx));
        step.polls += 1;
        result
    }));
}

pub(super) fn exist() -> bool {
    HAS_WORKERS.load(Ordering::Relaxed)
}

/// Why the tasks of a runtime that `order.rs` does not run keep their order.
pub(super) fn obstacle() -> Obstacle {
    if exist() { Obstacle::Threads } else { Obstacle::Foreign }
}

/// See [`crate::keep_task_order`].
pub(super) fn keep_order() {
    IS_VARIED.store(false, Ordering::Relaxed);
}

/// Polls a spawned task of any other runtime than those of `order.rs`.
pub(super) fn poll(task: RawTask) {
    if !IS_VARIED.load(Ordering::Relaxed) {
        return task.poll();
    }
    if threads::is_inside() {
        threads::offer_switch();
    } else {
        thread::yield_now();
    }
    let Ok(Some(freedoms)) = FREEDOMS.try_with(Clone::clone) else { return task.poll() };
    let Some((Header { id, .. }, code)) = task.header_with_future() else { return task.poll() };

    // Another worker may poll the task again before this poll's outcome is known, so it is assumed to spend the budget.
    let (polls, previous) = tasks().get(&id).copied().unwrap_or_default();
    tasks().insert(id, (polls + 1, StepOutcome { has_spent_budget: true, ..previous }));

    let step = Step { task: id, polls, code };
    let outcome = freedoms.poll_task(step, previous, || task.poll());
    if let Some((_, latest)) = tasks().get_mut(&id).filter(|(count, _)| *count == polls + 1) {
        *latest = outcome;
    }
}

fn tasks() -> MutexGuard<'static, OrderedMap<u64, (u64, StepOutcome)>> {
    TASKS.lock().unwrap_or_else(PoisonError::into_inner)
}
