//! https://github.com/hyperium/hyper/issues/2136 (real crate): the pool reuses a connection that the server is closing.
use crate::common::*;
use hyper_util::{client::legacy::Client, rt::TokioExecutor, rt::TokioTimer};
use test_needs::quick;

async fn server() -> io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (mut peer, _) = listener.accept().await?;
        tokio::spawn(async move {
            let (mut patience, mut request) = (ms(60_000), Vec::new());
            while let Ok(Ok(1..)) = timeout(patience, peer.read_buf(&mut request)).await {
                if request.ends_with(b"\r\n\r\n") {
                    let _ = peer.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await;
                    (patience, request) = (ms(5000), Vec::new());
                }
            }
        });
    }
}

async fn client(idle: Duration) {
    use std::hash::{BuildHasher, RandomState};
    let http = Client::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .pool_idle_timeout(idle)
        .build_http();
    for n in 0..20 {
        sleep(ms(RandomState::new().hash_one(n) % 8000)).await;
        let answer = format!("{:?}", fetch(&http, "/").await);
        assert!(!answer.contains("IncompleteMessage"), "{answer}");
        info!(n, "asked");
    }
}

/// No faults: a killed server gives the same error.
fn simulation(idle: Duration) -> Simulation {
    Simulation::new("idle").processes(1, |_| on_tokio(server())).workloads(1, move |_| on_tokio(client(idle)))
}

finds!(bug, 300, "IncompleteMessage", simulation(ms(90_000)));

#[quick(seeds = 20)]
#[sim_tokio::test(seeds = 100)]
fn control() -> Simulation {
    simulation(ms(2000))
}
