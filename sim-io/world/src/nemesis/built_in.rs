//! The effects of the built-in faults.
//!
//! Not here: effects that several faults share (`cluster.rs`).

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use sim_runtime::device::DeviceApi;
use sim_runtime::time::sleep;
use sim_runtime::{Handle, NodeId, task};

use super::cluster::{Cluster, Effect, End};
use super::scripted::Script;
use crate::fs::DiskFault;
use crate::net::{LinkFault, Tcp};
use crate::plan::faults::*;
use crate::plan::{Links, Target};

/// What a fault does to the nodes and links that it finds; `None` when there is nothing to do.
pub(super) fn effect(fault: &Fault, cluster: &Cluster) -> Option<Effect> {
    match fault.clone() {
        Fault::Kill(Kill { target }) => kill(&target, cluster),
        // Machines whose process is down already lose their page cache, too.
        Fault::PowerOff(PowerOff { target }) => {
            cluster.take_down(&target, |world, machines, _, fault| world.power_off(machines, fault))
        }
        Fault::Pause(Pause { target }) => cluster.stop(&target, Handle::pause),
        Fault::Partition(Partition { sides }) => partition(&sides, cluster),
        Fault::Isolate(Isolate { target }) => cluster.cut_links(Links::Of(target)),
        Fault::CutLink(CutLink { one, other }) => cluster.cut_links(Links::Between { one, other }),
        Fault::CutOneWay(CutOneWay { from, to }) => cluster.cut_links(Links::OneWay { from, to }),
        Fault::SlowLinks(SlowLinks { links, factor }) => cluster.disturb(&links, LinkFault::Slow { factor }),
        Fault::LossBurst(LossBurst { links, per_million }) => {
            cluster.disturb(&links, LinkFault::Loss { per_million })
        }
        Fault::DuplicationBurst(DuplicationBurst { links, per_million }) => {
            cluster.disturb(&links, LinkFault::Duplication { per_million })
        }
        Fault::Freeze(Freeze { target }) => cluster.stop(&target, Handle::freeze),
        Fault::WallStep(WallStep { target, ahead_ms }) => step_wall_clocks(&target, ahead_ms, cluster),
        Fault::Drift(Drift { target, ppm }) => drift(&target, ppm, cluster),
        Fault::DiskStall(DiskStall { target }) => cluster.impair_disks(&target, DiskFault::Stall),
        Fault::SlowDisk(SlowDisk { target, factor }) => {
            cluster.impair_disks(&target, DiskFault::Slow { factor })
        }
        Fault::FsyncErrors(FsyncErrors { target, per_million }) => {
            cluster.impair_disks(&target, DiskFault::FsyncErrors { per_million })
        }
        Fault::IoErrors(IoErrors { target, per_million }) => {
            cluster.impair_disks(&target, DiskFault::IoErrors { per_million })
        }
        Fault::DiskFull(DiskFull { target, room_bytes }) => {
            cluster.impair_disks(&target, DiskFault::Full { room_bytes })
        }
        Fault::BitRot(BitRot { target, per_million }) => {
            cluster.impair_disks(&target, DiskFault::Rot { per_million })
        }
        Fault::SlowNode(SlowNode { target, stall_us }) => slow_down(&target, stall_us, cluster),
        Fault::StartTwice(StartTwice { target }) => start_twice(&target, cluster),
        Fault::ResetConnections(ResetConnections { links }) => reset_connections(&links, cluster),
        Fault::JitterBurst(JitterBurst { links, per_million, max_us }) => {
            cluster.disturb(&links, LinkFault::Jitter { per_million, max_us })
        }
        Fault::ShortWrites(ShortWrites { links, per_million }) => {
            shorten_writes(&links, per_million, cluster)
        }
        Fault::ShortReads(ShortReads { links, per_million }) => {
            cluster.disturb(&links, LinkFault::ShortReads { per_million })
        }
    }
}

pub(super) fn kill(target: &Target, cluster: &Cluster) -> Option<Effect> {
    cluster.take_down(target, |world, _, running, fault| {
        running.iter().for_each(|node| world.kill(*node, fault));
    })
}

fn partition(sides: &[Vec<NodeId>], cluster: &Cluster) -> Option<Effect> {
    let share_a_side = |a, b| sides.iter().any(|side| side.contains(&a) && side.contains(&b));
    let links = cluster.links_where(|a, b| !share_a_side(a, b));
    cluster.cut(sides.first().cloned().unwrap_or_default(), links)
}

fn step_wall_clocks(target: &Target, ahead_ms: i64, cluster: &Cluster) -> Option<Effect> {
    let (world, nodes) = (cluster.world.clone(), cluster.nodes(target));
    let ahead_ns = ahead_ms.saturating_mul(1_000_000);
    (!nodes.is_empty()).then(|| {
        Effect::new(nodes.clone(), move || {
            nodes.iter().for_each(|node| world.step_wall(*node, ahead_ns));
            move || nodes.iter().for_each(|node| world.step_wall(*node, ahead_ns.saturating_neg()))
        })
    })
}

fn drift(target: &Target, ppm: i32, cluster: &Cluster) -> Option<Effect> {
    let world = cluster.world.clone();
    let mut nodes = cluster.nodes(target);
    nodes.retain(|node| !cluster.is_struck(FaultKind::Drift.name(), *node));
    (!nodes.is_empty()).then(|| {
        Effect::new(nodes.clone(), move || {
            let before: Vec<(NodeId, i32)> =
                nodes.iter().map(|node| (*node, world.drift_ppm(*node))).collect();
            nodes.iter().for_each(|node| world.set_drift(*node, ppm));
            move || before.iter().for_each(|(node, ppm)| world.set_drift(*node, *ppm))
        })
    })
}

fn slow_down(target: &Target, stall_us: u64, cluster: &Cluster) -> Option<Effect> {
    let (cluster, nodes) = (cluster.clone(), cluster.nodes(target));
    let (target, stall) = (Target::Nodes(nodes.clone()), Duration::from_micros(stall_us));
    (!nodes.is_empty()).then(|| {
        Effect::new(nodes, move || {
            let stalled = Rc::new(Cell::new(None::<End>));
            let resume = stalled.clone();
            let stalls = task("slow node").key(cluster.fault).spawn(async move {
                loop {
                    stalled.set(cluster.stop(&target, Handle::pause).map(|pause| (pause.begin)()));
                    sleep(stall).await;
                    stalled.take().into_iter().for_each(|resume| resume());
                    sleep(Duration::from_millis(1)).await;
                }
            });
            move || {
                stalls.abort();
                resume.take().into_iter().for_each(|resume| resume());
            }
        })
    })
}

fn start_twice(target: &Target, cluster: &Cluster) -> Option<Effect> {
    let (world, fault, processes) = (cluster.world.clone(), cluster.fault, cluster.processes(target));
    let nodes: Vec<NodeId> = processes.iter().map(|process| process.node).collect();
    (!nodes.is_empty()).then(|| {
        Effect::new(nodes, move || {
            processes.iter().for_each(|process| world.start_copy(process.node));
            move || {
                for process in processes.into_iter().filter(|process| world.is_live(*process)) {
                    world.kill(process.node, fault);
                    Script::of(&world).boot(&world, process.node);
                }
            }
        })
    })
}

fn shorten_writes(links: &Links, per_million: u32, cluster: &Cluster) -> Option<Effect> {
    let Effect { nodes, begin } = cluster.disturb(links, LinkFault::ShortWrites { per_million })?;
    let world = cluster.world.clone();
    Some(Effect::new(nodes, move || {
        let end = begin();
        move || {
            end();
            world.device::<Tcp>().end_stalls(&world);
        }
    }))
}

fn reset_connections(links: &Links, cluster: &Cluster) -> Option<Effect> {
    let (world, links) = (cluster.world.clone(), cluster.links(links));
    let nodes: Vec<NodeId> = links.iter().map(|(from, _)| *from).collect();
    let reset = move || {
        let tcp = world.device::<Tcp>();
        links.iter().for_each(|(one, other)| tcp.reset_connections(&world, *one, *other));
    };
    (!nodes.is_empty()).then(|| {
        Effect::new(nodes, move || {
            reset();
            reset
        })
    })
}
