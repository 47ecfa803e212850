use std::pin::Pin;

use futures_intrusive::channel::{StateId, shared};
use futures_intrusive::sync::{ManualResetEvent, Mutex, Semaphore, SharedSemaphore};
use futures_intrusive::timer::{Clock, MockClock, Timer, TimerService};
use futures_util::{Stream, StreamExt};
use sim_calls::{Object, Search, Token};

use crate::finds;

#[test]
fn channel() {
    let declaration = async |object: &mut Object| {
        let capacity = object.choose("capacity", [1, 0, 2]);
        let (tx, rx) = shared::channel::<Token>(capacity);
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send(call.token()).await)
            // Without a buffer, its panic is documented.
            .op(
                "try_send",
                async move |tx, call| if capacity > 0 { tx.try_send(call.token()) } else { Ok(()) },
            )
            .op("close", async |tx, _| tx.close());
        object
            .handle("rx", rx)
            .cloned()
            .op("receive", async |rx, _| rx.receive().await)
            .op("try_receive", async |rx, _| rx.try_receive())
            .op("close", async |rx, _| rx.close())
            .op("into_stream", async |rx, call| call.keep("stream", rx.clone().into_stream().boxed()));
        object
            .kind::<Pin<Box<dyn Stream<Item = Token> + Send>>>("stream")
            .op_mut("next", async |stream, _| stream.next().await);
    };
    Search::new(declaration).run();
}

#[test]
fn oneshot() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = shared::oneshot_channel::<Token>();
        object.handle("tx", tx).op("send", async |tx, call| tx.send(call.token()));
        object.handle("rx", rx).op("receive", async |rx, _| rx.receive().await);
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn oneshot_broadcast() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = shared::oneshot_broadcast_channel::<Token>();
        object.handle("tx", tx).op("send", async |tx, call| tx.send(call.token()));
        object.handle("rx", rx).cloned().op("receive", async |rx, _| rx.receive().await);
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn state_broadcast() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = shared::state_broadcast_channel::<Token>();
        object.handle("tx", tx).cloned().op("send", async |tx, call| tx.send(call.token()));
        object
            .handle("rx", (rx, StateId::new()))
            .cloned()
            .op_mut("receive", async |(rx, seen), _| rx.receive(*seen).await.inspect(|state| *seen = state.0))
            .op_mut("try_receive", async |(rx, seen), _| {
                rx.try_receive(*seen).inspect(|state| *seen = state.0)
            });
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn mutex() {
    let declaration = async |object: &mut Object| {
        let is_fair = object.choose("fair", [false, true]);
        object
            .handle("mutex", Mutex::new((), is_fair))
            .op("lock", async |mutex, call| call.hold(mutex.lock().await).await)
            .must_end()
            .op("try_lock", async |mutex, call| Some(call.hold(mutex.try_lock()?).await))
            .check("unlocked", async |mutex| !mutex.is_locked());
        object.limit_holders(1);
    };
    Search::new(declaration).run();
}

/// The declaration of both semaphores, which have no trait in common.
macro_rules! semaphore {
    ($semaphore:ty) => {
        async |object: &mut Object| {
            let is_fair = object.choose("fair", [false, true]);
            let permits = object.choose("permits", 1..=3);
            object
                .handle("semaphore", <$semaphore>::new(is_fair, permits))
                .op("acquire", async move |semaphore, call| {
                    let units = call.choose(0..=permits);
                    call.hold_units(semaphore.acquire(units).await, units).await
                })
                .must_end()
                .op("try_acquire", async move |semaphore, call| {
                    let units = call.choose(0..=permits);
                    Some(call.hold_units(semaphore.try_acquire(units)?, units).await)
                })
                .check("all permits are back", async move |semaphore| semaphore.permits() == permits);
            object.limit_holders(permits);
        }
    };
}

#[test]
fn semaphore() {
    finds(Search::new(semaphore!(Semaphore)), &["lost wake-up: acquire, after a released acquire"]);
}

#[test]
fn shared_semaphore() {
    finds(Search::new(semaphore!(SharedSemaphore)), &["lost wake-up: acquire, after a released acquire"]);
}

#[test]
fn manual_reset_event() {
    let declaration = async |object: &mut Object| {
        object
            .handle("event", ManualResetEvent::new(false))
            .op("wait", async |event, _| event.wait().await)
            .op("set", async |event, _| event.set())
            .op("reset", async |event, _| event.reset())
            .op("is_set", async |event, _| event.is_set());
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn timer() {
    let declaration = async |object: &mut Object| {
        let clock: &MockClock = Box::leak(Box::new(MockClock::new()));
        object
            .handle("timer", TimerService::new(clock))
            .op("deadline", async move |timer, call| {
                let deadline = call.choose(0..=4);
                timer.deadline(deadline).await;
                assert!(clock.now() >= deadline, "the timer is early");
            })
            .op("tick", async move |timer, _| {
                clock.set_time(clock.now() + 1);
                timer.check_expirations();
            })
            .check("none is overdue", async move |timer| {
                timer.next_expiration().is_none_or(|next| next > clock.now())
            });
    };
    Search::new(declaration).run();
}
