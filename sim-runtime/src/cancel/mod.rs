//! Cancellation as a fault: the seed drops a marked future at one of its waits.
//!
//! ```text
//!   cancellable ──first poll──► the run: spared, or watched? ──watched──► counts its waits ──the chosen one──► dropped
//! ```
//!
//! | file | contents |
//! |---|---|
//! | `watch.rs` | counts the waits of one future; works in a task and in a node process |
//! | `fate.rs` | the run's part: which future is dropped, and where |
//! | `log.rs` | the dropped futures as decisions, and in words |
//!
//! Invariant: a spared future is polled as if it had no mark, but for the freedoms of tokio (`freedom/polls.rs`).

mod watch;
mod fate;
mod log;

use std::any::type_name;
use std::future::{Future, IntoFuture};
use std::panic::Location;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use pin_project_lite::pin_project;

pub(crate) use self::fate::{Cancellations, Reply, Report};
pub use self::log::MarkedWait;
pub(crate) use self::log::{CancellationLog, Stack};
use self::watch::{Ending, Watch};
use crate::{freedom, waits};

/// Marks a future that its caller may drop, as a timeout, a `select!` or a client that leaves would.
///
/// The seed decides whether the future runs to its end, or is dropped at one of its waits: as soon as the wait has begun, after
/// other tasks had a turn, or when it has been woken but not yet polled. The result is `None` if it was dropped.
///
/// It works in tasks and in tokio nodes. In the latter, the seed may also spend the future's budget, or change its waker. A `Simulation`
/// drops futures only in its phase of faults. Outside a simulation, the future always runs to its end.
///
/// ```
/// use std::cell::Cell;
/// use sim_runtime::time::{Duration, sleep};
/// use sim_runtime::{Options, World, cancellable};
///
/// async fn query(free_connections: &Cell<u32>) {
///     free_connections.set(free_connections.get() - 1);
///     sleep(Duration::from_millis(5)).await; // The bug: a drop at this point leaks the connection.
///     free_connections.set(free_connections.get() + 1);
/// }
///
/// let free_after_a_query = |seed| {
///     World::new(seed, Options::default()).run(async {
///         let free_connections = Cell::new(1);
///         cancellable(query(&free_connections)).await;
///         free_connections.get()
///     })
/// };
/// assert!((1..=20).any(|seed| free_after_a_query(seed) == Some(0)));
/// ```
///
/// # Cancel safety
/// As that of `future`.
#[track_caller]
pub fn cancellable<F: IntoFuture>(future: F) -> impl Future<Output = Option<F::Output>> {
    Cancellable { future: Some(future.into_future()), unasked: Some(Location::caller()), watch: None }
}

pin_project! {
    struct Cancellable<F> {
        // `None` once it is dropped.
        #[pin]
        future: Option<F>,
        // The place of the mark, until the run has been asked.
        unasked: Option<&'static Location<'static>>,
        watch: Option<Box<Watch>>,
    }
}

impl<F: Future> Future for Cancellable<F> {
    type Output = Option<F::Output>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let mut this = self.project();
        if let Some(place) = this.unasked.take() {
            *this.watch = Watch::begin(place, type_name::<F>(), cx.waker());
        }
        let mut future = this.future.as_mut().as_pin_mut().expect("a future that has ended is not polled");
        let mut output = None;
        let mut plain = |cx: &mut Context<'_>| future.as_mut().poll(cx).map(|value| output = Some(value));
        // The future may get a waker of ours, whose clones no runtime reports.
        let mut reported = |cx: &mut Context<'_>| {
            if waits::is_watched() { waits::lend(cx.waker(), &mut plain) } else { plain(cx) }
        };
        let mut poll = |cx: &mut Context<'_>| freedom::poll_marked(cx, &mut reported);
        let Some(watch) = this.watch else { return poll(cx).map(|()| output) };

        if ready!(watch.poll_watched(cx.waker(), &mut poll)) == Ending::Dropped {
            this.future.set(None);
        }
        Poll::Ready(output)
    }
}
