//! A cluster with the disks that its runs begin with, and with what its load has learned.

use std::collections::BTreeMap;
use std::ops::{Deref, Range};
use std::sync::Arc;
use std::time::Duration;

use faultrun_common::test_output::TestTotals;
use faultrun_http::plan::learned::Plan;
use serde::{Deserialize, Serialize};
use sim_io::{FaultKind, NodeId};
use sim_process::Process;
use sim_world::fs::{DiskSnapshot, InitialDisk};

use super::cluster::{Cluster, FirstStarts, Load, Test};
use super::faults::Fault;
use super::pace::Pace;

#[derive(Clone)]
pub(crate) struct Prepared {
    pub(crate) cluster: Arc<Cluster>,
    /// Those that `prepare` has left.
    pub(crate) disks: Disks,
    pub(crate) installation: Option<Installation>,
    /// Why there is none, if one was wanted.
    pub(crate) why_unsettled: Option<String>,
    pub(crate) plan: Plan,
    /// Set if `plan` is to have only the main collections. It is the plan of the first start, from which all can be learned.
    pub(crate) postponed: Option<Plan>,
    pub(crate) suite: Option<Suite>,
    /// Only the pilot run that follows such a start has it.
    pub(crate) failed_start: Option<FailedStart>,
    /// Whether the hosts have their new versions from the first start on.
    pub(crate) starts_upgraded: bool,
}

impl Prepared {
    /// Whether some seeds send pairs of requests. A campaign with a new version has only deploys.
    pub(crate) fn has_pairs(&self) -> bool {
        self.plan.has_pairs() && !self.has_deploys()
    }

    pub(crate) fn new(cluster: Cluster) -> Self {
        let (disks, plan) = Default::default();
        Self {
            cluster: cluster.into(),
            disks,
            installation: None,
            why_unsettled: None,
            plan,
            postponed: None,
            suite: None,
            failed_start: None,
            starts_upgraded: false,
        }
    }
}

/// A cluster with the measurements of the pilot run that has made its plan.
#[derive(Clone)]
pub(crate) struct Paced {
    pub(crate) cluster: Arc<Prepared>,
    pub(crate) pace: Pace,
}

impl Deref for Prepared {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

impl Cluster {
    /// Whether the first start is to be saved. By default it is not for a client of programs of this machine, which usually tests a
    /// server under development, and not where a lost disk must come back empty.
    pub(crate) fn wants_installation(&self) -> bool {
        let test = &self.test;
        let has_image = self.services.iter().any(|service| service.image.is_some());
        let is_application = has_image || test.load.learns() || matches!(test.load, Load::None);
        let is_usual = is_application && !test.faults.has(&Fault::LostDisk);
        // The HTTP client explores in that run, and needs the set-up for it.
        let is_possible = test.saves_setup() || !matches!(test.load, Load::Http(_));
        is_possible && test.first_starts.map_or(is_usual, |choice| choice != FirstStarts::Fresh)
    }
}

impl Test {
    /// Whether the installation includes the command `setup`. That may leave state in the memory of a service which is never restarted.
    pub(crate) fn saves_setup(&self) -> bool {
        let has_restarts =
            [FaultKind::Kill, FaultKind::PowerOff].iter().any(|it| self.faults.has(&Fault::Kind(*it)));
        self.setup.is_none()
            || has_restarts && (0..self.faults.services.len()).all(|it| self.faults.may_restart(it))
    }
}

/// What the first start of the cluster and its set-up have left.
#[derive(Clone)]
pub(crate) struct Installation {
    pub(crate) disks: Disks,
    pub(crate) times: FirstStartTimes,
}

/// For the seeds that make that start again.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FirstStartTimes {
    /// These two are as in the [`Pace`](super::pace::Pace).
    pub(crate) settled: Duration,
    pub(crate) ready: Duration,
    /// By host: from the start of its program until it serves or has completed.
    pub(crate) starts: BTreeMap<NodeId, Range<Duration>>,
}

/// The command `tests` without faults.
#[derive(Copy, Clone, Serialize, Deserialize)]
pub(crate) struct Suite {
    pub(crate) time: Duration,
    /// How often a seed can afford it.
    pub(crate) rounds: u64,
    pub(crate) is_repeatable: bool,
    /// `None` if the command is no known test runner.
    pub(crate) totals: Option<TestTotals>,
}

/// The failure that has ended the first start or a pilot run.
#[derive(Clone, Default)]
pub(crate) struct FailedStart {
    pub(crate) shape: String,
    /// The evidence without output and notes.
    pub(crate) headline: String,
    pub(crate) evidence: String,
    pub(crate) has_unknown_cause: bool,
}

#[derive(Clone, Default, Debug)]
pub(crate) struct Disks {
    pub(crate) hosts: BTreeMap<NodeId, InitialDisk>,
    /// The shared ones, by name.
    pub(crate) volumes: BTreeMap<String, InitialDisk>,
}

impl Disks {
    /// Takes the disk and the volumes of `host` from the end of a run.
    pub(crate) fn add(&mut self, host: NodeId, snapshot: DiskSnapshot) {
        let (own, volumes) = snapshot.into_initial();
        self.hosts.insert(host, own);
        self.volumes.extend(volumes);
    }

    /// Lets a program of `host` start with them, in place of the disks that it was given before.
    pub(crate) fn give(&self, host: NodeId, process: Process) -> Process {
        let process = self.hosts.get(&host).cloned().into_iter().fold(process, Process::initial_disk);
        self.volumes.iter().fold(process, |process, (name, disk)| process.initial_volume(name, disk.clone()))
    }
}
