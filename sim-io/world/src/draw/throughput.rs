//! The seeds that compare throughput, and their configuration.
//!
//! Not here: the comparison and its fault (`simulation/throughput` in crate `sim-io`).

use crate::config::CoreConfig;

/// The seeds are evenly spaced, and the first ones of a campaign stay as they are: with 4 %, they are 25, 50, 75 and so on.
pub(super) fn is_compared(seed: u64, percent: u32) -> bool {
    let percent = u64::from(percent);
    seed % 100 * percent % 100 < percent
}

/// Removes all that could slow a quorum down by chance.
pub(super) fn calm_down(config: &mut CoreConfig) {
    config.network = config.network.without_faults();
    config.disk = config.disk.without_faults();
    config.bad_disks.clear();
    config.fail_points = false;
    config.lasting = None;
    config.long_hold_per_million = 0;
    // The comparison follows the plan, which has no faults.
    config.faults.heal_at_ms = config.timeout_ms;
}
