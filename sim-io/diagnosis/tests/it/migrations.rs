//! A story names the statement at which a fault has interrupted a migration, and the one that the database then refused.
//!
//! n1 speaks the protocol of PostgreSQL. n2 migrates, starts again when it loses its connection, and fails in the end.

use std::io;
use std::time::Duration;

use futures::io::{AsyncReadExt, AsyncWriteExt};
use sim_io::nemesis::faults::{Kill, ResetConnections};
use sim_io::nemesis::{Fault, Links, PlannedFault, Target, When};
use sim_io::net::{NetConfig, SocketAddr, TcpListener, TcpStream, addr_of};
use sim_io::simulation::Simulation;
use sim_runner::scenario::Scenario;
use sim_runtime::NodeId;
use sim_runtime::time::sleep;

use crate::assert_says;

const DATABASE: SocketAddr = addr_of(NodeId(1), 5432);
const LOGIN: &[u8] = b"\0\0\0\x10\0\x03\0\0user\0a\0\0";
const STATEMENT_TIME: Duration = Duration::from_millis(50);
/// Refused if it is repeated.
const ALTER: &str = "SET a = 1; ALTER TABLE t ADD b int";
/// Always refused.
const DROP: &str = "DROP INDEX gone";

fn message(kind: u8, body: &str) -> Vec<u8> {
    [&[kind], &u32::try_from(body.len() + 4).unwrap().to_be_bytes()[..], body.as_bytes()].concat()
}

async fn receive(stream: &mut TcpStream) -> io::Result<(u8, String)> {
    let mut head = [0; 5];
    stream.read_exact(&mut head).await?;
    let [kind, length @ ..] = head;
    let mut body = vec![0; u32::from_be_bytes(length) as usize - 4];
    stream.read_exact(&mut body).await?;
    Ok((kind, String::from_utf8(body).unwrap()))
}

async fn database() -> io::Result<()> {
    let (listener, mut has_column) = (TcpListener::bind(DATABASE).await?, false);
    loop {
        _ = serve(listener.accept().await?.0, &mut has_column).await;
    }
}

async fn serve(mut peer: TcpStream, has_column: &mut bool) -> io::Result<()> {
    let error = |text| message(b'E', &format!("SERROR\0C42000\0M{text}\0\0"));
    peer.read_exact(&mut [0; LOGIN.len()]).await?;
    loop {
        let answer = match receive(&mut peer).await?.1.trim_end_matches('\0') {
            DROP => error("no such index"),
            ALTER if std::mem::replace(has_column, true) => {
                [message(b'C', "SET\0"), error("b exists")].concat()
            }
            _ => message(b'C', "DONE\0"),
        };
        sleep(STATEMENT_TIME).await;
        peer.write_all(&[answer, message(b'Z', "I")].concat()).await?;
    }
}

async fn migrate(statements: &[&str]) -> io::Result<()> {
    sleep(Duration::from_millis(20)).await;
    let mut stream = TcpStream::connect(DATABASE).await?;
    stream.write_all(LOGIN).await?;
    for statement in statements {
        sleep(Duration::from_millis(1)).await;
        stream.write_all(&message(b'Q', &format!("{statement}\0"))).await?;
        while receive(&mut stream).await?.0 != b'Z' {}
    }
    Ok(())
}

fn story(statements: &'static [&str], fault: PlannedFault) -> String {
    let simulation =
        Simulation::new("migration").processes(1, |_| database()).workloads(1, move |_| async move {
            while migrate(statements).await.is_err() {}
            Err::<(), _>(io::Error::other("the schema is wrong"))
        });
    let simulation = simulation.network(NetConfig::reliable()).duration(Duration::from_secs(1));
    let mut timeline = simulation.timeline(1);
    timeline.plan.faults = vec![fault.into()];
    simulation.tell(&timeline).1.to_string()
}

fn fault(at_ms: u64, what: impl Into<Fault>) -> PlannedFault {
    PlannedFault { id: 1, when: When::At { at_ns: at_ms * 1_000_000 }, what: what.into(), lasts_us: 5_000 }
}

fn server() -> Target {
    Target::Nodes(vec![NodeId(1)])
}

fn reset(at_ms: u64) -> PlannedFault {
    fault(at_ms, ResetConnections { links: Links::Of(server()) })
}

#[test]
fn the_interrupted_statement_is_named_for_a_kill_and_for_a_reset() {
    let during = format!("during the statement `{ALTER}`");
    assert_says(&story(&[ALTER], fault(50, Kill { target: server() })), &["n1 went down (#", &during]);
    assert_says(&story(&[ALTER], reset(50)), &["n2 lost its connection (#", &during]);
}

#[test]
fn a_refusal_is_quoted_from_its_error_on() {
    assert_says(&story(&[ALTER], reset(50)), &["n1 answered `SET a", "with `ERROR 42000: b exists`"]);
}

#[test]
fn an_error_that_also_occurs_before_the_fault_is_left_out() {
    let story = story(&[DROP, "SELECT 1"], reset(100));
    assert_says(&story, &["during the statement `SELECT 1`"]);
    assert!(!story.contains("n1 answered `DROP"), "{story}");
}
