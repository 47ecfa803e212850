//! Peers that follow their protocols. Each flushes its replies, and ends at the first error of its connection.

pub mod proxies;
pub mod mail;
pub mod stores;
pub mod mqtt;
pub mod fastcgi;
pub mod modbus;

use std::io::{self, ErrorKind};

use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

pub trait Io: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Io for T {}

pub async fn send(io: &mut (impl AsyncWrite + Unpin), bytes: impl AsRef<[u8]>) -> io::Result<()> {
    io.write_all(bytes.as_ref()).await?;
    io.flush().await
}

pub async fn read_bytes(io: &mut (impl AsyncRead + Unpin), length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    io.read_exact(&mut bytes).await?;
    Ok(bytes)
}

/// Reads a line, and removes its CRLF.
async fn read_line(io: &mut (impl AsyncBufRead + Unpin)) -> io::Result<String> {
    let mut line = String::new();
    io.read_line(&mut line).await?;
    line.strip_suffix("\r\n").map(str::to_owned).ok_or_else(|| ErrorKind::UnexpectedEof.into())
}

/// Ends the connection unless the client has kept to the protocol.
fn require(is_valid: bool) -> io::Result<()> {
    if is_valid { Ok(()) } else { Err(ErrorKind::InvalidData.into()) }
}
