//! The faults of a test, by the names that files and `--faults` use.

#[cfg(test)]
mod manual;

use std::collections::{BTreeMap, BTreeSet};

use sim_io::FaultKind::{self, *};
use sim_io::{Incident, PlanConfig};

use crate::file::suggestion;

pub(crate) const UPGRADE: &str = "upgrade";
const ROLLING_DEPLOY: &str = "rolling_deploy";
const DEFAULT: &str = "default";

const PARTITIONS: [FaultKind; 5] = [Partition, Bridge, Isolate, CutLink, CutOneWay];
const BAD_LINKS: [FaultKind; 4] = [SlowLinks, LossBurst, DuplicationBurst, ResetConnections];
/// With the network's faults. Many correct systems rely on their clocks and stop at a disk error, so those are not here.
const OTHER_DEFAULTS: [FaultKind; 6] = [Kill, PowerOff, Pause, Freeze, DiskStall, SlowDisk];

const GROUPS: [(&str, &[&[FaultKind]]); 6] = [
    (DEFAULT, &[&OTHER_DEFAULTS, &PARTITIONS, &[SlowLinks, LossBurst, ResetConnections]]),
    ("none", &[]),
    ("partitions", &[&PARTITIONS]),
    ("network", &[&PARTITIONS, &BAD_LINKS]),
    ("clock", &[&[WallStep, Drift]]),
    ("disk_errors", &[&[FsyncErrors, IoErrors, DiskFull]]),
];

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Faults {
    kinds: BTreeSet<FaultKind>,
    pub(crate) has_rolling_deploy: bool,
    /// Operator commands, and the upgrade.
    pub(crate) own: BTreeSet<String>,
}

impl Faults {
    /// The built-in names.
    pub(crate) fn names() -> impl Iterator<Item = &'static str> {
        // A second copy of a server would not know its health and restart policy.
        let kinds = FaultKind::ALL.into_iter().filter(|kind| *kind != StartTwice).map(FaultKind::name);
        GROUPS.into_iter().map(|(name, _)| name).chain(kinds).chain([ROLLING_DEPLOY])
    }

    /// `own` are the names that the file defines, which `default` includes.
    pub(crate) fn default_with(own: &[&str]) -> Self {
        let mut faults = Self::default();
        faults.add(DEFAULT, own).expect("it is a group");
        faults
    }

    /// Adds a fault or a group, or removes it if `name` begins with `no_`. The error is a suggestion.
    pub(crate) fn add(&mut self, name: &str, own: &[&str]) -> Result<(), String> {
        if let Some(added) = Self::named(name, own) {
            self.kinds.extend(added.kinds);
            self.own.extend(added.own);
            self.has_rolling_deploy |= added.has_rolling_deploy;
        } else if let Some(removed) = name.strip_prefix("no_").and_then(|name| Self::named(name, own)) {
            if *self == Self::default() {
                *self = Self::default_with(own);
            }
            self.kinds.retain(|kind| !removed.kinds.contains(kind));
            self.own.retain(|name| !removed.own.contains(name));
            self.has_rolling_deploy &= !removed.has_rolling_deploy;
        } else {
            let known: Vec<&str> = Self::names().collect();
            return Err(suggestion(name.trim_start_matches("no_"), known.iter().chain(own).copied()));
        }
        Ok(())
    }

    fn named(name: &str, own: &[&str]) -> Option<Self> {
        let is_known = own.contains(&name) || Self::names().any(|known| known == name);
        let group = GROUPS.iter().filter(|(group, _)| *group == name).flat_map(|(_, parts)| parts.concat());
        is_known.then(|| Self {
            kinds: FaultKind::ALL.into_iter().filter(|kind| kind.name() == name).chain(group).collect(),
            has_rolling_deploy: name == ROLLING_DEPLOY,
            own: own
                .iter()
                .filter(|own| name == DEFAULT || name == **own)
                .map(|own| (*own).to_owned())
                .collect(),
        })
    }

    pub(crate) fn fail_disks(&self) -> bool {
        self.kinds.iter().any(|kind| kind.fails_disks())
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The rate of each kind with a sequence of its own, in percent of the rate of outages. Together they have about that rate.
    pub(crate) fn side_weight(&self) -> u32 {
        let kinds = self.kinds.iter().filter(|kind| kind.has_own_sequence()).count() + self.own.len();
        (100 / kinds.max(1) as u32).max(10)
    }

    /// Kinds, weights and incidents; no times.
    pub(crate) fn plan(&self) -> PlanConfig {
        let usual = PlanConfig::all().kinds;
        let weight =
            |kind: &FaultKind| if kind.has_own_sequence() { self.side_weight() } else { usual[kind] };
        let kinds: BTreeMap<_, _> = self.kinds.iter().map(|kind| (*kind, weight(kind))).collect();
        let incidents = self.has_rolling_deploy.then_some(Incident::RollingDeploy).into_iter().collect();
        PlanConfig { kinds, incidents, ..PlanConfig::none() }
    }
}
