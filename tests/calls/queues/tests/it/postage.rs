use std::fmt::Debug;

use postage::sink::Sink;
use postage::stream::Stream;
use postage::{barrier, broadcast, dispatch, mpsc, oneshot, watch};
use sim_calls::{Object, Operations, Search, Token};

use crate::finds;

fn add_sender<T: Sink<Item = Token> + Unpin + Send + 'static>(
    object: &mut Object,
    tx: T,
) -> Operations<'_, T> {
    object
        .handle("tx", tx)
        .op_mut("send", async |tx, call| tx.send(call.token()).await)
        .op_mut("try_send", async |tx, call| tx.try_send(call.token()))
}

fn add_receiver<T: Stream<Item: Debug> + Unpin + Send + 'static>(
    object: &mut Object,
    rx: T,
) -> Operations<'_, T> {
    object
        .handle("rx", rx)
        .op_mut("recv", async |rx, _| rx.recv().await)
        .op_mut("try_recv", async |rx, _| rx.try_recv())
}

#[test]
fn mpsc() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = mpsc::channel(object.choose("capacity", 1..=3));
        add_sender(object, tx)
            .cloned()
            .op_mut("futures send", async |tx, call| futures_util::SinkExt::send(tx, call.token()).await);
        add_receiver(object, rx);
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn dispatch() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = dispatch::channel(object.choose("capacity", 1..=3));
        add_sender(object, tx)
            .cloned()
            .op_mut("futures send", async |tx, call| futures_util::SinkExt::send(tx, call.token()).await)
            .op("subscribe", async |tx, call| call.keep("rx", tx.subscribe()));
        add_receiver(object, rx).cloned();
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn broadcast() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = broadcast::channel(object.choose("capacity", 1..=3));
        add_sender(object, tx).cloned().op("subscribe", async |tx, call| call.keep("rx", tx.subscribe()));
        add_receiver(object, rx).cloned();
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn watch() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = watch::channel_with_option::<Token>();
        object
            .handle("tx", tx)
            .op_mut("send", async |tx, call| tx.send(Some(call.token())).await)
            .must_end()
            .op_mut("borrow_mut", async |tx, call| *tx.borrow_mut() = Some(call.token()))
            .op_mut("subscribe", async |tx, call| call.keep("rx", tx.subscribe()));
        add_receiver(object, rx).cloned().op("borrow", async |rx, _| rx.borrow().clone());
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn oneshot() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = oneshot::channel();
        add_sender(object, tx);
        add_receiver(object, rx);
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn barrier() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = barrier::channel();
        object.handle("tx", tx).op_mut("send", async |tx, _| tx.send(()).await).must_end();
        add_receiver(object, rx).cloned();
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn combinators() {
    let declaration = async |object: &mut Object| {
        let (first_tx, first_rx) = oneshot::channel();
        let (second_tx, second_rx) = mpsc::channel(1);
        let (third_tx, third_rx) = mpsc::channel(1);
        add_sender(object, second_tx.after(first_tx));
        object.handle("third", third_tx).op_mut("send", async |tx, call| tx.send(call.token()).await);
        add_receiver(object, first_rx.chain(second_rx).merge(third_rx));
    };
    finds(Search::new(declaration), &["lost wake-up: recv, after a dropped third"]);
}
