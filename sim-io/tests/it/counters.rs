//! The sections in which reports list counters.

use std::collections::BTreeSet;
use std::time::Duration;

use sim_io::net::{UdpSocket, addr_of};
use sim_io::time::sleep;
use sim_io::{NodeId, PlanConfig, Scenario, Simulation};
use sim_runtime::Handle;

fn uploads() -> Simulation {
    Simulation::new("uploads").faults(PlanConfig::all()).processes(3, |me| async move {
        let socket = UdpSocket::bind(me.address(7)).await?;
        for _ in 0..20 {
            socket.send_to(b"file", addr_of(NodeId(1), 7)).await?;
            Handle::current().count("files uploaded", 1);
            sleep(Duration::from_millis(50)).await;
        }
        std::io::Result::Ok(())
    })
}

#[test]
fn only_the_counters_of_a_program_stand_under_its_name() {
    let simulation = uploads();
    let reports: Vec<_> = (1..=5).map(|seed| simulation.run_seed(seed)).collect();
    let names = reports.iter().flat_map(|report| report.coverage.iter()).map(|(name, _)| name);
    let own: BTreeSet<_> = names.filter(|name| simulation.section(name) == "uploads").collect();
    assert_eq!(own, BTreeSet::from(["files uploaded"]));
}

#[test]
fn stored_names_have_their_section_without_a_run() {
    for (name, section) in [
        ("crashes: all", "faults"),
        ("custom fault: stale", "faults"),
        ("aimed faults fired", "fault plan"),
        ("probing: reads answered", "fault plan"),
        ("window hit: fsync in flight", "marks"),
        ("datagrams lost", "network"),
        ("flights sent", "network"),
        ("sectors: shorn", "disks"),
        ("processes down for good", "nodes"),
        ("refused call: bpf", "system calls"),
    ] {
        assert_eq!(uploads().section(name), section, "{name}");
    }
}
