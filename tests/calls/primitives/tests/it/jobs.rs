//! The futures and streams that the declarations hand to their objects.

use std::collections::VecDeque;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use futures_util::{FutureExt, Stream, StreamExt};
use sim_calls::{Call, Operations, Token};
use tokio::sync::mpsc;

pub type Job = BoxFuture<'static, Token>;
pub type Source = BoxStream<'static, Token>;

/// A computation that lasts until a step releases its call. Meanwhile it counts as a holder.
pub async fn load(call: &Call) -> Token {
    call.hold(()).await;
    call.token()
}

/// The same, but it may fail.
pub async fn try_load(call: &Call) -> Result<Token, ()> {
    let succeeds = call.choose([true, false]);
    call.hold(()).await;
    succeeds.then(|| call.token()).ok_or(())
}

pub async fn pause(milliseconds: u64) {
    if milliseconds > 0 {
        tokio::time::sleep(Duration::from_millis(milliseconds)).await;
    }
}

/// A future that ends by itself, at once or later, and the name of its token.
pub fn named_job(call: &Call) -> (Job, String) {
    let milliseconds = call.choose([0, 1, 20]);
    let token = call.token();
    let name = format!("{token:?}");
    (pause(milliseconds).map(|()| token).boxed(), name)
}

pub fn job(call: &Call) -> Job {
    named_job(call).0
}

/// A stream of up to two tokens, and their names.
pub fn source(call: &Call) -> (Source, Vec<String>) {
    let (jobs, names): (Vec<_>, Vec<_>) = (0..call.choose([1, 0, 2])).map(|_| named_job(call)).unzip();
    (futures_util::stream::iter(jobs).then(|job| job).boxed(), names)
}

pub fn stream_of<T: Send + 'static>(mut receiver: mpsc::UnboundedReceiver<T>) -> BoxStream<'static, T> {
    futures_util::stream::poll_fn(move |cx| receiver.poll_recv(cx)).boxed()
}

/// A set of futures or streams, with the names of the tokens that it still owes.
pub struct Tracked<S> {
    pub set: S,
    pub owed: VecDeque<String>,
}

impl<S> Tracked<S> {
    pub fn new(set: S) -> Self {
        Self { set, owed: VecDeque::new() }
    }
}

#[derive(Clone, Copy, PartialEq)]
pub enum Order {
    Any,
    Queue,
}

/// Adds `next`, which must yield each token once, and `None` only when none is owed.
pub fn with_next<S: Stream<Item = Token> + Unpin + Send + 'static>(
    operations: Operations<'_, Tracked<S>>,
    order: Order,
) -> Operations<'_, Tracked<S>> {
    operations
        .op_mut("next", async move |tracked, _| {
            let Some(token) = tracked.set.next().await else {
                assert!(tracked.owed.is_empty(), "the stream ends early");
                return None;
            };
            let name = format!("{token:?}");
            let place = tracked.owed.iter().position(|owed| *owed == name).expect("the token is owed");
            assert!(order == Order::Any || place == 0, "the token is out of order");
            tracked.owed.remove(place);
            Some(token)
        })
        .must_end()
        .check("size_hint", async |tracked| {
            let (least, most) = tracked.set.size_hint();
            (least..=most.unwrap_or(usize::MAX)).contains(&tracked.owed.len())
        })
}
