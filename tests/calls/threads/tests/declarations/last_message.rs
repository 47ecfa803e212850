//! A receiver must not report the end of its channel while a message is left. No oracle knows that, so these declarations assert it.
#![allow(unused_mut, reason = "only some senders need it")]

use futures_util::{SinkExt, StreamExt};
use postage::sink::Sink as PostageSink;
use postage::stream::Stream as PostageStream;
use sim_calls::{Object, Search, Token};

/// Each row makes a channel, sends a token, and receives an `Option`.
macro_rules! channels {
    ($($name:ident: $channel:expr, |$tx:ident, $token:ident| $send:expr, |$rx:ident| $receive:expr;)*) => {$(
        #[test]
        fn $name() {
            let declaration = async |object: &mut Object| {
                let (tx, rx) = $channel;
                object.handle("tx", tx).op_once("send and drop", async |mut $tx, call| {
                    let $token = call.token();
                    $send.is_ok()
                });
                object.handle("rx", rx).op_mut("recv", async |$rx, _| {
                    let message = $receive;
                    assert!(message.is_some() || $receive.is_none(), "a message follows the end");
                    message
                });
            };
            Search::new(declaration).run();
        }
    )*};
}

channels! {
    async_broadcast: async_broadcast::broadcast(1), |tx, it| tx.broadcast(it).await, |rx| rx.recv().await.ok();
    async_channel: async_channel::bounded(1), |tx, it| tx.send(it).await, |rx| rx.recv().await.ok();
    async_priority_channel: async_priority_channel::bounded(1), |tx, it| tx.send(it, 0).await, |rx| rx.recv().await.ok();
    async_ringbuf: ring(), |tx, it| tx.send(it).await, |rx| rx.next().await;
    crossfire_mpmc: crossfire::mpmc::bounded_async::<Token>(1), |tx, it| tx.send(it).await, |rx| rx.recv().await.ok();
    crossfire_spsc: crossfire::spsc::bounded_async::<Token>(1), |tx, it| tx.send(it).await, |rx| rx.recv().await.ok();
    flume: flume::bounded(1), |tx, it| tx.send_async(it).await, |rx| rx.recv_async().await.ok();
    futures_channel: futures_channel::mpsc::channel(1), |tx, it| SinkExt::send(&mut tx, it).await, |rx| rx.next().await;
    futures_intrusive: futures_intrusive::channel::shared::channel(1), |tx, it| tx.send(it).await, |rx| rx.receive().await;
    kanal: kanal::bounded_async(1), |tx, it| tx.send(it).await, |rx| rx.recv().await.ok();
    loole: loole::bounded(1), |tx, it| tx.send_async(it).await, |rx| rx.recv_async().await.ok();
    mea_bounded: mea::mpsc::bounded(1), |tx, it| tx.send(it).await, |rx| rx.recv().await.ok();
    mea_broadcast: mea::broadcast::overflow::channel(1), |tx, it| Ok::<_, ()>(tx.send(it)), |rx| rx.recv().await.ok();
    mea_unbounded: mea::mpsc::unbounded(), |tx, it| tx.send(it), |rx| rx.recv().await.ok();
    postage_broadcast: postage::broadcast::channel(2), |tx, it| PostageSink::send(&mut tx, it).await, |rx| rx.recv().await;
    postage_dispatch: postage::dispatch::channel(1), |tx, it| PostageSink::send(&mut tx, it).await, |rx| rx.recv().await;
    postage_mpsc: postage::mpsc::channel(1), |tx, it| PostageSink::send(&mut tx, it).await, |rx| rx.recv().await;
    postage_watch: postage::watch::channel_with_option(), |tx, it| PostageSink::send(&mut tx, Some(it)).await, |rx| rx.recv().await;
    tachyonix: tachyonix::channel(1), |tx, it| tx.send(it).await, |rx| rx.recv().await.ok();
    thingbuf: thingbuf::mpsc::channel(1), |tx, it| tx.send(Some(it)).await, |rx| thingbuf::mpsc::Receiver::recv(rx).await;
}

fn ring() -> (async_ringbuf::AsyncHeapProd<Token>, async_ringbuf::AsyncHeapCons<Token>) {
    async_ringbuf::traits::Split::split(async_ringbuf::AsyncHeapRb::new(1))
}
