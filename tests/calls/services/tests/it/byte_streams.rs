//! Operations on a stream of bytes, for the multiplexers and for upgraded HTTP.

use std::io;

use sim_calls::{Call, Object};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf};

pub trait Duplex: AsyncRead + AsyncWrite + Send + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + 'static> Duplex for T {}

/// Declares the kinds `reader` and `writer`. A write of `window` bytes uses up the credit of a stream.
pub fn declare_halves<T: Duplex>(object: &mut Object, window: usize) {
    object
        .kind::<ReadHalf<T>>("reader")
        .op_mut("read", async move |reader, call| reader.read(&mut vec![0; call.choose([1, window])]).await);
    object
        .kind::<WriteHalf<T>>("writer")
        .op_mut("write_all", async move |writer, call| {
            writer.write_all(&vec![0; call.choose([1, window])]).await
        })
        .op_mut("flush", async |writer, _| writer.flush().await)
        .op_mut("shutdown", async |writer, _| writer.shutdown().await);
}

pub fn keep_halves(call: &Call, stream: impl Duplex) {
    let (reader, writer) = tokio::io::split(stream);
    call.keep("reader", reader);
    call.keep("writer", writer);
}

/// Starts the sequence with a stream that is open at this end.
pub fn add_halves(object: &mut Object, stream: impl Duplex) {
    let (reader, writer) = tokio::io::split(stream);
    object.handle("reader", reader);
    object.handle("writer", writer);
}

async fn count_to_end(stream: &mut (impl Duplex + Unpin)) -> io::Result<usize> {
    let mut buffer = vec![0; 65_536];
    let mut total = 0;
    loop {
        match stream.read(&mut buffer).await? {
            0 => return Ok(total),
            length => total += length,
        }
    }
}

/// Reads to the end, and answers with the number of bytes.
pub async fn serve_count(mut stream: impl Duplex + Unpin) -> io::Result<()> {
    let total = count_to_end(&mut stream).await?;
    stream.write_u64(total as u64).await?;
    stream.shutdown().await
}

/// The client of `serve_count`.
pub async fn ask_count(mut stream: impl Duplex + Unpin, length: usize) -> io::Result<()> {
    stream.write_all(&vec![0; length]).await?;
    stream.shutdown().await?;
    assert_eq!(stream.read_u64().await?, length as u64);
    Ok(())
}
