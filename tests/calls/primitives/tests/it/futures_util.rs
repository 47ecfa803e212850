use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::{AbortHandle, Abortable, BoxFuture, Shared, WeakShared};
use futures_util::lock::{Mutex, MutexGuard};
use futures_util::stream::{BoxStream, FuturesOrdered, FuturesUnordered, SelectAll};
use futures_util::{FutureExt, Sink, SinkExt, Stream, StreamExt, TryStreamExt};
use sim_calls::{Object, Search, Token};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::{PollSendError, PollSender};

use crate::jobs::{Job, Order, Source, Tracked, job, named_job, source, stream_of, with_next};

#[test]
fn mutex() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(1);
        object.require_sequential_order();
        object
            .handle("mutex", Arc::new(Mutex::new(())))
            .op("lock", async |mutex, call| call.hold(mutex.lock().await).await)
            .must_end()
            .op("lock_owned", async |mutex, call| call.hold(mutex.clone().lock_owned().await).await)
            .must_end()
            .op("map", async |mutex, call| {
                call.hold(MutexGuard::map(mutex.lock().await, |value| value)).await
            })
            .must_end()
            .op("try_lock", async |mutex, call| Some(call.hold(mutex.try_lock()?).await))
            .op("try_lock_owned", async |mutex, call| Some(call.hold(mutex.try_lock_owned()?).await))
            .check("free", async |mutex| mutex.try_lock().is_some());
    };
    Search::new(declaration).run();
}

#[test]
fn shared() {
    type Inner = BoxFuture<'static, Option<Token>>;
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = oneshot::channel::<Token>();
        object.handle("sender", sender).op_once("send", async |sender, call| sender.send(call.token()));
        object
            .handle::<Shared<Inner>>("shared", receiver.map(Result::ok).boxed().shared())
            .cloned()
            .op_once("await", async |shared, _| shared.await)
            .op("await a clone", async |shared, _| shared.clone().await)
            .op_once("poll once", async |mut shared, call| {
                let poll = futures_util::poll!(&mut shared);
                if poll.is_pending() {
                    call.keep("shared", shared);
                }
                poll
            })
            .op("peek", async |shared, _| shared.peek().cloned())
            .op("downgrade", async |shared, call| Some(call.keep("weak", shared.downgrade()?)));
        object
            .kind::<WeakShared<Inner>>("weak")
            .op("upgrade", async |weak, call| Some(call.keep("shared", weak.upgrade()?)));
    };
    Search::new(declaration).run();
}

#[test]
fn unordered() {
    let declaration = async |object: &mut Object| {
        with_next(object.handle("set", Tracked::new(FuturesUnordered::<Job>::new())), Order::Any)
            .op_mut("push", async |tracked, call| {
                let (job, name) = named_job(&call);
                tracked.set.push(job);
                tracked.owed.push_back(name);
            })
            .op_mut("clear", async |tracked, _| {
                tracked.set.clear();
                tracked.owed.clear();
            })
            .op_mut("collect anew", async |tracked, _| {
                tracked.set = std::mem::take(&mut tracked.set).into_iter().collect()
            })
            .check("len", async |tracked| {
                tracked.set.len() == tracked.owed.len() && tracked.set.iter().count() == tracked.owed.len()
            });
    };
    Search::new(declaration).run();
}

#[test]
fn ordered() {
    let declaration = async |object: &mut Object| {
        with_next(object.handle("set", Tracked::new(FuturesOrdered::<Job>::new())), Order::Queue)
            .op_mut("push_back", async |tracked, call| {
                let (job, name) = named_job(&call);
                tracked.set.push_back(job);
                tracked.owed.push_back(name);
            })
            .op_mut("push_front", async |tracked, call| {
                let (job, name) = named_job(&call);
                tracked.set.push_front(job);
                tracked.owed.push_front(name);
            })
            .check("len", async |tracked| tracked.set.len() == tracked.owed.len());
    };
    Search::new(declaration).run();
}

#[test]
fn select_all() {
    let declaration = async |object: &mut Object| {
        with_next(object.handle("set", Tracked::new(SelectAll::<Source>::new())), Order::Any)
            .op_mut("push", async |tracked, call| {
                let (stream, names) = source(&call);
                tracked.set.push(stream);
                tracked.owed.extend(names);
            })
            .op_mut("clear", async |tracked, _| {
                tracked.set.clear();
                tracked.owed.clear();
            });
    };
    Search::new(declaration).run();
}

#[test]
fn stream_adapters() {
    let declaration = async |object: &mut Object| {
        let limit = object.choose("limit", 1..=3);
        let (sender, receiver) = mpsc::unbounded_channel::<Source>();
        let streams = stream_of(receiver);
        let adapters = [
            "flatten_unordered",
            "try_flatten_unordered",
            "buffered",
            "buffer_unordered",
            "chunks",
            "ready_chunks",
        ];
        let stream: BoxStream<Vec<Token>> = match object.choose("adapter", adapters) {
            "flatten_unordered" => streams.flatten_unordered(limit).map(|token| vec![token]).boxed(),
            "try_flatten_unordered" => {
                let streams = streams.map(|stream| Ok::<_, ()>(stream.map(Ok::<_, ()>)));
                streams.try_flatten_unordered(limit).map(Vec::from_iter).boxed()
            }
            "buffered" => streams.map(|stream| stream.collect()).buffered(limit).boxed(),
            "buffer_unordered" => streams.map(|stream| stream.collect()).buffer_unordered(limit).boxed(),
            "chunks" => streams.flatten().chunks(limit).boxed(),
            _ => streams.flatten().ready_chunks(limit).boxed(),
        };
        object
            .handle("streams", sender)
            .op("send", async |streams, call| streams.send(source(&call).0).is_ok());
        object
            .handle("stream", stream.peekable())
            .op_mut("next", async |stream, _| stream.next().await)
            .op_mut("peek", async |stream, _| Pin::new(stream).peek().await.map(Vec::len));
    };
    Search::new(declaration).run();
}

#[test]
fn abortable() {
    let declaration = async |object: &mut Object| {
        let (abort, registration) = AbortHandle::new_pair();
        let (sender, receiver) = mpsc::unbounded_channel::<Token>();
        object.require_sequential_order();
        object.handle("abort", abort).cloned().op("abort", async |abort, _| abort.abort());
        object.handle("sender", sender).op("send", async |sender, call| sender.send(call.token()));
        object
            .handle("stream", Abortable::new(stream_of(receiver), registration))
            .op_mut("next", async |stream, _| stream.next().await);
    };
    Search::new(declaration).run();
}

#[test]
fn remote_handle() {
    let declaration = async |object: &mut Object| {
        object.handle("futures", ()).op("remote_handle", async |(), call| {
            let (remote, handle) = job(&call).remote_handle();
            tokio::spawn(remote);
            call.keep("handle", handle);
        });
        object
            .kind::<futures_util::future::RemoteHandle<Token>>("handle")
            .op_once("await", async |handle, _| handle.await)
            .must_end()
            .op_once("forget", async |handle, _| handle.forget());
    };
    Search::new(declaration).run();
}

/// Yields what was sent to it.
struct Loopback {
    sender: PollSender<Token>,
    receiver: mpsc::Receiver<Token>,
}

impl Stream for Loopback {
    type Item = Token;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Token>> {
        self.receiver.poll_recv(cx)
    }
}

type Sent = Result<(), PollSendError<Token>>;

impl Sink<Token> for Loopback {
    type Error = PollSendError<Token>;

    fn poll_ready(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Sent> {
        self.sender.poll_ready_unpin(cx)
    }

    fn start_send(mut self: Pin<&mut Self>, token: Token) -> Sent {
        self.sender.start_send_unpin(token)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Sent> {
        self.sender.poll_flush_unpin(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Sent> {
        self.sender.poll_close_unpin(cx)
    }
}

#[test]
fn sink_adapters() {
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = mpsc::channel(object.choose("capacity", 1..=2));
        let (sink, stream) = Loopback { sender: PollSender::new(sender), receiver }.split();
        let sink: Pin<Box<dyn Sink<Token, Error = PollSendError<Token>> + Send>> =
            match object.choose("adapter", ["split", "buffer 0", "buffer 1", "with", "with_flat_map"]) {
                "split" => Box::pin(sink),
                "buffer 0" => Box::pin(sink.buffer(0)),
                "buffer 1" => Box::pin(sink.buffer(1)),
                "with" => Box::pin(sink.with(|token| crate::jobs::pause(1).map(|()| Ok(token)))),
                _ => Box::pin(sink.with_flat_map(|token: Token| {
                    futures_util::stream::iter([Ok(token.clone()), Ok(token)])
                })),
            };
        object
            .handle("sink", sink)
            .op_mut("send", async |sink, call| sink.send(call.token()).await.is_ok())
            .op_mut("feed", async |sink, call| sink.feed(call.token()).await.is_ok())
            .op_mut("flush", async |sink, _| sink.flush().await.is_ok())
            .op_once("close", async |mut sink, _| sink.close().await.is_ok());
        object.handle("stream", stream).op_mut("next", async |stream, _| stream.next().await);
    };
    Search::new(declaration).run();
}
