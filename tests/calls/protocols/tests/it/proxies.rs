//! async-http-proxy, fast-socks5 and proxy-header. After each handshake, the peer and the crate's side greet each other.

use std::io;

use fast_socks5::client::{Config, Socks5Stream};
use fast_socks5::server::Socks5ServerProtocol;
use fast_socks5::util::target_addr::TargetAddr;
use fast_socks5::{Socks5Command, SocksError};
use proxy_header::io::ProxiedStream;
use proxy_header::{ProxiedAddress, ProxyHeader};
use sim_calls::{Object, Pipe, Search};
use tokio::io::{AsyncBufReadExt, BufReader};

use crate::mocks::proxies::{HOST, accept_http, accept_socks, connect_socks};
use crate::mocks::{Io, read_bytes, send};
use crate::session::connect;
use crate::{finds, search};

const GREETING: &[u8] = b"hello\n";

async fn greet(mut io: impl Io) -> io::Result<()> {
    send(&mut io, GREETING).await?;
    assert_eq!(read_bytes(&mut io, GREETING.len()).await?, GREETING);
    Ok(())
}

#[test]
fn http_proxy() {
    let declaration = async |object: &mut Object| {
        let session = connect(object, async |mut pipe| {
            accept_http(&mut pipe).await?;
            greet(pipe).await
        });
        let tunnel = async |mut pipe: Pipe| {
            async_http_proxy::http_connect_tokio(&mut pipe, HOST, 80).await.map_err(io::Error::other)?;
            greet(pipe).await
        };
        object
            .handle("client", session)
            .op_once("tunnel", async move |it, _| it.end(tunnel).await)
            .must_end();
    };
    finds(search(declaration), &["panic: tests/it/session.rs"]);
}

fn search_socks_client(prepare: fn(Pipe) -> Pipe) -> Search {
    let declaration = async move |object: &mut Object| {
        let session = connect(object, async |mut pipe| {
            accept_socks(&mut pipe).await?;
            greet(pipe).await
        });
        let tunnel = async move |pipe: Pipe| {
            let mut stream = Socks5Stream::use_stream(prepare(pipe), None, Config::default()).await?;
            stream.request(Socks5Command::TCPConnect, TargetAddr::Domain(HOST.into(), 80)).await?;
            greet(stream).await.map_err(SocksError::from)
        };
        object
            .handle("client", session)
            .op_once("tunnel", async move |it, _| it.end(tunnel).await)
            .must_end();
    };
    search(declaration)
}

fn search_socks_server(prepare: fn(Pipe) -> Pipe) -> Search {
    let declaration = async move |object: &mut Object| {
        let session = connect(object, async |mut pipe| {
            connect_socks(&mut pipe).await?;
            greet(pipe).await
        });
        let serve = async move |pipe: Pipe| {
            let (server, _, target) =
                Socks5ServerProtocol::accept_no_auth(prepare(pipe)).await?.read_command().await?;
            assert_eq!(target, TargetAddr::Domain(HOST.into(), 80));
            let pipe = server.reply_success(([127, 0, 0, 1], 80).into()).await?;
            greet(pipe).await.map_err(SocksError::from)
        };
        object.handle("server", session).op_once("serve", async move |it, _| it.end(serve).await).must_end();
    };
    search(declaration)
}

#[test]
fn socks_client() {
    finds(search_socks_client(|pipe| pipe), &["not flushed: tunnel"]);
}

#[test]
fn socks_client_without_a_buffer() {
    finds(search_socks_client(Pipe::unbuffered), &["never ends: tunnel"]);
}

#[test]
fn socks_server() {
    finds(search_socks_server(|pipe| pipe), &["not flushed: serve"]);
}

#[test]
fn socks_server_without_a_buffer() {
    finds(search_socks_server(Pipe::unbuffered), &["never ends: serve"]);
}

#[test]
fn proxy_header() {
    let declaration = async |object: &mut Object| {
        let address = ProxiedAddress::stream(([127, 0, 0, 1], 1).into(), ([127, 0, 0, 1], 2).into());
        let mut header = Vec::new();
        match object.choose("version", [1, 2]) {
            1 => ProxyHeader::with_address(address.clone()).encode_v1(&mut header).unwrap(),
            _ => ProxyHeader::with_address(address.clone()).encode_v2(&mut header).unwrap(),
        }
        let session = connect(object, async |mut pipe| {
            send(&mut pipe, header).await?;
            greet(pipe).await
        });
        let accept = async move |pipe: Pipe, by_line: bool| {
            let mut stream =
                ProxiedStream::create_from_tokio(BufReader::new(pipe), Default::default()).await?;
            assert_eq!(stream.proxy_header().proxied_address(), Some(&address));
            if !by_line {
                return greet(stream).await;
            }
            let mut line = Vec::new();
            stream.read_until(b'\n', &mut line).await?;
            assert!(GREETING.starts_with(&line), "other bytes than the greeting");
            if line == GREETING { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
        };
        object
            .handle("server", session)
            .op_once("accept", async move |it, call| {
                it.end(async |pipe| accept(pipe, call.choose([false, true])).await).await
            })
            .must_end();
    };
    search(declaration).run();
}
