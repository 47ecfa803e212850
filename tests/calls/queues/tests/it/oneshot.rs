use oneshot::AsyncReceiver;
use sim_calls::{Object, Search, Token};

#[test]
fn channel() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = oneshot::channel::<Token>();
        object
            .handle("tx", tx)
            .op_once("send", async |tx, call| tx.send(call.token()).map_err(|error| error.into_inner()))
            .op("is_closed", async |tx, _| tx.is_closed());
        object
            .handle("rx", rx)
            .op_once("await", async |rx, _| rx.await)
            .op_mut("try_recv", async |rx, _| rx.try_recv())
            .op_mut("state", async |rx, _| (rx.is_closed(), rx.has_message()))
            .op_once("into_future", async |rx, call| call.keep("future", rx.into_future()));
        object
            .kind::<AsyncReceiver<Token>>("future")
            .op_mut("await", async |future, _| if future.is_closed() { None } else { future.await.ok() })
            .op_mut("state", async |future, _| (future.is_closed(), future.has_message()));
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}
