use std::future::poll_fn;
use std::task::Poll;

use crossfire::sink::AsyncSink;
use crossfire::stream::AsyncStream;
use crossfire::waitgroup::{WaitGroup, WaitGroupGuard};
use crossfire::{MAsyncTx, SendError, TrySendError, WeakTx, flavor::Flavor, mpmc, mpsc, oneshot, spsc};
use futures_util::StreamExt;
use sim_calls::{Call, Object, Search, Token};

use crate::{deadline, finds};

async fn send_to_sink<F: Flavor<Item = Token>>(
    sink: &mut AsyncSink<F>,
    call: Call,
) -> Result<(), SendError<Token>> {
    let mut unsent = Some(call.token());
    poll_fn(|context| match sink.poll_send(context, unsent.take().unwrap()) {
        Ok(()) => Poll::Ready(Ok(())),
        Err(TrySendError::Disconnected(token)) => Poll::Ready(Err(SendError(token))),
        Err(TrySendError::Full(token)) => {
            unsent = Some(token);
            Poll::Pending
        }
    })
    .await
}

/// Adds a bounded sender. `$op` is `op_mut` for one that allows only one call at a time.
macro_rules! add_sender {
    ($object:ident, $tx:ident, $flavor:ty, $op:ident) => {{
        $object.kind::<AsyncSink<$flavor>>("sink").op_mut("poll_send", send_to_sink);
        $object
            .handle("tx", $tx)
            .$op("send", async |tx, call| tx.send(call.token()).await)
            .$op("try_send", async |tx, call| tx.try_send(call.token()))
            .$op("send_with_timer", async |tx, call| tx.send_with_timer(call.token(), deadline()).await)
            .must_end()
            .op_once("into_sink", async |tx, call| call.keep("sink", tx.into_sink()))
    }};
}

/// Adds a receiver, in the manner of `add_sender`.
macro_rules! add_receiver {
    ($object:ident, $rx:ident, $flavor:ty, $op:ident) => {{
        $object.kind::<AsyncStream<$flavor>>("stream").op_mut("next", async |stream, _| stream.next().await);
        $object
            .handle("rx", $rx)
            .$op("recv", async |rx, _| rx.recv().await)
            .$op("try_recv", async |rx, _| rx.try_recv())
            .$op("recv_with_timer", async |rx, _| rx.recv_with_timer(deadline()).await)
            .must_end()
            .op_once("into_stream", async |rx, call| call.keep("stream", rx.into_stream()))
    }};
}

#[test]
fn bounded_mpmc() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = mpmc::bounded_async::<Token>(object.choose("capacity", 1..=3));
        add_sender!(object, tx, mpmc::Array<Token>, op)
            .cloned()
            .op("downgrade", async |tx, call| call.keep("weak", tx.downgrade()));
        add_receiver!(object, rx, mpmc::Array<Token>, op).cloned();
        object
            .kind::<WeakTx<mpmc::Array<Token>>>("weak")
            .op("upgrade", async |weak, call| weak.upgrade::<MAsyncTx<_>>().map(|tx| call.keep("tx", tx)));
        object.require_sequential_order();
    };
    finds(Search::new(declaration), &["lost wake-up: recv, after a cancelled next"]);
}

#[test]
fn bounded_mpsc() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = mpsc::bounded_async::<Token>(object.choose("capacity", 1..=3));
        add_sender!(object, tx, mpsc::Array<Token>, op).cloned();
        add_receiver!(object, rx, mpsc::Array<Token>, op_mut);
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn bounded_spsc() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = spsc::bounded_async::<Token>(object.choose("capacity", 1..=3));
        add_sender!(object, tx, spsc::Array<Token>, op_mut);
        add_receiver!(object, rx, spsc::Array<Token>, op_mut);
        object.require_sequential_order();
    };
    Search::new(declaration).run();
}

#[test]
fn unbounded_mpmc() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = mpmc::unbounded_async::<Token>();
        object.handle("tx", tx).cloned().op("send", async |tx, call| tx.send(call.token()));
        add_receiver!(object, rx, mpmc::List<Token>, op).cloned();
        object.require_sequential_order();
    };
    finds(Search::new(declaration), &["lost wake-up: recv, after a cancelled next"]);
}

#[test]
fn null() {
    let declaration = async |object: &mut Object| {
        let (closer, rx) = mpmc::Null::new().new_async();
        object.handle("closer", closer).cloned();
        add_receiver!(object, rx, mpmc::Null, op).cloned();
    };
    Search::new(declaration).run();
}

#[test]
fn oneshot() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = oneshot::oneshot::<Token>();
        object
            .handle("tx", tx)
            .op_once("send", async |tx, call| tx.send(call.token()))
            .op("is_disconnected", async |tx, _| tx.is_disconnected());
        object
            .handle("rx", rx)
            .op_once("recv_async", async |rx, _| rx.recv_async().await)
            .op_once("recv_async_with_timer", async |rx, _| rx.recv_async_with_timer(deadline()).await)
            .must_end()
            .op_mut("try_recv", async |rx, _| rx.try_recv())
            .op_mut("is_empty", async |rx, _| rx.is_empty());
    };
    Search::new(declaration).run();
}

#[test]
fn wait_group() {
    let declaration = async |object: &mut Object| {
        let threshold = object.choose("threshold", 0..=1);
        object
            .handle("group", WaitGroup::new((), threshold))
            .op_mut("add_guard", async |group, call| call.keep("guard", group.add_guard()))
            .op_mut("try_wait", async |group, _| group.try_wait())
            .op_mut("wait_async", async |group, _| group.wait_async().await)
            .op_mut("wait_async_with_timer", async |group, _| group.wait_async_with_timer(deadline()).await)
            .must_end();
        object.kind::<WaitGroupGuard<()>>("guard").cloned();
    };
    Search::new(declaration).run();
}

/// Written after a look at the source: the declarations above have no `poll_item`, and seldom three streams.
#[test]
fn three_streams() {
    let declaration = async |object: &mut Object| {
        let (tx, rx) = mpmc::unbounded_async::<Token>();
        object.handle("tx", tx).op("send", async |tx, call| tx.send(call.token()));
        for _ in 0..3 {
            object.handle("stream", rx.clone().into_stream());
        }
        object
            .kind::<AsyncStream<mpmc::List<Token>>>("stream")
            .op_mut("poll_item", async |stream, _| poll_fn(|context| stream.poll_item(context)).await);
    };
    finds(Search::new(declaration), &["lost wake-up: poll_item"]);
}
