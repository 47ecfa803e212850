//! Probes that are processes, on the node of a workload that is one too.
#![expect(clippy::disallowed_methods, reason = "the programs use std as programs do")]

use std::thread::sleep;
use std::time::Duration;

use sim_io::checks::linearizability::models::kv::{Input, Kv, Output, Value};
use sim_io::checks::{self, ReportedOperation};
use sim_io::simulation::{Probes, Simulation};
use sim_io::{FaultKind, PlanConfig, Scenario};
use sim_process::process;

/// Each process reports its first operation, so a counter alone does not tell them apart.
fn report(key: &str, input: &Input, takes_ms: u64, output: Output) {
    let operation = ReportedOperation::<Kv>::begin(key, input);
    sleep(Duration::from_millis(takes_ms));
    operation.returned(output);
}

#[sim_io::test]
fn operations_of_a_workload_and_of_its_probes_stay_apart() {
    let probes = Probes::new(
        |_, _| process(|| report("x", &Input::Put(Value::Register(1)), 2, Output::Written)),
        |_, _| process(|| report("y", &Input::Get, 2, Output::Value(None))),
    );
    let report = Simulation::new("probed")
        .processes(2, |_| std::future::pending::<()>())
        .workloads(1, |_| process(|| report("z", &Input::Get, 1_500, Output::Value(None))))
        .invariant(checks::linearizable::<Kv>)
        .faults(PlanConfig::only(&[FaultKind::Kill]))
        .duration(Duration::from_secs(1))
        .probes(probes)
        .run_seed(4);
    assert_eq!(report.findings.first(), None);
    let [writes, reads, recorded] =
        ["probing: writes acknowledged", "probing: reads answered", checks::OPERATIONS_OK]
            .map(|counter| report.coverage.get(counter));
    assert!(writes > 0 && reads > 0, "{writes} {reads}");
    assert_eq!(recorded, writes + reads + 1);
}
