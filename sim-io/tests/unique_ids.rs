//! The example of the manual (`docs/guides/reading_a_failure.md`): a server that answers before the id is on disk.
use futures::{AsyncReadExt, AsyncWriteExt};
use sim_io::net::{TcpListener, TcpStream};
use sim_io::time::{sleep, timeout};
use sim_io::{FaultKind, PlanConfig, Simulation, fs};
use std::io;
use std::time::Duration;

/// Answers each connection with a new id. The last id is kept in a file.
async fn server() -> io::Result<()> {
    let file = fs::File::options().read(true).write(true).create(true).open("last_id").await?;
    fs::sync_dir("/").await?; // Makes the name of the new file durable.
    let mut id = [0];
    file.read_at(&mut id, 0).await?;
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (mut client, _) = listener.accept().await?;
        id[0] += 1;
        file.write_all_at(&id, 0).await?; // The bug: `file.sync_all().await?` is missing.
        let _ = client.write_all(&id).await;
    }
}

async fn client() {
    let (mut latest, mut id) = (0, [0]);
    for _ in 0..20 {
        sleep(Duration::from_millis(50)).await;
        let Ok(mut server) = TcpStream::connect("n1:80").await else { continue };
        if let Ok(Ok(())) = timeout(Duration::from_secs(1), server.read_exact(&mut id)).await {
            assert!(id[0] > latest, "id {} was given out after {latest}", id[0]);
            latest = id[0];
        }
    }
}

#[should_panic(expected = "was given out after")]
#[sim_io::test(seeds = 1000)]
fn ids_are_unique() -> Simulation {
    Simulation::new("ids")
        .processes(1, |_| server())
        .workloads(1, |_| client())
        .faults(PlanConfig::only(&[FaultKind::PowerOff]))
        .duration(Duration::from_secs(2))
}

use sim_io::simulation::SimulationTimeline;
use sim_io::story::Story;
use sim_io::{Scenario, runner::shrink};

/// Shrinks a failing seed, and returns the smallest timeline with its story.
fn explain(simulation: &Simulation, seed: u64) -> (SimulationTimeline, Story) {
    let (start, settings) = (simulation.timeline(seed), shrink::Settings::default());
    let timeline = shrink::shrink(simulation, start, &settings, |_| {}).expect("the seed fails").timeline;
    let (_report, story) = simulation.tell(&timeline);
    (timeline, story)
}

/// The server without the bug.
async fn server_that_syncs() -> io::Result<()> {
    let file = fs::File::options().read(true).write(true).create(true).open("last_id").await?;
    fs::sync_dir("/").await?;
    let mut id = [0];
    file.read_at(&mut id, 0).await?;
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (mut client, _) = listener.accept().await?;
        id[0] += 1;
        file.write_all_at(&id, 0).await?;
        file.sync_all().await?;
        let _ = client.write_all(&id).await;
    }
}

#[sim_io::test(seeds = 1000)]
fn a_server_that_syncs_passes() -> Simulation {
    simulation(server_that_syncs)
}

fn simulation<F>(server: fn() -> F) -> Simulation
where
    F: Future<Output = io::Result<()>> + 'static,
{
    Simulation::new("ids")
        .processes(1, move |_| server())
        .workloads(1, |_| client())
        .faults(PlanConfig::only(&[FaultKind::PowerOff]))
        .duration(Duration::from_secs(2))
}

#[test]
fn shrinking_keeps_a_power_loss() {
    let simulation = simulation(server);
    let (timeline, story) = explain(&simulation, 1);
    println!("{story}");
    let faults_before = simulation.timeline(1).plan.faults.len();
    assert!((1..faults_before).contains(&timeline.plan.faults.len()), "{timeline:#?}");
}

#[test]
fn the_story_names_the_lost_write_and_its_acknowledgement() {
    let (_, story) = explain(&simulation(server), 1);
    let lost = "n1 loses unsynced data of /last_id (1 byte in 1 write, length 0, not 1), written at 297.000 ms (#10); the file was never synced";
    assert!(story.plain_lines().iter().any(|line| line.contains(lost)), "{story}");
    assert!(story.observations()[0].ends_with("when it went on: n1→n2 1 byte: 01 (#11)."), "{story}");
}
