//! A story names a transaction that one operation leaves open for the next. n1 speaks the protocol of PostgreSQL.

use std::io;
use std::time::Duration;

use futures::io::{AsyncReadExt, AsyncWriteExt};
use sim_io::checks::histories::{Model, Options};
use sim_io::checks::{self, Invocation};
use sim_io::net::{NetConfig, SocketAddr, TcpListener, TcpStream, addr_of};
use sim_io::time::sleep;
use sim_io::{NodeId, Scenario, Simulation};

use crate::assert_says;

const DATABASE: SocketAddr = addr_of(NodeId(1), 7);
const LOGIN: &[u8] = b"\0\0\0\x10\0\x03\0\0user\0a\0\0";
const QUERIES: [&[u8]; 3] = [b"Q\0\0\0\x0aBEGIN\0", b"Q\0\0\0\x0aadd 1\0", b"Q\0\0\0\x0aTABLE\0"];
const ANSWER: &[u8] = b"C\0\0\0\x09DONE\0Z\0\0\0\x05T";
const PAUSE: Duration = Duration::from_millis(5);

async fn database() -> io::Result<()> {
    let (mut peer, _) = TcpListener::bind(DATABASE).await?.accept().await?;
    peer.read_exact(&mut [0; LOGIN.len()]).await?;
    while peer.read_exact(&mut [0; QUERIES[0].len()]).await.is_ok() {
        peer.write_all(ANSWER).await?;
    }
    std::future::pending().await
}

async fn client() -> io::Result<()> {
    sleep(PAUSE).await;
    let mut stream = TcpStream::connect(DATABASE).await?;
    stream.write_all(LOGIN).await?;
    let mut ask = async |query: &[u8]| {
        sleep(PAUSE).await;
        stream.write_all(query).await?;
        stream.read_exact(&mut [0; ANSWER.len()]).await
    };

    let add = Invocation::begin(0, "add", 1);
    ask(QUERIES[0]).await?;
    ask(QUERIES[1]).await?;
    add.fail("cancelled");

    let read = Invocation::begin(0, "read", ());
    ask(QUERIES[2]).await?;
    read.ok([1]);
    Ok(())
}

#[test]
fn a_transaction_that_stays_open_is_shown_in_sql() {
    let simulation = Simulation::new("pool")
        .processes(1, |_| database())
        .workloads(1, |_| client())
        .invariant(|| checks::history(Model::Set, Options::default()))
        .network(NetConfig::reliable())
        .duration(Duration::from_millis(600))
        .grace(Duration::from_secs(2));

    assert_says(
        &simulation.tell(&simulation.timeline(1)).1.to_string(),
        &[
            "c0: add 1 ⇒ DONE [in a transaction]",
            "n2 left a transaction open on c0: it began with `BEGIN`",
            "sent `TABLE`",
        ],
    );
}
