//! Both ends of tokio-websockets.

use futures_util::future::try_join;
use futures_util::{SinkExt, StreamExt};
use sim_calls::{Object, Pipe, Search};
use tokio_websockets::{ClientBuilder, Error, Message, ServerBuilder, WebSocketStream};

use crate::finds;

type Socket = WebSocketStream<Pipe>;

async fn handshake(client: Pipe, server: Pipe) -> Result<(Socket, Socket), Error> {
    let builder = ClientBuilder::new().uri("ws://localhost/").unwrap();
    let (client, server) = try_join(builder.connect_on(client), ServerBuilder::new().accept(server)).await?;
    Ok((client.0, server.1))
}

fn declare(object: &mut Object, name: &'static str, socket: Socket) {
    object
        .handle(name, socket)
        .op_mut("send", async |socket, call| socket.send(Message::binary(call.bytes())).await)
        .flushes()
        .op_mut("feed", async |socket, call| socket.feed(Message::text(call.text())).await)
        .op_mut("ping", async |socket, _| socket.send(Message::ping("")).await)
        .flushes()
        .op_mut("close", async |socket, _| socket.close().await)
        .op_mut("next", async |socket, call| {
            let message = socket.next().await?;
            Some(
                message.map(|it| (it.is_binary() || it.is_text()).then(|| call.received(&**it.as_payload()))),
            )
        })
        .receives();
}

#[test]
fn accept_does_not_flush_its_response() {
    let declaration = async |object: &mut Object| {
        let ends = object.pipe("client", "server");
        object
            .handle("ends", ends)
            .op_once("handshake", async |ends, _| handshake(ends.0, ends.1).await.map(drop));
    };
    finds(Search::new(declaration), &["not flushed: handshake"]);
}

#[test]
fn a_pong_whose_flush_has_waited_is_not_flushed_again() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (client, server) = object.pipe("client", "server");
        declare(object, "client", ClientBuilder::new().take_over(client));
        declare(object, "server", ServerBuilder::new().serve(server));
    };
    finds(Search::new(declaration), &["not flushed: next, after a stalled flush"]);
}

#[test]
fn it_delivers_all_without_a_buffer() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (client, server) = object.pipe("client", "server");
        let (client, server) = handshake(client.unbuffered(), server.unbuffered()).await.unwrap();
        declare(object, "client", client);
        declare(object, "server", server);
    };
    // `next` flushes with the waker of an earlier flush, which may be stale.
    Search::new(declaration).known_failure("lost wake-up").run();
}
