//! Default seeds with jitter, short writes and short reads: they find bugs in all kinds of nodes, and pass correct programs.
#![allow(clippy::disallowed_methods, reason = "nodes simulate these")]

use std::future::pending;
use std::io::{self, ErrorKind, Write};
use std::time::{Duration, Instant};

use sim_runner::shrink::{Settings, Watch, shrink_large_first};
use sim_tokio::nemesis::faults::{Isolate, ShortWrites};
use sim_tokio::nemesis::{Fault, Links, PlannedFault, Target, When};
use sim_tokio::net::NetConfig;
use sim_tokio::{FaultKind, NodeId, PlanConfig, Scenario, Simulation, on_tokio, on_tokio_task, process};
use sim_world::plan::HARSH_KINDS;
use test_needs::quick;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

const MS: Duration = Duration::from_millis(1);

async fn discard() {
    let serve = async {
        let (mut stream, _) = TcpListener::bind("0.0.0.0:80").await?.accept().await?;
        tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
    };
    drop(serve.await);
    pending().await
}

async fn echo() -> io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (mut from, mut to) = listener.accept().await?.0.into_split();
        tokio::spawn(async move { tokio::io::copy(&mut from, &mut to).await });
    }
}

async fn connect() -> io::Result<TcpStream> {
    sleep(50 * MS).await;
    TcpStream::connect("n1:80").await
}

/// Uploads, and then writes a small mark once, as a library writes a pong. It ignores that this write can be refused.
async fn upload_and_mark() -> io::Result<()> {
    let mut stream = connect().await?;
    for round in 1..=20 {
        stream.write_all(&vec![0; round * 7_919 % 2_000]).await?;
        let mut written = 0;
        while written < 14 {
            let result = stream.try_write(&[1; 14][written..]);
            assert!(
                !result.as_ref().is_err_and(|error| error.kind() == ErrorKind::WouldBlock),
                "the mark is not sent"
            );
            written += result?;
        }
        sleep(100 * MS).await;
    }
    Ok(())
}

fn marks(faults: PlanConfig) -> Simulation {
    Simulation::new("mark")
        .processes(1, |_| on_tokio_task(discard()))
        .workloads(1, |_| on_tokio_task(async { drop(upload_and_mark().await) }))
        .faults(faults)
}

#[sim_tokio::test(seeds = 100)]
#[should_panic(expected = "the mark is not sent")]
fn a_small_write_can_be_refused() -> Simulation {
    marks(PlanConfig::all())
}

#[sim_tokio::test]
fn shrinking_leaves_only_the_short_writes_and_the_story_tells_them() {
    let simulation = marks(PlanConfig::all());
    let fails = |seed: &u64| simulation.run_seed(*seed).findings.category().is_failure();
    let start = simulation.timeline((1..=100).find(fails).expect("a seed fails"));
    assert!(start.plan.faults.len() > 1, "{:?}", start.plan);

    let settings = Settings { jobs: 1, seeds: 2, many_seeds: 2, most: 100, ..Settings::default() };
    let shrunk = shrink_large_first(&simulation, start, &settings, &Watch::default()).expect("it fails");
    let kinds = Vec::from_iter(shrunk.timeline.plan.faults.iter().map(|fault| fault.action.kind()));
    assert_eq!(kinds, [Some(FaultKind::ShortWrites)]);

    let story = simulation.explain(&shrunk.timeline).1.join(" ");
    let story = Vec::from_iter(story.split_whitespace().filter(|word| *word != "│")).join(" ");
    assert!(story.contains("writes are short or meet `WouldBlock`"), "{story}");
    assert!(story.contains("n2 can write 0 of "), "{story}");
}

#[sim_tokio::test(seeds = 10)]
fn a_plan_of_other_kinds_refuses_no_small_write() -> Simulation {
    marks(PlanConfig::only(&[FaultKind::SlowLinks, FaultKind::Pause]))
}

#[sim_tokio::test(seeds = 20)]
async fn the_body_of_a_test_has_no_harsh_links() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (mut server, _) = listener.accept().await.unwrap();

    client.write_all(b"upload").await.unwrap();
    assert_eq!(client.try_write(b"mark").unwrap(), 4);
    assert_eq!(server.read(&mut [0; 16]).await.unwrap(), 10);
}

#[sim_tokio::test(seeds = 100)]
#[should_panic(expected = "half a greeting")]
fn the_first_small_read_can_be_short() -> Simulation {
    async fn greet() -> io::Result<()> {
        let mut stream = connect().await?;
        stream.write_all(b"hello\r\n").await?;
        assert!(matches!(stream.read(&mut [0; 16]).await?, 0 | 7), "half a greeting");
        Ok(())
    }
    Simulation::new("greeting")
        .processes(1, |_| on_tokio_task(echo()))
        .workloads(1, |_| on_tokio_task(async { drop(greet().await) }))
        .faults(PlanConfig::all())
}

/// Both ends wait, until a crash or a reset ends the connection without a trace.
#[sim_tokio::test(seeds = 100)]
#[should_panic(expected = "no echo")]
fn a_hang_after_a_lost_write_outlasts_the_other_faults() -> Simulation {
    async fn ask() -> io::Result<()> {
        let mut stream = connect().await?;
        stream.write_all(b"head").await?;
        drop(stream.try_write(b"body"));

        if timeout(30_000 * MS, stream.read_exact(&mut [0; 8])).await.is_err() {
            // Only a live connection answers, so a power loss is not taken for the bug.
            stream.write_all(b"?").await?;
            stream.read_exact(&mut [0]).await?;
            panic!("no echo");
        }
        Ok(())
    }
    Simulation::new("hang")
        .processes(1, |_| on_tokio_task(echo()))
        .workloads(1, |_| on_tokio_task(async { drop(ask().await) }))
        .faults(PlanConfig::all())
        .grace(100_000 * MS)
}

/// tokio waits for an edge after each short read or write, so this hangs if one is missing.
async fn exchange() -> io::Result<()> {
    let (mut from, mut to) = connect().await?.into_split();
    for size in [1, 2, 14, 300, 1_500, 5_000, 200_000, 9, 70] {
        let bytes = Vec::from_iter((0..size).map(|at| (at % 251) as u8));
        let mut echoed = vec![0; size];
        let write = async {
            for part in bytes.chunks(size.div_ceil(3)) {
                to.write_all(part).await?;
            }
            Ok(())
        };
        tokio::try_join!(write, from.read_exact(&mut echoed))?;
        assert!(echoed == bytes);
        sleep(30 * MS).await;
    }
    Ok(())
}

#[quick(seeds = 8)]
#[sim_tokio::test(seeds = 200)]
fn correct_task_nodes_pass() -> Simulation {
    Simulation::new("echo")
        .processes(1, |_| on_tokio_task(echo()))
        .workloads(2, |_| on_tokio_task(exchange()))
        .faults(PlanConfig::only(&HARSH_KINDS))
}

#[quick(seeds = 3)]
#[sim_tokio::test(seeds = 50)]
fn correct_processes_pass() -> Simulation {
    Simulation::new("echo")
        .processes(1, |_| on_tokio(echo()))
        .workloads(1, |_| on_tokio(exchange()))
        .faults(PlanConfig::only(&HARSH_KINDS))
}

/// A simulation with `client`, and with these faults, each with its beginning and end in ms.
fn planned<F: Future<Output = io::Result<()>> + 'static>(
    client: impl Fn() -> F + Send + Sync + 'static,
    faults: Vec<(Fault, u64, u64)>,
) -> Simulation {
    Simulation::new("planned")
        .network(NetConfig::reliable())
        .processes(1, |_| on_tokio_task(discard()))
        .workloads(1, move |_| on_tokio_task(client()))
        .draw_faults(move |_, timeline| {
            for (what, from_ms, to_ms) in faults.clone() {
                let when = When::At { at_ns: from_ms * 1_000_000 };
                timeline.plan.add(PlannedFault { id: 0, when, what, lasts_us: (to_ms - from_ms) * 1_000 });
            }
        })
}

#[sim_tokio::test(seeds = 3)]
fn a_stall_ends_with_its_fault_although_nothing_is_acknowledged() -> Simulation {
    async fn client() -> io::Result<()> {
        let began = Instant::now();
        let mut stream = connect().await?;
        sleep(100 * MS).await;
        for _ in 0..10 {
            stream.write_all(b"heartbeat").await?;
        }
        assert!((490 * MS..600 * MS).contains(&began.elapsed()), "{:?}", began.elapsed());
        Ok(())
    }
    let target = Target::Nodes(vec![NodeId(1)]);
    let short = ShortWrites { links: Links::Of(target.clone()), per_million: 1_000_000 };
    planned(client, vec![(short.into(), 0, 500), (Isolate { target }.into(), 100, 3_000)])
}

#[sim_tokio::test(seeds = 3)]
fn a_blocking_write_is_whole() -> Simulation {
    fn client() -> io::Result<()> {
        std::thread::sleep(50 * MS);
        let mut stream = std::net::TcpStream::connect("n1:80")?;
        for size in [14, 2_000, 14, 9_000, 100_000, 14].repeat(5) {
            assert_eq!(stream.write(&vec![0; size])?, size);
            std::thread::sleep(MS);
        }
        Ok(())
    }
    Simulation::new("blocking")
        .processes(1, |_| on_tokio_task(discard()))
        .workloads(1, |_| process(client))
        .faults(PlanConfig::only(&[FaultKind::ShortWrites]))
}

#[test]
fn three_seeds_in_ten_have_harsh_links_and_one_of_them_keeps_its_connections() {
    let mut earlier = PlanConfig::all();
    earlier.kinds.retain(|kind, _| !HARSH_KINDS.contains(kind));

    let plain = |faults| marks(faults);
    let swarm = |faults| marks(faults).swarm(&[1, 3]);
    for simulation in [&plain as &dyn Fn(PlanConfig) -> Simulation, &swarm] {
        let (with, without) = (simulation(PlanConfig::all()), simulation(earlier.clone()));
        let is_harsh = |seed: &u64| {
            let mut faults = with.timeline(*seed).plan.faults;
            let harsh =
                faults.extract_if(.., |fault| fault.action.is(|kind| HARSH_KINDS.contains(&kind))).count();

            let mut expected = without.timeline(*seed).plan.faults;
            let ends_connections = |kind: FaultKind| kind.takes_down() || kind == FaultKind::ResetConnections;
            expected.retain(|fault| seed % 10 != 7 || !fault.action.is(ends_connections));
            assert_eq!(faults, expected, "seed {seed}");
            harsh > 0
        };
        assert_eq!(Vec::from_iter((1..=20).filter(is_harsh)), [4, 7, 10, 14, 17, 20]);
    }
}

#[test]
fn harsh_links_wait_for_a_first_time_that_the_test_has_set() {
    let simulation = marks(PlanConfig { first_ms: 1_000, ..PlanConfig::only(&HARSH_KINDS) });
    for seed in 1..=20 {
        let faults = simulation.timeline(seed).plan.faults;
        assert!(!faults.is_empty() && faults.iter().all(|fault| fault.from_ns >= 1_000_000_000));
    }
}
