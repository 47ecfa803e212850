//! Missing flushes. The transport is tokio's `BufWriter` on a `duplex`.

use fast_socks5::client::{Config, Socks5Stream};
use fast_socks5::server::Socks5ServerProtocol;
use fastwebsockets::{Role, WebSocket};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter, duplex};

use crate::hangs;
use crate::mocks::proxies::{accept_socks, connect_socks};

#[tokio::test(start_paused = true)]
async fn the_socks_client_does_not_flush_its_greeting() {
    let (near, mut far) = duplex(1_000);
    tokio::spawn(async move { accept_socks(&mut far).await });
    let mut near = BufWriter::new(near);
    assert!(hangs(Socks5Stream::use_stream(&mut near, None, Config::default())).await);
    assert_eq!(near.buffer(), [5, 1, 0]);
}

#[tokio::test(start_paused = true)]
async fn the_socks_server_does_not_flush_its_method() {
    let (near, mut far) = duplex(1_000);
    tokio::spawn(async move { connect_socks(&mut far).await });
    let mut near = BufWriter::new(near);
    let server = Socks5ServerProtocol::accept_no_auth(&mut near).await.unwrap();
    assert!(hangs(server.read_command()).await);
    assert_eq!(near.buffer(), [5, 0]);
}

#[tokio::test(start_paused = true)]
async fn fastwebsockets_does_not_flush_its_pong() {
    let (mut client, server) = duplex(1_000);
    let mut server = WebSocket::after_handshake(BufWriter::new(server), Role::Server);
    let masked_ping = [0x89, 0x80, 1, 2, 3, 4];
    client.write_all(&masked_ping).await.unwrap();
    assert!(hangs(server.read_frame()).await);
    assert!(hangs(client.read_u8()).await);

    server.flush().await.unwrap();
    assert_eq!(client.read_u8().await.unwrap(), 0x8a);
}
