//! What lasts beyond single faults: disks that fail or are lost, faults that are never repaired, and clocks that drift.
//!
//! Invariant: only a minority of the processes is struck, so that a quorum can go on.
//! Not here: the behaviour of a failing disk (`crate::fs`), restarts (`simulation/operator.rs`), repairs (`simulation/lasting.rs`).

use sim_runtime::NodeId;

use super::choices::Choices;
use super::draws::Draws;
use crate::config::{CoreConfig, LastingFault};
use crate::fs::DiskConfig;

/// At most one of these takes processes away, so that the others are a majority.
pub(super) fn draw_loss(choices: &Choices, draws: &Draws, config: &mut CoreConfig) {
    if draws.chance("bad disks", choices.bad_disks_percent * 10_000) {
        draw_bad_disks(draws, config);
    } else if draws.chance("lost disks", choices.lost_disks_percent * 10_000) {
        draw_lost_disks(draws, config);
    } else if draws.chance("lasting faults", choices.lasting_faults_percent * 10_000) {
        draw_fault(draws, config);
    }
}

/// Gives a minority of the processes bad disks.
fn draw_bad_disks(draws: &Draws, config: &mut CoreConfig) {
    let processes = minority(draws, config.processes);
    if processes.is_empty() {
        return;
    }
    config.bad_disks =
        processes.into_iter().map(|node| (node, bad_disk(draws, node, &config.disk))).collect();
    let after_ms = draws.stream("restart after").range(1, 2 * config.timeout_ms);
    config.restart_after_ms = draws.chance("restarts", 750_000).then_some(after_ms);
}

/// Lets a minority of the processes lose their disks with the power.
fn draw_lost_disks(draws: &Draws, config: &mut CoreConfig) {
    let lost = DiskConfig { lost_with_power: true, ..config.disk.clone() };
    config.bad_disks =
        minority(draws, config.processes).into_iter().map(|node| (node, lost.clone())).collect();
}

/// Draws the lasting fault of a seed.
fn draw_fault(draws: &Draws, config: &mut CoreConfig) {
    let mut nodes: Vec<NodeId> = (1..=config.processes).map(NodeId).collect();
    draws.stream("processes with lasting faults").shuffle(&mut nodes);
    config.lasting = match nodes[..] {
        [one, other, _, ..] if draws.chance("a lasting cut", 500_000) => {
            Some(LastingFault::Cut(one.min(other), one.max(other)))
        }
        [_, _, _, ..] => Some(LastingFault::Down(minority(draws, config.processes))),
        _ => None,
    };
}

/// Less than half of the processes, in random order.
fn minority(draws: &Draws, processes: u16) -> Vec<NodeId> {
    let most = processes.saturating_sub(1) / 2;
    if most == 0 {
        return Vec::new();
    }
    let mut processes: Vec<NodeId> = (1..=processes).map(NodeId).collect();
    draws.stream("processes with bad disks").shuffle(&mut processes);
    processes.truncate(draws.stream("number of bad disks").range(1, most.into()) as usize);
    processes
}

/// One defect in two thirds of the cases, several in the others.
fn bad_disk(draws: &Draws, node: NodeId, usual: &DiskConfig) -> DiskConfig {
    let name = |what: &str| format!("bad disk of {node}: {what}");
    let defect = draws.stream(&name("defect")).below(6);
    let has = |place: u64, what: &str| defect == place || defect >= 4 && draws.chance(&name(what), 500_000);
    let rate = |what: &str, least: u64| draws.doubling(&name(what), least, least * 64) as u32;
    let mut disk = usual.clone();
    if has(0, "syncs fail") {
        disk.fsync_error_per_million = rate("failed syncs", 1_000);
    }
    if has(1, "reads and writes fail") {
        disk.io_error_per_million = rate("failed reads and writes", 500);
    }
    if has(2, "fills up") {
        disk.capacity_bytes = Some(u64::from(rate("capacity", 2_048)));
    }
    if has(3, "rots") {
        disk.bit_rot_per_million = rate("rot", 4_000);
        // No program can tell damage there from a torn write.
        disk.bit_rot_spares_latest = true;
    }
    disk
}

/// Lets the clocks of the processes run up to `percent` fast or slow, at that limit in a third of the cases.
pub(super) fn draw_clocks(draws: &Draws, config: &mut CoreConfig, percent: u8) {
    let most = i64::from(percent) * 10_000;
    for node in (1..=config.processes).map(NodeId) {
        let mut stream = draws.stream(&format!("clock drift of {node}"));
        let anywhere = stream.range(0, 2 * most as u64) as i64 - most;
        let drift_ppm = match stream.below(6) {
            0 => most,
            1 => -most,
            _ => anywhere,
        };
        config.clocks.entry(node).or_default().drift_ppm = drift_ppm as i32;
    }
}
