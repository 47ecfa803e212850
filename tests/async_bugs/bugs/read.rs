//! Tests that were written with the causes in view. None polls by hand or forces an order.

use std::io;

use futures::StreamExt;
use tokio::sync::Mutex;
use tokio::task::yield_now;
use tokio::time::sleep;

use super::{MS, finish, leak, tasks};
use crate::cancellable;

/// Four tasks use the operation three times each, and hold its result for a while.
async fn exercise<F>(operation: impl Fn(u32) -> F + Copy + Send + 'static)
where
    F: Future<Output: Send> + Send,
{
    let users = tasks(4, |task| async move {
        for _ in 0..3 {
            let _held = cancellable(operation(task)).await;
            sleep(MS).await;
        }
    });

    finish("users", users.join_all()).await;
}

/// At most one call for a key runs at a time.
#[crate::test]
async fn singleflight_leaders() {
    let group = leak(singleflight_leaders::Group::<u8, (), ()>::new());
    let running = leak(Mutex::new(()));

    let work = move || async move {
        let _running = running.try_lock().expect("two leaders at once");
        sleep(2 * MS).await;
        Ok(())
    };

    tasks(4, |_| cancellable(group.work(&1, work()))).join_all().await;
}

/// A stream that nobody polls any more does not keep a message from another stream.
#[crate::test]
async fn flume() {
    let (sender, receiver) = flume::unbounded();
    let receiver = leak(receiver);

    let readers = tasks(2, |_| async move {
        let mut stream = receiver.stream();
        let message = cancellable(stream.next()).await;
        (message.is_some(), stream)
    });
    let last_reader = tokio::spawn(async move { while receiver.stream().next().await.is_some() {} });

    for _ in 0..3 {
        sleep(MS).await;
        sender.send(()).unwrap();
        sleep(2 * MS).await;
        assert!(receiver.try_recv().is_err(), "a receiver sleeps beside a message");
    }

    drop((sender, readers));
    finish("the last reader", last_reader).await.unwrap();
}

/// A send that fails returns its own message.
#[crate::test]
async fn loole_error() {
    let (sender, receiver) = loole_error::bounded(0);
    let sender = leak(sender);

    let senders = tasks(3, |task| async move {
        let returned = sender.send_async(task).await.unwrap_err().0;
        assert_eq!(returned, task, "the message of another sender");
    });

    sleep(MS).await;
    drop(receiver);
    finish("senders", senders.join_all()).await;
}

/// A wait group wakes all who still wait.
#[crate::test]
async fn mea_group() {
    let group = mea_group::waitgroup::WaitGroup::new();
    let waiters = tasks(3, |_| cancellable(group.clone().into_future()));

    sleep(2 * MS).await;
    drop(group);
    finish("waiters", waiters.join_all()).await;
}

/// A semaphore serves requests of different sizes.
#[crate::test]
async fn mea_list() {
    let semaphore = leak(mea_list::semaphore::Semaphore::new(2));

    exercise(|task| semaphore.acquire(if task == 0 { 2 } else { 1 })).await;
    assert_eq!(semaphore.available_permits(), 2, "wrong number of permits");
}

/// A semaphore keeps its permits. With only one waiter, the bug of `mea_list` cannot occur.
#[crate::test]
async fn mea_permits() {
    let semaphore = leak(mea_permits::semaphore::Semaphore::new(1));

    let users = tasks(2, |_| async move {
        let _permit = cancellable(semaphore.acquire(1)).await;
        sleep(2 * MS).await;
    });

    finish("users", users.join_all()).await;
    assert_eq!(semaphore.available_permits(), 1, "wrong number of permits");
}

struct Database;

#[async_trait::async_trait]
impl mobc::Manager for Database {
    type Connection = ();
    type Error = io::Error;

    async fn connect(&self) -> io::Result<()> {
        sleep(2 * MS).await;
        Ok(())
    }

    async fn check(&self, (): ()) -> io::Result<()> {
        yield_now().await;
        Ok(())
    }
}

/// A pool keeps its size.
#[crate::test]
async fn mobc() {
    let pool = leak(mobc::Pool::builder().max_open(2).build(Database));

    exercise(|_| pool.get()).await;
    finish("later users", async { tokio::try_join!(pool.get(), pool.get()) }).await.unwrap();
}

/// A call ends, also if an earlier call for its key was dropped.
#[crate::test]
async fn singleflight_drop() {
    let group = leak(singleflight_drop::Group::new());

    exercise(|_| {
        group.work("key", async {
            sleep(2 * MS).await;
            anyhow::Ok(())
        })
    })
    .await;
}
