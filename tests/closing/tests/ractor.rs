//! A ractor actor is drained while other tasks send to it.

mod common;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

use common::no_hang;
use ractor::{Actor, ActorProcessingErr, ActorRef, ActorRuntime};
use tokio::{spawn, task::yield_now};

struct Counter(Arc<AtomicU32>);

impl Actor for Counter {
    type Msg = ();
    type State = ();
    type Arguments = ();

    async fn pre_start(&self, _: ActorRef<()>, _: ()) -> Result<(), ActorProcessingErr> {
        Ok(())
    }

    async fn handle(&self, _: ActorRef<()>, _: (), _: &mut ()) -> Result<(), ActorProcessingErr> {
        yield_now().await;
        self.0.fetch_add(1, SeqCst);
        Ok(())
    }
}

/// Sends two messages, and returns how many the actor has accepted.
async fn send_twice(actor: ActorRef<()>) -> u32 {
    let first = actor.cast(());
    yield_now().await;
    let second = actor.cast(());

    u32::from(first.is_ok()) + u32::from(second.is_ok())
}

/// `drain_and_wait`: "Drain the actor's message queue and when finished processing, terminate the actor".
async fn drain_handles_every_accepted_message(actor: ActorRef<()>, handled: Arc<AtomicU32>) {
    let senders: Vec<_> = (0..3).map(|_| spawn(send_twice(actor.clone()))).collect();
    let awaited = actor.clone();
    let waiter = spawn(async move { awaited.wait(None).await.unwrap() });
    let drainer = spawn(async move { actor.drain_and_wait(None).await.unwrap() });

    drainer.await.unwrap();
    waiter.await.unwrap();

    let mut accepted = 0;
    for sender in senders {
        accepted += sender.await.unwrap();
    }
    assert_eq!(handled.load(SeqCst), accepted, "handled, accepted");
}

#[tokio::test]
async fn drain_after_spawn() {
    let handled = Arc::new(AtomicU32::new(0));
    let (actor, _) = Actor::spawn(None, Counter(handled.clone()), ()).await.unwrap();

    no_hang(drain_handles_every_accepted_message(actor, handled)).await
}

/// `spawn_instant` returns once the queues exist, "so you can begin sending messages".
#[tokio::test]
async fn drain_after_spawn_instant() {
    let handled = Arc::new(AtomicU32::new(0));
    let (actor, _) = ActorRuntime::spawn_instant(None, Counter(handled.clone()), ()).unwrap();

    no_hang(drain_handles_every_accepted_message(actor, handled)).await
}
