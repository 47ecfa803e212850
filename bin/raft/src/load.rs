//! The cluster of a calm run, which measures costs: the servers of its seed, under a load at which a loss shows.
//!
//! Not here: the measurement (`Simulation::draw_calm`).

use sim_io::net::TcpConfig;
use sim_io::simulation::Draws;

use super::flags::{Profile, Raft};
use super::parameters::Config;

/// Only runs with few operations in flight last so many election timeouts. The others have enough operations before.
const TIMEOUTS: u64 = 40;

/// With faster links and disks, a delay that no real server would notice would be a large loss.
const SHORTEST_US: u64 = 600;

/// Of each kind. It is the same in all runs, so that a report does not name it in place of the number of clients.
const KEYS: u16 = 24;

/// The number of clients, the operations that each has in flight, and its longest pause in percent of the timeout.
const LOADS: [(u16, u16, u64); 8] = [
    // Nothing else wakes a task that has missed its work, and every wait adds to the latency.
    (1, 1, 1),
    (1, 1, 1),
    // Timers and heartbeats are a large part of the costs.
    (2, 1, 40),
    // Operations arrive while others are replicated.
    (2, 2, 1),
    (3, 2, 3),
    // Batches and windows fill up.
    (4, 3, 0),
    (2, 8, 1),
    (6, 4, 0),
];

/// What the `flags` have set stays as it is.
pub(super) fn configure(draws: &Draws, config: &mut Config, flags: &Raft) {
    let timeout_ms = config.parameters.raft.election_timeout_min_ms;
    let timeout_us = timeout_ms * 1_000;
    let (drawn_clients, outstanding, think_percent) = draws.pick("calm run: load", &LOADS);
    config.workloads = flags.clients.unwrap_or(drawn_clients);
    if flags.profile == Profile::Swarm {
        widen_bottlenecks(draws, config, flags);
    }

    // Either the network or the disk can be the slower one, but neither is slow enough for an election.
    let part_of_timeout = |name, parts: &[u64]| (timeout_us / draws.pick(name, parts)).max(SHORTEST_US);
    let Config { network, disk, parameters, .. } = config;
    network.latency_max_us = part_of_timeout("calm run: latency", &[100, 100, 50, 25]);
    network.latency_min_us = network.latency_max_us / 2;
    network.tcp.backlog = TcpConfig::reliable().backlog;
    disk.fsync_max_us = part_of_timeout("calm run: sync", &[100, 40, 20, 10]);
    disk.fsync_min_us = disk.fsync_max_us / 2;
    // A longer one would hide the other waits.
    parameters.raft.apply_delay_us = parameters.raft.apply_delay_us.min(network.latency_max_us);

    // With a key for each operation in flight, the history is cheap to check and the lists stay short.
    let keys = KEYS.max(outstanding * config.workloads);
    parameters.registers = keys;
    parameters.lists = keys;
    parameters.values_repeat = false;
    parameters.patient_clients = false;
    parameters.outstanding = outstanding;
    parameters.readers = parameters.readers.min(config.workloads / 2);
    parameters.think_max_us = timeout_us * think_percent / 100;

    // Retries of queued operations and changes of the leader would only add noise.
    parameters.attempt_timeout_ms = 4 * timeout_ms;
    parameters.operation_timeout_ms = TIMEOUTS * timeout_ms;
    parameters.operator = None;

    config.work_from_ms = 3 * parameters.raft.election_timeout_max_ms;
    config.faults.heal_at_ms = config.work_from_ms + TIMEOUTS * timeout_ms;
    config.recovers = false;
    config.settle_ms = 0;
}

/// A loss shows only where its code limits the rate. The swarm mostly draws tiny segments, batches or windows, which then hide the
/// other parts. So half of the runs have none of them.
fn widen_bottlenecks(draws: &Draws, config: &mut Config, flags: &Raft) {
    if !draws.chance("calm run: wide", 500_000) {
        return;
    }
    let raft = &mut config.parameters.raft;
    raft.segment_bytes = 64 * 1024;
    raft.max_entries_per_append = draws.pick("calm run: entries per append", &[8, 64]);
    raft.max_inflight_appends = draws.pick("calm run: appends in flight", &[2, 8, 16]);
    // A run has about 200 writes, which should reach many snapshots.
    let interval = raft.snapshot_interval.map(|_| draws.doubling("calm run: snapshot interval", 2, 15));
    raft.snapshot_interval = flags.snapshot_every.or(interval);
}
