//! The operations of sinks, streams, writers and readers.

use std::fmt::Debug;

use futures_util::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, Sink, SinkExt, Stream, StreamExt};
use sim_calls::{Call, Object};

pub fn add_sink<T: 'static, S>(object: &mut Object, name: &'static str, sink: S, message: fn(&Call) -> T)
where
    S: Sink<T, Error: Debug> + Unpin + 'static,
{
    object
        .handle(name, sink)
        .op_mut("feed", async move |sink, call| sink.feed(message(&call)).await)
        .op_mut("send", async move |sink, call| sink.send(message(&call)).await)
        .flushes()
        .op_mut("flush", async |sink, _| sink.flush().await)
        .flushes()
        .op_mut("close", async |sink, _| sink.close().await)
        .flushes();
}

/// A receiver that is not cancel safe becomes such a stream with `try_unfold`.
pub fn add_stream<T: AsRef<[u8]>, E: Debug>(
    object: &mut Object,
    name: &'static str,
    stream: impl Stream<Item = Result<T, E>> + 'static,
) {
    object
        .handle(name, Box::pin(stream))
        .op_mut("next", async |stream, call| {
            stream.next().await.map(|item| item.map(|message| call.received(message)))
        })
        .receives();
}

pub fn add_writer(object: &mut Object, name: &'static str, writer: impl AsyncWrite + Unpin + 'static) {
    object
        .handle(name, writer)
        .op_mut("write", async |writer, call| writer.write(&call.bytes()).await)
        .op_mut("write_all", async |writer, call| writer.write_all(&call.bytes()).await)
        .op_mut("flush", async |writer, _| writer.flush().await)
        .flushes()
        .op_mut("close", async |writer, _| writer.close().await)
        .flushes();
}

pub fn add_reader(object: &mut Object, name: &'static str, reader: impl AsyncRead + Unpin + 'static) {
    object
        .handle(name, reader)
        .op_mut("read", async |reader, call| {
            let mut buffer = vec![0; call.choose([1_000, 7, 0])];
            reader.read(&mut buffer).await.map(|count| call.received(&buffer[..count]))
        })
        .receives();
}
