use std::convert::Infallible;
use std::pin::{Pin, pin};

use bytes::Bytes;
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt, Empty, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::service::service_fn;
use hyper::upgrade::Upgraded;
use hyper::{Method, Request, Response, client, server};
use hyper_util::rt::{TokioExecutor, TokioIo};
use sim_calls::{Call, Object, Search};
use tokio::sync::{mpsc, oneshot};

use crate::byte_streams::{declare_halves, keep_halves};
use crate::finds;
use crate::mocks::work;

const WINDOW_BYTES: u32 = 16;
const LENGTHS: [usize; 3] = [0, 3, 40];
const PANIC_OF_H2: &str = "src/proto/streams/counts.rs";

type Body = BoxBody<Bytes, &'static str>;
type Feed = mpsc::Sender<Result<Frame<Bytes>, &'static str>>;
type Reply = Result<Response<Body>, &'static str>;
type Http1 = client::conn::http1::SendRequest<Body>;
type Http2 = client::conn::http2::SendRequest<Body>;

#[derive(Debug)]
enum Shutdown {
    Graceful,
    Dropped,
}

fn whole(data: impl Into<Bytes>) -> Body {
    Full::new(data.into()).map_err(|never: Infallible| match never {}).boxed()
}

/// Returns a body, and keeps its other end as a handle `feed`.
fn streamed(call: &Call) -> Body {
    let (feed, mut frames) = mpsc::channel(1);
    call.keep::<Feed>("feed", feed);
    StreamBody::new(futures_util::stream::poll_fn(move |cx| frames.poll_recv(cx))).boxed()
}

fn post(body: Body) -> Request<Body> {
    Request::post("http://example.invalid/").header("host", "example.invalid").body(body).unwrap()
}

/// Runs the connection of a server in a task, and adds the handle `server`.
fn serve<C: Future + Send + 'static>(object: &mut Object, connection: C, shut_down: fn(Pin<&mut C>)) {
    let (control, mut shutdowns) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        let mut connection = pin!(connection);
        loop {
            tokio::select! {
                biased;
                Some(how) = shutdowns.recv() => match how {
                    Shutdown::Graceful => shut_down(connection.as_mut()),
                    Shutdown::Dropped => return,
                },
                _ = &mut connection => return,
            }
        }
    });
    object.handle("server", control).op("shutdown", async |server, call| {
        server.send(call.choose([Shutdown::Graceful, Shutdown::Dropped])).is_ok()
    });
}

async fn connect_http1<F>(
    object: &mut Object,
    service: impl Fn(Request<Incoming>) -> F + Send + 'static,
) -> Http1
where
    F: Future<Output = Reply> + Send + 'static,
{
    let (of_client, of_server) = tokio::io::duplex(object.choose("pipe", [65_536, 32]));
    let connection = server::conn::http1::Builder::new()
        .half_close(object.choose("half_close", [false, true]))
        .serve_connection(TokioIo::new(of_server), service_fn(service));
    serve(object, connection, |connection| connection.graceful_shutdown());
    let (client, connection) = client::conn::http1::handshake(TokioIo::new(of_client)).await.unwrap();
    tokio::spawn(connection);
    client
}

async fn connect_http2<F>(
    object: &mut Object,
    service: impl Fn(Request<Incoming>) -> F + Send + 'static,
) -> Http2
where
    F: Future<Output = Reply> + Send + 'static,
{
    let (of_client, of_server) = tokio::io::duplex(object.choose("pipe", [65_536, 64]));
    let connection = server::conn::http2::Builder::new(TokioExecutor::new())
        .max_concurrent_streams(object.choose("streams", 1..=3))
        .initial_stream_window_size(WINDOW_BYTES)
        .serve_connection(TokioIo::new(of_server), service_fn(service));
    serve(object, connection, |connection| connection.graceful_shutdown());
    let mut builder = client::conn::http2::Builder::new(TokioExecutor::new());
    let handshake = builder.initial_stream_window_size(WINDOW_BYTES).handshake(TokioIo::new(of_client));
    let (client, connection) = handshake.await.unwrap();
    tokio::spawn(connection);
    if object.choose("has settings", [true, false]) {
        work().await;
    }
    client
}

async fn echo(request: Request<Incoming>) -> Reply {
    let data = request.into_body().collect().await.map_err(|_| "broken body")?;
    work().await;
    Ok(Response::new(whole(data.to_bytes())))
}

async fn assert_echoed(response: Response<Incoming>, length: usize) -> Option<()> {
    assert_eq!(response.into_body().collect().await.ok()?.to_bytes().len(), length);
    Some(())
}

#[test]
fn http1_client() {
    let declaration = async |object: &mut Object| {
        let client = connect_http1(object, echo).await;
        object
            .handle("client", client)
            .op_mut("ready", async |client, _| client.ready().await)
            .must_end()
            .op_mut("echo", async |client, call| {
                let length = call.choose(LENGTHS);
                client.ready().await.ok()?;
                assert_echoed(client.send_request(post(whole(vec![0; length]))).await.ok()?, length).await
            })
            .must_end()
            .op_mut("try_send_request", async |client, call| {
                let length = call.choose(LENGTHS);
                assert_echoed(client.try_send_request(post(whole(vec![0; length]))).await.ok()?, length).await
            })
            .must_end()
            .check("ready or closed", async |client| client.is_ready() || client.is_closed());
    };
    Search::new(declaration).run();
}

#[test]
fn http2_client() {
    let declaration = async |object: &mut Object| {
        let client = connect_http2(object, echo).await;
        object
            .handle("client", client)
            .cloned()
            .op_mut("ready", async |client, _| client.ready().await)
            .must_end()
            .op("echo", async |client, call| {
                let length = call.choose(LENGTHS);
                assert_echoed(client.clone().send_request(post(whole(vec![0; length]))).await.ok()?, length)
                    .await
            })
            .must_end()
            .op_mut("try_send_request", async |client, call| {
                let length = call.choose(LENGTHS);
                assert_echoed(client.try_send_request(post(whole(vec![0; length]))).await.ok()?, length).await
            })
            .must_end();
    };
    Search::new(declaration).run();
}

type Responder = oneshot::Sender<Response<Body>>;
type Answer = Pin<Box<dyn Future<Output = Reply> + Send>>;

/// Declares the kinds for streamed bodies, and returns a service that hands its requests to the handle `listener`.
fn declare_bodies(object: &mut Object) -> impl Fn(Request<Incoming>) -> Answer + use<> {
    let (accepted, listener) = mpsc::unbounded_channel::<(Incoming, Responder)>();
    object.handle("listener", listener).op_mut("accept", async |listener, call| {
        let (body, responder) = listener.recv().await?;
        call.keep("body", body);
        call.keep("responder", responder);
        Some(())
    });
    object
        .kind::<Responder>("responder")
        .op_once("respond", async |responder, call| responder.send(Response::new(streamed(&call))).is_ok());
    object.kind::<Incoming>("body").op_mut("frame", async |body, _| body.frame().await);
    object
        .kind::<Feed>("feed")
        .op_mut("data", async |feed, call| {
            feed.send(Ok(Frame::data(vec![0; call.choose(LENGTHS)].into()))).await
        })
        .op_once("trailers", async |feed, _| feed.send(Ok(Frame::trailers(Default::default()))).await)
        .op_once("fail", async |feed, _| feed.send(Err("failed")).await);
    move |request| {
        let (responder, response) = oneshot::channel();
        let _ = accepted.send((request.into_body(), responder));
        Box::pin(async { response.await.map_err(|_| "no response") })
    }
}

#[test]
fn http1_bodies() {
    let declaration = async |object: &mut Object| {
        let service = declare_bodies(object);
        let client = connect_http1(object, service).await;
        object.handle("client", client).op_mut("ready", async |client, _| client.ready().await).op_mut(
            "request",
            async |client, call| {
                let response = client.send_request(post(streamed(&call))).await;
                response.map(|response| call.keep("body", response.into_body()))
            },
        );
    };
    Search::new(declaration).run();
}

#[test]
fn http2_bodies() {
    let declaration = async |object: &mut Object| {
        let service = declare_bodies(object);
        let client = connect_http2(object, service).await;
        object.handle("client", client).op("request", async |client, call| {
            let response = client.clone().send_request(post(streamed(&call))).await;
            response.map(|response| call.keep("body", response.into_body()))
        });
    };
    finds(Search::new(declaration), &[PANIC_OF_H2]);
}

#[test]
fn http2_upgraded() {
    let declaration = async |object: &mut Object| {
        let (accepted, listener) = mpsc::unbounded_channel();
        let service = move |request| {
            let accepted = accepted.clone();
            tokio::spawn(async move { accepted.send(hyper::upgrade::on(request).await.ok()?).ok() });
            async { Ok(Response::new(whole(""))) }
        };
        let client = connect_http2(object, service).await;
        object.handle("client", client).op("connect", async |client, call| {
            let body = Empty::new().map_err(|never: Infallible| match never {}).boxed();
            let request =
                Request::builder().method(Method::CONNECT).uri("example.invalid:1").body(body).unwrap();
            let tunnel = hyper::upgrade::on(client.clone().send_request(request).await?).await;
            tunnel.map(|tunnel| keep_halves(&call, TokioIo::new(tunnel)))
        });
        object.handle("listener", listener).op_mut("accept", async |listener, call| {
            listener.recv().await.map(|tunnel| keep_halves(&call, TokioIo::new(tunnel)))
        });
        declare_halves::<TokioIo<Upgraded>>(object, WINDOW_BYTES as usize + 1);
    };
    finds(Search::new(declaration), &[PANIC_OF_H2]);
}
