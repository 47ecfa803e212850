//! The future that `async-task` stores and polls: the program's future, with its panics caught.
//!
//! ```text
//!   poll ──► pending
//!        └─► ready or panicked ──► drop the program's future ──► drop an unwanted result ──► end of the task
//!   dropped before it was ready ──► drop the program's future ─────────────────────────────► end of the task
//! ```
//!
//! Invariants: a panic, in a poll or a drop, is a failure of the run and never reaches `async-task`, which would abort the
//! process; a future is dropped before its result is delivered; one that has panicked is not polled again.
//! Not here: when a task is polled (`executor`) or dropped (`teardown.rs`).

use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::task::{Context, Poll};

use pin_project_lite::pin_project;

use crate::context;
use crate::panics::{ReportedPanic, catch_in_drop};
use crate::waits::with_lent_waker;
use crate::words::panic_message;

pin_project! {
    /// The future of the task `id`.
    pub(super) struct TaskFuture<F> {
        // `None` once it is dropped.
        #[pin]
        future: Option<F>,
        id: u32,
    }

    impl<F> PinnedDrop for TaskFuture<F> {
        fn drop(this: Pin<&mut Self>) {
            let this = this.project();
            drop_future(this.future);
            context::current().end_task(*this.id);
        }
    }
}

impl<F> TaskFuture<F> {
    pub(super) fn new(id: u32, future: F) -> Self {
        Self { future: Some(future), id }
    }
}

/// Why a task that has ended by itself has no result.
pub(super) enum NoResult {
    Detached,
    /// Boxed, since every task has room for it.
    Panicked(Box<ReportedPanic>),
}

impl<F: Future> Future for TaskFuture<F> {
    type Output = Result<F::Output, NoResult>;

    #[inline]
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let mut this = self.project();
        let future = this.future.as_mut().as_pin_mut().expect("a task that has ended is not polled");
        let result = match catch_unwind(AssertUnwindSafe(|| with_lent_waker(cx, |cx| future.poll(cx)))) {
            Ok(Poll::Pending) => return Poll::Pending,
            Ok(Poll::Ready(value)) => Ok(value),
            Err(payload) => {
                let world = context::current();
                let panic = world.note_panic(panic_message(&*payload));
                world.note_panic_of_task();
                Err(NoResult::Panicked(Box::new(panic)))
            }
        };
        drop_future(this.future);
        if context::current().is_detached(*this.id) {
            catch_in_drop("while its result was dropped", || drop(result));
            return Poll::Ready(Err(NoResult::Detached));
        }
        Poll::Ready(result)
    }
}

fn drop_future<F>(mut future: Pin<&mut Option<F>>) {
    catch_in_drop("while it was dropped", || future.set(None));
}
