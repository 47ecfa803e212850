//! The cluster of the seeds that compare throughput: busy clients, whose operations take a small part of an election timeout.
//!
//! A wait for a heartbeat, a retry or a connection is then a large loss.
//! Not here: the comparison (`Simulation::compare_throughput`).

use sim_io::simulation::Draws;

use super::clients;
use super::parameters::Config;

/// Such a seed costs about as much as two others.
pub(super) const PERCENT_OF_SEEDS: u32 = 4;

/// Changes a drawn cluster. Sizes of requests, segments and snapshots stay as they are.
pub(super) fn configure(draws: &Draws, config: &mut Config) {
    let timeout_us = config.timeout_ms * 1_000;
    let Config { network, disk, parameters, workloads, .. } = config;

    // A write takes four messages and a sync, which is about a fifteenth of the timeout.
    network.latency_min_us = timeout_us / 140;
    network.latency_max_us = timeout_us / 70;
    disk.fsync_min_us = timeout_us / 80;
    disk.fsync_max_us = timeout_us / 40;
    parameters.raft.apply_delay_us = parameters.raft.apply_delay_us.min(timeout_us / 200);
    parameters.think_max_us = timeout_us / 100;
    parameters.outstanding = draws.pick("throughput: outstanding", &[1, 1, 1, 2, 4]);
    // The reads of one long list would fill small TCP windows, and the rate would fall without a fault.
    parameters.lists = parameters.lists.max(parameters.outstanding * *workloads);

    // Handovers and changes of the members interrupt the work, and so does a follower that campaigns without PreVote.
    parameters.operator = None;
    parameters.raft.pre_vote = true;
    config.settle_ms = 0;
    clients::allow_recovery(config);
}
