//! async-smtp and async-imap.

use async_imap::error::Error;
use async_smtp::{Envelope, SendableEmail, SmtpClient, SmtpTransport};
use futures_util::TryStreamExt;
use sim_calls::{Object, Pipe};
use tokio::io::BufReader;

use crate::mocks::mail::{self, MAILS};
use crate::session::connect;
use crate::{finds, search};

#[test]
fn smtp() {
    let declaration = async |object: &mut Object| {
        let client = SmtpClient::new().pipelining(object.choose("pipelining", [false, true]));
        let session = connect(object, mail::smtp)
            .open(async |pipe| SmtpTransport::new(client, BufReader::new(pipe)).await)
            .await;
        object
            .handle("client", session)
            .op_mut("send", async |session, call| {
                let text = call.text();
                let envelope = Envelope::new(None, vec!["to@mail.test".parse().unwrap()]).unwrap();
                let reply =
                    session.call(async |smtp| smtp.send(SendableEmail::new(envelope, &*text)).await).await?;
                Some(reply.map(|reply| assert!(reply.message == [text], "another reply")))
            })
            .must_end()
            .op_once("quit", async |session, _| session.end(async |mut smtp| smtp.quit().await).await)
            .must_end();
    };
    search(declaration).run();
}

type Imap = async_imap::Session<Pipe>;

async fn log_in(pipe: Pipe) -> Result<Imap, Error> {
    let mut client = async_imap::Client::new(pipe);
    client.read_response().await?;
    client.login("user", "password").await.map_err(|(error, _)| error)
}

async fn select(imap: &mut Imap) -> Result<(), Error> {
    assert_eq!(imap.select("INBOX").await?.exists, 2, "select misses mails");
    Ok(())
}

async fn search_all(imap: &mut Imap) -> Result<(), Error> {
    assert_eq!(imap.search("ALL").await?.len(), 2, "search misses mails");
    Ok(())
}

async fn fetch(imap: &mut Imap) -> Result<(), Error> {
    let fetches: Vec<_> = imap.fetch("1:*", "RFC822").await?.try_collect().await?;
    let bodies = fetches.iter().map(|fetch| fetch.body().unwrap());
    assert!(bodies.eq(MAILS.map(str::as_bytes)), "fetch misses mails");
    Ok(())
}

async fn idle(imap: Imap) -> Result<(), Error> {
    let mut idle = imap.idle();
    idle.init().await?;
    let (news, _stop) = idle.wait();
    news.await?;
    idle.done().await.map(drop)
}

#[test]
fn imap() {
    let declaration = async |object: &mut Object| {
        let session = connect(object, mail::imap).open(log_in).await;
        object
            .handle("client", session)
            .op_mut("noop", async |session, _| session.call(async |imap| imap.noop().await).await)
            .must_end()
            .op_mut("select", async |session, _| session.call(select).await)
            .must_end()
            .op_mut("search", async |session, _| session.call(search_all).await)
            .must_end()
            .op_mut("fetch", async |session, _| session.call(fetch).await)
            .must_end()
            .op_mut("append", async |session, call| {
                session.call(async |imap| imap.append("INBOX", None, None, call.bytes()).await).await
            })
            .must_end()
            .op_once("idle", async |session, _| session.end(idle).await)
            .must_end();
    };
    finds(search(declaration).sequences(3_000), &["panic: tests/it/mail.rs"]);
}
