//! fastcgi-client and tokio-modbus.

use std::io;

use fastcgi_client::conn::KeepAlive;
use fastcgi_client::response::Content;
use fastcgi_client::{Client, ClientResult, Params, Request};
use futures_util::TryStreamExt;
use sim_calls::{Object, Pipe};
use tokio_modbus::client::{Client as _, Reader, Writer, tcp};

use crate::mocks;
use crate::session::connect;
use crate::{finds, search};

type FastCgi = Client<Pipe, KeepAlive>;

async fn execute(client: &mut FastCgi, input: Vec<u8>) -> ClientResult<()> {
    let response = client.execute(Request::new(Params::default(), &input[..])).await?;
    assert!(response.stdout == Some(input), "execute returns other output");
    Ok(())
}

async fn execute_stream(client: &mut FastCgi, input: Vec<u8>) -> ClientResult<()> {
    let mut stream = client.execute_stream(Request::new(Params::default(), &input[..])).await?;
    let mut output = Vec::new();
    while let Some(content) = stream.try_next().await? {
        if let Content::Stdout(bytes) = content {
            output.extend(bytes);
        }
    }
    assert!(output == input, "the stream ends with other output");
    Ok(())
}

#[test]
fn fastcgi() {
    let declaration = async |object: &mut Object| {
        let session = connect(object, mocks::fastcgi::responder);
        let session = session.open(async |pipe| io::Result::Ok(Client::new_keep_alive(pipe))).await;
        object
            .handle("client", session)
            .op_mut("execute", async |session, call| {
                session.call(async |it| execute(it, call.bytes()).await).await
            })
            .must_end()
            .op_mut("execute_stream", async |session, call| {
                session.call(async |it| execute_stream(it, call.bytes()).await).await
            })
            .must_end();
    };
    finds(search(declaration), &["panic: tests/it/requests.rs"]);
}

#[test]
fn modbus() {
    let declaration = async |object: &mut Object| {
        let session = connect(object, mocks::modbus::device);
        let session = session.open(async |pipe| io::Result::Ok(tcp::attach(pipe))).await;
        object
            .handle("client", session)
            .op_mut("read", async |session, call| {
                let count = call.choose([1, 100]);
                let reply = session.call(async |it| it.read_holding_registers(1, count).await).await?;
                Some(reply.map(|values| assert!(values.unwrap().into_iter().eq(1..=count), "other values")))
            })
            .must_end()
            .op_mut("write", async |session, _| {
                session.call(async |it| it.write_multiple_registers(1, &[1, 2]).await).await
            })
            .must_end()
            .op_once("disconnect", async |session, _| session.end(async |mut it| it.disconnect().await).await)
            .must_end();
    };
    search(declaration).run();
}
