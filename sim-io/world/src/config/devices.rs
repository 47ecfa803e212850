//! Gives a world the network, disks and clocks of a configuration.

use sim_runtime::Handle;

use super::CoreConfig;
use crate::fs::Disks;
use crate::net::Net;
use crate::run::MS;

/// Creates and configures the devices of `world`.
///
/// The crate that first asks for a device compiles its own copy of the device's inline code. In the harness, that copy would not be
/// optimised, and a seed would take a quarter longer.
#[inline(never)]
pub fn configure_devices(world: &Handle, config: &CoreConfig) {
    world.device::<Net>().configure(config.network);

    let disks = world.device::<Disks>();
    disks.configure(config.disk.clone());
    for (node, disk) in &config.bad_disks {
        disks.configure_node(*node, disk.clone());
    }

    for (node, clock) in &config.clocks {
        world.set_drift(*node, clock.drift_ppm);
        world.set_wall_offset(*node, clock.ahead_ms.saturating_mul(MS as i64));
    }
}
