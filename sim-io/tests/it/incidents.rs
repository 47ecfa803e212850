//! Incidents strike whom their names say, and a program rides them out.

use std::io;
use std::time::Duration;

use futures::{AsyncReadExt, AsyncWriteExt};
use sim_io::nemesis::faults::{DiskFull, Fault, Kill, PowerOff};
use sim_io::nemesis::{Action, Entry, Incident, Plan, PlanConfig, Target};
use sim_io::net::{TcpListener, TcpStream};
use sim_io::simulation::{Phase, Simulation};
use sim_io::{Scenario, fs};
use sim_runtime::NodeId;
use sim_runtime::time::sleep;

fn plan(seed: u64, incident: Incident) -> Plan {
    Plan::derive(seed, &PlanConfig::none().with(incident).for_nodes(5, 2))
}

fn struck(fault: &Entry) -> &[NodeId] {
    let (Action::GracefulStop(target)
    | Action::BuiltIn(
        Fault::Kill(Kill { target })
        | Fault::PowerOff(PowerOff { target })
        | Fault::DiskFull(DiskFull { target, .. }),
    )) = &fault.action
    else {
        panic!("{fault:?}")
    };
    let Target::Nodes(nodes) = target else { panic!("{target:?}") };
    nodes
}

#[test]
fn a_deployment_restarts_the_servers_one_after_the_other() {
    for seed in 1..=50 {
        let plan = plan(seed, Incident::RollingDeploy);
        let servers: Vec<NodeId> = plan.faults.iter().map(|fault| struck(fault)[0]).collect();
        assert_eq!(servers, (1..=5).map(NodeId).collect::<Vec<_>>()[..servers.len()], "seed {seed}");
        for (one, next) in plan.faults.iter().zip(plan.faults.iter().skip(1)) {
            let back_ns = one.from_ns + one.lasts_us * 1_000;
            assert!(next.from_ns >= back_ns, "seed {seed}: two servers are down at once");
        }
    }
}

#[test]
fn an_outage_takes_a_minority_and_a_client_that_gives_up_is_a_client() {
    for seed in 1..=50 {
        let zone = plan(seed, Incident::ZoneOutage);
        assert!((1..=2).contains(&struck(&zone.faults[0]).len()), "seed {seed}: {zone:?}");
        let client = plan(seed, Incident::ClientGivesUp);
        assert!(struck(&client.faults[0])[0] > NodeId(5), "seed {seed}: {client:?}");
        let full = plan(seed, Incident::DiskFull);
        assert!(struck(&full.faults[0])[0] <= NodeId(5), "seed {seed}: {full:?}");
    }
    let single = PlanConfig::none().with(Incident::ZoneOutage).for_nodes(1, 1);
    assert!((1..=50).all(|seed| struck(&Plan::derive(seed, &single).faults[0]) == [NodeId(1)]));
}

#[test]
fn incidents_strike_in_a_run_and_leave_other_faults_alone() {
    let all = PlanConfig::all().for_nodes(3, 1);
    let (without, with) =
        (Plan::derive(7, &all), Plan::derive(7, &all.clone().with(Incident::RollingDeploy)));
    assert_eq!(without.faults, with.faults[..without.faults.len()]);
    let simulation = Simulation::new("deployment")
        .processes(3, |_| std::future::pending::<()>())
        .workloads(1, |_| sleep(Duration::from_secs(5)))
        .faults(PlanConfig::none().with(Incident::RollingDeploy));
    assert_eq!(simulation.run_seed(1).coverage.get("crashes: one"), 3);
}

#[test]
fn a_process_that_a_full_disk_stops_is_no_failure_and_starts_again() {
    let simulation = Simulation::new("log")
        .processes(1, |_| async {
            for number in 0..400_u32 {
                fs::write(format!("entry {number}"), [0; 64]).await?;
                sleep(Duration::from_millis(10)).await;
            }
            std::io::Result::Ok(())
        })
        .faults(PlanConfig::none().with(Incident::DiskFull));
    let reports: Vec<_> = (1..=20).map(|seed| simulation.run_seed(seed)).collect();
    assert!(reports.iter().all(|report| report.findings.failures.is_empty()));
    assert!(reports.iter().any(|report| report.coverage.get("processes started again by an operator") > 0));
}

/// Keeps numbers in a file that it writes anew at each start. With a lock, nobody else listens at its port by then.
async fn store(has_lock: bool) -> io::Result<()> {
    let bind = || TcpListener::bind("0.0.0.0:80");
    let lock = if has_lock { Some(bind().await?) } else { None };
    let numbers = if fs::exists("numbers").await? { fs::read("numbers").await? } else { Vec::new() };
    fs::write("new", &numbers).await?;
    fs::rename("new", "numbers").await?;
    let file = fs::File::options().read(true).append(true).open("numbers").await?;
    let listener = if let Some(lock) = lock { lock } else { bind().await? };
    loop {
        let (mut client, _) = listener.accept().await?;
        let mut number = [0];
        client.read_exact(&mut number).await?;
        if number != [0] {
            file.append(&number).await?;
        }
        client.write_all(&fs::read("numbers").await?).await?;
        client.close().await?;
    }
}

/// Stores a number, or none if it is 0, and returns all that are stored.
async fn call_store(number: u8) -> io::Result<Vec<u8>> {
    let mut server = TcpStream::connect("n1:80").await?;
    server.write_all(&[number]).await?;
    let mut stored = Vec::new();
    server.read_to_end(&mut stored).await?;
    Ok(stored)
}

fn started_twice(has_lock: bool) -> Simulation {
    Simulation::new("store")
        .processes(1, move |_| store(has_lock))
        .workloads(1, |me| async move {
            let mut acknowledged = Vec::new();
            for number in 1..=100 {
                sleep(Duration::from_millis(20)).await;
                if call_store(number).await.is_ok() {
                    acknowledged.push(number);
                }
            }
            me.until(Phase::Recovery).await;
            let stored = call_store(0).await.expect("the server runs");
            let lost: Vec<_> = acknowledged.iter().filter(|number| !stored.contains(number)).collect();
            assert!(lost.is_empty(), "acknowledged and lost: {lost:?}");
        })
        .faults(PlanConfig::none().with(Incident::StartedTwice))
        .duration(Duration::from_secs(3))
}

#[test]
fn a_process_that_is_started_twice_loses_acknowledged_writes_unless_it_takes_a_lock_first() {
    let failures = |has_lock| {
        let simulation = started_twice(has_lock);
        (1..=20).filter(|seed| !simulation.run_seed(*seed).findings.failures.is_empty()).count()
    };
    assert_eq!(failures(true), 0);
    assert!(failures(false) > 10, "{} of 20", failures(false));
}
