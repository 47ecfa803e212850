//! Reports the polls of tokio's tasks and of the main future to a run that looks for the cause of a hang.
//!
//! Not here: what that run does with them (`waits` in crate `sim-runtime`).

use std::cell::Cell;
use std::future::poll_fn;
use std::task::Poll;

use futures::future::LocalBoxFuture;
use sim_io::runtime::waits::{self, Step, TokioTask};
use tokio::runtime::{Handle, RuntimeFlavor};

use super::raw_task::RawTask;
use super::wakers::{self, TaskWaker};

thread_local! {
    /// Whether this thread polls the main future of its node.
    static HAS_MAIN: Cell<bool> = const { Cell::new(false) };
}

#[inline]
pub(super) fn is_examined() -> bool {
    waits::is_examined() && wakers::prepare_examination()
}

/// Whether a call that blocks within the current poll stops the main future and all other tasks.
fn shares_thread() -> bool {
    HAS_MAIN.get()
        && Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::CurrentThread)
}

#[cold]
pub(super) fn poll(task: RawTask) {
    let address = task.address();
    let kind = match task.header_with_future() {
        Some((header, code)) if task.is_job() => TokioTask::Job { id: header.id, code },
        None if task.is_job() => TokioTask::Job { id: 0, code: 0 },
        Some((header, code)) => TokioTask::Spawned { id: header.id, code, shares_thread: shares_thread() },
        None => return task.poll_unreported(),
    };
    // SAFETY: `task` is such a reference.
    let waker = unsafe { TaskWaker::of_task(address) };

    let mut task = Some(task);
    waits::poll_tokio_task(address, kind, &waker.0, &mut |step| {
        let task = task.take().expect("a poll has one step");
        match step {
            Step::Poll => task.poll_unreported(),
            Step::Drop => task.shut_down_unreported(),
            Step::Skip => {}
        }
        waker.has_ended()
    });
}

/// The main future of a runtime, as a task of the run if that is examined.
pub(super) fn main_future(main: LocalBoxFuture<'_, ()>) -> LocalBoxFuture<'_, ()> {
    /// Its address names the task.
    struct Main<'a>(Option<LocalBoxFuture<'a, ()>>);

    impl Drop for Main<'_> {
        fn drop(&mut self) {
            waits::forget_task(std::ptr::from_ref(self).addr());
        }
    }

    waits::note_runtime();
    if !is_examined() {
        return main;
    }

    let mut main = Box::new(Main(Some(main)));
    Box::pin(poll_fn(move |cx| {
        let address = (&raw const *main).addr();
        let mut result = Poll::Pending;
        if main.0.is_some() {
            HAS_MAIN.set(true);
            let kind = TokioTask::Main { shares_thread: shares_thread(), is_in_background: false };
            waits::poll_tokio_task(address, kind, cx.waker(), &mut |step| {
                match (step, &mut main.0) {
                    (Step::Poll, Some(future)) => {
                        result = waits::lend(cx.waker(), &mut |cx| future.as_mut().poll(cx))
                    }
                    (Step::Skip, _) => {}
                    _ => main.0 = None,
                }
                result.is_ready() || main.0.is_none()
            });
        }
        result
    }))
}
