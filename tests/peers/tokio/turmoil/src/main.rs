//! The workload on turmoil's sockets.

use std::time::Duration;

use turmoil::net::{TcpListener, TcpStream};

fn main() {
    workload::main(|seed, round_trips| {
        let mut simulation = turmoil::Builder::new()
            .rng_seed(seed)
            // As in the other simulator. turmoil steps through each millisecond, so longer latencies would cost it time.
            .max_message_latency(Duration::from_millis(1))
            .simulation_duration(Duration::from_secs(3_600))
            .build();

        simulation.host("server", || async {
            let (stream, _) = TcpListener::bind("0.0.0.0:7").await?.accept().await?;
            Ok(workload::echo(stream).await?)
        });
        simulation.client("client", async move {
            Ok(workload::ask(TcpStream::connect("server:7").await?, round_trips).await?)
        });
        simulation.run().expect("the client ends");
    });
}
