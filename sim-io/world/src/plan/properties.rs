//! The properties of each built-in kind of fault: its impact on a node, its counters and its weight.

use sim_runtime::condition::Condition;
use sim_runtime::rng::hash_name;
use sim_runtime::time::DRIFTING;

use super::faults::FaultKind;
use crate::fs::counters as fs;
use crate::net::{DUPLICATION, LOSS, REORDERING, SLOWNESS, counts as net, tcp};

/// The kinds that only seeds with harsh links have.
pub const HARSH_KINDS: [FaultKind; 3] =
    [FaultKind::JitterBurst, FaultKind::ShortWrites, FaultKind::ShortReads];
/// The share of the seeds that have harsh links. They are 4, 7, 10, 14 and so on, and so meet each other stage of a seed.
const HARSH_SEEDS_PERCENT: u32 = 30;

/// How faults of a kind are counted and weighed.
pub struct Properties {
    /// Names under which faults are counted when they begin: one for all, or those for one, several and all servers.
    pub counters: &'static [&'static str],
    /// The name of the sum of `counters`.
    pub total: &'static str,
    /// Names under which devices count what such a fault did. One that begins while nobody sends or syncs does nothing.
    pub effects: &'static [&'static str],
    /// What it does to a node.
    pub(crate) impact: Impact,
    /// Whether it goes on beside others, in a sequence of its own; the rest share one.
    pub has_own_sequence: bool,
    /// Its weight in [`PlanConfig::all`](super::PlanConfig::all), or in
    /// [`PlanConfig::failing_disks`](super::PlanConfig::failing_disks); 0 where it is in neither.
    pub weight: u32,
    /// The condition of links that it makes worse; where that is disabled, the fault does nothing.
    pub condition: Option<Condition>,
}

/// What a fault does to a node.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Impact {
    /// Its process dies, and is started again.
    Down,
    /// It stands still for a while.
    Stopped,
    /// Others cannot reach it.
    CutOff,
    /// It goes on, worse than before.
    Degraded,
    /// Its disk returns errors or wrong data, on which a correct process may end.
    DiskErrors,
}

impl Properties {
    /// Of a fault that takes nodes away.
    fn outage(impact: Impact, counters: &'static [&'static str]) -> Self {
        Self { impact, has_own_sequence: false, ..Self::new(counters, &[]) }
    }

    /// Of a fault that nodes go on with.
    fn new(counters: &'static [&'static str], effects: &'static [&'static str]) -> Self {
        let impact = Impact::Degraded;
        Self {
            counters,
            total: counters[0],
            effects,
            impact,
            has_own_sequence: true,
            weight: 20,
            condition: None,
        }
    }

    fn total(self, total: &'static str) -> Self {
        Self { total, ..self }
    }

    fn impact(self, impact: Impact) -> Self {
        Self { impact, ..self }
    }

    fn weight(self, weight: u32) -> Self {
        Self { weight, ..self }
    }

    fn worsening(self, condition: Condition) -> Self {
        Self { condition: Some(condition), ..self }
    }
}

impl FaultKind {
    /// The kind whose name has this hash.
    pub fn of_hash(hash: u64) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| hash_name(kind.name()) == hash)
    }

    /// Those of its counters that a cluster of this size can reach.
    pub(super) fn counters_in(self, servers: u16, clients: u16) -> impl Iterator<Item = &'static str> {
        let counters = self.counters();
        let nodes = servers + clients;
        let is_possible = move |at: usize| match (counters.len(), at) {
            // One server, several, all.
            (3, 1) => servers > 2,
            (3, 2) => servers > 1,
            _ if self == Self::Bridge => nodes > 2,
            _ => !self.is_of_links() || nodes > 1,
        };
        counters.iter().enumerate().filter(move |(at, _)| is_possible(*at)).map(|(_, counter)| *counter)
    }

    /// Whether only seeds with harsh links have it. Its weight is their share in percent.
    pub(crate) fn is_harsh(self) -> bool {
        HARSH_KINDS.contains(&self)
    }

    /// Whether it strikes links, and not nodes.
    pub(crate) fn is_of_links(self) -> bool {
        let Properties { impact, condition, .. } = self.properties();
        impact == Impact::CutOff || condition.is_some() || self == Self::ResetConnections
    }
}

#[doc(hidden)]
impl FaultKind {
    pub fn properties(self) -> Properties {
        use Impact::*;
        let (outage, new) = (Properties::outage, Properties::new);
        match self {
            Self::Kill => {
                outage(Down, &["crashes: one", "crashes: several", "crashes: all"]).total("crashes")
            }
            Self::PowerOff => {
                outage(Down, &["power losses: one", "power losses: several", "power losses: all"])
                    .total("power losses")
            }
            Self::Pause => outage(Stopped, &["pauses"]).weight(10),
            Self::Partition => outage(CutOff, &["partitions"]),
            Self::Bridge => outage(CutOff, &["partitions with a bridge"]).weight(5),
            Self::Isolate => outage(CutOff, &["isolations"]).weight(10),
            Self::CutLink => outage(CutOff, &["links cut"]).weight(10),
            Self::CutOneWay => outage(CutOff, &["links cut one way"]).weight(10),
            Self::SlowLinks => new(&["slow links"], &[net::SLOWED]).worsening(SLOWNESS),
            Self::LossBurst => new(&["loss bursts"], &[net::BURST_LOST]).worsening(LOSS),
            Self::DuplicationBurst => {
                new(&["duplication bursts"], &[net::BURST_DUPLICATED]).worsening(DUPLICATION)
            }
            Self::Freeze => new(&["machines frozen"], &[net::FROZEN_HELD, net::FROZEN_LOST, fs::FROZEN])
                .impact(Stopped)
                .weight(10),
            // Reading such a clock is no declared effect: many programs never look at one.
            Self::WallStep => new(&["wall clocks stepped"], &[]).weight(10),
            Self::Drift => new(&["clocks drifting"], &[DRIFTING]).weight(10),
            Self::DiskStall => new(&["disks stalled"], &[fs::STALLED]),
            Self::SlowDisk => new(&["disks slowed down"], &[fs::SLOW]),
            Self::FsyncErrors => new(&["disks that fail fsyncs"], &[fs::FSYNC_ERRORS]).impact(DiskErrors),
            Self::IoErrors => new(&["disks that fail"], &[fs::IO_ERRORS]).impact(DiskErrors),
            Self::DiskFull => new(&["disks filled up"], &[fs::FULL]).impact(DiskErrors),
            Self::BitRot => new(&["disks that rot"], &[fs::ROTTEN]).impact(DiskErrors),
            Self::SlowNode => new(&["nodes slowed down"], &[]).weight(10),
            // Many correct programs rely on their operator here.
            Self::StartTwice => new(&["processes started twice"], &[]).weight(0),
            Self::ResetConnections => new(&["failovers of a load balancer"], &[]).weight(10),
            Self::JitterBurst => {
                new(&["jitter bursts"], &[net::JITTERED]).worsening(REORDERING).weight(HARSH_SEEDS_PERCENT)
            }
            Self::ShortWrites => new(&["bursts of short writes"], &[tcp::WRITES_CUT, tcp::WRITES_REFUSED])
                .worsening(tcp::PARTIAL_WRITE)
                .weight(HARSH_SEEDS_PERCENT),
            Self::ShortReads => new(&["bursts of short reads"], &[tcp::FLIGHTS_SPLIT])
                .worsening(tcp::PARTIAL_READ)
                .weight(HARSH_SEEDS_PERCENT),
        }
    }

    /// The names under which faults of this kind are counted when they begin.
    pub fn counters(self) -> &'static [&'static str] {
        self.properties().counters
    }

    /// The name of the sum of its [counters](FaultKind::counters).
    pub fn total_name(self) -> &'static str {
        self.properties().total
    }

    /// The names under which devices count what a fault of this kind did.
    pub fn effects(self) -> &'static [&'static str] {
        self.properties().effects
    }

    /// Whether faults of this kind go on beside others, in a sequence of their own; the rest share one.
    pub fn has_own_sequence(self) -> bool {
        self.properties().has_own_sequence
    }

    /// Whether the process of a node dies.
    pub fn takes_down(self) -> bool {
        self.properties().impact == Impact::Down
    }

    /// Whether the process of a node dies or stands still.
    pub fn stops_nodes(self) -> bool {
        matches!(self.properties().impact, Impact::Down | Impact::Stopped)
    }

    /// Whether others have to do without the node for a while.
    pub fn takes_away(self) -> bool {
        self.stops_nodes() || self.properties().impact == Impact::CutOff
    }

    /// Whether disks return errors or wrong data, on which a correct process may end.
    pub fn fails_disks(self) -> bool {
        self.properties().impact == Impact::DiskErrors
    }

    /// Whether it makes this condition worse.
    pub fn worsens(self, condition: Condition) -> bool {
        self.properties().condition.is_some_and(|worsened| worsened.name() == condition.name())
    }
}
