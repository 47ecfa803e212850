use std::panic::AssertUnwindSafe;
use std::pin::pin;

use futures_util::{FutureExt, SinkExt};
use tokio::time::sleep;
use xtra::{Actor, Context, Handler, Mailbox};

use crate::{SECOND, hangs};

struct Worker;

impl Actor for Worker {
    type Stop = ();

    async fn stopped(self) {}
}

impl Handler<()> for Worker {
    type Return = ();

    async fn handle(&mut self, (): (), _: &mut Context<Self>) {}
}

/// With a capacity of 0, a message that is sent before the actor waits is never delivered, and neither is any broadcast.
#[tokio::test(start_paused = true)]
async fn xtra_mailbox_without_capacity_ignores_waiting_senders() {
    let (address, mailbox) = Mailbox::bounded(0);
    tokio::spawn(xtra::run(mailbox, Worker));
    assert!(hangs(address.send(())).await);
    assert!(!hangs(address.send(())).await, "the actor now waits");
    assert!(hangs(address.broadcast(())).await);
}

/// A broadcast that a stopped actor has not handled keeps its place in the mailbox, and so blocks later ones for ever.
#[tokio::test(start_paused = true)]
async fn xtra_broadcast_waits_for_an_actor_that_is_gone() {
    for has_backlog in [false, true] {
        let (address, mailbox) = Mailbox::bounded(1);
        let of_second_actor = mailbox.clone();
        tokio::spawn(xtra::run(mailbox, Worker));
        if has_backlog {
            address.broadcast(()).await.unwrap();
        }
        sleep(SECOND).await;
        drop(of_second_actor);
        address.send(()).await.unwrap();
        assert_eq!(address.len(), usize::from(has_backlog));
        assert_eq!(hangs(address.broadcast(())).await, has_backlog);
    }
}

/// The sink of an address panics at the next `send` after one has failed, although `poll_ready` has returned `Ok`.
#[tokio::test(start_paused = true)]
async fn xtra_sink_panics_after_an_error() {
    let (address, _) = Mailbox::<Worker>::bounded(1);
    let mut sink = pin!(address.into_sink());
    assert_eq!(sink.send(()).await, Err(xtra::Error::Disconnected));
    assert!(AssertUnwindSafe(sink.send(())).catch_unwind().await.is_err());
}
