//! The seeds that share their boot with their neighbours, and the timeline of that boot.

use sim_io::PlanConfig;
use sim_io::fs::DiskConfig;
use sim_io::simulation::{Draws, SimulationTimeline};
use sim_runtime::Options;

use super::first_start::varies_start;
use crate::model::cluster::Cluster;
use crate::model::pace::Pace;
use crate::model::{Parameters, SimulationConfig};
use crate::services::devices::{usual_disk, usual_network};

/// They have the same hash keys, processors and first leader.
const SEEDS_PER_BOOT: u64 = 32;
/// A boot with fewer system calls takes hardly longer than a copy.
const LEAST_COST: u64 = 5_000;
/// A run keeps the time limit of its boot. The limits of the file end it before that.
const LIMIT_MS: u64 = 12 * 3_600_000;

pub(super) fn draw(cluster: &Cluster, pace: &Pace, draws: &Draws, config: &mut SimulationConfig) {
    // The seed chooses a test template before the cluster is ready.
    if pace.costs.boot >= LEAST_COST
        && !varies_start(draws.seed())
        && cluster.test.load.templates().is_empty()
    {
        let Options { schedule, hold_per_million, .. } = Options::default();
        (config.schedule, config.hold_per_million, config.long_hold_per_million) =
            (schedule, hold_per_million, 0);
        config.parameters.shares_boot = true;
    }
}

/// Leaves out all that matters only when the cluster is ready.
pub(super) fn boot_of(
    mut timeline: SimulationTimeline<Parameters>,
) -> Option<SimulationTimeline<Parameters>> {
    let SimulationTimeline { seed, config, plan, overrides } = &mut timeline;
    let Parameters { start, rules, lasting, shares_boot, .. } = config.parameters.clone();
    *seed = *seed / SEEDS_PER_BOOT * SEEDS_PER_BOOT + 1;
    config.parameters = Parameters { start, rules, lasting, ..Parameters::default() };
    (config.operations, config.omitted, config.bad_disks, config.timeout_ms, *overrides) = Default::default();
    (config.faults, config.grace_ms, config.network) = (PlanConfig::none(), LIMIT_MS, usual_network());
    config.disk = DiskConfig { journalled: config.disk.journalled, ..usual_disk() };
    (plan.kinds, plan.faults, plan.take_turns) = Default::default();
    plan.heal_at_ns = LIMIT_MS * 1_000_000;
    shares_boot.then_some(timeline)
}
