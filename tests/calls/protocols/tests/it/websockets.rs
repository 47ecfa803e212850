//! fastwebsockets, soketto and async-tungstenite. Each talks to itself.

use async_tungstenite::tungstenite::protocol::{Role as TungsteniteRole, WebSocketConfig};
use async_tungstenite::tungstenite::{self, Message};
use async_tungstenite::{ByteReader, ByteWriter, WebSocketStream};
use fastwebsockets::{Frame, OpCode, Role, WebSocket, WebSocketError};
use futures_util::future::try_join;
use futures_util::stream::try_unfold;
use futures_util::{StreamExt, TryStreamExt};
use sim_calls::{Object, Pipe};
use soketto::connection::{Builder, Mode};
use soketto::handshake::{self, server::Response};

use crate::session::{Session, connect};
use crate::streams::{add_reader, add_sink, add_stream, add_writer};
use crate::{finds, search};

async fn echo_frames(pipe: Pipe) -> Result<(), WebSocketError> {
    let mut server = WebSocket::after_handshake(pipe, Role::Server);
    loop {
        let frame = server.read_frame().await?;
        if frame.opcode == OpCode::Close {
            return Ok(());
        }
        server.write_frame(frame).await?;
        server.flush().await?;
    }
}

async fn exchange(
    client: &mut WebSocket<Pipe>,
    opcode: OpCode,
    payload: &[u8],
) -> Result<(), WebSocketError> {
    client.write_frame(Frame::new(true, opcode, None, payload.into())).await?;
    client.flush().await?;
    assert!(client.read_frame().await?.payload == payload, "another reply");
    Ok(())
}

#[test]
fn fastwebsockets_echo() {
    let declaration = async |object: &mut Object| {
        let open = async |pipe| std::io::Result::Ok(WebSocket::after_handshake(pipe, Role::Client));
        let session = connect(object, echo_frames).open(open).await;
        object
            .handle("client", session)
            .op_mut("echo", async |session, call| {
                session.call(async |it| exchange(it, OpCode::Binary, &call.bytes()).await).await
            })
            .must_end()
            .op_mut("ping", async |session, _| {
                session.call(async |it| exchange(it, OpCode::Ping, b"ping").await).await
            })
            .must_end();
    };
    finds(search(declaration), &["not flushed: ping"]);
}

#[test]
fn fastwebsockets_frames() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (client, server) = object.pipe("client", "server");
        object
            .handle("server", Session::new(WebSocket::after_handshake(server, Role::Server)))
            .op_mut("write_frame", async |session, call| {
                let frame = Frame::binary(call.bytes().into());
                session.call(async |it| it.write_frame(frame).await).await
            })
            .op_mut("flush", async |session, _| session.call(async |it| it.flush().await).await)
            .flushes();
        let frames = try_unfold(WebSocket::after_handshake(client, Role::Client), async |mut client| {
            client.read_frame().await.map(|frame| Some((frame.payload.to_vec(), client)))
        });
        add_stream(object, "client", frames);
    };
    finds(search(declaration).sequences(3_000), &["no rest: write of server"]);
}

#[test]
fn soketto_handshake() {
    let accept = async |pipe: Pipe| {
        let mut server = handshake::Server::new(pipe);
        let key = server.receive_request().await?.key();
        server.send_response(&Response::Accept { key, protocol: None }).await
    };
    let open = async |pipe: Pipe| handshake::Client::new(pipe, "server.test", "/").handshake().await;
    let declaration = async move |object: &mut Object| {
        let ends = object.pipe("client", "server");
        object
            .handle("ends", ends)
            .op_once("handshake", async move |(client, server), _| {
                try_join(open(client), accept(server)).await
            })
            .must_end();
    };
    search(declaration).run();
}

#[test]
fn soketto_messages() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (client, server) = object.pipe("client", "server");
        let ends = [
            (client, Mode::Client, ["client tx", "client rx"]),
            (server, Mode::Server, ["server tx", "server rx"]),
        ];
        for (pipe, mode, names) in ends {
            let (tx, rx) = Builder::new(pipe, mode).finish();
            object
                .handle(names[0], Session::new(tx))
                .op_mut("send", async |session, call| {
                    session.call(async |tx| tx.send_binary(call.bytes()).await).await
                })
                .op_mut("ping", async |session, _| {
                    session.call(async |tx| tx.send_ping(b"ping"[..].try_into().unwrap()).await).await
                })
                .op_mut("flush", async |session, _| session.call(async |tx| tx.flush().await).await)
                .flushes()
                .op_mut("close", async |session, _| session.call(async |tx| tx.close().await).await)
                .flushes();
            let messages = try_unfold(rx, async |mut rx| {
                let mut message = Vec::new();
                rx.receive_data(&mut message).await.map(|_| Some((message, rx)))
            });
            add_stream(object, names[1], messages);
        }
    };
    search(declaration).run();
}

#[test]
fn tungstenite_handshake() {
    let declaration = async |object: &mut Object| {
        let ends = object.pipe("client", "server");
        object
            .handle("ends", ends)
            .op_once("handshake", async |(client, server), _| {
                let open = async_tungstenite::client_async("ws://server.test/", client);
                try_join(open, async_tungstenite::accept_async(server)).await.map(drop)
            })
            .must_end();
    };
    finds(search(declaration), &["src/handshake/machine.rs"]);
}

async fn tungstenite_ends(object: &mut Object) -> [WebSocketStream<Pipe>; 2] {
    let (client, server) = object.pipe("client", "server");
    // Each read fills this buffer with zeros first, which is slow for the default of 128 KiB in a debug build.
    let config = Some(WebSocketConfig::default().read_buffer_size(1_024));
    [
        WebSocketStream::from_raw_socket(client, TungsteniteRole::Client, config).await,
        WebSocketStream::from_raw_socket(server, TungsteniteRole::Server, config).await,
    ]
}

#[test]
fn tungstenite_messages() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let names = [["client tx", "client rx"], ["server tx", "server rx"]];
        for (socket, names) in tungstenite_ends(object).await.into_iter().zip(names) {
            let (tx, rx) = socket.split();
            add_sink(object, names[0], tx, |call| match call.choose(["binary", "ping"]) {
                "ping" => Message::Ping("ping".into()),
                _ => Message::binary(call.bytes()),
            });
            let messages = rx.try_filter_map(async |message| {
                tungstenite::Result::Ok(message.is_binary().then(|| message.into_data()))
            });
            add_stream(object, names[1], messages.fuse());
        }
    };
    search(declaration).run();
}

#[test]
fn tungstenite_bytes() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let [client, server] = tungstenite_ends(object).await;
        add_writer(object, "writer", ByteWriter::new(client));
        add_reader(object, "reader", ByteReader::new(server));
    };
    search(declaration).run();
}
