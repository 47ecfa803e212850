//! Conditions of links, disks and the scheduler that matter in a run, and timelines in which some of them are disabled.
//!
//! Not here: disabling conditions ([`sim_runner::shrink::disable_conditions`]).

use sim_runner::scenario::Timeline;
use sim_runner::shrink::disable_in_part;
use sim_runtime::condition::Condition;
use sim_runtime::{NodeId, WAKE_HOLD};

use super::built_in::Plan;
use crate::fs::{DiskConfig, FSYNC};
use crate::net::{DUPLICATION, LATENCY, LOSS, NetConfig, REORDERING, SLOWNESS, link_key};

/// With more nodes than this, conditions are not disabled for single links or nodes.
const FEW_NODES: u16 = 12;

/// The conditions that matter under a plan; `holds` says whether wakes are held back.
pub fn active_conditions(
    network: &NetConfig,
    disk: &DiskConfig,
    holds: bool,
    plan: &Plan,
) -> impl Iterator<Item = &'static str> + use<> {
    let worsened = |field: Condition| plan.faults.iter().any(|fault| fault.what.kind().worsens(field));
    let fields = [
        (SLOWNESS.name(), network.slow_per_million > 0 || worsened(SLOWNESS)),
        (LOSS.name(), network.loss_per_million > 0 || worsened(LOSS)),
        (DUPLICATION.name(), network.duplicate_per_million > 0 || worsened(DUPLICATION)),
        (REORDERING.name(), network.reorder_per_million > 0),
        (LATENCY.name(), network.latency_min_us < network.latency_max_us || network.tail_per_million > 0),
        (WAKE_HOLD.name(), holds),
        (FSYNC.name(), disk.fsync_min_us < disk.fsync_max_us),
    ];
    fields.into_iter().filter(|(_, is_active)| *is_active).map(|(field, _)| field)
}

/// Timelines in which one of the conditions is disabled on one more link, disk or node of the first `nodes`, or for
/// longer up to that time.
pub fn disabled_in_part<C: Clone, P: Clone>(
    timeline: &Timeline<C, P>,
    fields: &[&str],
    nodes: u16,
    until_ns: u64,
) -> Vec<Timeline<C, P>> {
    let all = || (1..=nodes).filter(|_| nodes <= FEW_NODES).map(NodeId);
    let links: Vec<u64> =
        all().flat_map(|a| all().filter(move |b| a != *b).map(move |b| link_key(a, b))).collect();
    let single: Vec<u64> = all().map(|node| u64::from(node.0)).collect();
    let keys = |condition: &str| {
        if [WAKE_HOLD.name(), FSYNC.name()].contains(&condition) { &single } else { &links }
    };
    fields.iter().flat_map(|field| disable_in_part(timeline, field, keys(field), until_ns)).collect()
}
