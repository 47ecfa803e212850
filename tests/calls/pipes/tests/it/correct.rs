//! Correct adapters and channels raise no alarm. Those of `tokio::io` are among the tests of `sim-calls`.

use std::fmt::Debug;

use bytes::Bytes;
use futures_util::io::{BufReader, BufWriter};
use futures_util::{Sink, SinkExt, Stream, StreamExt};
use sim_calls::{Call, Object, Search};
use tokio_util::codec::{Framed, FramedRead, FramedWrite, LengthDelimitedCodec, LinesCodec};

fn sink<T: 'static, S>(object: &mut Object, name: &'static str, sink: S, message: fn(&Call) -> T)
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

fn stream<T: AsRef<[u8]>, E: Debug>(
    object: &mut Object,
    name: &'static str,
    stream: impl Stream<Item = Result<T, E>> + Unpin + 'static,
) {
    object
        .handle(name, stream)
        .op_mut("next", async |stream, call| {
            stream.next().await.map(|item| item.map(|frame| call.received(frame)))
        })
        .receives();
}

#[test]
fn lines() {
    Search::new(async |object: &mut Object| {
        object.require_delivery();
        let (near, far) = object.pipe("near", "far");
        sink(object, "sink", FramedWrite::new(near, LinesCodec::new()), Call::text);
        stream(object, "stream", FramedRead::new(far, LinesCodec::new()));
    })
    .run();
}

#[test]
fn frames_with_lengths_in_both_directions() {
    Search::new(async |object: &mut Object| {
        object.require_delivery();
        let (near, far) = object.pipe("near", "far");
        for (pipe, names) in [(near, ["near sink", "near stream"]), (far, ["far sink", "far stream"])] {
            let (tx, rx) = Framed::new(pipe, LengthDelimitedCodec::new()).split();
            sink(object, names[0], tx, |call| Bytes::from(call.bytes()));
            stream(object, names[1], rx);
        }
    })
    .run();
}

#[test]
fn buffers_of_futures() {
    use futures_util::{AsyncReadExt, AsyncWriteExt};

    Search::new(async |object: &mut Object| {
        object.require_delivery();
        let (near, far) = object.pipe("near", "far");
        let capacity = object.choose("capacity", [30, 1, 8_192]);
        object
            .handle("writer", BufWriter::with_capacity(capacity, near))
            .op_mut("write", async |writer, call| writer.write(&call.bytes()).await)
            .op_mut("write_all", async |writer, call| writer.write_all(&call.bytes()).await)
            .op_mut("write_vectored", async |writer, call| {
                let parts = [call.bytes(), call.bytes()];
                writer.write_vectored(&parts.each_ref().map(|part| std::io::IoSlice::new(part))).await
            })
            .op_mut("flush", async |writer, _| writer.flush().await)
            .flushes()
            .op_mut("close", async |writer, _| writer.close().await)
            .flushes();
        object
            .handle("reader", BufReader::with_capacity(capacity, far))
            .op_mut("read", async |reader, call| {
                let mut buffer = vec![0; call.choose([1_000, 1, 0])];
                reader.read(&mut buffer).await.map(|count| call.received(&buffer[..count]))
            })
            .receives();
    })
    .run();
}

#[test]
fn a_channel_of_futures() {
    Search::new(async |object: &mut Object| {
        object.require_delivery();
        let (tx, rx) = futures_channel::mpsc::unbounded();
        sink(object, "tx", tx.clone().buffer(2), Call::token);
        sink(object, "other tx", tx, Call::token);
        object
            .handle("rx", rx)
            .op_mut("next", async |rx, _| rx.next().await)
            .receives()
            .op_mut("close", async |rx, _| rx.close());
    })
    .run();
}
