use futures_util::StreamExt;
use sim_calls::{Object, Search, Token};

use crate::deadline;

#[test]
fn channel() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = tachyonix::channel::<Token>(object.choose("capacity", 1..=3));
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send(call.token()).await)
            .op("try_send", async |tx, call| tx.try_send(call.token()))
            .op("send_timeout", async |tx, call| tx.send_timeout(call.token(), deadline()).await)
            .must_end()
            .op("close", async |tx, _| tx.close())
            .op("is_closed", async |tx, _| tx.is_closed());
        object
            .handle("rx", rx)
            .op_mut("recv", async |rx, _| rx.recv().await)
            .op_mut("next", async |rx, _| rx.next().await)
            .op_mut("try_recv", async |rx, _| rx.try_recv())
            .op_mut("recv_timeout", async |rx, _| rx.recv_timeout(deadline()).await)
            .must_end()
            .op("close", async |rx, _| rx.close());
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}
