//! The built-in faults: each is a row of the table and an `impl Definition` below. [`Fault`] is exhaustive, so a new
//! fault is a [`CustomFault`](crate::CustomFault).
//!
//! The row says: number, name in files, type { parameters }. From it follow the variants of [`Fault`] and [`FaultKind`],
//! the form in files, plans, shrinking and explanations. See `definition.rs` for what an `impl` contains.
//!
//! Not here: times and targets (`planned.rs`), how parameters are drawn (`draws.rs`), effects that several faults share
//! (`cluster.rs`).

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use sim_runtime::device::DeviceApi;
use sim_runtime::time::sleep;
use sim_runtime::{Handle, NodeId, task};

use super::cluster::{Cluster, Effect, End};
use super::definition::{Definition, Impact, Parameter, Properties, faults};
use super::draws::Draws;
use super::planned::{Links, Target};
use super::words::{Words, duration, percent, speed};
use crate::fs::{DiskFault, counters as fs};
use crate::net::{DUPLICATION, LOSS, LinkFault, SLOWNESS, Tcp, counts as net};

faults! {
    /// Processes die at one instant and are started again later. What they wrote is in the page cache.
    0 "kill" Kill { target: Target }
    /// Machines lose power at one instant, and get it back later. What was not synced is at risk.
    1 "power_off" PowerOff { target: Target }
    /// Processes stand still. Their kernels still take datagrams.
    2 "pause" Pause { target: Target }
    /// Nodes reach only those with whom they share a side; a node on no side reaches nobody. Clients are on a side, too.
    3 "partition" Partition { sides: Vec<Vec<NodeId>> }
    /// Nodes reach nobody, and nobody reaches them.
    5 "isolate" Isolate { target: Target }
    /// No message passes between the two, either way.
    6 "cut_link" CutLink { one: Target, other: Target }
    /// No message passes from the one to the other; the way back is open.
    7 "cut_one_way" CutOneWay { from: Target, to: Target }
    /// Messages take `factor` times as long.
    8 "slow_links" SlowLinks { links: Links, factor: u32 }
    /// Messages are lost, in so many (link, 2 ms) of a million.
    9 "loss_burst" LossBurst { links: Links, per_million: u32 }
    /// Messages arrive twice, in so many (link, 2 ms) of a million.
    10 "duplication_burst" DuplicationBurst { links: Links, per_million: u32 }
    /// Whole machines stand still, as when a hypervisor pauses them: nothing is taken or acknowledged, no sync finishes,
    /// timers are late. What arrives waits in the network card, or is lost when that is full.
    11 "freeze" Freeze { target: Target }
    /// Wall clocks jump ahead, or back when negative, and return at the end. `Instant`s do not.
    12 "wall_step" WallStep { target: Target, ahead_ms: i64 }
    /// Clocks run so many parts per million faster than true time; above -1,000,000. `Instant`s do, too.
    13 "drift" Drift { target: Target, ppm: i32 }
    /// Disks finish no sync.
    14 "disk_stall" DiskStall { target: Target }
    /// Disks take 2 to `factor` times as long for a sync, changing every half second.
    15 "slow_disk" SlowDisk { target: Target, factor: u32 }
    /// Syncs fail, in so many (disk, 2 ms) of a million. What they covered is reported clean to the next ones.
    16 "fsync_errors" FsyncErrors { target: Target, per_million: u32 }
    /// All calls to disks fail with EIO, in so many (disk, 2 ms) of a million.
    17 "io_errors" IoErrors { target: Target, per_million: u32 }
    /// Disks are full after so many more bytes: ENOSPC.
    18 "disk_full" DiskFull { target: Target, room_bytes: u64 }
    /// When the power fails meanwhile, bits flip in so many durable sectors of a million.
    19 "bit_rot" BitRot { target: Target, per_million: u32 }
    /// Processes get a millisecond of processor time, then none for `stall_us`, again and again: an overloaded host.
    20 "slow_node" SlowNode { target: Target, stall_us: u64 }
    /// Processes are started a second time while the first copy runs, on the same disk and ports. At the end the operator
    /// notices, stops both, and starts one.
    21 "start_twice" StartTwice { target: Target }
    /// Open TCP connections are reset at the beginning and at the end, as by a load balancer that fails over and back.
    22 "reset_connections" ResetConnections { links: Links }
}

impl Definition for Kill {
    fn properties() -> Properties {
        let counters = &["crashes: one", "crashes: several", "crashes: all"];
        Properties { total: "crashes", ..Properties::outage(Impact::Down, counters) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { target: draws.one_several_or_all(150_000, 50_000) }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.take_down(&self.target, |world, _, running, fault| {
            running.iter().for_each(|node| world.kill(*node, fault));
        })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        format!("{} killed, and restarted after {}", words.are(&self.target), duration(words.lasts_us))
    }
}

impl Definition for PowerOff {
    fn properties() -> Properties {
        let counters = &["power losses: one", "power losses: several", "power losses: all"];
        Properties { total: "power losses", ..Properties::outage(Impact::Down, counters) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { target: draws.one_several_or_all(250_000, 250_000) }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        // Machines whose process is down already lose their page cache, too.
        cluster.take_down(&self.target, |world, machines, _, fault| world.power_off(machines, fault))
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let verb = if words.is_one(&self.target) { "loses" } else { "lose" };
        format!("{} {verb} power {}", words.who(&self.target), words.lasts())
    }
    fn milder(&self) -> Vec<Fault> {
        vec![Kill { target: self.target.clone() }.into()]
    }
}

impl Definition for Pause {
    fn properties() -> Properties {
        Properties { weight: 10, ..Properties::outage(Impact::Stopped, &["pauses"]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { target: draws.one_several_or_all(100_000, 0) }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.stop(&self.target, Handle::pause)
    }
    fn describe(&self, words: &Words<'_>) -> String {
        format!("{} paused {}", words.are(&self.target), words.lasts())
    }
}

impl Definition for Partition {
    fn properties() -> Properties {
        Properties::outage(Impact::CutOff, &["partitions"])
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { sides: draws.halves() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        let share_a_side = |a, b| self.sides.iter().any(|side| side.contains(&a) && side.contains(&b));
        let links = cluster.links_where(|a, b| !share_a_side(a, b));
        cluster.cut(self.sides.first().cloned().unwrap_or_default(), links)
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let sides: Vec<String> = self.sides.iter().map(|side| words.list(side)).collect();
        format!("the network is split {}: {}", words.lasts(), sides.join(" | "))
    }
}

impl Partition {
    pub(super) fn has_bridge(&self) -> bool {
        let sides_of = |node: &NodeId| self.sides.iter().filter(|side| side.contains(node)).count();
        self.sides.iter().flatten().any(|node| sides_of(node) > 1)
    }
}

/// A kind of its own, and in files a partition.
struct Bridge;

impl Bridge {
    fn properties() -> Properties {
        Properties { weight: 5, ..Properties::outage(Impact::CutOff, &["partitions with a bridge"]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Partition {
        Partition { sides: draws.bridge() }
    }
}

impl Definition for Isolate {
    fn properties() -> Properties {
        Properties { weight: 10, ..Properties::outage(Impact::CutOff, &["isolations"]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { target: draws.one() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.cut_links(Links::Of(self.target.clone()))
    }
    fn describe(&self, words: &Words<'_>) -> String {
        format!("{} cannot reach or hear anybody {}", words.who(&self.target), words.lasts())
    }
}

impl Definition for CutLink {
    fn properties() -> Properties {
        Properties { weight: 10, ..Properties::outage(Impact::CutOff, &["links cut"]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        let (one, other) = draws.two();
        Self { one, other }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.cut_links(Links::Between { one: self.one.clone(), other: self.other.clone() })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let (one, other) = words.ends(&self.one, &self.other);
        if words.is_one(&self.other) {
            format!("{one} and {other} cannot reach each other {}", words.lasts())
        } else {
            format!("{one} cannot reach or hear {other} {}", words.lasts())
        }
    }
    fn milder(&self) -> Vec<Fault> {
        let one_way = |from: &Target, to: &Target| CutOneWay { from: from.clone(), to: to.clone() }.into();
        vec![one_way(&self.one, &self.other), one_way(&self.other, &self.one)]
    }
}

impl Definition for CutOneWay {
    fn properties() -> Properties {
        Properties { weight: 10, ..Properties::outage(Impact::CutOff, &["links cut one way"]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        let (from, to) = draws.two();
        if draws.coin() { Self { from, to } } else { Self { from: to, to: from } }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.cut_links(Links::OneWay { from: self.from.clone(), to: self.to.clone() })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let (from, to) = words.ends(&self.from, &self.to);
        format!("{from} cannot reach {to} {}", words.lasts())
    }
}

impl Definition for SlowLinks {
    fn properties() -> Properties {
        Properties { condition: Some(SLOWNESS), ..Properties::new(&["slow links"], &[net::SLOWED]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { factor: draws.doubled(2, 5) as u32, links: draws.links() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.disturb(&self.links, LinkFault::Slow { factor: self.factor })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let (links, factor) = (words.links(&self.links), self.factor);
        format!("messages {links} take {factor} times as long {}", words.lasts())
    }
    fn milder(&self) -> Vec<Fault> {
        self.links.halves().map(|links| Self { links, ..*self }.into()).collect()
    }
}

impl Definition for LossBurst {
    fn properties() -> Properties {
        Properties { condition: Some(LOSS), ..Properties::new(&["loss bursts"], &[net::BURST_LOST]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { per_million: draws.mostly(), links: draws.links() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.disturb(&self.links, LinkFault::Loss { per_million: self.per_million })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let (share, links) = (percent(self.per_million), words.links(&self.links));
        format!("{share} of the messages {links} are lost {}", words.lasts())
    }
    fn milder(&self) -> Vec<Fault> {
        self.links.halves().map(|links| Self { links, ..*self }.into()).collect()
    }
}

impl Definition for DuplicationBurst {
    fn properties() -> Properties {
        let properties = Properties::new(&["duplication bursts"], &[net::BURST_DUPLICATED]);
        Properties { condition: Some(DUPLICATION), ..properties }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { per_million: draws.mostly(), links: draws.links() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.disturb(&self.links, LinkFault::Duplication { per_million: self.per_million })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let (share, links) = (percent(self.per_million), words.links(&self.links));
        format!("{share} of the messages {links} arrive twice {}", words.lasts())
    }
    fn milder(&self) -> Vec<Fault> {
        self.links.halves().map(|links| Self { links, ..*self }.into()).collect()
    }
}

impl Definition for Freeze {
    fn properties() -> Properties {
        let effects = &[net::FROZEN_HELD, net::FROZEN_LOST, fs::FROZEN];
        Properties { impact: Impact::Stopped, weight: 10, ..Properties::new(&["machines frozen"], effects) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { target: draws.one_several_or_all(100_000, 0) }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.stop(&self.target, Handle::freeze)
    }
    fn describe(&self, words: &Words<'_>) -> String {
        format!("{} frozen with the whole machine {}", words.are(&self.target), words.lasts())
    }
    fn milder(&self) -> Vec<Fault> {
        vec![Pause { target: self.target.clone() }.into()]
    }
}

impl Definition for WallStep {
    fn properties() -> Properties {
        // Reading such a clock is no declared effect: many programs never look at one.
        Properties { weight: 10, ..Properties::new(&["wall clocks stepped"], &[]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        // A millisecond to an hour.
        let ahead_ms = draws.doubled(1, 21) as i64;
        Self { ahead_ms: draws.either_way(ahead_ms), target: draws.one() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        let (world, nodes) = (cluster.world.clone(), cluster.nodes(&self.target));
        let ahead_ns = self.ahead_ms.saturating_mul(1_000_000);
        (!nodes.is_empty()).then(|| {
            Effect::new(nodes.clone(), move || {
                nodes.iter().for_each(|node| world.step_wall(*node, ahead_ns));
                move || nodes.iter().for_each(|node| world.step_wall(*node, ahead_ns.saturating_neg()))
            })
        })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let way = if self.ahead_ms < 0 { "back" } else { "ahead" };
        let by = duration(self.ahead_ms.unsigned_abs().saturating_mul(1_000));
        format!("{} {by} {way} {}", words.owned(&self.target, "wall clock is"), words.lasts())
    }
}

impl Drift {
    /// The largest drift, fast or slow, of a fault that a seed or a search draws. While the fault lasts, its drift replaces
    /// that of the node's clock: drifts never add up.
    pub const MAX_DRAWN_PPM: u32 = Self::MIN_DRAWN_PPM << (Self::DOUBLINGS + 1);
    const MIN_DRAWN_PPM: u32 = 50;
    const DOUBLINGS: u32 = 10;
}

impl Definition for Drift {
    fn properties() -> Properties {
        Properties { weight: 10, ..Properties::new(&["clocks drifting"], &[sim_runtime::time::DRIFTING]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        // From a quartz on a hot day to a clock that is slewed as fast as possible.
        let ppm = draws.doubled(Self::MIN_DRAWN_PPM.into(), Self::DOUBLINGS.into()) as i64;
        Self { ppm: draws.either_way(ppm) as i32, target: draws.one() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        let (world, ppm) = (cluster.world.clone(), self.ppm);
        let mut nodes = cluster.nodes(&self.target);
        nodes.retain(|node| !cluster.is_struck(FaultKind::Drift, *node));
        (!nodes.is_empty()).then(|| {
            Effect::new(nodes.clone(), move || {
                let before: Vec<(NodeId, i32)> =
                    nodes.iter().map(|node| (*node, world.drift_ppm(*node))).collect();
                nodes.iter().for_each(|node| world.set_drift(*node, ppm));
                move || before.iter().for_each(|(node, ppm)| world.set_drift(*node, *ppm))
            })
        })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        format!("{} {} {}", words.owned(&self.target, "clock runs"), speed(self.ppm), words.lasts())
    }
}

impl Definition for DiskStall {
    fn properties() -> Properties {
        Properties::new(&["disks stalled"], &[fs::STALLED])
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { target: draws.one() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.impair_disks(&self.target, DiskFault::Stall)
    }
    fn describe(&self, words: &Words<'_>) -> String {
        format!("{} finishes no sync {}", words.disk(&self.target), words.lasts())
    }
}

impl Definition for SlowDisk {
    fn properties() -> Properties {
        Properties::new(&["disks slowed down"], &[fs::SLOW])
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { factor: draws.doubled(2, 4) as u32, target: draws.one() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.impair_disks(&self.target, DiskFault::Slow { factor: self.factor })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let (disk, factor) = (words.disk(&self.target), self.factor);
        format!("{disk} takes up to {factor} times as long for a sync, {}", words.lasts())
    }
}

impl Definition for FsyncErrors {
    fn properties() -> Properties {
        let impact = Impact::DiskErrors;
        Properties { impact, ..Properties::new(&["disks that fail fsyncs"], &[fs::FSYNC_ERRORS]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { per_million: draws.mostly(), target: draws.one() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.impair_disks(&self.target, DiskFault::FsyncErrors { per_million: self.per_million })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        format!(
            "{} fails {} of its syncs {}",
            words.disk(&self.target),
            percent(self.per_million),
            words.lasts()
        )
    }
}

impl Definition for IoErrors {
    fn properties() -> Properties {
        let impact = Impact::DiskErrors;
        Properties { impact, ..Properties::new(&["disks that fail"], &[fs::IO_ERRORS]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { per_million: draws.mostly(), target: draws.one() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.impair_disks(&self.target, DiskFault::IoErrors { per_million: self.per_million })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let (disk, share) = (words.disk(&self.target), percent(self.per_million));
        format!("{disk} fails {share} of its reads and writes {}", words.lasts())
    }
}

impl Definition for DiskFull {
    fn properties() -> Properties {
        let impact = Impact::DiskErrors;
        Properties { impact, ..Properties::new(&["disks filled up"], &[fs::FULL]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { room_bytes: draws.doubled(1, 12) - 1, target: draws.one() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.impair_disks(&self.target, DiskFault::Full { room_bytes: self.room_bytes })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let (disk, room_bytes) = (words.disk(&self.target), self.room_bytes);
        format!("{disk} is full after {room_bytes} more bytes, {}", words.lasts())
    }
}

impl Definition for BitRot {
    fn properties() -> Properties {
        let impact = Impact::DiskErrors;
        Properties { impact, ..Properties::new(&["disks that rot"], &[fs::ROTTEN]) }
    }
    fn lasts_us(draws: &mut Draws<'_>) -> u64 {
        // It shows when the power fails meanwhile.
        draws.longest_us()
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { per_million: draws.doubled(500, 9) as u32, target: draws.one() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        cluster.impair_disks(&self.target, DiskFault::Rot { per_million: self.per_million })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let (disk, share) = (words.disk(&self.target), percent(self.per_million));
        format!("{disk} flips bits in {share} of its sectors at a power loss, {}", words.lasts())
    }
}

impl Definition for SlowNode {
    fn properties() -> Properties {
        Properties { weight: 10, ..Properties::new(&["nodes slowed down"], &[]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { stall_us: draws.doubled(500, 6), target: draws.one() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        let (cluster, nodes) = (cluster.clone(), cluster.nodes(&self.target));
        let (target, stall) = (Target::Nodes(nodes.clone()), Duration::from_micros(self.stall_us));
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
    fn describe(&self, words: &Words<'_>) -> String {
        let (nodes, stall) = (words.who(&self.target), duration(self.stall_us));
        format!("{nodes} runs for 1 ms and stands still for {stall}, again and again, {}", words.lasts())
    }
}

impl Definition for StartTwice {
    fn properties() -> Properties {
        // Many correct programs rely on their operator here.
        Properties { weight: 0, ..Properties::new(&["processes started twice"], &[]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { target: draws.one() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        let (world, fault, processes) =
            (cluster.world.clone(), cluster.fault, cluster.processes(&self.target));
        let nodes: Vec<NodeId> = processes.iter().map(|process| process.node).collect();
        (!nodes.is_empty()).then(|| {
            Effect::new(nodes, move || {
                processes.iter().for_each(|process| world.start_copy(process.node));
                move || {
                    for process in processes.into_iter().filter(|process| world.is_live(*process)) {
                        world.kill(process.node, fault);
                        world.boot(process.node);
                    }
                }
            })
        })
    }
    fn describe(&self, words: &Words<'_>) -> String {
        let restarted = duration(words.lasts_us);
        format!("{} started a second time, and restarted after {restarted}", words.are(&self.target))
    }
}

impl Definition for ResetConnections {
    fn properties() -> Properties {
        Properties { weight: 10, ..Properties::new(&["failovers of a load balancer"], &[]) }
    }
    fn draw(draws: &mut Draws<'_>) -> Self {
        Self { links: draws.links() }
    }
    fn effect(&self, cluster: &Cluster) -> Option<Effect> {
        let (world, links) = (cluster.world.clone(), cluster.links(&self.links));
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
    fn describe(&self, words: &Words<'_>) -> String {
        let after = duration(words.lasts_us);
        format!("connections {} are reset, and once more after {after}", words.links(&self.links))
    }
}
