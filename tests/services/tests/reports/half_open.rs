//! https://github.com/redis-rs/redis-rs/issues/374 (pattern): a subscriber only reads, and never learns that the server is gone.
use test_needs::quick;

use crate::common::*;

#[derive(Clone, Copy, PartialEq)]
enum Cure {
    None,
    Keepalive,
    ReadTimeout,
}

async fn publisher() -> io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:7").await?;
    loop {
        let (mut peer, _) = listener.accept().await?;
        tokio::spawn(async move {
            while peer.write_u8(b'n').await.is_ok() {
                sleep(ms(200)).await;
            }
        });
    }
}

async fn subscriber(cure: Cure) -> io::Result<()> {
    let mut news = 0;
    while news < 30 {
        sleep(ms(100)).await;
        let Ok(mut stream) = TcpStream::connect("10.0.0.1:7").await else { continue };
        if cure == Cure::Keepalive {
            let probes =
                socket2::TcpKeepalive::new().with_time(ms(2000)).with_interval(ms(1000)).with_retries(3);
            socket2::SockRef::from(&stream).set_tcp_keepalive(&probes)?;
        }
        let patience = if cure == Cure::ReadTimeout { ms(2000) } else { ms(86_400_000) };
        while news < 30 && matches!(timeout(patience, stream.read_u8()).await, Ok(Ok(_))) {
            news += 1;
            info!(news, "heard");
        }
    }
    Ok(())
}

fn simulation(cure: Cure) -> Simulation {
    Simulation::new("news")
        .processes(1, |_| on_tokio(publisher()))
        .workloads(1, move |_| on_tokio(subscriber(cure)))
        .faults(PlanConfig::all())
}

finds!(bug, 200, "stuck", simulation(Cure::None));

#[quick(seeds = 20)]
#[sim_tokio::test(seeds = 100)]
fn control_keepalive() -> Simulation {
    simulation(Cure::Keepalive)
}

#[quick(seeds = 20)]
#[sim_tokio::test(seeds = 100)]
fn control_read_timeout() -> Simulation {
    simulation(Cure::ReadTimeout)
}
