//! The workloads on tokio as published. A third argument, `task` or `process`, chooses the kind of node.

use std::time::Duration;
use std::{env, io};

use sim_tokio::{Scenario, Simulation, on_tokio, on_tokio_task};
use tokio::net::{TcpListener, TcpStream};
use workload::{Tokio, Workload};

async fn server(workload: Workload) -> io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:7").await?;
    loop {
        let (stream, _) = listener.accept().await?;
        tokio::spawn(workload.serve(stream));
    }
}

async fn client(workload: Workload) -> io::Result<()> {
    // The server must listen first.
    tokio::time::sleep(Duration::from_millis(10)).await;

    workload.ask::<Tokio>(TcpStream::connect("10.0.0.1:7").await?).await;
    Ok(())
}

fn task_nodes(workload: Workload) -> Simulation {
    Simulation::new("task nodes")
        .processes(1, move |_| on_tokio_task(server(workload)))
        .workloads(workload.clients(), move |_| on_tokio_task(client(workload)))
}

fn process_nodes(workload: Workload) -> Simulation {
    Simulation::new("process nodes")
        .processes(1, move |_| on_tokio(server(workload)))
        .workloads(workload.clients(), move |_| on_tokio(client(workload)))
}

fn main() {
    let simulation = match env::args().nth(3).as_deref() {
        Some("task") => task_nodes,
        Some("process") => process_nodes,
        _ => panic!("expected three arguments: WORKLOAD LIMIT task|process"),
    };

    workload::main(|seed, workload| {
        let failures = simulation(workload).run_seed(seed).findings.failures;
        assert!(failures.is_empty(), "seed {seed}: {failures:?}");
    });
}
