//! A story names the cause of failures of connections and files, in programs that say nothing of either.

use std::io;
use std::time::Duration;

use futures::io::{AsyncReadExt, AsyncWriteExt};
use sim_io::fs::{self, File};
use sim_io::nemesis::PlannedFault;
use sim_io::nemesis::faults::{Kill, PowerOff};
use sim_io::net::{NetConfig, SocketAddr, TcpListener, TcpStream, addr_of};
use sim_io::simulation::Simulation;
use sim_runner::scenario::Scenario;
use sim_runtime::time::{sleep, timeout};
use sim_runtime::{NodeId, spawn};

use crate::story_reasons::{assert_says, fault, server};

const SERVER: SocketAddr = addr_of(NodeId(1), 7);

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// The story of the first seed that fails with these faults.
fn story(simulation: Simulation, faults: &[PlannedFault]) -> String {
    let simulation = simulation.network(NetConfig::reliable()).duration(ms(500)).grace(ms(3_000));
    let timelines = (1..50).map(|seed| {
        let mut timeline = simulation.timeline(seed);
        timeline.plan.faults = faults.iter().cloned().map(Into::into).collect();
        timeline
    });
    let mut failing =
        timelines.filter(|timeline| simulation.replay(timeline).findings.category().is_failure());
    let timeline = failing.next().expect("a seed fails");
    let (report, story) = simulation.tell(&timeline);
    assert_eq!(report.digest(), simulation.replay(&timeline).digest());
    println!("{story}");
    story.to_string()
}

/// It also writes a file that it never syncs and never needs.
async fn publisher() -> io::Result<()> {
    let listener = TcpListener::bind(SERVER).await?;
    loop {
        let (mut peer, _) = listener.accept().await?;
        fs::write("/pid", "17").await?;
        drop(spawn(async move {
            while peer.write_all(b"n").await.is_ok() {
                sleep(ms(40)).await;
            }
        }));
    }
}

async fn subscriber() {
    let mut news = 0;
    while news < 10 {
        sleep(ms(10)).await;
        let Ok(mut stream) = TcpStream::connect(SERVER).await else { continue };
        while news < 10 && stream.read_exact(&mut [0]).await.is_ok() {
            news += 1;
            tracing::info!(news, "heard");
        }
    }
}

#[test]
fn a_half_open_connection_is_not_blamed_on_the_disk() {
    let news = Simulation::new("news").processes(1, |_| publisher()).workloads(1, |_| subscriber());
    let story = story(news, &[fault(1, 110, PowerOff { target: server() })]);
    assert_says(
        &story,
        &[
            "The connection of n2 to n1:7 is half-open: n1 lost its end in a power loss at 110.000 ms",
            "It has sent nothing since",
            "with a kill instead of the power loss (a kill closes connections), the run passes",
            "n1 up again",
        ],
    );
    assert!(!story.contains("/pid"), "{story}");
}

#[test]
fn a_connection_that_is_closed_when_it_is_used_again_needs_no_fault() {
    async fn impatient_server() -> io::Result<()> {
        let listener = TcpListener::bind(SERVER).await?;
        loop {
            let (mut peer, _) = listener.accept().await?;
            while let Ok(Ok(())) = timeout(ms(100), peer.read_exact(&mut [0; 5])).await {
                peer.write_all(b"pong\n").await?;
            }
        }
    }
    async fn client() -> io::Result<()> {
        let mut stream = TcpStream::connect(SERVER).await?;
        for pause in [10, 99] {
            sleep(ms(pause)).await;
            stream.write_all(b"ping\n").await?;
            stream.read_exact(&mut [0; 5]).await?;
            tracing::info!(pause, "asked");
        }
        Ok(())
    }
    let story =
        story(Simulation::new("idle").processes(1, |_| impatient_server()).workloads(1, |_| client()), &[]);
    assert_says(
        &story,
        &[
            "No fault is needed",
            "n1→n2 closes the connection",
            "n1 closed the connection from n2 at",
            "without traffic. n2 used it again: `ping`",
        ],
    );
}

#[test]
fn an_address_that_is_never_reached_is_named() {
    async fn client() {
        while TcpStream::connect(SERVER).await.is_err() {
            sleep(ms(200)).await;
        }
    }
    let deaf =
        Simulation::new("deaf").processes(1, |_| std::future::pending::<()>()).workloads(1, |_| client());
    assert_says(&story(deaf, &[]), &["n2 has not reached n1:7 since", "were refused and 0 got no answer"]);
}

#[test]
fn a_kill_between_truncation_and_write_is_named() {
    async fn keeper() -> io::Result<()> {
        assert!(!fs::read("/state").await.is_ok_and(|state| state.is_empty()), "the state is empty");
        loop {
            let file = File::create("/state").await?;
            sleep(ms(10)).await;
            file.write_all_at(b"content", 0).await?;
            sleep(ms(90)).await;
        }
    }
    let story = story(
        Simulation::new("state").processes(1, |_| keeper()),
        &[fault(1, 205, Kill { target: server() })],
    );
    assert_says(&story, &["n1 up again", "ms after the truncation of /state", "The file is left empty"]);
}

#[test]
fn an_undone_rename_is_named_by_path_without_its_temporary_file() {
    async fn keeper(incarnation: u32) -> io::Result<()> {
        if incarnation > 1 {
            assert!(fs::exists("/data/db/manifest").await?, "/data/db/manifest is missing");
        }
        fs::create_dir_all("/data/new").await?;
        fs::rename("/data/new", "/data/db").await?;
        fs::sync_dir_all("/").await?;
        fs::write("/data/db/next", "1").await?;
        File::open("/data/db/next").await?.sync_all().await?;
        fs::rename("/data/db/next", "/data/db/manifest").await?;
        std::future::pending().await
    }
    let keeper =
        Simulation::new("manifest").processes(1, |me| async move { drop(keeper(me.incarnation).await) });
    let story = story(keeper, &[fault(1, 200, PowerOff { target: server() })]);
    assert_says(
        &story,
        &[
            "n1 loses the unsynced rename of /data/db/next to manifest at",
            "the folder /data/db was last synced at",
            "if no unsynced data is lost, the run passes",
        ],
    );
    assert!(!story.contains("creation of"), "{story}");
}

#[test]
fn a_write_whose_sync_had_not_finished_is_told_so() {
    async fn keeper(incarnation: u32) -> io::Result<()> {
        if incarnation > 1 {
            assert_eq!(fs::read("/log").await?, b"entry");
            return Ok(());
        }
        let file = File::create("/log").await?;
        fs::sync_dir("/").await?;
        sleep(ms(200) - Duration::from_nanos(sim_runtime::Handle::current().now_ns() + 1_000)).await;
        file.write_all_at(b"entry", 0).await?;
        file.sync_all().await?;
        std::future::pending().await
    }
    let keeper = Simulation::new("log").processes(1, |me| keeper(me.incarnation));
    let story = story(keeper, &[fault(1, 200, PowerOff { target: server() })]);
    assert_says(
        &story,
        &["n1 loses unsynced data of /log (5 bytes in 1 write", "written at 199.999 ms", "had not finished"],
    );
}
