//! A node process knows the phase of its run.
#![expect(clippy::disallowed_methods, reason = "the programs use std as programs do")]

use std::thread::sleep;
use std::time::Duration;

use sim_io::simulation::{Node, Phase, Simulation};
use sim_io::{PlanConfig, checks};
use sim_process::process;
use test_needs::quick;
use test_support::quick_or_full;

/// Stores a value, and looks for it when the faults are over.
fn client(me: &Node) {
    assert_eq!(me.phase(), Phase::Faults);
    tracing::info!(item = 1, "stored");
    futures::executor::block_on(me.until(Phase::Recovery));
    assert_eq!(me.phase(), Phase::Recovery);
    tracing::info!(item = 1, "found");
}

#[quick(seeds = 3, check_determinism = 1)]
#[sim_io::test(seeds = 20, check_determinism = 1)]
fn a_client_waits_until_the_faults_are_over() -> Simulation {
    Simulation::new("phases")
        .processes(1, |_| process(|| sleep(Duration::from_secs(1_000))))
        .workloads(1, |me| process(move || client(&me)))
        .invariant(|| checks::acknowledged_stays("stored", "found", "item"))
        .faults(PlanConfig::all())
        .duration(Duration::from_millis(quick_or_full(1_500, 6_000)))
}
