use futures_util::StreamExt;
use sim_calls::{Object, Search};
use tokio::io::DuplexStream;
use tokio::sync::mpsc;
use tokio_yamux::{Config, Control, Session, StreamHandle};

use crate::byte_streams::{add_halves, ask_count, declare_halves, keep_halves, serve_count};
use crate::finds;

const WINDOW_BYTES: usize = 256 * 1024;

/// Runs a session in a task, and adds its `Control` as the handle `name`.
fn drive(
    object: &mut Object,
    name: &'static str,
    mut session: Session<DuplexStream>,
    accept: impl Fn(StreamHandle) + Send + 'static,
) -> Control {
    let control = session.control();
    let task = tokio::spawn(async move {
        while let Some(Ok(stream)) = session.next().await {
            accept(stream);
        }
    });
    object
        .handle(name, control.clone())
        .op("close", async |control, _| control.clone().close().await)
        .must_end()
        .op("drop session", async move |_, _| task.abort());
    control
}

fn connect(object: &mut Object, accept: impl Fn(StreamHandle) + Send + 'static) -> Control {
    let (of_client, of_server) = tokio::io::duplex(object.choose("pipe", [1 << 20, 20_000]));
    let config = Config {
        enable_keepalive: false,
        max_stream_count: object.choose("streams", [8, 2]),
        ..Config::default()
    };
    let client = drive(object, "client", Session::new_client(of_client, config), drop);
    drive(object, "server", Session::new_server(of_server, config), accept);
    client
}

#[test]
fn session() {
    let declaration = async |object: &mut Object| {
        connect(object, |stream| drop(tokio::spawn(serve_count(stream))));
        object
            .kind::<Control>("client")
            .op("exchange", async |client, call| {
                let length = call.choose([1, 0, WINDOW_BYTES + 1]);
                ask_count(client.clone().open_stream().await.ok()?, length).await.ok()
            })
            .must_end();
    };
    finds(Search::new(declaration), &["never ends: exchange", "lost wake-up: exchange"]);
}

#[test]
fn stream() {
    let declaration = async |object: &mut Object| {
        let (accepted, mut listener) = mpsc::unbounded_channel();
        let mut client = connect(object, move |stream| drop(accepted.send(stream)));
        if object.choose("has a stream", [false, true]) {
            add_halves(object, client.open_stream().await.unwrap());
            add_halves(object, listener.recv().await.unwrap());
        }
        object
            .kind::<Control>("client")
            .op_mut("open", async |client, call| {
                client.open_stream().await.map(|stream| keep_halves(&call, stream))
            })
            .must_end();
        object
            .handle("listener", listener)
            .op_mut("accept", async |listener, call| {
                listener.recv().await.map(|stream| keep_halves(&call, stream))
            })
            .op_mut("accept whole", async |listener, call| {
                listener.recv().await.map(|stream| call.keep("whole", stream))
            });
        object
            .kind::<StreamHandle>("whole")
            .op_mut("peek", async |stream, _| stream.peek(&mut [0; 2]).await)
            .op_once("split", async |stream, call| keep_halves(&call, stream));
        declare_halves::<StreamHandle>(object, WINDOW_BYTES);
    };
    finds(Search::new(declaration), &["lost wake-up: write_all"]);
}
