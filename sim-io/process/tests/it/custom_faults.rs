//! Custom faults reach nodes that are processes.
#![expect(clippy::disallowed_methods, reason = "in a node process, threads and files of `std` are simulated")]

use std::thread;
use std::time::Duration;

use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::{CustomFault, FaultName, NodeId, Scenario, Simulation};
use sim_process::process;

const FULL: FaultName = FaultName::new("full queue");

/// The longest names, with the most escapes.
fn parameter(number: u32) -> String {
    format!("{number:\"<64x}")
}

#[sim_io::test]
fn every_thread_sees_the_fault_of_its_node_and_the_files_of_its_task() {
    let fault =
        (0..16).fold(CustomFault::new(FULL), |fault, n| fault.parameter(parameter(n), u64::MAX..=u64::MAX));
    let fault =
        fault.weight(0).task(|_, _| async { sim_io::fs::write("/marker", "").await.expect("a sound disk") });
    let simulation = Simulation::new("queue").custom_fault(fault).workloads(2, |me| {
        process(move || {
            let look = |_| {
                thread::sleep(Duration::from_secs(1));
                FULL.active().map(|fault| fault.value(&parameter(15)))
            };
            let seen = thread::spawn(move || [1, 2, 3].map(look)).join().expect("no panic");
            let is_struck = me.id == NodeId(2);
            assert_eq!(seen, [None, is_struck.then_some(u64::MAX), None]);
            assert_eq!(std::fs::metadata("/marker").is_ok(), is_struck);
        })
    });
    let mut timeline = simulation.timeline(1);
    let (when, target) = (When::At { at_ns: 1_500_000_000 }, Target::Nodes(vec![NodeId(2)]));
    PlannedCustomFault::new(FULL, when, target, Duration::from_secs(1)).add_to(&mut timeline);
    let report = simulation.replay(&timeline);
    assert_eq!(report.findings.first(), None);
    assert_eq!(report.coverage.get("custom fault seen by the program: full queue"), 1);
    assert_eq!(report.digest(), simulation.replay(&timeline).digest());
}

#[sim_io::test]
fn a_query_for_an_undefined_fault_fails_the_run() {
    let findings =
        Simulation::new("queue").workloads(1, |_| process(|| drop(FULL.active()))).run_seed(1).findings;
    let evidence = &findings.first().expect("the process panics").evidence;
    assert!(evidence.contains("unknown custom fault `full queue`"), "{evidence}");
}
