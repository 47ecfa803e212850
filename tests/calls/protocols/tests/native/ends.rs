//! Connections that end within a reply.

use fastcgi_client::{Client, Params, Request};
use futures_util::{StreamExt, TryStreamExt};
use tokio::io::{Join, Sink, join, sink};
use tokio_util::compat::TokioAsyncReadCompatExt;

/// A connection that accepts each request, and ends after `reply`.
fn ends_after(reply: &[u8]) -> Join<&[u8], Sink> {
    join(reply, sink())
}

#[tokio::test]
async fn imap_commands_succeed_without_a_reply() {
    let client = async_imap::Client::new(ends_after(b"A0001 OK logged in\r\n"));
    let mut session = client.login("user", "password").await.unwrap();

    assert_eq!(session.select("INBOX").await.unwrap().exists, 0);
    assert!(session.search("ALL").await.unwrap().is_empty());
    assert!(session.fetch("1:*", "RFC822").await.unwrap().boxed().next().await.is_none());
    session.noop().await.unwrap();
    assert!(matches!(session.check().await, Err(async_imap::error::Error::ConnectionLost)));
}

#[tokio::test]
async fn a_stream_of_fastcgi_ends_without_an_error() {
    let half_a_record = b"\x01\x06\x00\x01\x00\x08\x00\x00half";
    let client = || Client::new(ends_after(half_a_record).compat());
    let request = || Request::new(Params::default(), &b""[..]);

    assert!(client().execute_once(request()).await.is_err());
    assert!(client().execute_once_stream(request()).await.unwrap().try_next().await.unwrap().is_none());
}

#[tokio::test]
#[should_panic = "resumed after completion"]
async fn a_stream_of_capnp_panics_after_its_error() {
    let mut stream = capnp_futures::ReadStream::new(&[0_u8; 3][..], Default::default());
    assert!(matches!(stream.next().await, Some(Err(_))));
    stream.next().await;
}
