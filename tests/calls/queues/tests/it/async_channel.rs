use std::pin::Pin;

use async_channel::{Receiver, WeakReceiver, WeakSender};
use futures_util::StreamExt;
use sim_calls::{Object, Search, Token};

#[test]
fn channel() {
    let declaration = async |object: &mut Object| {
        let capacity = object.choose("capacity", [Some(1), Some(2), None]);
        let (tx, rx) = capacity.map_or_else(async_channel::unbounded::<Token>, async_channel::bounded);
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send(call.token()).await)
            .op("try_send", async |tx, call| tx.try_send(call.token()))
            .op("force_send", async |tx, call| tx.force_send(call.token()))
            .op("closed", async |tx, _| tx.closed().await)
            .op("close", async |tx, _| tx.close())
            .op("downgrade", async |tx, call| call.keep("weak_tx", tx.downgrade()));
        object
            .handle("rx", rx)
            .cloned()
            .op("recv", async |rx, _| rx.recv().await)
            .op("try_recv", async |rx, _| rx.try_recv())
            .op("close", async |rx, _| rx.close())
            .op("stream", async |rx, call| call.keep("stream", Box::pin(rx.clone())))
            .op("downgrade", async |rx, call| call.keep("weak_rx", rx.downgrade()));
        object
            .kind::<Pin<Box<Receiver<Token>>>>("stream")
            .op_mut("next", async |stream, _| stream.next().await);
        object
            .kind::<WeakSender<Token>>("weak_tx")
            .op("upgrade", async |weak, call| weak.upgrade().map(|tx| call.keep("tx", tx)));
        object
            .kind::<WeakReceiver<Token>>("weak_rx")
            .op("upgrade", async |weak, call| weak.upgrade().map(|rx| call.keep("rx", rx)));
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}
