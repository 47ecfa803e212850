//! The operations of a pipe. Its bytes count upwards, so that the reader notices one that is lost or repeated.

use std::io;

use futures_util::{AsyncBufRead, AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use sim_calls::{Call, Object, Operations};

const LENGTHS: [u8; 4] = [1, 2, 3, 0];

/// An end of a pipe, and how many bytes have passed it.
pub struct Counted<T> {
    pub end: T,
    pub count: u8,
}

impl<T> Counted<T> {
    pub fn new(end: T) -> Self {
        Self { end, count: 0 }
    }

    pub fn next_bytes(&self, call: &Call) -> Vec<u8> {
        (self.count..self.count + call.choose(LENGTHS)).collect()
    }

    pub fn note_written(&mut self, length: usize) -> usize {
        self.count += length as u8;
        length
    }

    pub fn note_read(&mut self, bytes: &[u8]) -> usize {
        for byte in bytes {
            assert_eq!(*byte, self.count, "a byte is out of order");
            self.count += 1;
        }
        bytes.len()
    }
}

pub fn buffer(call: &Call) -> Vec<u8> {
    vec![0; call.choose(LENGTHS).into()]
}

pub fn add_writer<T: AsyncWrite + Unpin + Send + 'static>(
    object: &mut Object,
    writer: T,
) -> Operations<'_, Counted<T>> {
    object
        .handle("writer", Counted::new(writer))
        .op_mut("write", async |writer, call| {
            let bytes = writer.next_bytes(&call);
            writer.end.write(&bytes).await.map(|length| writer.note_written(length))
        })
        .op_mut("flush", async |writer, _| writer.end.flush().await)
        .op_mut("close", async |writer, _| writer.end.close().await)
}

pub fn add_reader<T: AsyncRead + Unpin + Send + 'static>(
    object: &mut Object,
    reader: T,
) -> Operations<'_, Counted<T>> {
    object.handle("reader", Counted::new(reader)).op_mut("read", async |reader, call| {
        let mut bytes = buffer(&call);
        reader.end.read(&mut bytes).await.map(|length| reader.note_read(&bytes[..length]))
    })
}

pub async fn fill_and_consume<T: AsyncBufRead + Unpin>(
    reader: &mut Counted<T>,
    call: Call,
) -> io::Result<usize> {
    let most = call.choose(LENGTHS);
    let mut bytes = reader.end.fill_buf().await?.to_vec();
    bytes.truncate(most.into());
    reader.end.consume_unpin(bytes.len());
    Ok(reader.note_read(&bytes))
}
