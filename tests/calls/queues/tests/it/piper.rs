use std::future::poll_fn;

use sim_calls::{Object, Search};

use crate::bytes::{add_reader, add_writer, buffer, fill_and_consume};

#[test]
fn pipe() {
    let declaration = async |object: &mut Object| {
        let (reader, writer) = piper::pipe(object.choose("capacity", 1..=4));
        add_writer(object, writer)
            .op_mut("try_fill", async |writer, call| {
                let bytes = writer.next_bytes(&call);
                let length = writer.end.try_fill(&bytes);
                writer.note_written(length)
            })
            .op_mut("poll", async |writer, _| poll_fn(|context| writer.end.poll(context)).await)
            .op_mut("produce", async |writer, call| {
                let bytes = writer.next_bytes(&call);
                let space = writer.end.write_buf(bytes.len());
                let length = space.len();
                space.copy_from_slice(&bytes[..length]);
                writer.end.produced(length);
                writer.note_written(length)
            })
            .check("within capacity", async |writer| writer.end.len() <= writer.end.capacity());
        add_reader(object, reader)
            .op_mut("fill_buf", fill_and_consume)
            .op_mut("poll", async |reader, _| poll_fn(|context| reader.end.poll(context)).await)
            .op_mut("try_drain", async |reader, call| {
                let mut bytes = buffer(&call);
                let length = reader.end.try_drain(&mut bytes);
                reader.note_read(&bytes[..length])
            })
            .op_mut("consume", async |reader, _| {
                let bytes = reader.end.peek_buf().to_vec();
                reader.end.consume(bytes.len());
                reader.note_read(&bytes)
            });
    };
    Search::new(declaration).run();
}
