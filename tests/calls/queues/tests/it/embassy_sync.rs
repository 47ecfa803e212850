//! Handles that borrow their object need a leaked one. Those objects carry numbers, since their tokens would leak too.

use std::future::poll_fn;
use std::rc::Rc;

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::channel::Channel;
use embassy_sync::mutex::{Mutex, MutexGuard};
use embassy_sync::pipe::Pipe;
use embassy_sync::priority_channel::{Max, PriorityChannel};
use embassy_sync::pubsub::{DynPublisher, DynSubscriber, PubSubChannel};
use embassy_sync::rwlock::RwLock;
use embassy_sync::semaphore::{FairSemaphore, GreedySemaphore, Semaphore};
use embassy_sync::signal::Signal;
use embassy_sync::watch::{DynReceiver, Watch};
use embassy_sync::zerocopy_channel;
use futures_util::{SinkExt, StreamExt};
use sim_calls::{Object, Oracle, Search, Token};

use crate::bytes::{Counted, buffer};
use crate::finds;

/// Two calls that wait for the same thing wake each other for ever, and such a sequence is slow.
const FEW_SEQUENCES: u64 = 20;
const QUEUE_SLOTS: usize = 3;
const PERMITS: usize = 2;
const ALL_READERS: usize = 100;

fn leak<T>(value: T) -> &'static mut T {
    Box::leak(Box::new(value))
}

#[test]
fn channel() {
    let declaration = async |object: &mut Object| {
        object
            .handle("channel", Channel::<NoopRawMutex, Token, 2>::new())
            .op("send", async |channel, call| channel.send(call.token()).await)
            .op("try_send", async |channel, call| channel.try_send(call.token()))
            .op("feed", async |channel, call| channel.sender().feed(call.token()).await)
            .op("ready_to_send", async |channel, _| {
                poll_fn(|context| channel.poll_ready_to_send(context)).await
            })
            .op("receive", async |channel, _| channel.receive().await)
            .op("try_receive", async |channel, _| channel.try_receive())
            .op("next", async |channel, _| channel.receiver().next().await)
            .op("ready_to_receive", async |channel, _| channel.ready_to_receive().await)
            .op("try_peek", async |channel, _| channel.try_peek())
            .op("clear", async |channel, _| channel.clear());
        object.require_sequential_order();
    };
    finds(Search::new(declaration).sequences(FEW_SEQUENCES), &["no rest"]);
}

#[test]
fn priority_channel() {
    let declaration = async |object: &mut Object| {
        object
            .handle("channel", PriorityChannel::<NoopRawMutex, Token, Max, 2>::new())
            .op("send", async |channel, call| channel.send(call.token()).await)
            .op("try_send", async |channel, call| channel.try_send(call.token()))
            .op("receive", async |channel, _| channel.receive().await)
            .op("try_receive", async |channel, _| channel.try_receive())
            .op("try_peek", async |channel, _| channel.try_peek())
            .op("remove_if", async |channel, _| channel.remove_if(|_| true))
            .op("clear", async |channel, _| channel.clear());
        object.require_sequential_order();
    };
    finds(
        Search::new(declaration).sequences(FEW_SEQUENCES),
        &["no rest: receive", "lost wake-up: send, after remove_if"],
    );
}

#[test]
fn zerocopy_channel() {
    let declaration = async |object: &mut Object| {
        let slots = vec![0; object.choose("capacity", 1..=3)].leak();
        let (tx, rx) = leak(zerocopy_channel::Channel::<NoopRawMutex, u8>::new(slots)).split();
        object.handle("tx", Counted::new(tx)).op_mut("send", async |tx, call| {
            let mut slot = tx.end.send().await;
            *slot = tx.count;
            call.hold(&slot).await;
            slot.send_done();
            tx.note_written(1)
        });
        object.handle("rx", Counted::new(rx)).op_mut("receive", async |rx, call| {
            let slot = rx.end.receive().await;
            call.hold(&slot).await;
            let byte = *slot;
            slot.receive_done();
            rx.note_read(&[byte])
        });
    };
    Search::new(declaration).run();
}

#[test]
fn pipe() {
    let declaration = async |object: &mut Object| {
        object
            .handle("pipe", Pipe::<NoopRawMutex, 3>::new())
            .op("write", async |pipe, call| pipe.write(&buffer(&call)).await)
            .op("write_all", async |pipe, call| pipe.write_all(&buffer(&call)).await)
            .op("try_write", async |pipe, call| pipe.try_write(&buffer(&call)))
            .op("read", async |pipe, call| pipe.read(&mut buffer(&call)).await)
            .op("try_read", async |pipe, call| pipe.try_read(&mut buffer(&call)))
            .op("clear", async |pipe, _| pipe.clear());
    };
    finds(Search::new(declaration).sequences(FEW_SEQUENCES), &["no rest: read", "no rest: write"]);
}

#[test]
fn split_pipe() {
    let declaration = async |object: &mut Object| {
        let (reader, writer) = leak(Pipe::<NoopRawMutex, 3>::new()).split();
        object.handle("writer", Counted::new(writer)).op_mut("write", async |writer, call| {
            let length = writer.end.write(&writer.next_bytes(&call)).await;
            writer.note_written(length)
        });
        object
            .handle("reader", Counted::new(reader))
            .op_mut("read", async |reader, call| {
                let mut bytes = buffer(&call);
                let length = reader.end.read(&mut bytes).await;
                reader.note_read(&bytes[..length])
            })
            .op_mut("fill_buf", async |reader, call| {
                let most = call.choose([1, 3, 0]);
                let mut bytes = reader.end.fill_buf().await.to_vec();
                bytes.truncate(most);
                reader.end.consume(bytes.len());
                reader.note_read(&bytes)
            });
    };
    Search::new(declaration).run();
}

#[test]
fn signal() {
    let declaration = async |object: &mut Object| {
        let signal = Rc::new(Signal::<NoopRawMutex, Token>::new());
        object
            .handle("producer", signal.clone())
            .op("signal", async |signal, call| signal.signal(call.token()))
            .op("reset", async |signal, _| signal.reset())
            .op("signaled", async |signal, _| signal.signaled());
        object
            .handle("consumer", signal)
            .op_mut("wait", async |signal, _| signal.wait().await)
            .op_mut("try_take", async |signal, _| signal.try_take());
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn watch() {
    let declaration = async |object: &mut Object| {
        let watch: &Watch<NoopRawMutex, u8, 2> = leak(Watch::new());
        object
            .handle("watch", watch)
            .op("send", async |watch, call| watch.sender().send(call.choose(0..=1)))
            .op("send_modify", async |watch, _| watch.sender().send_modify(|value| *value = Some(1)))
            .op("clear", async |watch, _| watch.sender().clear())
            .op("receiver", async move |_, call| watch.dyn_receiver().map(|rx| call.keep("rx", rx)));
        object
            .kind::<DynReceiver<u8>>("rx")
            .op_mut("get", async |rx, _| rx.get().await)
            .op_mut("get_and", async |rx, _| rx.get_and(|value| *value == 1).await)
            .op_mut("changed", async |rx, _| rx.changed().await)
            .op_mut("changed_and", async |rx, _| rx.changed_and(|value| *value == 1).await)
            .op_mut("try_changed", async |rx, _| rx.try_changed());
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn pubsub() {
    let declaration = async |object: &mut Object| {
        // With fewer slots for publishers than calls that wait, those wake each other as the calls of `mutex` do.
        let channel: &PubSubChannel<NoopRawMutex, u8, 2, 2, 32> = leak(PubSubChannel::new());
        object
            .handle("channel", channel)
            .op("publisher", async move |_, call| channel.dyn_publisher().map(|tx| call.keep("tx", tx)))
            .op("subscriber", async move |_, call| channel.dyn_subscriber().map(|rx| call.keep("rx", rx)))
            .op("clear", async |channel, _| channel.clear());
        object
            .handle::<DynPublisher<u8>>("tx", channel.dyn_publisher().unwrap())
            .op("publish", async |tx, call| tx.publish(call.choose(0..=1)).await)
            .op("try_publish", async |tx, _| tx.try_publish(2))
            .op("publish_immediate", async |tx, _| tx.publish_immediate(3))
            .op("sink", async |tx, _| tx.sink().send(4).await);
        object
            .handle::<DynSubscriber<u8>>("rx", channel.dyn_subscriber().unwrap())
            .op_mut("next_message", async |rx, _| rx.next_message().await)
            .op_mut("next", async |rx, _| rx.next().await)
            .op_mut("try_next_message", async |rx, _| rx.try_next_message())
            .op("available", async |rx, _| rx.available());
    };
    finds(Search::new(declaration), &["lost wake-up: publish, after a dropped rx"]);
}

#[test]
fn mutex() {
    let declaration = async |object: &mut Object| {
        object
            .handle("mutex", Mutex::<NoopRawMutex, ()>::new(()))
            .op("lock", async |mutex, call| call.hold(mutex.lock().await).await)
            .must_end()
            .op("lock and map", async |mutex, call| {
                call.hold(MutexGuard::map(mutex.lock().await, |value| value)).await
            })
            .must_end()
            .op("try_lock", async |mutex, call| Some(call.hold(mutex.try_lock().ok()?).await));
        object.limit_holders(1);
    };
    finds(Search::new(declaration).sequences(FEW_SEQUENCES), &["no rest: lock"]);
}

#[test]
fn rwlock() {
    let declaration = async |object: &mut Object| {
        object
            .handle("lock", RwLock::<NoopRawMutex, ()>::new(()))
            .op("read", async |lock, call| call.hold(lock.read().await).await)
            .must_end()
            .op("write", async |lock, call| call.hold_units(lock.write().await, ALL_READERS).await)
            .must_end()
            .op("try_read", async |lock, call| Some(call.hold(lock.try_read().ok()?).await))
            .op("try_write", async |lock, call| {
                Some(call.hold_units(lock.try_write().ok()?, ALL_READERS).await)
            });
        object.limit_holders(ALL_READERS);
    };
    finds(Search::new(declaration).sequences(FEW_SEQUENCES), &["no rest: read", "no rest: write"]);
}

fn add_semaphore(object: &mut Object, semaphore: impl Semaphore + 'static) {
    object
        .handle("semaphore", semaphore)
        .op("acquire", async |semaphore, call| {
            let units = call.choose(1..=PERMITS);
            Some(call.hold_units(semaphore.acquire(units).await.ok()?, units).await)
        })
        .must_end()
        .op("acquire_all", async |semaphore, call| {
            let permits = semaphore.acquire_all(call.choose(1..=PERMITS)).await.ok()?;
            Some(call.hold_units(&permits, permits.permits()).await)
        })
        .must_end()
        .op("try_acquire", async |semaphore, call| {
            let units = call.choose(1..=PERMITS);
            Some(call.hold_units(semaphore.try_acquire(units)?, units).await)
        })
        .check("all permits are back", async |semaphore| semaphore.try_acquire(PERMITS).is_some());
    object.limit_holders(PERMITS);
}

#[test]
fn greedy_semaphore() {
    let declaration =
        async |object: &mut Object| add_semaphore(object, GreedySemaphore::<NoopRawMutex>::new(PERMITS));
    finds(Search::new(declaration).sequences(FEW_SEQUENCES), &["no rest: acquire"]);
}

#[test]
fn fair_semaphore() {
    let declaration = async |object: &mut Object| {
        add_semaphore(object, FairSemaphore::<NoopRawMutex, QUEUE_SLOTS>::new(PERMITS))
    };
    // A false alarm: a second call ends with the documented error if the queue is full.
    Search::new(declaration).without(Oracle::SecondCall).run();
}

/// Tells the fault among the alarms of `second call` from the documented refusals.
#[test]
fn fair_semaphore_refusals() {
    let declaration = async |object: &mut Object| {
        let semaphore = FairSemaphore::<NoopRawMutex, QUEUE_SLOTS>::new(0);
        object.handle("semaphore", (semaphore, Rc::new(()))).op(
            "acquire",
            async |(semaphore, callers), _| {
                let others = Rc::strong_count(callers) - 1;
                let _caller = callers.clone();
                let is_refused = semaphore.acquire(1).await.is_err();
                assert!(!is_refused || others >= QUEUE_SLOTS, "the queue is not full");
            },
        );
    };
    finds(Search::new(declaration).without(Oracle::SecondCall), &["panic: tests/it/embassy_sync.rs"]);
}

/// With one call at each end, no calls wake each other and hide another fault.
#[test]
fn channel_with_two_tasks() {
    let declaration = async |object: &mut Object| {
        let channel = Rc::new(Channel::<NoopRawMutex, Token, 2>::new());
        object
            .handle("tx", channel.clone())
            .op_mut("send", async |channel, call| channel.send(call.token()).await)
            .op_mut("try_send", async |channel, call| channel.try_send(call.token()))
            .op_mut("feed", async |channel, call| channel.sender().feed(call.token()).await)
            .op_mut("ready_to_send", async |channel, _| {
                poll_fn(|context| channel.poll_ready_to_send(context)).await
            });
        object
            .handle("rx", channel)
            .op_mut("receive", async |channel, _| channel.receive().await)
            .op_mut("try_receive", async |channel, _| channel.try_receive())
            .op_mut("next", async |channel, _| channel.receiver().next().await)
            .op_mut("ready_to_receive", async |channel, _| channel.ready_to_receive().await)
            .op_mut("try_peek", async |channel, _| channel.try_peek())
            .op_mut("clear", async |channel, _| channel.clear());
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}
