//! multistream-select and async_smux.

use std::io;

use async_smux::{MuxAcceptor, MuxBuilder, MuxConnector};
use futures_util::AsyncReadExt;
use futures_util::future::try_join;
use multistream_select::{Version, dialer_select_proto, listener_select_proto};
use sim_calls::{Object, Pipe};
use tokio::io::AsyncWriteExt;
use tokio_util::compat::{FuturesAsyncReadCompatExt, TokioAsyncReadCompatExt};

use crate::mocks::{Io, read_bytes, send};
use crate::streams::{add_reader, add_writer};
use crate::{finds, search};

async fn echo(io: impl Io) -> io::Result<()> {
    let (mut reader, mut writer) = tokio::io::split(io);
    tokio::io::copy(&mut reader, &mut writer).await?;
    writer.shutdown().await
}

#[test]
fn multistream_handshake() {
    let declaration = async |object: &mut Object| {
        let ends = object.pipe("dialer", "listener");
        object
            .handle("ends", ends)
            .op_once("negotiate", async |(dialer, listener), call| {
                let dial = async {
                    let version = call.choose([Version::V1, Version::V1Lazy]);
                    dialer_select_proto(dialer, ["/other", "/echo"], version).await?.1.complete().await
                };
                let negotiated = try_join(dial, listener_select_proto(listener, ["/echo"])).await;
                negotiated.map(|(_, (protocol, _))| assert_eq!(protocol, "/echo"))
            })
            .must_end();
    };
    search(declaration).run();
}

#[test]
fn multistream_bytes() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (dialer, listener) = object.pipe("dialer", "listener");
        tokio::spawn(async { echo(listener_select_proto(listener, ["/echo"]).await?.1.compat()).await });
        let version = object.choose("version", [Version::V1, Version::V1Lazy]);
        let (reader, writer) = dialer_select_proto(dialer, ["/echo"], version).await.unwrap().1.split();
        add_writer(object, "writer", writer);
        add_reader(object, "reader", reader);
    };
    finds(search(declaration), &["src/negotiated.rs", "lost wake-up"]);
}

fn smux(object: &mut Object) -> (MuxConnector<Pipe>, MuxAcceptor<Pipe>) {
    let (client, server) = object.pipe("client", "server");
    let queue = object.choose("queue", [1_024, 1]).try_into().unwrap();
    let (connector, _, worker) =
        MuxBuilder::client().with_max_tx_queue(queue).with_connection(client).build();
    tokio::spawn(worker);
    let (_, acceptor, worker) = MuxBuilder::server().with_max_rx_queue(queue).with_connection(server).build();
    tokio::spawn(worker);
    (connector, acceptor)
}

#[test]
fn smux_bytes() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (connector, mut acceptor) = smux(object);
        let near = connector.connect().unwrap();
        let far = acceptor.accept().await.unwrap();
        for (stream, names) in [(near, ["near writer", "near reader"]), (far, ["far writer", "far reader"])] {
            let (reader, writer) = stream.compat().split();
            add_writer(object, names[0], writer);
            add_reader(object, names[1], reader);
        }
    };
    search(declaration).run();
}

#[test]
fn smux_streams() {
    let declaration = async |object: &mut Object| {
        let (connector, mut acceptor) = smux(object);
        tokio::spawn(async move {
            while let Some(stream) = acceptor.accept().await {
                tokio::spawn(echo(stream));
            }
        });
        object
            .handle("connector", connector)
            .cloned()
            .op("exchange", async |connector, call| {
                let request = call.bytes();
                let mut stream = connector.connect().map_err(io::Error::other)?;
                send(&mut stream, &request).await?;
                read_bytes(&mut stream, request.len())
                    .await
                    .map(|reply| assert!(reply == request, "another reply"))
            })
            .must_end()
            .op_mut("close", async |connector, _| connector.close().await)
            .must_end();
    };
    search(declaration).run();
}
