//! tokio's channels and locks raise no alarm. `.ci/long full` runs 20,000 sequences of each.

use std::sync::Arc;

use sim_calls::{Object, Search, Token};
use tokio::sync::{Mutex, Notify, RwLock, Semaphore, broadcast, mpsc, oneshot, watch};

fn passes(declaration: impl AsyncFn(&mut Object) + Send + Sync + 'static) {
    let sequences = if option_env!("FULL_TESTS").is_some() { 20_000 } else { 2_000 };
    Search::new(declaration).sequences(sequences).run();
}

#[test]
fn bounded() {
    passes(async |object| {
        let capacity = object.choose("capacity", 1..=3);
        let (tx, rx) = mpsc::channel(capacity);
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send(call.token()).await)
            .op("try_send", async |tx, call| tx.try_send(call.token()))
            .op("reserve and send", async |tx, call| {
                let permit = tx.reserve().await.ok()?;
                call.hold(&permit).await;
                permit.send(call.token());
                Some(())
            })
            .op("reserve_many", async move |tx, call| {
                call.hold(tx.reserve_many(call.choose(1..=capacity)).await).await
            })
            .op("closed", async |tx, _| tx.closed().await)
            .op("downgrade", async |tx, call| call.keep("weak", tx.downgrade()));
        object
            .kind::<mpsc::WeakSender<Token>>("weak")
            .op("upgrade", async |weak, call| weak.upgrade().map(|tx| call.keep("tx", tx)));
        object
            .handle("rx", rx)
            .op_mut("recv", async |rx, _| rx.recv().await)
            .op_mut("recv_many", async |rx, _| rx.recv_many(&mut Vec::new(), 2).await)
            .op_mut("try_recv", async |rx, _| rx.try_recv())
            .op_mut("close", async |rx, _| rx.close());
    });
}

#[test]
fn unbounded() {
    passes(async |object| {
        let (tx, rx) = mpsc::unbounded_channel();
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send(call.token()))
            .op("closed", async |tx, _| tx.closed().await);
        object
            .handle("rx", rx)
            .op_mut("recv", async |rx, _| rx.recv().await)
            .op_mut("try_recv", async |rx, _| rx.try_recv())
            .op_mut("close", async |rx, _| rx.close());
    });
}

#[test]
fn broadcast() {
    passes(async |object| {
        let (tx, rx) = broadcast::channel(object.choose("capacity", 1..=3));
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send(call.token()))
            .op("closed", async |tx, _| tx.closed().await)
            .op("subscribe", async |tx, call| call.keep("rx", tx.subscribe()));
        object
            .handle("rx", rx)
            .op_mut("recv", async |rx, _| rx.recv().await)
            .op_mut("try_recv", async |rx, _| rx.try_recv())
            .op("resubscribe", async |rx, call| call.keep("rx", rx.resubscribe()));
    });
}

#[test]
fn watch() {
    passes(async |object| {
        let (tx, rx) = watch::channel(None);
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send(Some(call.token())))
            .op("clear", async |tx, _| tx.send_replace(None))
            .op("closed", async |tx, _| tx.closed().await)
            .op("subscribe", async |tx, call| call.keep("rx", tx.subscribe()));
        object
            .handle("rx", rx)
            .cloned()
            .op_mut("changed", async |rx, _| rx.changed().await)
            .op_mut("wait_for", async |rx, _| rx.wait_for(Option::is_some).await.is_ok())
            .op_mut("mark_changed", async |rx, _| rx.mark_changed());
    });
}

#[test]
fn oneshot() {
    passes(async |object| {
        let (tx, rx) = oneshot::channel();
        object
            .handle("tx", tx)
            .op_once("send", async |tx, call| tx.send(call.token()))
            .op_mut("closed", async |tx, _| tx.closed().await);
        object
            .handle("rx", rx)
            .op_once("await", async |rx, _| rx.await)
            .op_mut("close", async |rx, _| rx.close());
    });
}

#[test]
fn semaphore() {
    passes(async |object| {
        object.require_sequential_order();
        object
            .handle("semaphore", Arc::new(Semaphore::new(object.choose("permits", 0..=3))))
            .op("acquire_many", async |semaphore, call| {
                call.hold(semaphore.acquire_many(call.choose(1..=3)).await.ok()?).await;
                Some(())
            })
            .op("try_acquire_owned", async |semaphore, call| {
                call.hold(semaphore.clone().try_acquire_owned().ok()?).await;
                Some(())
            })
            .op("add_permits", async |semaphore, call| semaphore.add_permits(call.choose(1..=2)))
            .op("close", async |semaphore, _| semaphore.close());
    });
}

#[test]
fn notify() {
    passes(async |object| {
        object
            .handle("notify", Notify::new())
            .op("notified", async |notify, _| notify.notified().await)
            .op("notify_one", async |notify, _| notify.notify_one())
            .op("notify_last", async |notify, _| notify.notify_last())
            .op("notify_waiters", async |notify, _| notify.notify_waiters());
    });
}

#[test]
fn mutex() {
    passes(async |object| {
        object.limit_holders(1);
        object.require_sequential_order();
        object
            .handle("mutex", Mutex::new(()))
            .op("lock", async |mutex, call| call.hold(mutex.lock().await).await)
            .must_end()
            .op("try_lock", async |mutex, call| {
                call.hold(mutex.try_lock().ok()?).await;
                Some(())
            })
            .check("free", async |mutex| mutex.try_lock().is_ok());
    });
}

#[test]
fn rw_lock() {
    const ALL: usize = 100;
    passes(async |object| {
        object.limit_holders(ALL);
        object.require_sequential_order();
        object
            .handle("lock", RwLock::new(()))
            .op("read", async |lock, call| call.hold(lock.read().await).await)
            .must_end()
            .op("write", async |lock, call| call.hold_units(lock.write().await, ALL).await)
            .must_end()
            .op("downgrade", async |lock, call| {
                let guard = lock.write().await;
                call.hold_units(&guard, ALL).await;
                call.hold(guard.downgrade()).await;
            })
            .op("try_read", async |lock, call| {
                call.hold(lock.try_read().ok()?).await;
                Some(())
            });
    });
}
