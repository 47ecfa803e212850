use std::future::poll_fn;

use futures_util::StreamExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tokio_util::compat::{Compat, FuturesAsyncReadCompatExt, TokioAsyncReadCompatExt};
use tokio_yamux::{Session, StreamHandle};
use yamux::{Connection, Mode};

use crate::{SECOND, hangs};

const WINDOW_BYTES: usize = 256 * 1024;

type YamuxStream = Compat<yamux::Stream>;

/// Returns a client that no task drives, a stream of it, and the streams that the server accepts.
async fn yamux_client()
-> (Connection<Compat<DuplexStream>>, YamuxStream, mpsc::UnboundedReceiver<YamuxStream>) {
    let (of_client, of_server) = tokio::io::duplex(65_536);
    let (accepted, listener) = mpsc::unbounded_channel();
    let mut server = Connection::new(of_server.compat(), Default::default(), Mode::Server);
    tokio::spawn(async move {
        while let Some(Ok(stream)) = poll_fn(|cx| server.poll_next_inbound(cx)).await {
            let _ = accepted.send(stream.compat());
        }
    });
    let mut client = Connection::new(of_client.compat(), Default::default(), Mode::Client);
    let stream = poll_fn(|cx| client.poll_new_outbound(cx)).await.unwrap();
    (client, stream.compat(), listener)
}

/// The peer never learns of a stream that is closed before its first write, so a read of the answer hangs.
#[tokio::test(start_paused = true)]
async fn yamux_does_not_announce_a_stream_that_is_closed_without_data() {
    for length in [1, 0] {
        let (mut client, mut stream, mut listener) = yamux_client().await;
        tokio::spawn(async move { poll_fn(|cx| client.poll_next_inbound(cx)).await });
        stream.write_all(&vec![0; length]).await.unwrap();
        stream.shutdown().await.unwrap();
        assert_eq!(hangs(listener.recv()).await, length == 0);
        assert_eq!(hangs(stream.read_u8()).await, length == 0);
    }
}

/// `Connection::poll_close` does not wake the readers of its streams, although a drop of the connection does.
#[tokio::test(start_paused = true)]
async fn yamux_close_does_not_wake_a_reader() {
    for closes in [false, true] {
        let (mut client, mut stream, _listener) = yamux_client().await;
        let reader = tokio::spawn(async move { stream.read_u8().await });
        sleep(SECOND).await;
        if closes {
            poll_fn(|cx| client.poll_close(cx)).await.unwrap();
        }
        drop(client);
        assert_eq!(hangs(reader).await, closes);
    }
}

/// Returns both ends of a stream, and the task of the client's session.
async fn tokio_yamux_stream() -> (StreamHandle, StreamHandle, JoinHandle<()>) {
    let (of_client, of_server) = tokio::io::duplex(1 << 20);
    let config = tokio_yamux::Config { enable_keepalive: false, ..Default::default() };
    let mut client = Session::new_client(of_client, config);
    let mut server = Session::new_server(of_server, config);
    let near = client.open_stream().unwrap();
    let session = tokio::spawn(async move { while let Some(Ok(_)) = client.next().await {} });
    let far = server.next().await.unwrap().unwrap();
    tokio::spawn(async move { while let Some(Ok(_)) = server.next().await {} });
    (near, far, session)
}

/// A writer that has used up its window is not woken when the peer grants more.
#[tokio::test(start_paused = true)]
async fn tokio_yamux_does_not_wake_a_writer_for_new_credit() {
    for length in [WINDOW_BYTES, WINDOW_BYTES + 1] {
        let (mut near, mut far, _session) = tokio_yamux_stream().await;
        tokio::spawn(async move { far.read_to_end(&mut Vec::new()).await });
        // The writer has a task of its own, since the wakers that this task has left in the session would wake it.
        let writer = tokio::spawn(async move { near.write_all(&vec![0; length]).await });
        assert_eq!(hangs(writer).await, length > WINDOW_BYTES);
    }
}

/// A write without credit waits for ever instead of failing, even if it begins after the session is gone.
#[tokio::test(start_paused = true)]
async fn tokio_yamux_write_without_credit_outlives_the_session() {
    for length in [WINDOW_BYTES - 1, WINDOW_BYTES] {
        let (mut near, _far, session) = tokio_yamux_stream().await;
        near.write_all(&vec![0; length]).await.unwrap();
        session.abort();
        sleep(SECOND).await;
        for _ in 0..2 {
            assert_eq!(hangs(near.write_u8(0)).await, length == WINDOW_BYTES);
        }
    }
}
