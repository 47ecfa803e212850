//! The workloads on turmoil's sockets.
//!
//! The tick is turmoil's default, 1 ms. A longer one would pass idle times sooner, but would lengthen each latency to a tick.

use std::time::Duration;

use turmoil::net::{TcpListener, TcpStream};
use workload::{Tokio, Workload};

async fn server(workload: Workload) -> turmoil::Result {
    let listener = TcpListener::bind("0.0.0.0:7").await?;
    loop {
        let (stream, _) = listener.accept().await?;
        tokio::spawn(workload.serve(stream));
    }
}

/// It need not wait for the server, which turmoil starts first.
async fn client(workload: Workload) -> turmoil::Result {
    workload.ask::<Tokio>(TcpStream::connect("server:7").await?).await;
    Ok(())
}

fn main() {
    workload::main(|seed, workload| {
        let mut simulation = turmoil::Builder::new()
            .rng_seed(seed)
            // As in this simulator. turmoil steps through each millisecond, so longer latencies would cost it time.
            .max_message_latency(Duration::from_millis(1))
            .simulation_duration(Duration::from_secs(3_600))
            .build();

        simulation.host("server", move || server(workload));
        for number in 0..workload.clients() {
            simulation.client(format!("client-{number}"), client(workload));
        }
        simulation.run().expect("the clients end");
    });
}
