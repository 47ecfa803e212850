//! The client of tokio-socks, against a proxy that accepts each request.

use std::io;

use sim_calls::{Object, Pipe, Search};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_socks::tcp::Socks5Stream;

use crate::finds;

async fn proxy(mut pipe: Pipe) -> io::Result<()> {
    pipe.read_exact(&mut [0; 3]).await?;
    pipe.write_all(&[5, 0]).await?;
    pipe.flush().await?;
    pipe.read_exact(&mut [0; 10]).await?;
    pipe.write_all(&[5, 0, 0, 1, 127, 0, 0, 1, 0, 80]).await?;
    pipe.flush().await
}

fn client(prepare: fn(Pipe) -> Pipe) -> Search {
    Search::new(async move |object: &mut Object| {
        let (client, server) = object.pipe("client", "proxy");
        tokio::spawn(proxy(server));
        object.handle("client", prepare(client)).op_once("connect", async |pipe, _| {
            Socks5Stream::connect_with_socket(pipe, "127.0.0.1:80").await.map(drop)
        });
    })
}

#[test]
fn the_greeting_is_not_flushed() {
    finds(client(|pipe| pipe), &["not flushed: connect"]);
}

#[test]
fn it_passes_without_a_buffer() {
    client(Pipe::unbuffered).run();
}
