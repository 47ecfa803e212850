use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::num::NonZeroUsize;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::task::{Poll, Waker};
use std::thread;

/// https://github.com/rust-lang/futures-rs/issues/191
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn futures_stream_channel_send_and_receive() {
    use futures01::Future;
    use futures01::stream::{Stream, channel};

    let (tx, rx) = channel::<u32, ()>();
    let sender = thread::spawn(move || {
        let mut tx = tx;
        for item in 1..=3 {
            tx = tx.send(Ok(item)).wait().ok().expect("the receiver is alive");
        }
    });
    let receiver = thread::spawn(move || rx.collect().wait());
    assert_eq!(receiver.join().unwrap(), Ok(vec![1, 2, 3]));
    sender.join().unwrap();
}

/// https://github.com/staticgc/taskwait/pull/1
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn taskwait_wait_ends_with_the_last_work() {
    let group = taskwait::TaskGroup::new();
    let (first, second) = (group.add_work(1), group.add_work(1));
    let first = tokio::spawn(async move { drop(first) });
    let second = tokio::spawn(async move { drop(second) });
    group.wait().await;
    first.await.unwrap();
    second.await.unwrap();
}

/// https://github.com/faern/oneshot/issues/87
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn oneshot_polled_receiver_is_dropped_during_send() {
    let message = Arc::new(());
    let (tx, rx) = oneshot::channel();
    let mut rx = Box::pin(rx.into_future());
    assert!(futures::poll!(rx.as_mut()).is_pending());
    let sent = message.clone();
    let sender = tokio::spawn(async move { drop(tx.send(sent)) });
    let receiver = tokio::spawn(async move { drop(rx) });
    sender.await.unwrap();
    receiver.await.unwrap();
    assert_eq!(Arc::strong_count(&message), 1, "the message was not dropped exactly once");
}

/// https://github.com/eclipse-iceoryx/iceoryx2/issues/118
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn iceoryx2_pop_during_an_overflowing_push() {
    use iceoryx2_bb_lock_free::spsc::safely_overflowing_index_queue::FixedSizeSafelyOverflowingIndexQueue;

    let queue = Arc::new(FixedSizeSafelyOverflowingIndexQueue::<1>::new());
    queue.acquire_producer().unwrap().push(1);
    let other = queue.clone();
    let producer = tokio::spawn(async move { other.acquire_producer().unwrap().push(2) });
    let consumer = tokio::spawn(async move { queue.acquire_consumer().unwrap().pop() });
    producer.await.unwrap();
    assert!(consumer.await.unwrap().is_some(), "the queue was never empty");
}

/// https://github.com/Amanieu/parking_lot/issues/101
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn parking_lot_upgradable_reads_do_not_block_a_read() {
    let lock = Arc::new(parking_lot06::RwLock::new(7));
    let held = lock.upgradable_read();
    let (b, c) = (lock.clone(), lock.clone());
    let upgradable = thread::spawn(move || *b.upgradable_read());
    let reader = thread::spawn(move || *c.read());
    assert_eq!(reader.join().unwrap(), 7);
    drop(held);
    assert_eq!(upgradable.join().unwrap(), 7);
}

/// https://github.com/jonhoo/bus/issues/18
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn bus_every_receiver_gets_every_item() {
    let mut bus = bus::Bus::new(2);
    let receivers = [bus.add_rx(), bus.add_rx()].map(|mut rx| {
        thread::spawn(move || {
            for item in 0..4 {
                assert_eq!(rx.recv(), Ok(item));
            }
        })
    });
    for item in 0..4 {
        bus.broadcast(item);
    }
    for receiver in receivers {
        receiver.join().unwrap();
    }
}

/// https://github.com/crossbeam-rs/crossbeam/issues/1023
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn skiplist_get_during_a_replacing_insert() {
    let map = Arc::new(crossbeam_skiplist::SkipMap::<u32, u32>::new());
    map.insert(1, 2);
    let other = map.clone();
    let writer = tokio::spawn(async move {
        other.insert(1, 2);
    });
    let reader = tokio::spawn(async move { map.get(&1).is_some() });
    writer.await.unwrap();
    assert!(reader.await.unwrap(), "the key was never removed");
}

/// https://github.com/compio-rs/compio/issues/948
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn compio_two_remote_wakes() {
    let executor = compio_executor::Executor::new();
    let sent = Arc::new(AtomicUsize::new(0));
    let seen = Rc::new(Cell::new(0));
    let waker = Rc::new(RefCell::new(None::<Waker>));
    let _task = executor.spawn(poll_fn({
        let (sent, seen, waker) = (sent.clone(), seen.clone(), waker.clone());
        move |cx| {
            waker.replace(Some(cx.waker().clone()));
            seen.set(sent.load(SeqCst));
            if seen.get() == 2 { Poll::Ready(()) } else { Poll::Pending }
        }
    }));
    executor.tick();
    let threads = [(); 2].map(|()| {
        let (sent, waker) = (sent.clone(), waker.borrow().clone().unwrap());
        thread::spawn(move || {
            sent.fetch_add(1, SeqCst);
            waker.wake_by_ref();
        })
    });
    executor.tick();
    executor.tick();
    for thread in threads {
        thread.join().unwrap();
    }
    executor.tick();
    executor.tick();
    waker.take();
    assert_eq!(seen.get(), 2, "the task was not polled after its last wake");
}

/// https://github.com/frostyplanet/crossfire-rs/issues/70
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn crossfire_try_recv_during_send_and_drop() {
    let (tx, rx) = crossfire::mpsc::bounded_blocking::<u32>(2);
    let sender = tokio::spawn(async move {
        tx.send(1).unwrap();
        drop(tx);
    });
    let receiver = tokio::spawn(async move { (rx.try_recv(), rx) });
    let (result, _rx) = receiver.await.unwrap();
    sender.await.unwrap();
    assert!(matches!(result, Ok(1) | Err(crossfire::TryRecvError::Empty)), "{result:?}");
}

/// https://github.com/Abso1ut3Zer0/nexus/issues/737
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn nexus_try_recv_during_send_and_drop() {
    let (tx, rx) = nexus_channel::channel::<u32>(2);
    let sender = tokio::spawn(async move {
        tx.send(1).unwrap();
        drop(tx);
    });
    let receiver = tokio::spawn(async move { (rx.try_recv(), rx) });
    let (result, _rx) = receiver.await.unwrap();
    sender.await.unwrap();
    assert!(matches!(result, Ok(1) | Err(nexus_channel::TryRecvError::Empty)), "{result:?}");
}

/// https://github.com/sebastiencs/shared-arena/issues/1
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn shared_arena_alloc_during_a_drop_on_another_thread() {
    // The documentation says that a new arena holds exactly 63 elements. Fill it, so that a freed place is reused.
    let arena = shared_arena::Arena::<u32>::new();
    let _others: [_; 62] = std::array::from_fn(|_| arena.alloc(0));
    let old = arena.alloc(1);
    let dropper = tokio::spawn(async move { drop(old) });
    let allocator = tokio::spawn(async move { (arena.alloc(2), arena) });
    dropper.await.unwrap();
    let (new, _arena) = allocator.await.unwrap();
    assert_eq!(*new, 2);
    drop(new);
}

/// https://github.com/brunocodutra/ring-channel/pull/98
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn ring_channel_try_recv_during_send_and_drop() {
    let (mut tx, mut rx) = ring_channel::ring_channel::<u32>(NonZeroUsize::new(2).unwrap());
    let sender = tokio::spawn(async move {
        tx.send(1).unwrap();
        drop(tx);
    });
    let receiver = tokio::spawn(async move { (rx.try_recv(), rx) });
    let (result, _rx) = receiver.await.unwrap();
    sender.await.unwrap();
    assert!(matches!(result, Ok(1) | Err(ring_channel::TryRecvError::Empty)), "{result:?}");
}
