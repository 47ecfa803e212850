//! Seeds keep their timelines, byte for byte, and runs keep their digests. `tests/released/digests.txt` has the values.

#![cfg(feature = "mutants")]

use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use raft_simulation::{Profile, Raft};
use serde_json::Value;
use sim_cli::internal::files::TimelineFile;
use sim_io::net::{UdpSocket, addr_of};
use sim_io::simulation::{Parameters, Probe, Probes};
use sim_io::time::{sleep, timeout};
use sim_io::{CustomFault, FaultName, Incident, Node, NodeId, Phase, PlanConfig, Scenario, Simulation};
use sim_runtime::node::shutdown_requested;
use test_released::{assert_digests, checksum};

use crate::common::folder;
use crate::released_files::{RAFT_SIM, TIMELINES_OF_48BA09C, released};

/// The checksum of the timeline files of `seeds`, among which each of `parts` must occur.
fn timelines<P: Parameters>(
    simulation: &Simulation<P>,
    seeds: RangeInclusive<u64>,
    parts: &[&str],
) -> String {
    let core = simulation.core();
    let file = |seed| TimelineFile::of(core.name(), &[], core.encoded(&core.timeline(seed))).to_text();
    let files: String = seeds.map(file).collect();
    parts.iter().for_each(|part| assert!(files.contains(part), "no timeline has `{part}`"));
    checksum(&files)
}

/// The digests that a command prints, and the checksums of the timelines that it saves in `saved`.
fn results(folder: &Path, line: &str) -> (String, String) {
    let saved = folder.join("saved");
    fs::create_dir(&saved).expect("created");
    let result = RAFT_SIM.json(folder, &format!("{line} --json -"));
    let keys = ["digest", "pilot_digest"];
    let mut digests: Vec<_> = keys.iter().filter_map(|key| Some(result[key].as_str()?.to_owned())).collect();
    digests.extend(result.get("classes").map(Value::to_string).as_deref().map(checksum));
    let mut files: Vec<_> =
        fs::read_dir(&saved).expect("listed").map(|file| file.expect("listed").path()).collect();
    files.sort();
    digests.extend(files.iter().map(|file| checksum(&fs::read_to_string(file).expect("read"))));
    fs::remove_dir_all(saved).expect("removed");
    assert!(!digests.is_empty(), "`{line}` has no digest: {result}");
    (line.to_owned(), digests.join(" "))
}

fn assert_results(group: &str, lines: &[&str]) {
    let folder = folder(&format!("digests of {group}"));
    assert_digests(group, &lines.iter().map(|line| results(&folder, line)).collect::<Vec<_>>());
}

#[test]
fn timelines_of_raft() {
    let swarm = Raft { disk_errors: true, clock_drift_percent: 5, ..Raft::default() }.simulation();
    let parts = ["io: new class#", "premise broken", "\"probing\"", "\"patient clients\""];
    let cases = [
        ("swarm 1..=64", timelines(&swarm, 1..=64, &parts)),
        ("reference 1..=8", timelines(&Raft::of(Profile::Reference).simulation(), 1..=8, &[])),
    ];
    assert_digests("raft timelines", &cases.map(|(case, digest)| (case.to_owned(), digest)));
}

/// Seeds 1 and 6 have probes, seeds 4 and 8 rare moments, and seed 12 links that fail while the cluster is idle.
#[test]
fn runs_of_raft() {
    assert_results(
        "raft",
        &[
            "campaign --seeds 12..13",
            "campaign --seeds 8 --duration-ms 800",
            "sweep 2 --profile reference --nodes 3 --clients 1 --duration-ms 450 --mutant ack_before_fsync --strike power_off_all --runs 30 --out saved",
        ],
    );
}

#[test]
fn a_shrunk_timeline() {
    let folder = folder("digests of shrink");
    fs::copy(released("48ba09c/raft-swept.json"), folder.join("raft-swept.json")).expect("copied");
    assert_digests("shrink", &[results(&folder, "shrink raft-swept.json --out saved/shrunk.json")]);
}

#[test]
fn runs_of_paxos() {
    assert_results(
        "paxos",
        &[
            "campaign --protocol paxos --seeds 1..5 --mutant half_is_enough --corpus saved",
            "sweep 2 --protocol paxos --mutant forgotten_promise --runs 6 --out saved",
        ],
    );
}

#[test]
fn runs_of_hotstuff() {
    assert_results(
        "hotstuff",
        &[
            "campaign --protocol hotstuff --seeds 8 --duration-ms 400",
            "campaign --protocol hotstuff --seeds 2..3 --nodes 4 --traitors 2 --corpus saved",
            "sweep 4 --protocol hotstuff --duration-ms 200 --runs 4 --out saved",
        ],
    );
}

#[test]
fn runs_of_stored_timelines() {
    let run = |name: &str| {
        let run = RAFT_SIM.json(&released(""), &format!("replay {name} --json -"));
        let digests = ["behaviour_digest", "draw_digest"].map(|key| run[key].as_str().expect(key));
        (name.to_owned(), digests.join(" "))
    };
    assert_digests("stored", &TIMELINES_OF_48BA09C.map(run));
}

/// Servers that store what they receive, with what no protocol of `raft-sim` has: every fault, incidents and graceful stops.
fn service() -> Simulation {
    async fn serve() -> io::Result<()> {
        let socket = UdpSocket::bind("0.0.0.0:7").await?;
        loop {
            let (_, client) = socket.recv_from(&mut [0; 8]).await?;
            sim_io::fs::write("/state", b"new").await?;
            socket.send_to(b"ok", client).await?;
        }
    }
    async fn call(server: NodeId) -> io::Result<()> {
        let socket = UdpSocket::bind("0.0.0.0:0").await?;
        socket.send_to(b"put", addr_of(server, 7)).await?;
        timeout(Duration::from_millis(50), socket.recv_from(&mut [0; 8]))
            .await
            .or(Err(io::ErrorKind::TimedOut))??;
        Ok(())
    }
    let server = async |me: Node| {
        sim_io::select! {
            _ = serve() => {},
            // The last server exceeds its grace period.
            () = shutdown_requested() => sleep(Duration::from_millis(40) * u32::from(me.id.0)).await,
        }
    };
    let client = async |me: Node| {
        for server in me.processes().into_iter().cycle().take(20) {
            let _ = call(server).await;
            sleep(Duration::from_millis(100)).await;
        }
        me.until(Phase::Recovery).await;
    };
    let probe = |_, probe: Probe| call(probe.server);
    let incidents =
        [Incident::RollingDeploy, Incident::ZoneOutage, Incident::ClientGivesUp, Incident::DiskFull];
    Simulation::new("service")
        .processes(3, server)
        .workloads(2, client)
        .faults(incidents.into_iter().fold(PlanConfig::all(), PlanConfig::with))
        .custom_fault(CustomFault::new(FaultName::new("stale")).parameter("lag", 1..=20).on_begin(|_, _| {}))
        .probes(Probes::new(probe, probe))
        .shutdown_grace(Duration::from_millis(100))
        .duration(Duration::from_secs(3))
}

#[test]
fn runs_with_a_rolling_deploy() {
    let service = service();
    let reports: Vec<_> = (1..=16).map(|seed| service.run_seed(seed)).collect();
    for counter in [
        "processes asked to shut down",
        "processes killed after their grace period",
        "custom fault: stale",
        "probing: reads answered",
    ] {
        assert!(reports.iter().any(|report| report.coverage.get(counter) > 0), "{counter}");
    }
    let runs: String =
        reports.iter().map(|report| format!("{} {}\n", report.behaviour, report.draws)).collect();
    let parts = ["\"id\": 1000000000", "io: new class#", "\"probing\"", "\"stale\""];
    let cases = [("timelines 1..=16", timelines(&service, 1..=16, &parts)), ("runs 1..=16", checksum(&runs))];
    assert_digests("service", &cases.map(|(case, digest)| (case.to_owned(), digest)));
}
