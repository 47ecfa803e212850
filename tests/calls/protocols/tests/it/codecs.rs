//! capnp-futures, async-bincode and asynchronous-codec.

use async_bincode::tokio::{AsyncBincodeReader, AsyncBincodeWriter};
use asynchronous_codec::{Framed, FramedRead, FramedWrite, LengthCodec, LinesCodec};
use bytes::Bytes;
use capnp::message::{Builder, HeapAllocator, Reader, ReaderOptions};
use capnp::serialize::OwnedSegments;
use capnp_futures::{ReadStream, serialize, serialize_packed};
use futures_util::stream::try_unfold;
use futures_util::{AsyncWriteExt, StreamExt, TryStreamExt};
use sim_calls::{Call, Object};

use crate::session::Session;
use crate::streams::{add_sink, add_stream};
use crate::{finds, search};

fn capnp_message(call: &Call) -> Builder<HeapAllocator> {
    let mut message = Builder::new_default();
    message.set_root::<capnp::data::Owned>(&call.bytes()[..]).unwrap();
    message
}

fn capnp_data(message: Reader<OwnedSegments>) -> Vec<u8> {
    message.get_root::<capnp::data::Reader>().unwrap().to_vec()
}

#[test]
fn capnp_messages() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let is_packed = object.choose("packed", [false, true]);
        let (near, far) = object.pipe("near", "far");
        object
            .handle("writer", Session::new(near))
            .op_mut("write_message", async move |session, call| {
                let message = capnp_message(&call);
                match is_packed {
                    true => {
                        session.call(async |pipe| serialize_packed::write_message(pipe, message).await).await
                    }
                    false => session.call(async |pipe| serialize::write_message(pipe, message).await).await,
                }
            })
            .op_mut("flush", async |session, _| session.call(async |pipe| pipe.flush().await).await)
            .flushes();
        let messages = try_unfold(far, move |mut pipe| async move {
            let message = match is_packed {
                true => serialize_packed::try_read_message(&mut pipe, ReaderOptions::new()).await,
                false => serialize::try_read_message(&mut pipe, ReaderOptions::new()).await,
            };
            message.map(|message| Some((capnp_data(message?), pipe)))
        });
        add_stream(object, "reader", messages);
    };
    finds(search(declaration), &["no rest: write of near"]);
}

#[test]
fn capnp_queue() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (near, far) = object.pipe("near", "far");
        let (sender, queue) = capnp_futures::write_queue(near);
        tokio::spawn(queue);
        object
            .handle("sender", sender)
            .cloned()
            .op_mut("send", async |sender, call| sender.send(capnp_message(&call)).await.map(drop))
            .must_end();
        add_stream(object, "reader", ReadStream::new(far, ReaderOptions::new()).map_ok(capnp_data));
    };
    finds(search(declaration), &["src/read_stream.rs"]);
}

#[test]
fn bincode() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (near, far) = object.pipe("near", "far");
        add_sink(object, "writer", AsyncBincodeWriter::from(near).for_async(), Call::text);
        add_stream(object, "reader", AsyncBincodeReader::<_, String>::from(far));
    };
    finds(search(declaration), &["no rest: write of near"]);
}

#[test]
fn codec_of_lengths() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (near, far) = object.pipe("near", "far");
        for (pipe, names) in [(near, ["near sink", "near stream"]), (far, ["far sink", "far stream"])] {
            let (tx, rx) = Framed::new(pipe, LengthCodec).split();
            add_sink(object, names[0], tx, |call| Bytes::from(call.bytes()));
            add_stream(object, names[1], rx);
        }
    };
    search(declaration).run();
}

#[test]
fn codec_of_lines() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (near, far) = object.pipe("near", "far");
        let mut sink = FramedWrite::new(near, LinesCodec);
        sink.set_send_high_water_mark(object.choose("high-water mark", [100_000, 30]));
        add_sink(object, "sink", sink, |call| call.text() + "\n");
        add_stream(
            object,
            "stream",
            FramedRead::new(far, LinesCodec).map_ok(|line| line.trim_end().to_owned()),
        );
    };
    search(declaration).run();
}
