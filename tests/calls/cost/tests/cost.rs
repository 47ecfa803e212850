//! Each test runs 10,000 sequences of a correct object.

use std::sync::LazyLock;

use sim_calls::{Object, Search, Token};
use tokio::sync::{Mutex, mpsc, oneshot};

async fn channel(object: &mut Object) {
    let (tx, rx) = mpsc::channel(object.choose("capacity", 1..=3));
    object
        .handle("tx", tx)
        .cloned()
        .op("send", async |tx, call| tx.send(call.token()).await)
        .op("try_send", async |tx, call| tx.try_send(call.token()));
    object
        .handle("rx", rx)
        .op_mut("recv", async |rx, _| rx.recv().await)
        .op_mut("try_recv", async |rx, _| rx.try_recv());
}

async fn actor(object: &mut Object) {
    let (tx, mut requests) = mpsc::channel::<(Token, oneshot::Sender<()>)>(object.choose("mailbox", 1..=3));
    tokio::spawn(async move {
        while let Some((_token, reply)) = requests.recv().await {
            tokio::task::yield_now().await;
            let _ = reply.send(());
        }
    });
    object
        .handle("actor", tx)
        .cloned()
        .op("ask", async |actor, call| {
            let (reply, answer) = oneshot::channel();
            actor.send((call.token(), reply)).await.ok()?;
            answer.await.ok()
        })
        .must_end();
}

/// A lock with so many equal operations.
fn lock(operations: usize, steps: usize) -> Search {
    static NAMES: LazyLock<Vec<String>> =
        LazyLock::new(|| (0..100).map(|number| format!("lock {number}")).collect());
    let declaration = async move |object: &mut Object| {
        let mut lock = object.handle("mutex", Mutex::new(()));
        for name in &NAMES[..operations] {
            lock = lock.op(name, async |mutex, call| call.hold(mutex.lock().await).await);
        }
    };
    Search::new(declaration).steps(steps)
}

#[test]
fn channel_in_a_plain_test() {
    Search::new(channel).run();
}

#[sim_tokio::test]
async fn channel_under_the_attribute() {
    Search::new(channel).await;
}

#[test]
fn actor_in_a_plain_test() {
    Search::new(actor).run();
}

#[sim_tokio::test]
async fn actor_under_the_attribute() {
    Search::new(actor).await;
}

#[test]
fn lock_with_10_operations_and_20_steps() {
    lock(10, 20).run();
}

#[test]
fn lock_with_100_operations_and_20_steps() {
    lock(100, 20).run();
}

#[test]
fn lock_with_10_operations_and_200_steps() {
    lock(10, 200).run();
}
