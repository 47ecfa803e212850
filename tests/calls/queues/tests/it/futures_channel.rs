use std::future::poll_fn;

use futures_channel::{mpsc, oneshot};
use futures_util::{SinkExt, StreamExt};
use sim_calls::{Object, Search, Token};

use crate::finds;

#[test]
fn bounded() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = mpsc::channel::<Token>(object.choose("buffer", 0..=2));
        object
            .handle("tx", tx)
            .cloned()
            .op_mut("send", async |tx, call| tx.send(call.token()).await)
            .op_mut("feed", async |tx, call| tx.feed(call.token()).await)
            .op_mut("flush", async |tx, _| tx.flush().await)
            .op_mut("poll_ready", async |tx, _| poll_fn(|context| tx.poll_ready(context)).await)
            .op_mut("try_send", async |tx, call| tx.try_send(call.token()))
            .op_mut("close", async |tx, _| tx.close().await)
            .op_mut("close_channel", async |tx, _| tx.close_channel())
            .op_mut("disconnect", async |tx, _| tx.disconnect());
        object
            .handle("rx", rx)
            .op_mut("recv", async |rx, _| rx.recv().await)
            .op_mut("next", async |rx, _| rx.next().await)
            .op_mut("try_recv", async |rx, _| rx.try_recv())
            .op_mut("close", async |rx, _| rx.close());
    };
    finds(Search::new(declaration), &["lost wake-up: send, after close_channel"]);
}

#[test]
fn unbounded() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = mpsc::unbounded::<Token>();
        object
            .handle("tx", tx)
            .cloned()
            .op_mut("send", async |tx, call| tx.send(call.token()).await)
            .must_end()
            .op("unbounded_send", async |tx, call| tx.unbounded_send(call.token()))
            .op_mut("close", async |tx, _| tx.close().await)
            .op("close_channel", async |tx, _| tx.close_channel())
            .op_mut("disconnect", async |tx, _| tx.disconnect());
        object
            .handle("rx", rx)
            .op_mut("recv", async |rx, _| rx.recv().await)
            .op_mut("next", async |rx, _| rx.next().await)
            .op_mut("try_recv", async |rx, _| rx.try_recv())
            .op_mut("close", async |rx, _| rx.close());
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn oneshot() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = oneshot::channel::<Token>();
        object
            .handle("tx", tx)
            .op_once("send", async |tx, call| tx.send(call.token()))
            .op_mut("cancellation", async |tx, _| tx.cancellation().await)
            .op("is_canceled", async |tx, _| tx.is_canceled());
        object
            .handle("rx", rx)
            .op_once("await", async |rx, _| rx.await)
            .op_mut("try_recv", async |rx, _| rx.try_recv())
            .op_mut("close", async |rx, _| rx.close());
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}
