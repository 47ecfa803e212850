//! The handshakes of HTTP `CONNECT` and of SOCKS 5. None of them opens another connection.

use std::io;

use tokio::io::AsyncReadExt;

use super::{Io, read_bytes, require, send};

pub const HOST: &str = "target.test";

pub async fn accept_http(io: &mut impl Io) -> io::Result<()> {
    let mut request = Vec::new();
    while !request.ends_with(b"\r\n\r\n") {
        request.push(io.read_u8().await?);
    }
    require(request.starts_with(b"CONNECT "))?;
    send(io, "HTTP/1.1 200 OK\r\n\r\n").await
}

const SOCKS_GREETING: [u8; 3] = [5, 1, 0];
const SOCKS_NO_AUTHENTICATION: [u8; 2] = [5, 0];
const SOCKS_SUCCESS: [u8; 10] = [5, 0, 0, 1, 127, 0, 0, 1, 0, 80];

fn socks_request() -> Vec<u8> {
    [&[5, 1, 0, 3, HOST.len() as u8], HOST.as_bytes(), &[0, 80]].concat()
}

async fn expect(io: &mut impl Io, bytes: &[u8]) -> io::Result<()> {
    require(read_bytes(io, bytes.len()).await? == bytes)
}

pub async fn accept_socks(io: &mut impl Io) -> io::Result<()> {
    expect(io, &SOCKS_GREETING).await?;
    send(io, SOCKS_NO_AUTHENTICATION).await?;
    expect(io, &socks_request()).await?;
    send(io, SOCKS_SUCCESS).await
}

pub async fn connect_socks(io: &mut impl Io) -> io::Result<()> {
    send(io, SOCKS_GREETING).await?;
    expect(io, &SOCKS_NO_AUTHENTICATION).await?;
    send(io, socks_request()).await?;
    expect(io, &SOCKS_SUCCESS).await
}
