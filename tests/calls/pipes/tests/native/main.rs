//! Each fault on plain tokio, without `sim-calls`. The transport is tokio's `BufWriter` on a `duplex`.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter, duplex};
use tokio::time::timeout;
use tokio_socks::tcp::Socks5Stream;
use tokio_websockets::{ClientBuilder, ServerBuilder};

const HOUR: Duration = Duration::from_secs(3_600);

#[tokio::test(start_paused = true)]
async fn websockets_accept_does_not_flush_its_response() {
    let (client, server) = duplex(1_000);
    let builder = ClientBuilder::new().uri("ws://localhost/").unwrap();
    let mut connect = tokio::spawn(async move { builder.connect_on(client).await });
    let (_, mut server) = ServerBuilder::new().accept(BufWriter::new(server)).await.unwrap();

    assert!(timeout(HOUR, server.next()).await.is_err());
    assert!(timeout(HOUR, &mut connect).await.is_err());
    server.flush().await.unwrap();
    connect.await.unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn websockets_does_not_flush_a_pong_again() {
    // The pong has 2 bytes, so its flush waits.
    let (mut client, server) = duplex(1);
    let mut server = ServerBuilder::new().serve(BufWriter::new(server));
    tokio::spawn(async move { while server.next().await.is_some() {} });

    let masked_ping = [0x89, 0x80, 1, 2, 3, 4];
    client.write_all(&masked_ping).await.unwrap();
    assert_eq!(client.read_u8().await.unwrap(), 0x8a);
    assert!(timeout(HOUR, client.read_u8()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn socks_does_not_flush_its_greeting() {
    let (client, mut proxy) = duplex(1_000);
    let mut client = BufWriter::new(client);
    assert!(timeout(HOUR, Socks5Stream::connect_with_socket(&mut client, "127.0.0.1:80")).await.is_err());

    assert_eq!(client.buffer(), [5, 1, 0]);
    assert!(timeout(HOUR, proxy.read_u8()).await.is_err());
}

/// Accepts no byte, as a full `Cursor` does. Its error only ends the test.
struct Full {
    writes: u32,
}

impl futures_util::AsyncWrite for Full {
    fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, _: &[u8]) -> Poll<io::Result<usize>> {
        self.writes += 1;
        Poll::Ready(if self.writes < 1_000_000 { Ok(0) } else { Err(io::Error::other("it spins")) })
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

#[tokio::test]
async fn into_sink_spins_on_a_write_of_0_bytes() {
    let mut sink = futures_util::AsyncWriteExt::into_sink(Full { writes: 0 });
    assert_eq!(sink.send(b"message").await.unwrap_err().to_string(), "it spins");
}
