use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use remoc::codec::Default as Codec;
use remoc::rch::{Sending, base, broadcast, mpsc, oneshot, watch};
use remoc::rfn::{CallError, RFn};
use remoc::robj::rw_lock::{Owner, RwLock};
use remoc::{Cfg, Connect, RemoteSend};
use sim_calls::{Object, Search};

use crate::finds;
use crate::mocks::work;

/// A sequence takes 3 to 6 ms, so the default number would take too long.
const SEQUENCES: u64 = 4_000;

/// More units than the readers of a sequence can hold.
const WRITER_UNITS: usize = 100;

/// Connects two endpoints over a pipe in memory, and adds the handle `link`.
async fn connect<T: RemoteSend>(object: &mut Object) -> (base::Sender<T>, base::Receiver<T>) {
    let mut config = Cfg { connection_timeout: None, io_buffer_size: 256, ..Cfg::default() };
    if object.choose("has small buffers", [false, true]) {
        // The handshake fails with a smaller chunk: see `remoc_cannot_connect_with_a_small_chunk_size`.
        config.chunk_size = 32;
        config.port_receive_buffer = 16;
        config.shared_send_queue = 1;
        config.transport_send_queue = 1;
        config.transport_receive_queue = 1;
    }
    let (near_input, far_output) = tokio::io::duplex(4_096);
    let (far_input, near_output) = tokio::io::duplex(4_096);
    let (near, far) = tokio::join!(
        Connect::io::<_, _, T, (), Codec>(config.clone(), near_input, near_output),
        Connect::io::<_, _, (), T, Codec>(config, far_input, far_output),
    );
    let (near_connection, sender, _) = near.unwrap();
    let (far_connection, _, receiver) = far.unwrap();
    tokio::spawn(near_connection);
    object.handle("link", tokio::spawn(far_connection)).op("cut", async |link, _| link.abort());
    (sender, receiver)
}

/// Moves `value` to the other endpoint of a new connection.
async fn transfer<T: RemoteSend>(object: &mut Object, value: T) -> T {
    let (mut sender, mut receiver) = connect(object).await;
    let (sent, received) = tokio::join!(sender.send(value), receiver.recv());
    assert!(sent.is_ok());
    received.unwrap().unwrap()
}

/// Moves one of the two halves of a channel to another endpoint.
async fn separate<S: RemoteSend, R: RemoteSend>(object: &mut Object, (sender, receiver): (S, R)) -> (S, R) {
    match object.choose("remote", ["sender", "receiver"]) {
        "sender" => (transfer(object, sender).await, receiver),
        _ => (sender, transfer(object, receiver).await),
    }
}

#[test]
fn base_channel() {
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = connect::<(Vec<u8>, Option<oneshot::Sender<u8>>)>(object).await;
        object
            .handle("sender", sender)
            .op_mut("send", async |sender, call| {
                sender.send((vec![7; call.choose([1, 40])], None)).await.is_ok()
            })
            .op_mut("send a channel", async |sender, call| {
                let (reply, answer) = oneshot::channel();
                sender.send((vec![7], Some(reply))).await.ok().map(|()| call.keep("answer", answer))
            })
            .op("closed", async |sender, _| sender.closed().await)
            .op("all_received", async |sender, _| sender.all_received().await);
        object
            .handle("receiver", receiver)
            .op_mut("recv", async |receiver, _| {
                let (data, reply) = receiver
                    .recv()
                    .await
                    .inspect_err(|error| assert!(error.is_disconnected(), "{error}"))
                    .ok()??;
                assert!(data == [7] || data == [7; 40]);
                Some(reply.map(|reply| reply.send(1).is_ok()))
            })
            .op_mut("close", async |receiver, _| receiver.close().await)
            .must_end();
        object.kind::<oneshot::Receiver<u8>>("answer").op_once("await", async |answer, _| answer.await);
    };
    finds(Search::new(declaration).sequences(SEQUENCES), &["second call: all_received"]);
}

#[test]
fn mpsc_channel() {
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = mpsc::with_local_buffer::<u8, Codec>(object.choose("buffer", 1..=2));
        let (sender, receiver) =
            separate(object, (sender.set_buffer::<1>(), receiver.set_buffer::<1>())).await;
        object
            .handle("sender", sender)
            .cloned()
            .op("send", async |sender, call| {
                sender.send(1).await.map(|sending| call.keep("sending", sending))
            })
            .op("try_send", async |sender, _| sender.try_send(2).map(drop))
            .op("reserve", async |sender, call| {
                call.hold(sender.reserve().await.ok()?).await;
                Some(())
            })
            .op("closed", async |sender, _| sender.closed().await)
            .op_once("into sink", async |sender, call| call.keep("sink", mpsc::SenderSink::from(sender)));
        object.kind::<Sending<u8>>("sending").op_once("await", async |sending, _| sending.await);
        object
            .kind::<mpsc::SenderSink<u8, Codec, 1>>("sink")
            .op_mut("send", async |sink, _| sink.send(3).await)
            .op_mut("flush", async |sink, _| sink.flush().await)
            .op_mut("close", async |sink, _| sink.close().await);
        object
            .handle("receiver", receiver)
            .op_mut("recv", async |receiver, _| receiver.recv().await)
            .op_mut("try_recv", async |receiver, _| receiver.try_recv())
            .op_mut("recv_many", async |receiver, _| receiver.recv_many(&mut Vec::new(), 2).await)
            .op_mut("close", async |receiver, _| receiver.close())
            .op_once("close and drain", async |mut receiver, _| {
                receiver.close();
                while let Ok(Some(_)) = receiver.recv().await {}
            });
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}

#[test]
fn oneshot_channel() {
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = separate(object, oneshot::channel::<u8, Codec>()).await;
        object
            .handle("sender", sender)
            .op_once("send", async |sender, _| sender.send(1).ok()?.await.ok())
            .must_end()
            .op("closed", async |sender, _| sender.closed().await);
        object
            .handle("receiver", receiver)
            .op_once("await", async |receiver, _| receiver.await)
            .op_mut("try_recv", async |receiver, _| receiver.try_recv())
            .op_mut("close", async |receiver, _| receiver.close());
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}

#[test]
fn watch_channel() {
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = separate(object, watch::channel::<u8, Codec>(0)).await;
        let limits = [Duration::ZERO, Duration::from_millis(100)];
        object
            .handle("sender", sender)
            .op("send", async |sender, call| sender.send(call.choose(1..=2)))
            .op("send_replace", async |sender, call| sender.send_replace(call.choose(1..=2)))
            .op("subscribe", async |sender, call| call.keep("receiver", sender.subscribe()))
            .op_mut("set_rate_limit", async move |sender, call| sender.set_rate_limit(call.choose(limits)))
            .op("closed", async |sender, _| sender.closed().await);
        object
            .handle("receiver", receiver)
            .cloned()
            .op_mut("changed", async |receiver, _| receiver.changed().await)
            .op_mut("wait_for", async |receiver, _| receiver.wait_for(|value| *value == 2).await.map(drop))
            .op_mut("borrow_and_update", async |receiver, _| receiver.borrow_and_update().map(|value| *value))
            .op_mut("set_rate_limit", async move |receiver, call| {
                receiver.set_rate_limit(call.choose(limits))
            });
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}

#[test]
fn broadcast_channel() {
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = broadcast::channel::<u8, Codec, 1>(object.choose("buffer", 1..=2));
        let receiver = transfer(object, receiver).await;
        object
            .handle("sender", sender)
            .cloned()
            .op("send", async |sender, _| sender.send(1).map(drop))
            .op("subscribe", async |sender, call| call.keep("receiver", sender.subscribe::<1>(1)))
            .op("feeder", async |sender, call| call.keep("feeder", sender.feeder::<1>()))
            .op("downgrade", async |sender, call| call.keep("weak", sender.downgrade()));
        object
            .kind::<broadcast::WeakSender<u8>>("weak")
            .op("upgrade", async |weak, call| weak.upgrade().map(|sender| call.keep("sender", sender)));
        object
            .kind::<mpsc::Sender<u8, Codec, 1>>("feeder")
            .op("send", async |feeder, _| feeder.send(2).await.map(drop))
            .must_end();
        object
            .handle("receiver", receiver)
            .op_mut("recv", async |receiver, _| receiver.recv().await)
            .op_mut("try_recv", async |receiver, _| receiver.try_recv())
            .op_once("into stream", async |receiver, call| {
                call.keep("stream", broadcast::ReceiverStream::new(receiver))
            });
        object
            .kind::<broadcast::ReceiverStream<u8, Codec, 1>>("stream")
            .op_mut("next", async |stream, _| stream.next().await);
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}

#[test]
fn rw_lock() {
    let declaration = async |object: &mut Object| {
        let owner = Owner::<u8, Codec>::new(0);
        let remote = transfer(object, owner.rw_lock()).await;
        object.limit_holders(WRITER_UNITS);
        object.handle("local", owner.rw_lock());
        object.handle("remote", remote);
        for name in ["local", "remote"] {
            object
                .kind::<RwLock<u8>>(name)
                .cloned()
                .op("read", async |lock, call| {
                    let guard = lock.read().await.ok()?;
                    call.hold(guard).await;
                    Some(())
                })
                .must_end()
                .op("write", async |lock, call| {
                    let commits = call.choose([false, true]);
                    let guard = lock.write().await.ok()?;
                    call.hold_units(&guard, WRITER_UNITS).await;
                    if commits { guard.commit().await.ok() } else { None }
                })
                .must_end();
        }
        object
            .handle("owner", owner)
            .op_once("into_inner", async |owner, _| owner.into_inner().await)
            .must_end();
    };
    // A false alarm: once the link is cut, the owner lends the lock again, and a remote guard is no longer valid.
    let search = Search::new(declaration).sequences(SEQUENCES / 2).known_failure("too many holders");
    finds(search, &["never ends: write", "never ends: read"]);
}

#[test]
fn function() {
    let declaration = async |object: &mut Object| {
        let (function, provider) = RFn::<(u8,), Result<u8, CallError>, Codec>::provided_1(async |number| {
            work().await;
            Ok(number)
        });
        provider.set_max_concurrency(object.choose("concurrency", 1..=2));
        let function = transfer(object, function).await;
        object
            .handle("function", function)
            .cloned()
            .op("call", async |function, call| {
                let number = call.choose(0..4);
                function.call(number).await.map(|reply| assert_eq!(reply, number))
            })
            .must_end();
        object
            .handle("provider", provider)
            .op("set_max_concurrency", async |provider, call| {
                provider.set_max_concurrency(call.choose(1..=2))
            })
            .op_mut("done", async |provider, _| provider.done().await)
            .op_once("keep", async |provider, _| provider.keep());
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}
