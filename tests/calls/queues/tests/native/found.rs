//! The faults that declarations from the documentation have reported.

use std::cell::Cell;
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::Arc;

use async_ringbuf::traits::{AsyncConsumer, Split};
use async_ringbuf::{AsyncHeapRb, async_transfer};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::priority_channel::{Max, PriorityChannel};
use embassy_sync::pubsub::PubSubChannel;
use embassy_sync::semaphore::{FairSemaphore, Semaphore, WaitQueueFull};
use futures_util::{AsyncWriteExt, FutureExt, SinkExt, StreamExt};
use tokio::spawn;
use tokio::task::{LocalSet, spawn_local, yield_now};

use crate::{hangs, let_tasks_run};

/// Runs both futures as tasks while this one yields 1,000 times, and returns how often they are polled.
async fn count_polls(
    first: impl Future<Output = ()> + 'static,
    second: impl Future<Output = ()> + 'static,
) -> usize {
    let polls = Rc::new(Cell::new(0));
    let tasks = LocalSet::new();
    for mut future in [first.boxed_local(), second.boxed_local()] {
        let polls = polls.clone();
        tasks.spawn_local(poll_fn(move |context| {
            polls.set(polls.get() + 1);
            future.poll_unpin(context)
        }));
    }
    let yields = async {
        for _ in 0..1000 {
            yield_now().await;
        }
    };
    tasks.run_until(yields).await;
    polls.get()
}

/// A write after `close` panics, where it could return an error.
#[tokio::test(start_paused = true)]
#[should_panic(expected = "`Option::unwrap()` on a `None` value")]
async fn async_ringbuf_write_after_close_panics() {
    let (mut producer, _consumer) = AsyncHeapRb::<u8>::new(1).split();
    AsyncWriteExt::close(&mut producer).await.unwrap();
    let _ = producer.write(&[0]).await;
}

/// A transfer with nothing to move and the consumer that waits for it wake each other for ever.
#[tokio::test(start_paused = true)]
async fn async_ringbuf_idle_transfer_spins() {
    let (_producer, mut source) = AsyncHeapRb::<u8>::new(1).split();
    let (mut destination, mut consumer) = AsyncHeapRb::<u8>::new(1).split();
    let transfer = async move {
        async_transfer(&mut source, &mut destination, None).await;
    };
    let pop = async move { consumer.pop_exact(&mut [0]).await.unwrap() };
    assert!(count_polls(transfer, pop).await > 1000);
}

/// A stream whose `next` was cancelled takes the only wake-up, so another receiver sleeps beside a message.
#[tokio::test(start_paused = true)]
async fn crossfire_idle_stream_takes_the_wake_up() {
    let (tx, rx) = crossfire::mpmc::unbounded_async::<u8>();
    let mut stream = rx.clone().into_stream();
    assert!(hangs(stream.next()).await);
    let receiver = spawn(async move { rx.recv().await });
    let_tasks_run().await;
    tx.send(1).unwrap();
    assert!(hangs(receiver).await);
    assert_eq!(tx.len(), 1);
}

/// `wait_empty` returns although the queue has not been empty, since an earlier `pop` goes by the count at its start.
#[tokio::test(start_paused = true)]
async fn deadqueue_wait_empty_returns_with_an_item_left() {
    let queue = Arc::new(deadqueue::unlimited::Queue::new());
    let consumer = queue.clone();
    spawn(async move { consumer.pop().await });
    let_tasks_run().await;
    queue.push(1);
    queue.push(2);
    queue.wait_empty().await;
    assert_eq!(queue.len(), 1);
}

/// `wait_full` sleeps on a full queue, since the push has counted a `pop` that is then cancelled. The cause is that of the last test.
#[tokio::test(start_paused = true)]
async fn deadqueue_wait_full_misses_a_full_queue() {
    let queue = deadqueue::limited::Queue::new(1);
    let mut full = Box::pin(queue.wait_full());
    let mut pop = Box::pin(queue.pop());
    assert!(hangs(&mut full).await);
    assert!(hangs(&mut pop).await);
    queue.push(1).await;
    drop(pop);
    assert!(hangs(full).await);
    assert!(queue.is_full());
}

/// `resize` discards an item but still counts it, so `wait_empty` sleeps after the last `pop`.
#[tokio::test(start_paused = true)]
async fn deadqueue_wait_empty_sleeps_after_a_resize() {
    let queue = deadqueue::resizable::Queue::new(2);
    queue.push(1).await;
    queue.push(2).await;
    queue.resize(1).await;
    let mut empty = Box::pin(queue.wait_empty());
    assert!(hangs(&mut empty).await);
    assert_eq!(queue.pop().await, 2);
    assert!(hangs(empty).await);
    assert!(queue.is_empty());
}

/// Two tasks that wait for a mutex wake each other for as long as it is locked.
#[tokio::test(start_paused = true)]
async fn embassy_sync_two_waiters_spin() {
    let mutex = Rc::new(embassy_sync::mutex::Mutex::<NoopRawMutex, ()>::new(()));
    let _guard = mutex.lock().await;
    let lock = async |mutex: Rc<embassy_sync::mutex::Mutex<_, _>>| drop(mutex.lock().await);
    assert!(count_polls(lock(mutex.clone()), lock(mutex.clone())).await > 1000);
}

/// `remove_if` makes room but wakes no sender, so the sender and the receiver both sleep on an empty channel.
#[tokio::test(start_paused = true)]
async fn embassy_sync_remove_if_wakes_no_sender() {
    let test = async {
        let channel = Rc::new(PriorityChannel::<NoopRawMutex, u8, Max, 1>::new());
        channel.send(1).await;
        let tx = channel.clone();
        let sender = spawn_local(async move { tx.send(2).await });
        let_tasks_run().await;
        channel.remove_if(|_| true);
        assert!(hangs(channel.receive()).await);
        assert!(hangs(sender).await);
    };
    LocalSet::new().run_until(test).await;
}

/// A subscriber that is dropped while it lags leaves its messages in the queue, so the publisher and the other subscriber both sleep.
#[tokio::test(start_paused = true)]
async fn embassy_sync_dropped_lagging_subscriber_blocks_the_channel() {
    let channel = PubSubChannel::<NoopRawMutex, u8, 1, 2, 1>::new();
    let publisher = channel.publisher().unwrap();
    let lagging = channel.subscriber().unwrap();
    let mut subscriber = channel.subscriber().unwrap();
    for message in [1, 2] {
        publisher.publish_immediate(message);
        assert_eq!(subscriber.next_message_pure().await, message);
    }
    drop(lagging);
    assert!(hangs(publisher.publish(3)).await);
    assert!(hangs(subscriber.next_message()).await);
}

/// Cancelled calls behind one that waits keep their slots, so the second of three allowed tasks is refused.
#[tokio::test(start_paused = true)]
async fn embassy_sync_cancelled_calls_fill_the_fair_semaphore() {
    let semaphore = FairSemaphore::<NoopRawMutex, 3>::new(0);
    let mut first = Box::pin(semaphore.acquire(1));
    assert!(hangs(&mut first).await);
    assert!(hangs(semaphore.acquire(1)).await);
    assert!(hangs(semaphore.acquire(1)).await);
    assert!(matches!(semaphore.acquire(1).await, Err(WaitQueueFull)));
}

/// `close_channel` wakes no other sender, which sleeps until the receiver acts.
#[tokio::test(start_paused = true)]
async fn futures_channel_close_channel_wakes_no_sender() {
    let (mut tx, mut rx) = futures_channel::mpsc::channel(0);
    let mut other = tx.clone();
    other.try_send(1).unwrap();
    let mut sender = spawn(async move { other.feed(2).await });
    let_tasks_run().await;
    tx.close_channel();
    assert!(hangs(&mut sender).await);
    assert_eq!(rx.next().await, Some(1));
    assert!(sender.await.unwrap().unwrap_err().is_disconnected());
}

/// An unfair semaphore leaves a call asleep behind a larger one, although its permit is free and a new call gets it.
#[tokio::test(start_paused = true)]
async fn futures_intrusive_unfair_semaphore_leaves_a_free_permit() {
    let semaphore = futures_intrusive::sync::SharedSemaphore::new(false, 0);
    let _large = spawn(semaphore.acquire(2));
    let small = spawn(semaphore.acquire(1));
    let_tasks_run().await;
    semaphore.release(1);
    assert!(hangs(small).await);
    assert!(semaphore.try_acquire(1).is_some());
}

/// A merged stream ends when one of its two streams is closed and the other is only empty.
#[tokio::test(start_paused = true)]
async fn postage_merge_ends_while_one_stream_is_open() {
    use postage::stream::Stream;

    let (_open_tx, open_rx) = postage::mpsc::channel::<u8>(1);
    let (closed_tx, closed_rx) = postage::mpsc::channel(1);
    drop(closed_tx);
    assert_eq!(open_rx.merge(closed_rx).recv().await, None);
}
