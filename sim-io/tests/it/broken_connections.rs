//! `checks::broken_connections`: each report of a server is crossed with each thing that can happen to its connection.

use std::time::Duration;

use futures::{AsyncReadExt, AsyncWriteExt};
use sim_io::nemesis::faults::{Kill, Pause};
use sim_io::nemesis::{Fault, PlannedFault, Target, When};
use sim_io::net::{NetConfig, TcpListener, TcpStream, addr_of};
use sim_io::time::{sleep, timeout};
use sim_io::{Node, NodeId, Phase, Scenario, Simulation, checks};
use sim_runtime::verdict::RunReport;

const MS: Duration = Duration::from_millis(1);
const SERVER: NodeId = NodeId(1);
const CLIENT: NodeId = NodeId(2);
const BYSTANDER: NodeId = NodeId(3);

#[derive(Copy, Clone, Debug)]
enum Report {
    GivenUp,
    Malformed,
    Timeout,
    OfOtherPeer,
}

#[derive(Copy, Clone, PartialEq, Debug)]
enum Incident {
    None,
    ClientCloses,
    ClientResets,
    ClientIsKilled,
    ClientPauses,
    BystanderPauses,
    /// Its own close is no cause.
    ServerCloses,
}

async fn server(report: Report, incident: Incident) {
    let listener = TcpListener::bind(addr_of(SERVER, 80)).await.expect("the port is free");
    let (mut stream, peer) = listener.accept().await.expect("it listens");
    _ = timeout(300 * MS, stream.read_exact(&mut [0; 8])).await;
    if incident == Incident::ServerCloses {
        drop(stream);
    }

    match report {
        Report::GivenUp => tracing::warn!(%peer, "lost"),
        Report::Malformed => tracing::warn!(%peer, "garbled"),
        Report::Timeout => tracing::warn!(%peer, error = "deadline has elapsed", "lost"),
        Report::OfOtherPeer => tracing::warn!(peer = %addr_of(BYSTANDER, peer.port()), "lost"),
    }
    std::future::pending().await
}

async fn client(me: Node, incident: Incident) {
    if me.incarnation == 1 {
        sleep(20 * MS).await;
        let mut stream = TcpStream::connect(addr_of(SERVER, 80)).await.expect("it listens");
        stream.write_all(b"half").await.expect("it is open");
        sleep(50 * MS).await;
        match incident {
            Incident::ClientCloses => drop(stream),
            Incident::ClientResets => stream.abort(),
            _ => std::future::pending().await,
        }
    }
    std::future::pending().await
}

fn run(report: Report, incident: Incident) -> RunReport {
    let simulation = Simulation::new("frames")
        .network(NetConfig::reliable())
        .processes(3, move |me| async move {
            match me.id {
                SERVER => server(report, incident).await,
                CLIENT => client(me, incident).await,
                _ => std::future::pending().await,
            }
        })
        .workloads(1, async |me| me.until(Phase::Recovery).await)
        .duration(600 * MS)
        .invariant(|| checks::broken_connections("lost", "garbled"));

    let only = |node| Target::Nodes(vec![node]);
    let fault: Option<Fault> = match incident {
        Incident::ClientIsKilled => Some(Kill { target: only(CLIENT) }.into()),
        Incident::ClientPauses => Some(Pause { target: only(CLIENT) }.into()),
        Incident::BystanderPauses => Some(Pause { target: only(BYSTANDER) }.into()),
        _ => None,
    };
    let mut timeline = simulation.timeline(1);
    let planned = |what| PlannedFault { id: 1, when: When::At { at_ns: 100_000_000 }, what, lasts_us: 1_000 };
    timeline.plan.faults = Vec::from_iter(fault.map(planned).map(Into::into));
    simulation.run_observed(&timeline, |_| {})
}

#[test]
fn a_report_fails_unless_it_has_a_cause() {
    for (incident, may_give_up, may_be_malformed) in [
        (Incident::None, false, false),
        (Incident::BystanderPauses, false, false),
        (Incident::ServerCloses, false, false),
        (Incident::ClientPauses, true, false),
        (Incident::ClientCloses, true, true),
        (Incident::ClientResets, true, true),
        (Incident::ClientIsKilled, true, true),
    ] {
        for (report, passes) in [
            (Report::GivenUp, may_give_up),
            (Report::Malformed, may_be_malformed),
            (Report::Timeout, true),
            (Report::OfOtherPeer, true),
        ] {
            let run = run(report, incident);
            let property = run.findings.first().map(|failure| failure.property.as_str());
            assert_eq!(property, (!passes).then_some("broken connections"), "{report:?} after {incident:?}");
        }
    }
}

#[test]
fn a_report_of_an_unknown_connection_is_counted() {
    let count =
        |report| run(report, Incident::None).coverage.get("reports that name no connection of the run");
    assert_eq!([Report::OfOtherPeer, Report::GivenUp].map(count), [1, 0]);
}
