//! A kameo actor is stopped while other tasks send to it or wait for it.

mod common;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

use common::no_hang;
use kameo::{error::Infallible, prelude::*};
use tokio::{spawn, task::yield_now};

struct Counter(Arc<AtomicU32>);

impl Actor for Counter {
    type Args = Self;
    type Error = Infallible;

    async fn on_start(counter: Self, _: ActorRef<Self>) -> Result<Self, Infallible> {
        Ok(counter)
    }
}

struct Add;

impl Message<Add> for Counter {
    type Reply = ();

    async fn handle(&mut self, _: Add, _: &mut Context<Self, ()>) {
        yield_now().await;
        self.0.fetch_add(1, SeqCst);
    }
}

async fn tell_and_ask(actor: ActorRef<Counter>, queued: Arc<AtomicU32>) {
    if actor.tell(Add).await.is_ok() {
        queued.fetch_add(1, SeqCst);
    }

    // An answer and an error are both right. A hang is not.
    let _ = actor.ask(Add).await;
}

/// `stop_gracefully`: "the actor finishes processing any messages that were already in the queue".
#[tokio::test]
async fn graceful_stop_handles_queued_messages() {
    no_hang(async {
        let handled = Arc::new(AtomicU32::new(0));
        let queued = Arc::new(AtomicU32::new(0));
        let actor = Counter::spawn_with_mailbox(Counter(handled.clone()), mailbox::bounded(2));
        let senders: Vec<_> = (0..3).map(|_| spawn(tell_and_ask(actor.clone(), queued.clone()))).collect();

        let stopper = spawn(async move {
            let queued_before_stop = queued.load(SeqCst);
            actor.stop_gracefully().await.unwrap();
            actor.wait_for_shutdown().await;
            assert!(handled.load(SeqCst) >= queued_before_stop);
        });

        stopper.await.unwrap();
        for sender in senders {
            sender.await.unwrap();
        }
    })
    .await
}

/// `wait_for_startup`: "after the actor has already started up, this will return immediately".
///
/// `on_start` runs and succeeds here, however early the stop comes.
#[tokio::test]
async fn startup_waiters_return_when_the_actor_is_stopped() {
    no_hang(async {
        let actor = Counter::spawn(Counter(Arc::default()));
        let awaited = actor.clone();
        let waiter = spawn(async move { awaited.wait_for_startup().await });
        let stopped = actor.clone();
        let stopper = spawn(async move { stopped.stop_gracefully().await.unwrap() });

        stopper.await.unwrap();
        actor.wait_for_shutdown_result().await.unwrap();
        waiter.await.unwrap();
    })
    .await
}
