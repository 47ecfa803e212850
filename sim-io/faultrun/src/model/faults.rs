//! The faults of a test, by the names that files and `--faults` use, and the services that each may strike.
//!
//! Not here: reading lists of names (`file::extension::faults`).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use sim_io::FaultKind::{self, *};
use sim_io::{Incident, PlanConfig};
use sim_world::plan::HARSH_KINDS;

use super::cluster::ServiceId;

pub(crate) const UPGRADE: &str = "upgrade";
pub(crate) const ROLLBACK: &str = "rollback";
pub(crate) const DEFAULT: &str = "default";

const PARTITIONS: [FaultKind; 5] = [Partition, Bridge, Isolate, CutLink, CutOneWay];
const BAD_LINKS: [FaultKind; 4] = [SlowLinks, LossBurst, DuplicationBurst, ResetConnections];
/// With the network's faults. Many correct systems rely on their clocks and stop at a disk error, so those are not here.
const OTHER_DEFAULTS: [FaultKind; 6] = [Kill, PowerOff, Pause, Freeze, DiskStall, SlowDisk];

pub(crate) const GROUPS: [(&str, &[&[FaultKind]]); 6] = [
    (DEFAULT, &[&OTHER_DEFAULTS, &PARTITIONS, &[SlowLinks, LossBurst, ResetConnections]]),
    ("none", &[]),
    ("partitions", &[&PARTITIONS]),
    ("network", &[&PARTITIONS, &BAD_LINKS]),
    ("clock", &[&[WallStep, Drift]]),
    ("disk_errors", &[&[FsyncErrors, IoErrors, DiskFull]]),
];

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Fault {
    Kind(FaultKind),
    RollingDeploy,
    KillProcess,
    HoldThreads,
    PauseClient,
    LongOutage,
    LostDisk,
    LostHost,
    /// An operator command, the upgrade or its rollback.
    Own(String),
}

pub(crate) type FaultSet = BTreeSet<Fault>;

impl Fault {
    /// All that a file can name without defining them.
    pub(crate) fn built_in() -> impl Iterator<Item = Self> {
        // A second copy of a server would not know its health and restart policy. Harsh links are only for Rust tests.
        let is_offered = |kind: &FaultKind| *kind != StartTwice && !HARSH_KINDS.contains(kind);
        let kinds = FaultKind::ALL.into_iter().filter(is_offered).map(Self::Kind);
        use Fault::*;
        kinds.chain([RollingDeploy, KillProcess, HoldThreads, PauseClient, LongOutage, LostDisk, LostHost])
    }

    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Kind(kind) => kind.name(),
            Self::RollingDeploy => "rolling_deploy",
            Self::KillProcess => "kill_process",
            Self::HoldThreads => sim_world::holds::HOLD_THREADS.as_str(),
            Self::PauseClient => "pause_client",
            Self::LongOutage => "long_outage",
            Self::LostDisk => "lost_disk",
            Self::LostHost => "lost_host",
            Self::Own(name) => name,
        }
    }

    /// Whether it can be on for one service and off for another.
    pub(crate) fn is_of_services(&self) -> bool {
        !matches!(self, Self::PauseClient | Self::LongOutage)
    }
}

/// The faults that a name stands for. `usual` are those of `default` that depend on the file.
pub(crate) fn named(name: &str, usual: &FaultSet) -> Option<FaultSet> {
    if let Some((_, parts)) = GROUPS.iter().find(|(group, _)| *group == name) {
        let further = usual.iter().filter(|_| name == DEFAULT).cloned();
        return Some(parts.concat().into_iter().map(Fault::Kind).chain(further).collect());
    }
    let fault = Fault::built_in().chain(usual.iter().cloned()).find(|fault| fault.name() == name)?;
    Some([fault].into())
}

/// The built-in names.
pub(crate) fn names() -> Vec<String> {
    let groups = GROUPS.into_iter().map(|(name, _)| name.to_owned());
    groups.chain(Fault::built_in().map(|fault| fault.name().to_owned())).collect()
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Faults {
    /// Those that strike anything.
    pub(crate) enabled: FaultSet,
    /// By [`ServiceId`].
    pub(crate) services: Vec<Exposure>,
    /// The services of a rolling deploy, if any is named for it. Otherwise it has those that kills may strike.
    pub(crate) deployed: Option<Vec<ServiceId>>,
    /// `None`: the pilot run finds a limit.
    pub(crate) longest_outage: Option<Duration>,
}

/// The faults of one service. One that is in neither set can still strike its links to other services.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Exposure {
    pub(crate) struck: FaultSet,
    pub(crate) spared: FaultSet,
}

impl Faults {
    pub(crate) fn has(&self, fault: &Fault) -> bool {
        self.enabled.contains(fault)
    }

    pub(crate) fn strikes(&self, fault: &Fault, service: ServiceId) -> bool {
        self.services[service].struck.contains(fault)
    }

    pub(crate) fn spares(&self, kind: FaultKind, service: ServiceId) -> bool {
        self.services[service].spared.contains(&Fault::Kind(kind))
    }

    /// False for a mock, which need not survive a restart.
    pub(crate) fn may_restart(&self, service: ServiceId) -> bool {
        !(self.spares(Kill, service) && self.spares(PowerOff, service))
    }

    fn kinds(&self) -> impl Iterator<Item = FaultKind> {
        FaultKind::ALL.into_iter().filter(|kind| self.has(&Fault::Kind(*kind)))
    }

    pub(crate) fn fail_disks_of(&self, service: ServiceId) -> bool {
        self.kinds().any(|kind| kind.fails_disks() && self.strikes(&Fault::Kind(kind), service))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.enabled.is_empty()
    }

    /// The rate of each kind with a sequence of its own, in percent of the rate of outages. Together they have about that rate.
    pub(crate) fn side_weight(&self) -> u32 {
        let own = self.enabled.iter().filter(|fault| matches!(fault, Fault::Own(_))).count();
        let kinds = self.kinds().filter(|kind| kind.has_own_sequence()).count() + own;
        (100 / kinds.max(1) as u32).max(10)
    }

    /// Kinds, weights and incidents; no times.
    pub(crate) fn plan(&self) -> PlanConfig {
        let usual = PlanConfig::all().kinds;
        let weight =
            |kind: FaultKind| if kind.has_own_sequence() { self.side_weight() } else { usual[&kind] };
        let kinds: BTreeMap<_, _> = self.kinds().map(|kind| (kind, weight(kind))).collect();
        let incidents =
            self.has(&Fault::RollingDeploy).then_some(Incident::RollingDeploy).into_iter().collect();
        PlanConfig { kinds, incidents, ..PlanConfig::none() }
    }
}
