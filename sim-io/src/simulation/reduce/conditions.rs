//! The conditions of links, disks and the scheduler that shrinking tries to disable.

use sim_runner::shrink::disable_in_part;
use sim_runtime::condition::Condition;
use sim_runtime::{NodeId, WAKE_HOLD};
use sim_world::fs::FSYNC;
use sim_world::net::{DUPLICATION, LATENCY, LOSS, REORDERING, SLOWNESS, link_key};

use crate::simulation::{CoreTimeline, SimulationConfig};

/// With more nodes than this, conditions are not disabled for single links or nodes.
const FEW_NODES: u16 = 12;

/// The names of the conditions that can have an effect in a run of `timeline`.
pub(super) fn active(timeline: &CoreTimeline) -> Vec<&'static str> {
    let SimulationConfig { network, disk, hold_per_million, long_hold_per_million, .. } = &timeline.config;
    let is_worsened = |condition: Condition| {
        timeline
            .plan
            .faults
            .iter()
            .filter_map(|fault| fault.action.kind())
            .any(|kind| kind.worsens(condition))
    };

    let conditions = [
        (SLOWNESS, network.slow_per_million > 0 || is_worsened(SLOWNESS)),
        (LOSS, network.loss_per_million > 0 || is_worsened(LOSS)),
        (DUPLICATION, network.duplicate_per_million > 0 || is_worsened(DUPLICATION)),
        (REORDERING, network.reorder_per_million > 0 || is_worsened(REORDERING)),
        (LATENCY, network.latency_min_us < network.latency_max_us || network.tail_per_million > 0),
        (WAKE_HOLD, *hold_per_million > 0 || *long_hold_per_million > 0),
        (FSYNC, disk.fsync_min_us < disk.fsync_max_us),
    ];
    conditions
        .into_iter()
        .filter(|(_, is_active)| *is_active)
        .map(|(condition, _)| condition.name())
        .collect()
}

/// Timelines in which one of `conditions` is disabled on one more link, disk or node, or for longer up to `until_ns`.
pub(super) fn disabled_in_part(
    timeline: &CoreTimeline,
    conditions: &[&str],
    until_ns: u64,
) -> Vec<CoreTimeline> {
    let count = timeline.config.processes + timeline.config.workloads;
    let nodes = || (1..=count).filter(|_| count <= FEW_NODES).map(NodeId);
    let of_links: Vec<u64> = nodes()
        .flat_map(|from| nodes().filter(move |to| from != *to).map(move |to| link_key(from, to)))
        .collect();
    let of_nodes: Vec<u64> = nodes().map(|node| u64::from(node.0)).collect();

    let disabled = |condition: &&str| {
        let is_of_nodes = [WAKE_HOLD.name(), FSYNC.name()].contains(condition);
        disable_in_part(timeline, condition, if is_of_nodes { &of_nodes } else { &of_links }, until_ns)
    };
    conditions.iter().flat_map(disabled).collect()
}
