//! Clients upload a few messages over a WebSocket, and then listen. The server checks with pings that they are alive.

use std::error::Error;
use std::io;
use std::time::Duration;

use futures::{SinkExt, StreamExt};
use sim_tokio::{PlanConfig, Simulation, on_tokio_task};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tungstenite::Message;

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// Much longer than all faults together.
const PATIENCE: Duration = Duration::from_secs(60);

async fn watch(stream: TcpStream) -> Result<()> {
    let mut socket = tokio_tungstenite::accept_async(stream).await?;
    for ping in 0..5 {
        socket.send(Message::Ping(vec![ping])).await?;
        let pong = async {
            while !socket.next().await.ok_or("closed")??.is_pong() {}
            Result::Ok(())
        };
        timeout(PATIENCE, pong).await.expect("a ping is not answered")?;
        sleep(Duration::from_millis(20)).await;
    }
    Ok(socket.close(None).await?)
}

async fn serve() -> io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        tokio::spawn(watch(listener.accept().await?.0));
    }
}

async fn session(number: usize) -> Result<()> {
    let (mut socket, _) = tokio_tungstenite::connect_async("ws://n1:80").await?;
    for upload in 1..=number % 4 {
        socket.send(Message::Binary(vec![0; number * upload * 7_919 % 20_000])).await?;
    }
    while socket.next().await.transpose()?.is_some() {}
    Ok(())
}

async fn client() {
    for number in 1..=10 {
        sleep(Duration::from_millis(50)).await;
        // A server that has lost power stays silent.
        drop(timeout(2 * PATIENCE, session(number)).await);
    }
}

#[sim_tokio::test]
fn pings() -> Simulation {
    Simulation::new("pings")
        .processes(1, |_| on_tokio_task(serve()))
        .workloads(2, |_| on_tokio_task(client()))
        .faults(PlanConfig::all())
        .grace(10 * PATIENCE)
}
