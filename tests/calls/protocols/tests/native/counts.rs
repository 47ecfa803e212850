//! Writes that accept fewer bytes than they get, or none.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use async_bincode::tokio::AsyncBincodeWriter;
use fast_socks5::Socks5Command;
use fast_socks5::client::{Config, Socks5Stream};
use fast_socks5::server::Socks5ServerProtocol;
use fast_socks5::util::target_addr::TargetAddr;
use fastwebsockets::{Frame, Role, WebSocket};
use futures_util::SinkExt;
use tokio::io::{AsyncWrite, duplex, empty, join};
use tokio_util::compat::TokioAsyncWriteCompatExt;

use crate::hangs;
use crate::mocks::proxies::{HOST, accept_socks, connect_socks};

#[tokio::test(start_paused = true)]
async fn the_socks_client_ignores_a_short_write() {
    for (capacity, is_short) in [(1_000, false), (4, true)] {
        let (near, mut far) = duplex(capacity);
        tokio::spawn(async move { accept_socks(&mut far).await });
        let mut client = Socks5Stream::use_stream(near, None, Config::default()).await.unwrap();
        let request = client.request(Socks5Command::TCPConnect, TargetAddr::Domain(HOST.into(), 80));
        assert_eq!(hangs(request).await, is_short);
    }
}

#[tokio::test(start_paused = true)]
async fn the_socks_server_ignores_a_short_write() {
    for (capacity, is_short) in [(1_000, false), (4, true)] {
        let (near, mut far) = duplex(capacity);
        let client = tokio::spawn(async move { connect_socks(&mut far).await });
        let server = Socks5ServerProtocol::accept_no_auth(near).await.unwrap();
        let (server, ..) = server.read_command().await.unwrap();
        let _tunnel = server.reply_success(([127, 0, 0, 1], 80).into()).await.unwrap();
        assert_eq!(hangs(client).await, is_short);
    }
}

/// Accepts no byte, as a full `Cursor` does. Its error only ends the test.
#[derive(Default)]
struct Full {
    writes: u32,
}

impl AsyncWrite for Full {
    fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, _: &[u8]) -> Poll<io::Result<usize>> {
        self.writes += 1;
        Poll::Ready(if self.writes < 100_000 { Ok(0) } else { Err(io::Error::other("it spins")) })
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

fn spins(result: Result<(), impl std::fmt::Debug>) -> bool {
    format!("{:?}", result.unwrap_err()).contains("it spins")
}

#[tokio::test]
async fn fastwebsockets_spins_on_a_write_of_0_bytes() {
    let mut server = WebSocket::after_handshake(join(empty(), Full::default()), Role::Server);
    assert!(!spins(server.write_frame(Frame::binary(vec![0; 20].into())).await));
    assert!(spins(server.write_frame(Frame::binary(vec![0; 2_000].into())).await));
}

#[tokio::test]
async fn bincode_spins_on_a_write_of_0_bytes() {
    assert!(spins(AsyncBincodeWriter::from(Full::default()).for_async().send("message").await));
}

#[tokio::test]
async fn packed_capnp_spins_on_a_write_of_0_bytes() {
    let mut message = capnp::message::Builder::new_default();
    message.set_root::<capnp::data::Owned>(&b"message"[..]).unwrap();
    let full = || Full::default().compat_write();
    assert!(!spins(capnp_futures::serialize::write_message(full(), &message).await));
    assert!(spins(capnp_futures::serialize_packed::write_message(full(), &message).await));
}

#[tokio::test]
#[should_panic = "size > 0"]
async fn the_handshake_of_tungstenite_panics_on_a_write_of_0_bytes() {
    _ = async_tungstenite::client_async("ws://server.test/", join(empty(), Full::default()).compat_write())
        .await;
}
