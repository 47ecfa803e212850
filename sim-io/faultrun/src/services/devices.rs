//! The links and disks of a run. The slow ones that a seed has drawn apply only while faults occur.
//!
//! ```text
//!   start: eased ──ready──► faults: as drawn ──healed──► recovery: eased
//! ```
//!
//! Invariant: while `start_timeout`, `recovery_timeout` or `settle` runs, no link or disk is slower than in the pilot run.

use std::time::Duration;

use faultrun_common::devices::{usual_disk, usual_network};
use sim_io::fs::{DiskConfig, Disks};
use sim_io::net::{Net, NetConfig, TcpConfig};
use sim_runtime::Handle;

use super::state::Services;
use crate::model::SimulationConfig;

/// A setting is worth naming if it is this many times worse than usual.
const NOTABLE: u64 = 2;

/// With shorter waits, TCP gives up in a partition of seconds, and leaves a connection half open that Linux would close.
pub(crate) fn use_usual_timers(network: &mut NetConfig) {
    let TcpConfig { rto_min_ms, rto_max_ms, syn_retry_ms, .. } = usual_network().tcp;
    network.tcp = TcpConfig { rto_min_ms, rto_max_ms, syn_retry_ms, ..network.tcp };
}

/// Replaces each setting that is slower than usual by the usual one.
pub(crate) fn ease(services: &Services) {
    let config = services.run.config();
    configure(eased_network(config.network), eased_disk(&config.disk));
}

/// The same for a whole seed.
pub(crate) fn ease_settings(config: &mut SimulationConfig) {
    (config.network, config.disk) = (eased_network(config.network), eased_disk(&config.disk));
    use_usual_timers(&mut config.network);
}

/// Does nothing in a quiet period.
pub(crate) fn use_drawn(services: &Services) {
    if Handle::current().now_ns() < sim_io::nemesis::quiet().until_ns() {
        return;
    }
    let config = services.run.config();
    configure(config.network, config.disk.clone());
}

fn configure(network: NetConfig, disk: DiskConfig) {
    let world = Handle::current();
    world.device::<Net>().configure(network);
    world.device::<Disks>().configure(disk);
}

fn eased_network(drawn: NetConfig) -> NetConfig {
    let usual = usual_network();
    let tcp = TcpConfig {
        send_buffer_bytes: drawn.tcp.send_buffer_bytes.max(usual.tcp.send_buffer_bytes),
        receive_buffer_bytes: drawn.tcp.receive_buffer_bytes.max(usual.tcp.receive_buffer_bytes),
        ..drawn.tcp
    };
    NetConfig {
        latency_min_us: drawn.latency_min_us.min(usual.latency_min_us),
        latency_max_us: drawn.latency_max_us.min(usual.latency_max_us),
        tcp,
        ..drawn.without_faults()
    }
}

fn eased_disk(drawn: &DiskConfig) -> DiskConfig {
    let usual = usual_disk();
    DiskConfig {
        fsync_min_us: drawn.fsync_min_us.min(usual.fsync_min_us),
        fsync_max_us: drawn.fsync_max_us.min(usual.fsync_max_us),
        stall_per_million: 0,
        slow_per_million: 0,
        ..drawn.clone()
    }
}

/// A note for the evidence of a failure that slowness can cause. `None` if the seed has drawn nothing slow.
pub(crate) fn slow_settings(services: &Services) -> Option<String> {
    let config = services.run.config();
    let network = if Handle::current().device::<Net>().is_used() { config.network } else { usual_network() };
    let settings = notable(&network, &config.disk);
    if settings.is_empty() {
        return None;
    }
    Some(format!(
        "during its faults, this seed has {}. That matters if slowness can cause this failure",
        settings.join("; ")
    ))
}

fn notable(network: &NetConfig, disk: &DiskConfig) -> Vec<String> {
    let (usual, usual_disk) = (usual_network(), usual_disk());
    let buffer = |name: &str, drawn: usize, usual: usize| {
        (drawn as u64 * NOTABLE <= usual as u64)
            .then(|| format!("TCP {name} buffers of {drawn} bytes (usually {usual})"))
    };
    let time = |name: &str, drawn_us: u64, usual_us: u64| {
        let [drawn, usual] = [drawn_us, usual_us].map(Duration::from_micros);
        (drawn_us >= usual_us * NOTABLE).then(|| format!("{name} of up to {drawn:?} (usually {usual:?})"))
    };
    let share = |name: &str, drawn: u32, usual: u32| {
        let [drawn_percent, usual_percent] = [drawn, usual].map(|per_million| f64::from(per_million) / 1e4);
        (u64::from(drawn) >= u64::from(usual) * NOTABLE)
            .then(|| format!("{name} {drawn_percent} % of the time (usually {usual_percent} %)"))
    };
    let settings = [
        buffer("send", network.tcp.send_buffer_bytes, usual.tcp.send_buffer_bytes),
        buffer("receive", network.tcp.receive_buffer_bytes, usual.tcp.receive_buffer_bytes),
        time("latencies", network.latency_max_us, usual.latency_max_us),
        time("syncs", disk.fsync_max_us, usual_disk.fsync_max_us),
        share("links that lose messages", network.loss_per_million, usual.loss_per_million),
        share("slow links", network.slow_per_million, usual.slow_per_million),
    ];
    settings.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use sim_io::{Scenario, Simulation};

    use super::*;

    #[test]
    fn nothing_that_a_seed_draws_is_slow_once_it_is_eased() {
        let simulation = Simulation::new("any").processes(1, |_| async {}).swarm(&[1]);
        let simulation = simulation.network(usual_network()).disk(usual_disk());
        let configs: Vec<_> = (1..=200).map(|seed| simulation.timeline(seed).config).collect();
        assert!(configs.iter().any(|config| notable(&config.network, &config.disk).len() >= 4));
        for config in configs {
            let (network, disk) = (eased_network(config.network), eased_disk(&config.disk));
            assert_eq!(notable(&network, &disk), [""; 0]);
            assert!(
                network.latency_min_us <= network.latency_max_us && disk.fsync_min_us <= disk.fsync_max_us
            );
        }
    }
}
