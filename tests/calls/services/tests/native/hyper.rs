use std::convert::Infallible;
use std::future::ready;

use bytes::Bytes;
use futures_util::stream;
use http_body_util::{Full, StreamBody};
use hyper::body::Frame;
use hyper::service::service_fn;
use hyper::{Request, Response, client, server};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::time::sleep;

use crate::SECOND;

/// The server's connection panics in a `debug_assert!` of h2 if the client goes away while a response waits for credit.
#[tokio::test(start_paused = true)]
async fn hyper_server_panics_when_the_client_leaves_with_unsent_data() {
    for length in [3, 40] {
        let (of_client, of_server) = tokio::io::duplex(65_536);
        let service = service_fn(move |_| {
            ready(Ok::<_, Infallible>(Response::new(Full::<Bytes>::from(vec![0; length]))))
        });
        let builder = server::conn::http2::Builder::new(TokioExecutor::new());
        let server = tokio::spawn(builder.serve_connection(TokioIo::new(of_server), service));

        let mut builder = client::conn::http2::Builder::new(TokioExecutor::new());
        let handshake = builder.initial_stream_window_size(16).handshake(TokioIo::new(of_client));
        let (mut client, connection) = handshake.await.unwrap();
        tokio::spawn(connection);
        let (feed, mut frames) = tokio::sync::mpsc::channel::<Result<Frame<Bytes>, Infallible>>(1);
        let body = StreamBody::new(stream::poll_fn(move |cx| frames.poll_recv(cx)));
        let request = Request::post("http://example.invalid/").body(body).unwrap();
        let response = client.send_request(request).await.unwrap();
        sleep(SECOND).await;

        drop((client, feed, response));
        assert_eq!(server.await.is_err_and(|error| error.is_panic()), length == 40);
    }
}
