//! Tries what we assume of tokio (`layout` in crate `sim-tasks`) on runtimes of its own, before any program's tasks are held back.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Poll, Waker};

use sim_io::runtime::tokio_order::{Step, Turn};
use sim_tasks::layout::Header;
use sim_tasks::scheduler::MAIN;
use tokio::runtime::{Builder, Runtime};

use super::executable::address_of;
use super::order::{Chooser, with_order};
use super::raw_task::header_at;
use super::{Main, hooks};

/// More references to a task than the few calls of the test could release by mistake.
const SPARE_WAKERS: usize = 16;

/// Replaces the functions of tokio's tasks if they look as expected. Returns whether tasks can be ordered then.
pub(super) fn install_hooks() -> bool {
    if has_known_header() != Some(true) {
        return false;
    }
    hooks::install();

    // First, because this test survives functions that release too many references.
    keeps_count_of_references() && reverses_three_tasks()
}

/// Whether the header of a task has the id and the runtime that tokio's interface reports.
fn has_known_header() -> Option<bool> {
    let runtime = Builder::new_current_thread().build().ok()?;
    // SAFETY: a task is alive during its poll, and its waker points to it.
    let task = runtime.spawn(poll_fn(|cx| Poll::Ready(unsafe { header_at(cx.waker().data().cast()) })));
    let id = task.id().to_string().parse::<u64>().ok()?;

    let (Header { scheduler, id: in_header }, _) = runtime.block_on(task).ok()??;
    Some(in_header == id && scheduler?.address == address_of(runtime.handle()))
}

fn run_youngest_first(runtime: &Runtime, main: Main<'_>) {
    thread_local!(static READY: RefCell<Vec<Step>> = const { RefCell::new(Vec::new()) });
    let youngest = |turn: Turn| {
        READY.with_borrow_mut(|ready| {
            ready.extend(turn.arrived);
            ready.pop().map_or(MAIN, |step| step.task)
        })
    };

    READY.take();
    with_order(runtime, Some(Chooser::with(youngest)), None, main, &mut |main| runtime.block_on(main));
}

fn reverses_three_tasks() -> bool {
    let log = Arc::new(Mutex::new(Vec::new()));
    let spawn = |number: u8| {
        let log = log.clone();
        tokio::spawn(async move { log.lock().into_iter().for_each(|mut log| log.push(number)) })
    };
    let main = pin!(async {
        for task in [1, 2, 3].map(spawn) {
            let _ = task.await;
        }
    });

    let Ok(runtime) = Builder::new_current_thread().build() else { return false };
    run_youngest_first(&runtime, main);
    log.lock().is_ok_and(|log| *log == [3, 2, 1])
}

/// Whether a task that was held, polled and shut down is freed exactly with its last waker.
///
/// A task keeps the settings of its runtime alive, so a token in those shows when it is freed.
fn keeps_count_of_references() -> bool {
    let token = Arc::new(());
    let in_settings = token.clone();
    let built = Builder::new_current_thread().on_thread_park(move || drop(in_settings.clone())).build();
    let Ok(runtime) = built else { return false };

    let spares = Arc::new(Mutex::new(Vec::<Waker>::new()));
    let of_task = spares.clone();
    let task = poll_fn(move |cx| {
        let mut spares = of_task.lock().unwrap_or_else(PoisonError::into_inner);
        spares.resize(SPARE_WAKERS, cx.waker().clone());
        Poll::<()>::Pending
    });
    let main = pin!(async {
        let _task = tokio::spawn(task);
        // A main future that is ready is a rival, so the task becomes the sentinel.
        for _ in 0..3 {
            let mut has_yielded = false;
            poll_fn(|cx| {
                cx.waker().wake_by_ref();
                if std::mem::replace(&mut has_yielded, true) { Poll::Ready(()) } else { Poll::Pending }
            })
            .await;
        }
    });
    run_youngest_first(&runtime, main);
    drop(runtime);

    let mut spares = std::mem::take(&mut *spares.lock().unwrap_or_else(PoisonError::into_inner));
    let was_polled = !spares.is_empty();
    while Arc::strong_count(&token) > 1 && spares.pop().is_some() {}

    let is_exact = was_polled && spares.is_empty() && Arc::strong_count(&token) == 1;
    // Those that are left would point to a freed task.
    std::mem::forget(spares);
    is_exact
}
