use futures_util::{SinkExt, StreamExt};
use local_channel::mpsc::{self, Sender};
use sim_calls::{Object, Search, Token};

#[test]
fn channel() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = mpsc::channel::<Token>();
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send(call.token()))
            .op_mut("feed", async |tx, call| tx.feed(call.token()).await)
            .must_end()
            .op_mut("close", async |tx, _| Sender::close(tx))
            .op_mut("close the sink", async |tx, _| SinkExt::close(tx).await);
        object
            .handle("rx", rx)
            .op_mut("recv", async |rx, _| rx.recv().await)
            .op_mut("next", async |rx, _| rx.next().await)
            .op("sender", async |rx, call| call.keep("tx", rx.sender()));
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}
