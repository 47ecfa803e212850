//! An HTTP/1 service that is idle for most of the time. It uses hyper, which accepts the stream of any simulator.

use std::convert::Infallible;
use std::time::Duration;

use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Request, Response, client, server};
use hyper_util::rt::TokioIo;

use crate::{Executor, Stream};

/// The requests of each client.
const REQUESTS: u64 = 20;

/// The time between an answer and the next request. A seed thus lasts about four virtual seconds.
const IDLE_TIME: Duration = Duration::from_millis(200);

async fn greet(request: Request<Incoming>) -> Result<Response<String>, Infallible> {
    Ok(Response::new(format!("hello {}", request.uri().path())))
}

pub async fn serve(stream: impl Stream) {
    let builder = server::conn::http1::Builder::new();

    // A client that ends may reset its connection. Any other error also reaches the client, which then fails.
    _ = builder.serve_connection(TokioIo::new(stream), service_fn(greet)).await;
}

pub async fn ask<E: Executor>(stream: impl Stream) -> hyper::Result<()> {
    let (mut sender, connection) = client::conn::http1::handshake(TokioIo::new(stream)).await?;
    // An error of the connection also fails the request.
    E::spawn(async { _ = connection.await });

    for number in 0..REQUESTS {
        if number > 0 {
            E::sleep(IDLE_TIME).await;
        }

        let request = Request::get(format!("/{number}")).header("host", "server").body(String::new());
        sender.ready().await?;
        let response = sender.send_request(request.expect("the request is valid")).await?;

        let body = response.into_body().collect().await?.to_bytes();
        assert_eq!(body, format!("hello /{number}"));
    }
    Ok(())
}
