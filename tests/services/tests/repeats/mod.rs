//! Checks that the seeds of task nodes repeat.
//!
//! Task nodes share their statics with all earlier seeds, so a cache in a library could make a run depend on those. `check_determinism`
//! names such a cause, but needs more than a dozen runs of a seed. The script `reproduce` needs two, so it can cover hundreds of seeds.

use std::env;

use sim_tokio::{Scenario, Simulation};

/// This many seeds run twice in one process. It is also the default of `SIM_SEEDS`.
const REPEATED_SEEDS: u64 = 5;

/// Runs all seeds, and then the first few again in the opposite order. Each must pass, with the same digests both times.
///
/// The digests are printed. `reproduce` compares them with those of a second process, in which it sets `LAST_SEED_FIRST`.
pub fn assert_seeds_repeat(simulation: &Simulation) {
    let count = env::var("SIM_SEEDS").map_or(Ok(REPEATED_SEEDS), |text| text.parse());
    let mut seeds = Vec::from_iter(1..=count.expect("SIM_SEEDS must be a number for this test"));
    if env::var_os("LAST_SEED_FIRST").is_some() {
        seeds.reverse();
    }

    let runs = Vec::from_iter(seeds.into_iter().map(|seed| (seed, digests(simulation, seed))));
    for (seed, first) in &runs {
        println!("{} in task nodes, seed {seed}: {first}", env!("CARGO_CRATE_NAME"));
    }

    for (seed, first) in runs.into_iter().take(REPEATED_SEEDS as usize).rev() {
        assert_eq!(digests(simulation, seed), first, "seed {seed} depends on the runs before it");
    }
}

fn digests(simulation: &Simulation, seed: u64) -> String {
    let report = simulation.run_seed(seed);
    assert_eq!(report.findings.first(), None, "seed {seed}");

    format!(
        "behaviour {:016x}, draws {:016x}, library events {:016x}",
        report.behaviour, report.draws, report.library_events
    )
}
