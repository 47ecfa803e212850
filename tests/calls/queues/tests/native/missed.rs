//! The faults that the first declarations have missed. They were noticed in the source or in the tracker afterwards.

use std::future::poll_fn;

use futures_intrusive::channel::shared::oneshot_broadcast_channel;
use futures_intrusive::sync::SharedSemaphore;
use tokio::spawn;

use crate::{hangs, let_tasks_run};

/// After two streams have given up `poll_item`, a message does not wake the receiver behind them.
#[tokio::test(start_paused = true)]
async fn crossfire_last_waiter_behind_two_idle_streams_sleeps() {
    let (tx, rx) = crossfire::mpmc::unbounded_async::<u8>();
    let mut streams = [rx.clone().into_stream(), rx.clone().into_stream()];
    for stream in &mut streams {
        assert!(hangs(poll_fn(|context| stream.poll_item(context))).await);
    }
    let receiver = spawn(async move { rx.recv().await });
    let_tasks_run().await;
    tx.send(1).unwrap();
    assert!(hangs(receiver).await);
    assert_eq!(tx.len(), 1);
}

/// When the first call in a fair semaphore is cancelled, the next one sleeps on although its permit is free.
#[tokio::test(start_paused = true)]
async fn futures_intrusive_cancelled_head_of_a_fair_semaphore_wakes_nobody() {
    let semaphore = SharedSemaphore::new(true, 1);
    let large = spawn(semaphore.acquire(2));
    let small = spawn(semaphore.acquire(1));
    let_tasks_run().await;
    large.abort();
    assert!(hangs(small).await);
    assert_eq!(semaphore.permits(), 1);
}

/// Dropping one of two receivers closes a oneshot broadcast channel.
#[test]
fn futures_intrusive_one_dropped_receiver_closes_the_broadcast() {
    let (tx, rx) = oneshot_broadcast_channel();
    drop(rx.clone());
    assert!(tx.send(1).is_err());
}
