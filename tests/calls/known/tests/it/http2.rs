use std::future::poll_fn;
use std::time::Duration;

use bytes::Bytes;
use h2::client::{ResponseFuture, SendRequest};
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
use sim_calls::{Call, Object, Search};
use tokio::sync::mpsc;

use crate::finds;

const WINDOW_BYTES: u32 = 4;
const LENGTHS: [usize; 3] = [0, 3, 6];

type Accepted = (http::Request<RecvStream>, SendResponse<Bytes>);

#[derive(Debug)]
enum Shutdown {
    Graceful,
    Abrupt,
    Dropped,
}

fn request() -> http::Request<()> {
    http::Request::post("http://example.invalid/").body(()).unwrap()
}

fn data(call: &Call) -> Bytes {
    vec![0; call.choose(LENGTHS)].into()
}

/// Adds the handles `client` and `server`. Both connections run in tasks, over a pipe in memory.
async fn connect(object: &mut Object, mut accept: impl FnMut(Accepted) + Send + 'static) {
    let (of_client, of_server) = tokio::io::duplex(object.choose("pipe", [65_536, 64]));
    let streams = object.choose("streams", 1..=3);
    let (shutdown, mut shutdowns) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        let mut builder = h2::server::Builder::new();
        builder.max_concurrent_streams(streams).initial_window_size(WINDOW_BYTES);
        let Ok(mut connection) = builder.handshake::<_, Bytes>(of_server).await else { return };
        loop {
            tokio::select! {
                biased;
                Some(how) = shutdowns.recv() => match how {
                    Shutdown::Graceful => connection.graceful_shutdown(),
                    Shutdown::Abrupt => connection.abrupt_shutdown(Reason::INTERNAL_ERROR),
                    Shutdown::Dropped => return,
                },
                next = connection.accept() => match next {
                    Some(Ok(next)) => accept(next),
                    _ => return,
                },
            }
        }
    });

    let handshake = h2::client::Builder::new().initial_window_size(WINDOW_BYTES).handshake(of_client);
    let (client, connection) = handshake.await.unwrap();
    tokio::spawn(connection);
    if object.choose("has settings", [true, false]) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }

    object.handle::<SendRequest<Bytes>>("client", client).cloned();
    object.handle("server", shutdown).op("shutdown", async |server, call| {
        server.send(call.choose([Shutdown::Graceful, Shutdown::Abrupt, Shutdown::Dropped])).is_ok()
    });
}

async fn read(body: &mut RecvStream) -> Result<usize, h2::Error> {
    let mut total = 0;
    while let Some(data) = body.data().await {
        let length = data?.len();
        total += length;
        body.flow_control().release_capacity(length)?;
    }
    Ok(total)
}

async fn echo(client: &mut SendRequest<Bytes>, call: Call) -> Result<(), h2::Error> {
    let data = data(&call);
    poll_fn(|cx| client.poll_ready(cx)).await?;
    let (response, mut body) = client.send_request(request(), false)?;
    body.send_data(data.clone(), true)?;
    assert_eq!(read(response.await?.body_mut()).await?, data.len());
    Ok(())
}

#[test]
fn h2_client() {
    let declaration = async |object: &mut Object| {
        let serve = |(request, mut respond): Accepted| {
            tokio::spawn(async move {
                let length = read(&mut request.into_body()).await?;
                tokio::task::yield_now().await;
                respond.send_response(http::Response::new(()), false)?.send_data(vec![0; length].into(), true)
            });
        };
        connect(object, serve).await;
        object
            .kind::<SendRequest<Bytes>>("client")
            .op_mut("echo", echo)
            .must_end()
            .op("echo on a clone", async |client, call| echo(&mut client.clone(), call).await)
            .must_end();
    };
    finds(Search::new(declaration), &["never ends: echo on a clone, after a cancelled echo"]);
}

#[test]
fn h2_both_ends() {
    let declaration = async |object: &mut Object| {
        let (accepted, listener) = mpsc::unbounded_channel();
        connect(object, move |next| drop(accepted.send(next))).await;

        object.kind::<SendRequest<Bytes>>("client").op_mut("request", async |client, call| {
            let has_no_body = call.choose([false, true]);
            poll_fn(|cx| client.poll_ready(cx)).await?;
            let (response, body) = client.send_request(request(), has_no_body)?;
            call.keep("response", response);
            call.keep("out", body);
            Ok::<_, h2::Error>(())
        });
        object.handle("listener", listener).op_mut("accept", async |listener, call| {
            let (request, respond): Accepted = listener.recv().await?;
            call.keep("in", request.into_body());
            call.keep("respond", respond);
            Some(())
        });
        object.kind::<ResponseFuture>("response").op_once("await", async |response, call| {
            response.await.map(|response| call.keep("in", response.into_body()))
        });
        object
            .kind::<SendResponse<Bytes>>("respond")
            .op_once("send_response", async |mut respond, call| {
                let body = respond.send_response(http::Response::new(()), call.choose([false, true]));
                body.map(|body| call.keep("out", body))
            })
            .op_mut("refuse", async |respond, _| respond.send_reset(Reason::REFUSED_STREAM))
            .op_mut("poll_reset", async |respond, _| poll_fn(|cx| respond.poll_reset(cx)).await);
        object
            .kind::<SendStream<Bytes>>("out")
            .op_mut("send_data", async |body, call| body.send_data(data(&call), false))
            .op_mut("send last data", async |body, call| body.send_data(data(&call), true))
            .op_mut("send_trailers", async |body, _| body.send_trailers(Default::default()))
            .op_mut("capacity", async |body, call| {
                body.reserve_capacity(1 + call.choose(LENGTHS));
                poll_fn(|cx| body.poll_capacity(cx)).await
            })
            .op_mut("send_reset", async |body, _| body.send_reset(Reason::CANCEL))
            .op_mut("poll_reset", async |body, _| poll_fn(|cx| body.poll_reset(cx)).await);
        object
            .kind::<RecvStream>("in")
            .op_mut("data", async |body, _| {
                let data = body.data().await?;
                Some(data.and_then(|data| body.flow_control().release_capacity(data.len())))
            })
            .op_mut("trailers", async |body, _| body.trailers().await);
    };
    finds(Search::new(declaration), &["lost wake-up: capacity", "panic: h2-0.4.21/src/proto/streams/"]);
}
