//! A yamux connection is closed while its streams have unread data or waiting readers.

mod common;

use common::no_hang;
use futures::future::{join_all, poll_fn};
use futures::{AsyncReadExt, AsyncWriteExt};
use tokio::{io::DuplexStream, spawn};
use tokio_util::compat::TokioAsyncReadCompatExt;
use yamux::{Config, Connection, ConnectionError, Mode, Stream};

/// Three times the capacity of the pipe, so that a frame arrives in parts.
const STREAM_BYTES: usize = 3000;

async fn read_all(mut stream: Stream) -> Vec<u8> {
    let mut data = Vec::new();
    // The test judges the data, however the stream ends.
    let _ = stream.read_to_end(&mut data).await;
    data
}

/// Returns the data of each inbound stream, and the error that has ended the connection.
async fn receive_streams(pipe: DuplexStream) -> (Vec<Vec<u8>>, Option<ConnectionError>) {
    let mut connection = Connection::new(pipe.compat(), Config::default(), Mode::Server);
    let mut readers = Vec::new();
    let error = loop {
        match poll_fn(|cx| connection.poll_next_inbound(cx)).await {
            Some(Ok(stream)) => readers.push(spawn(read_all(stream))),
            Some(Err(error)) => break Some(error),
            None => break None,
        }
    };

    let received = join_all(readers).await.into_iter().map(Result::unwrap).collect();
    (received, error)
}

async fn send_streams_and_close(pipe: DuplexStream) {
    let mut connection = Connection::new(pipe.compat(), Config::default(), Mode::Client);
    let mut writers = Vec::new();
    for byte in 0..3 {
        let mut stream = poll_fn(|cx| connection.poll_new_outbound(cx)).await.unwrap();
        writers.push(spawn(async move {
            stream.write_all(&[byte; STREAM_BYTES]).await.unwrap();
            stream.close().await.unwrap();
        }));
    }

    tokio::select! {
        biased;
        end = poll_fn(|cx| connection.poll_next_inbound(cx)) => panic!("client connection ended: {end:?}"),
        results = join_all(writers) => results.into_iter().for_each(Result::unwrap),
    }
    poll_fn(|cx| connection.poll_close(cx)).await.unwrap();
}

/// The documentation does not promise this. Only a private comment calls the close graceful.
#[tokio::test]
async fn clean_close_delivers_all_data() {
    no_hang(async {
        let (client_pipe, server_pipe) = tokio::io::duplex(1024);
        let server = spawn(receive_streams(server_pipe));
        let client = spawn(send_streams_and_close(client_pipe));

        client.await.unwrap();
        let (mut received, error) = server.await.unwrap();
        received.sort();

        let lengths: Vec<_> = received.iter().map(Vec::len).collect();
        assert_eq!(lengths, [STREAM_BYTES; 3], "the server's connection ended with {error:?}");
        assert!(received.iter().zip(0..).all(|(data, byte)| *data == [byte; STREAM_BYTES]));
    })
    .await
}

/// `AsyncRead::poll_read`: the task is notified "when the object becomes readable or is closed".
#[tokio::test]
async fn close_ends_local_readers() {
    no_hang(async {
        let (client_pipe, server_pipe) = tokio::io::duplex(1024);
        let mut connection = Connection::new(client_pipe.compat(), Config::default(), Mode::Client);
        let mut streams = Vec::new();
        for _ in 0..3 {
            streams.push(poll_fn(|cx| connection.poll_new_outbound(cx)).await.unwrap());
        }

        let closer = spawn(async move { poll_fn(|cx| connection.poll_close(cx)).await.unwrap() });
        let readers: Vec<_> = streams
            .into_iter()
            .map(|mut stream| spawn(async move { stream.read(&mut [0; 8]).await }))
            .collect();
        let server = spawn(async move {
            let mut connection = Connection::new(server_pipe.compat(), Config::default(), Mode::Server);
            while let Some(Ok(_)) = poll_fn(|cx| connection.poll_next_inbound(cx)).await {}
            connection
        });

        closer.await.unwrap();
        server.await.unwrap();
        for reader in readers {
            assert!(matches!(reader.await.unwrap(), Ok(0) | Err(_)));
        }
    })
    .await
}
