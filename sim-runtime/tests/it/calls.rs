//! The channels and locks of `sync` under generated calls.

use futures::StreamExt;
use sim_calls::{Object, Search, Token};
use sim_runtime::sync::{Mutex, Notify, mpsc, oneshot, watch};

const SEQUENCES: u64 = 3_000;

fn receiver(object: &mut Object, rx: mpsc::Receiver<Token>) {
    object
        .handle("rx", rx)
        .op_mut("recv", async |rx, _| rx.recv().await)
        .op_mut("next", async |rx, _| rx.next().await)
        .op_mut("try_recv", async |rx, _| rx.try_recv())
        .op("len", async |rx, _| rx.len());
}

#[test]
fn a_bounded_channel() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = mpsc::bounded(object.choose("capacity", 1..=3));
        object
            .handle("tx", tx)
            .cloned()
            .op("send_when_free", async |tx, call| tx.send_when_free(call.token()).await.is_ok())
            .op("try_send", async |tx, call| tx.try_send(call.token()).is_ok());
        receiver(object, rx);
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}

#[test]
fn an_unbounded_channel() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = mpsc::unbounded();
        object.handle("tx", tx).cloned().op("send", async |tx, call| tx.send(call.token()).is_ok());
        receiver(object, rx);
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}

#[test]
fn a_oneshot_channel() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = oneshot::channel();
        object
            .handle("tx", tx)
            .op_once("send", async |tx, call| tx.send(call.token()))
            .op("is_closed", async |tx, _| tx.is_closed());
        object.handle("rx", rx).op_once("await", async |rx, _| rx.await);
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}

#[test]
fn a_watch_channel() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = watch::channel(None);
        object
            .handle("tx", tx)
            .op("send", async |tx, call| tx.send(Some(call.token())))
            .op("subscribe", async |tx, call| call.keep("rx", tx.subscribe()));
        object
            .handle("rx", rx)
            .cloned()
            .op_mut("changed", async |rx, _| rx.changed().await)
            .op_mut("get", async |rx, _| rx.get());
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}

#[test]
fn a_notify() {
    let declaration = async |object: &mut Object| {
        object
            .handle("notify", Notify::new())
            .op("notified", async |notify, _| notify.notified().await)
            .op("notify_one", async |notify, _| notify.notify_one())
            .op("notify_waiters", async |notify, _| notify.notify_waiters());
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}

#[test]
fn a_mutex() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(1);
        object.require_sequential_order();
        object
            .handle("mutex", Mutex::new(()))
            .op("lock", async |mutex, call| call.hold(mutex.lock().await).await)
            .must_end();
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}
