//! What a test gets by linking this crate alone.
#![cfg(all(target_os = "linux", target_env = "gnu"))]

use sim_tokio::{Scenario, Simulation, on_tokio};

#[inline(never)]
fn give_up_the_log() {
    std::process::abort();
}

#[sim_tokio::test]
fn a_crash_shows_its_stack() {
    let simulation = Simulation::new("crash").workloads(1, |_| on_tokio(async { give_up_the_log() }));
    let report = simulation.run_seed(1);
    let evidence = &report.findings.first().expect("it fails").evidence;
    assert!(evidence.contains("at SIGABRT\n") && evidence.contains("it::give_up_the_log"), "{evidence}");
}
