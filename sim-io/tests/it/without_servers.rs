//! A test of a library has workloads, and no server.

use std::time::Duration;

use sim_io::time::sleep;
use sim_io::{Category, CustomFault, FaultKind, FaultName, Incident, PlanConfig, Scenario, Simulation, fs};

fn library(workloads: u16) -> Simulation {
    Simulation::new("library").duration(Duration::from_secs(2)).workloads(workloads, |_| async {
        for _ in 0..20 {
            let _ = fs::write("/state", "ready").await;
            sleep(Duration::from_millis(100)).await;
        }
    })
}

/// How often the counters of `kind` have counted in some seeds, which all pass.
#[track_caller]
fn strikes(simulation: &Simulation, kind: FaultKind) -> u64 {
    let count = |seed| {
        let report = simulation.run_seed(seed);
        assert_eq!(report.findings.first(), None, "{kind:?}, seed {seed}");
        kind.counters().iter().map(|counter| report.coverage.get(counter)).sum::<u64>()
    };
    (1..=4).map(count).sum()
}

#[test]
fn each_kind_of_fault_strikes_the_workloads() {
    for kind in FaultKind::ALL {
        let faults = PlanConfig::only(&[kind]).strike_clients();
        assert!(strikes(&library(3).faults(faults.clone()), kind) > 0, "{kind:?}");
        strikes(&library(1).faults(faults), kind);
    }
}

#[test]
fn each_incident_strikes_the_workloads() {
    for (incident, kind) in [
        (Incident::RollingDeploy, FaultKind::Kill),
        (Incident::ZoneOutage, FaultKind::PowerOff),
        (Incident::ClientGivesUp, FaultKind::Kill),
        (Incident::DiskFull, FaultKind::DiskFull),
        (Incident::StartedTwice, FaultKind::StartTwice),
    ] {
        let simulation = library(2).faults(PlanConfig::none().with(incident).strike_clients());
        assert!(strikes(&simulation, kind) > 0, "{incident:?}");
    }
}

#[test]
fn faults_of_links_and_custom_faults_need_no_permission() {
    assert!(strikes(&library(2).faults(PlanConfig::only(&[FaultKind::Partition])), FaultKind::Partition) > 0);

    let report = library(1).custom_fault(CustomFault::new(FaultName::new("own")).weight(200)).run_seed(1);
    assert!(report.findings.category() == Category::Pass && report.coverage.get("custom fault: own") > 0);
}

#[test]
#[should_panic(expected = "add `.strike_clients()`")]
fn faults_that_would_spare_every_node_are_refused() {
    library(1).faults(PlanConfig::all()).timeline(1);
}

#[test]
fn a_swarm_and_a_sweep_need_no_server() {
    let simulation = || library(2).faults(PlanConfig::all().strike_clients());
    assert!(strikes(&simulation().swarm(&[0]).rare_moments(100), FaultKind::Kill) > 0);
    simulation().sweep(1).without_planned_faults().max_runs(20).run().expect_clean();
}
