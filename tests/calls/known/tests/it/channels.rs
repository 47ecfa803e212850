use futures_util::{SinkExt, StreamExt};
use sim_calls::{Object, Search, Token};

use crate::finds;

#[test]
fn flume() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = flume::bounded::<Token>(object.choose("capacity", 0..=2));
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send_async(call.token()).await)
            .op("try_send", async |tx, call| tx.try_send(call.token()))
            .op("into_sink", async |tx, call| call.keep("sink", tx.clone().into_sink()));
        object
            .handle("rx", rx)
            .cloned()
            .op("recv", async |rx, _| rx.recv_async().await)
            .op("try_recv", async |rx, _| rx.try_recv())
            .op("drain", async |rx, _| rx.drain().collect::<Vec<_>>())
            .op("into_stream", async |rx, call| call.keep("stream", rx.clone().into_stream()));
        object
            .kind::<flume::r#async::SendSink<Token>>("sink")
            .op_mut("send", async |sink, call| sink.send(call.token()).await);
        object
            .kind::<flume::r#async::RecvStream<Token>>("stream")
            .op_mut("next", async |stream, _| stream.next().await);
    };
    finds(Search::new(declaration), &["second call: send, after drain"]);
}

#[test]
fn kanal() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = kanal::bounded_async::<Token>(object.choose("capacity", 0..=2));
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send(call.token()).await)
            .op("try_send", async |tx, call| tx.try_send(call.token()))
            .op("close", async |tx, _| tx.close());
        object
            .handle("rx", rx)
            .cloned()
            .op("recv", async |rx, _| rx.recv().await)
            .op("try_recv", async |rx, _| rx.try_recv())
            .op("stream twice", async |rx, _| {
                let mut stream = rx.stream();
                drop(stream.next().await);
                stream.next().await
            });
    };
    finds(Search::new(declaration), &["lost wake-up: send, after a new waker", "token dropped twice"]);
}

#[test]
fn thingbuf() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = thingbuf::mpsc::channel::<Option<Token>>(object.choose("capacity", 1..=3));
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send(Some(call.token())).await)
            .op("try_send", async |tx, call| tx.try_send(Some(call.token())))
            .op("send_ref", async |tx, call| {
                let mut slot = tx.send_ref().await.ok()?;
                *slot = Some(call.token());
                Some(call.hold(slot).await)
            });
        object
            .handle("rx", rx)
            .op_mut("recv", async |rx, _| rx.recv().await)
            .op_mut("try_recv", async |rx, _| rx.try_recv())
            .op_mut("recv_ref", async |rx, call| {
                let mut slot = rx.recv_ref().await?;
                *slot = None;
                Some(call.hold(slot).await)
            });
    };
    finds(Search::new(declaration), &["hung: try_send"]);
}

#[test]
fn async_broadcast() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = async_broadcast::broadcast::<Token>(object.choose("capacity", 1..=3));
        object
            .handle("tx", tx)
            .cloned()
            .op("broadcast", async |tx, call| tx.broadcast(call.token()).await)
            .op("try_broadcast", async |tx, call| tx.try_broadcast(call.token()))
            .op("new_receiver", async |tx, call| call.keep("rx", tx.new_receiver()))
            .op("set_capacity", async |tx, call| tx.clone().set_capacity(call.choose(1..=3)))
            .op("set_overflow", async |tx, call| tx.clone().set_overflow(call.choose([false, true])))
            .op("set_await_active", async |tx, call| tx.clone().set_await_active(call.choose([false, true])))
            .op("close", async |tx, _| tx.close());
        object
            .handle("rx", rx)
            .cloned()
            .op_mut("recv", async |rx, _| rx.recv().await)
            .op_mut("next", async |rx, _| rx.next().await)
            .op_mut("try_recv", async |rx, _| rx.try_recv())
            .op_once("deactivate", async |rx, call| call.keep("inactive", rx.deactivate()));
        object
            .kind::<async_broadcast::InactiveReceiver<Token>>("inactive")
            .op_once("activate", async |rx, call| call.keep("rx", rx.activate()));
    };
    finds(Search::new(declaration), &["lost wake-up: broadcast, after new_receiver"]);
}
