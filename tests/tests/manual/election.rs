//! The example of the project's README.

use sim_io::time::{Duration, timeout};
use sim_io::{PlanConfig, Simulation, checks, fs, net::UdpSocket};

async fn voter() -> std::io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:80").await?;
    let file = fs::File::options().read(true).write(true).create(true).open("vote").await?;
    fs::sync_dir("/").await?;
    let mut voted = [0];
    file.read_at(&mut voted, 0).await?;
    loop {
        let mut term = [0];
        let (_, candidate) = socket.recv_from(&mut term).await?;
        if term > voted {
            voted = term;
            file.write_all_at(&term, 0).await?; // Bug: `file.sync_all()` must follow.
            socket.send_to(&term, candidate).await?;
        }
    }
}

async fn candidate() -> std::io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:0").await?;
    for term in 1..=50 {
        socket.send_to(&[term], "n1:80").await?;
        let mut vote = [0];
        if timeout(Duration::from_millis(50), socket.recv_from(&mut vote)).await.is_ok() {
            tracing::info!(term = vote[0], "elected");
        }
    }
    Ok(())
}

#[should_panic(expected = "both report")]
#[sim_io::test(seeds = 1000)]
fn one_leader_in_each_term() -> Simulation {
    Simulation::new("election")
        .processes(1, |_| voter())
        .workloads(2, |_| candidate())
        .faults(PlanConfig::all())
        .invariant(|| checks::unique("elected", "term"))
}

async fn voter_that_syncs() -> std::io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:80").await?;
    let file = fs::File::options().read(true).write(true).create(true).open("vote").await?;
    fs::sync_dir("/").await?;
    let mut voted = [0];
    file.read_at(&mut voted, 0).await?;
    loop {
        let mut term = [0];
        let (_, candidate) = socket.recv_from(&mut term).await?;
        if term > voted {
            voted = term;
            file.write_all_at(&term, 0).await?;
            file.sync_all().await?;
            socket.send_to(&term, candidate).await?;
        }
    }
}

#[sim_io::test(seeds = 1000)]
fn a_voter_that_syncs_passes() -> Simulation {
    Simulation::new("election")
        .processes(1, |_| voter_that_syncs())
        .workloads(2, |_| candidate())
        .faults(PlanConfig::all())
        .invariant(|| checks::unique("elected", "term"))
}

#[test]
fn the_readme_shows_the_explanation_of_seed_1() {
    let output = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["election::one_leader_in_each_term", "--exact", "--nocapture"])
        .envs([("SIM_SEED", "1"), ("SIM_SHRINK", "1")])
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy_owned([output.stdout, output.stderr].concat());
    let printed = Vec::from_iter(printed.split_whitespace()).join(" ");

    let (_, original) = printed.split_once("the original run, before shrinking: seed 1: ").expect(&printed);
    assert!(original.contains("reproduce: SIM_SEED=1 SIM_SHRINK=1 cargo test"), "{printed}");

    // `..` stands for any text.
    let mut rest = printed.as_str();
    for part in super::blocks(super::README, "console")[0].lines().skip(1).flat_map(|line| line.split("..")) {
        (_, rest) = rest.split_once(part.trim()).unwrap_or_else(|| panic!("no `{part}` in:\n{printed}"));
    }
}
