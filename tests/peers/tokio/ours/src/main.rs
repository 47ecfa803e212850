//! The workload on tokio as published, with each node in a process.

use std::future::pending;
use std::io;
use std::time::Duration;

use sim_tokio::{Scenario, Simulation, on_tokio};
use tokio::net::{TcpListener, TcpStream};

async fn server() -> io::Result<()> {
    let (stream, _) = TcpListener::bind("0.0.0.0:7").await?.accept().await?;
    workload::echo(stream).await?;
    pending().await
}

async fn client(round_trips: u64) -> io::Result<()> {
    // The server must listen first.
    tokio::time::sleep(Duration::from_millis(10)).await;
    workload::ask(TcpStream::connect("10.0.0.1:7").await?, round_trips).await
}

fn main() {
    workload::main(|seed, round_trips| {
        let simulation = Simulation::new("round trips")
            .processes(1, |_| on_tokio(server()))
            .workloads(1, move |_| on_tokio(client(round_trips)));

        let failures = simulation.run_seed(seed).findings.failures;
        assert!(failures.is_empty(), "seed {seed}: {failures:?}");
    });
}
