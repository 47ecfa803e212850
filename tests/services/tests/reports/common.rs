//! Clients, servers and imports that the reports share.

pub use axum::{Router, routing::get};
use http_body_util::BodyExt;
use hyper_util::client::legacy::{Client, connect::HttpConnector};
pub use sim_tokio::{
    FaultKind, Incident, Node, Phase, PlanConfig, Scenario, Simulation, checks, on_tokio, process,
};
pub use std::{io, sync::Arc, time::Duration};
pub use tokio::io::{AsyncReadExt, AsyncWriteExt};
pub use tokio::net::{TcpListener, TcpStream};
pub use tokio::time::{sleep, timeout};
pub use tracing::info;

pub fn ms(n: u64) -> Duration {
    Duration::from_millis(n)
}

pub fn must_find(simulation: Simulation, seeds: u64, words: &str) {
    for seed in 1..=seeds {
        if let Some(failure) = simulation.run_seed(seed).findings.first() {
            let text = format!("{}: {}: {}", failure.category, failure.property, failure.evidence);
            assert!(text.contains(words), "seed {seed} fails for another reason: {text}");
            return println!("found at seed {seed}: {text}");
        }
    }
    panic!("the bug is not found in {seeds} seeds");
}

/// One client, no server, no faults.
pub fn alone<F: Future<Output = io::Result<()>> + 'static>(program: fn() -> F) -> Simulation {
    Simulation::new("alone").workloads(1, move |_| on_tokio(program()))
}

/// A client that only keeps the run going while there are faults.
pub async fn bystander(me: Node) {
    me.until(Phase::Recovery).await;
    sleep(ms(500)).await;
}

pub async fn echo(address: &str) -> io::Result<()> {
    let listener = TcpListener::bind(address).await?;
    loop {
        let (mut peer, _) = listener.accept().await?;
        tokio::spawn(async move {
            let (mut from, mut to) = peer.split();
            let _ = tokio::io::copy(&mut from, &mut to).await;
        });
    }
}

pub type Http = Client<HttpConnector, String>;

pub fn http() -> Http {
    Client::builder(hyper_util::rt::TokioExecutor::new()).build_http()
}

pub async fn fetch(http: &Http, path: &str) -> Result<String, Box<dyn std::error::Error>> {
    timeout(ms(1000), async {
        let answer = http.get(format!("http://10.0.0.1{path}").parse()?).await?;
        if !answer.status().is_success() {
            return Err(answer.status().to_string().into());
        }
        Ok(String::from_utf8(answer.collect().await?.to_bytes().to_vec())?)
    })
    .await?
}

pub async fn insist(http: &Http, path: &str) -> String {
    loop {
        if let Ok(body) = fetch(http, path).await {
            return body;
        }
        sleep(ms(100)).await;
    }
}
