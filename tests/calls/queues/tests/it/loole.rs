use futures_util::{SinkExt, StreamExt};
use loole::{RecvStream, SendSink};
use sim_calls::{Object, Search, Token};

#[test]
fn channel() {
    let declaration = async |object: &mut Object| {
        let capacity = object.choose("capacity", [Some(1), Some(0), Some(2), None]);
        let (tx, rx) = capacity.map_or_else(loole::unbounded::<Token>, loole::bounded);
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send_async(call.token()).await)
            .op_once("into_send", async |tx, call| tx.into_send_async(call.token()).await)
            .op("try_send", async |tx, call| tx.try_send(call.token()))
            .op("close", async |tx, _| tx.close())
            .op("into_sink", async |tx, call| call.keep("sink", tx.clone().into_sink()))
            .check("within capacity", async |tx| tx.capacity().is_none_or(|capacity| tx.len() <= capacity));
        object
            .handle("rx", rx)
            .cloned()
            .op("recv", async |rx, _| rx.recv_async().await)
            .op_once("into_recv", async |rx, _| rx.into_recv_async().await)
            .op("try_recv", async |rx, _| rx.try_recv())
            .op("drain", async |rx, _| rx.drain().collect::<Vec<_>>())
            .op("close", async |rx, _| rx.close())
            .op("into_stream", async |rx, call| call.keep("stream", rx.clone().into_stream()));
        object
            .kind::<SendSink<Token>>("sink")
            .cloned()
            .op_mut("send", async |sink, call| sink.send(call.token()).await)
            .op_mut("feed", async |sink, call| sink.feed(call.token()).await)
            .op_mut("close", async |sink, _| sink.close().await);
        object
            .kind::<RecvStream<Token>>("stream")
            .cloned()
            .op_mut("next", async |stream, _| stream.next().await);
    };
    Search::new(declaration).run();
}
