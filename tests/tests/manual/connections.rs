//! The program of the section on broken connections in `guides/async_rust.md`.

use std::net::SocketAddr;
use std::time::Duration;

use futures::{AsyncReadExt, AsyncWriteExt};
use sim_io::net::{NetConfig, TcpListener, TcpStream, addr_of};
use sim_io::time::{sleep, timeout};
use sim_io::{NodeId, PlanConfig, Simulation, checks};

const MS: Duration = Duration::from_millis(1);

async fn read_pings(mut stream: TcpStream, peer: SocketAddr) {
    loop {
        let mut frame = [0; 4];
        match timeout(50 * MS, stream.read_exact(&mut frame)).await {
            Ok(Ok(())) if &frame == b"ping" => {}
            Ok(Ok(())) => return tracing::warn!(%peer, "malformed frame"),
            Ok(Err(error)) => return tracing::info!(%peer, %error, "connection lost"),
            Err(_) => {} // The bug: the bytes that were read so far are lost.
        }
    }
}

fn pings() -> Simulation {
    let server = addr_of(NodeId(1), 80);
    Simulation::new("pings")
        .network(NetConfig::reliable())
        .faults(PlanConfig::none())
        .processes(1, move |_| async move {
            let listener = TcpListener::bind(server).await.expect("the port is free");
            while let Ok((stream, peer)) = listener.accept().await {
                read_pings(stream, peer).await;
            }
        })
        .workloads(1, move |_| async move {
            sleep(100 * MS).await;
            let mut stream = TcpStream::connect(server).await.expect("it listens");
            for part in ["pi", "ngping"] {
                stream.write_all(part.as_bytes()).await.expect("it is open");
                sleep(120 * MS).await;
            }
        })
}

#[sim_io::test(seeds = 1)]
#[should_panic(expected = "nothing has corrupted that stream")]
fn each_broken_connection_has_a_cause() -> Simulation {
    pings().invariant(|| checks::broken_connections("connection lost", "malformed frame"))
}
