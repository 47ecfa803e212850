use async_priority_channel::{bounded, unbounded};
use sim_calls::{Object, Search, Token};

#[test]
fn channel() {
    let declaration = async |object: &mut Object| {
        let capacity = object.choose("capacity", [Some(1), Some(2), Some(3), None]);
        let (tx, rx) = capacity.map_or_else(unbounded::<Token, u8>, bounded);
        object
            .handle("tx", tx)
            .cloned()
            .op("send", async |tx, call| tx.send(call.token(), call.choose(0..=1)).await)
            .op("try_send", async |tx, call| tx.try_send(call.token(), call.choose(0..=1)))
            .op("sendv", async |tx, call| {
                tx.sendv([(call.token(), 0), (call.token(), 1)].into_iter().peekable()).await.is_ok()
            })
            .op("try_sendv", async |tx, call| {
                tx.try_sendv([(call.token(), 0), (call.token(), 1)].into_iter().peekable()).is_ok()
            })
            .op("close", async |tx, _| tx.close())
            .check("within capacity", async |tx| tx.capacity().is_none_or(|capacity| tx.len() <= capacity));
        object
            .handle("rx", rx)
            .cloned()
            .op("recv", async |rx, _| rx.recv().await)
            .op("try_recv", async |rx, _| rx.try_recv())
            .op("close", async |rx, _| rx.close());
    };
    Search::new(declaration).run();
}
