use std::future::poll_fn;

use sim_calls::{Object, Search};
use tokio::io::{AsyncWriteExt, DuplexStream};
use tokio::sync::{mpsc, oneshot};
use tokio_util::compat::{Compat, FuturesAsyncReadCompatExt, TokioAsyncReadCompatExt};
use yamux::{Config, Connection, Mode};

use crate::byte_streams::{add_halves, ask_count, declare_halves, keep_halves, serve_count};
use crate::finds;

const WINDOW_BYTES: usize = 256 * 1024;

type Stream = Compat<yamux::Stream>;
type Control = mpsc::UnboundedSender<Command>;

enum Command {
    Open(oneshot::Sender<Stream>),
    Close(oneshot::Sender<bool>),
    Drop,
}

/// Runs a connection in a task.
fn drive(
    pipe: DuplexStream,
    config: Config,
    mode: Mode,
    accept: impl Fn(Stream) + Send + 'static,
) -> Control {
    let mut connection = Connection::new(pipe.compat(), config, mode);
    let (control, mut commands) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        loop {
            tokio::select! {
                biased;
                Some(command) = commands.recv() => match command {
                    Command::Open(reply) => {
                        let stream = poll_fn(|cx| connection.poll_new_outbound(cx)).await.ok()?;
                        let _ = reply.send(stream.compat());
                    }
                    Command::Close(reply) => return reply.send(poll_fn(|cx| connection.poll_close(cx)).await.is_ok()).ok(),
                    Command::Drop => return None,
                },
                inbound = poll_fn(|cx| connection.poll_next_inbound(cx)) => accept(inbound?.ok()?.compat()),
            }
        }
    });
    control
}

async fn ask<T>(control: &Control, command: fn(oneshot::Sender<T>) -> Command) -> Option<T> {
    let (reply, answer) = oneshot::channel();
    control.send(command(reply)).ok()?;
    answer.await.ok()
}

fn connect(object: &mut Object, accept: impl Fn(Stream) + Send + 'static) -> Control {
    let (of_client, of_server) = tokio::io::duplex(object.choose("pipe", [1 << 20, 20_000]));
    let mut config = Config::default();
    config.set_max_num_streams(object.choose("streams", [8, 2]));
    config.set_read_after_close(object.choose("read_after_close", [true, false]));
    let client = drive(of_client, config.clone(), Mode::Client, drop);
    let server = drive(of_server, config, Mode::Server, accept);
    for (name, control) in [("client", client.clone()), ("server", server)] {
        object
            .handle(name, control)
            .op("close", async |control, _| ask(control, Command::Close).await)
            .must_end()
            .op("drop connection", async |control, _| control.send(Command::Drop).is_ok());
    }
    client
}

#[test]
fn connection() {
    let declaration = async |object: &mut Object| {
        connect(object, |stream| drop(tokio::spawn(serve_count(stream))));
        object
            .kind::<Control>("client")
            .op("exchange", async |client, call| {
                let length = call.choose([1, 0, WINDOW_BYTES + 1]);
                ask_count(ask(client, Command::Open).await?, length).await.ok()
            })
            .must_end();
    };
    finds(Search::new(declaration), &["never ends: exchange", "lost wake-up: exchange, after close"]);
}

#[test]
fn stream() {
    let declaration = async |object: &mut Object| {
        let (accepted, mut listener) = mpsc::unbounded_channel();
        let client = connect(object, move |stream| drop(accepted.send(stream)));
        if object.choose("has a stream", [false, true]) {
            let mut stream = ask(&client, Command::Open).await.unwrap();
            stream.write_u8(0).await.unwrap();
            add_halves(object, stream);
            add_halves(object, listener.recv().await.unwrap());
        }
        object
            .kind::<Control>("client")
            .op("open", async |client, call| {
                ask(client, Command::Open).await.map(|stream| keep_halves(&call, stream))
            })
            .must_end();
        object.handle("listener", listener).op_mut("accept", async |listener, call| {
            listener.recv().await.map(|stream| keep_halves(&call, stream))
        });
        declare_halves::<Stream>(object, WINDOW_BYTES);
    };
    finds(
        Search::new(declaration),
        &["lost wake-up: read, after close", "lost wake-up: write_all, after close"],
    );
}
