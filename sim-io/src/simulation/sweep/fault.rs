//! The faults of a sweep, and the choice among them.
//!
//! Invariant: unless the user names the faults, a sweep has only those that the simulation enables, or milder ones
//! (`draw/permitted.rs`).

use std::fmt;
use std::str::FromStr;

use serde::Serialize;
use sim_ordered::OrderedSet;
use sim_runtime::NodeId;
use sim_world::moments::MomentKind;

use super::pilot::PilotMoment;
use crate::draw::{Added, Enabled, Search};
use crate::plan::{FaultKind, MOST_CALLERS, MomentFault, PlanConfig, Reach};
use crate::simulation::{Core, CoreConfig, CoreTimeline};

/// A fault that a sweep tries.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SweepFault {
    /// The node is killed and restarted.
    Kill,
    /// The node loses power.
    PowerOff,
    /// All processes lose power.
    PowerOffAll,
    /// The node is paused.
    Pause,
    /// The node reaches nobody, and nobody reaches it.
    Isolate,
    /// The message is lost. TCP sends it again.
    Lose,
    /// The message is held back.
    Delay,
    /// A connection on which the node owes an answer is reset.
    CallerGone,
    /// The write or sync fails with `EIO`.
    IoError,
    /// A [marked future](crate::cancellable) is dropped at this wait.
    Cancel,
}

impl SweepFault {
    /// All of them.
    pub const ALL: &[Self] = &[
        Self::Kill,
        Self::PowerOff,
        Self::PowerOffAll,
        Self::Pause,
        Self::Isolate,
        Self::Lose,
        Self::Delay,
        Self::CallerGone,
        Self::IoError,
        Self::Cancel,
    ];

    /// Its name on the command line and in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::PowerOff => "power_off",
            Self::PowerOffAll => "power_off_all",
            Self::Pause => "pause",
            Self::Isolate => "isolate",
            Self::Lose => "lose",
            Self::Delay => "delay",
            Self::CallerGone => "caller_gone",
            Self::IoError => "io_error",
            Self::Cancel => "cancel",
        }
    }

    /// Its row in the table of permitted faults. Cancellation has none, since a mark permits it.
    fn added(self) -> Option<Added> {
        Some(match self {
            Self::Kill => Added::ToNode(FaultKind::Kill),
            Self::PowerOff | Self::PowerOffAll => Added::ToNode(FaultKind::PowerOff),
            Self::Pause => Added::ToNode(FaultKind::Pause),
            Self::Isolate => Added::ToNode(FaultKind::Isolate),
            Self::Lose => Added::AtMoment(MomentFault::Lost),
            Self::Delay => Added::AtMoment(MomentFault::HeldBack),
            Self::CallerGone => Added::AtMoment(MomentFault::CALLER_GONE),
            Self::IoError => Added::AtMoment(MomentFault::IoError),
            Self::Cancel => return None,
        })
    }
}

impl fmt::Display for SweepFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for SweepFault {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL.iter().copied().find(|fault| fault.name() == text).ok_or_else(|| {
            let names: Vec<_> = Self::ALL.iter().map(|fault| fault.name()).collect();
            format!("expected one of {}", names.join(", "))
        })
    }
}

/// The faults of one sweep, and the nodes that they may strike.
pub(super) struct Choice {
    pub faults: OrderedSet<SweepFault>,
    /// The user or the program has named them.
    pub is_explicit: bool,
    processes: u16,
    strikes_clients: bool,
    /// Whether writes may fail on any process, and whether syncs may.
    writes_fail: bool,
    syncs_fail: bool,
    failing_disks: OrderedSet<NodeId>,
    reach: Reach,
}

impl Choice {
    /// A swarm gives a timeline only some of the faults of its simulation.
    pub fn new(simulation: &Core, timeline: &CoreTimeline, named: Option<OrderedSet<SweepFault>>) -> Self {
        let config = &timeline.config;
        let plans = [&simulation.config.faults, &config.faults];
        let mut enabled = plans.map(Enabled::by).concat();
        if enabled.is_empty() {
            enabled = Enabled::by(&PlanConfig::all());
        }
        let failing_disks = failing_disks(config);
        enabled.extend((config.network.loss_per_million > 0).then_some(Enabled::LossyNetwork));
        enabled.extend((!failing_disks.is_empty()).then_some(Enabled::FailingDisk));
        let is_enabled =
            |fault: &SweepFault| fault.added().is_none_or(|added| Search::Sweep.permits(added, &enabled));
        let is_explicit = named.is_some();
        let writes_fail = is_explicit || enabled.contains(&Enabled::Kind(FaultKind::IoErrors));
        Self {
            faults: named.unwrap_or_else(|| SweepFault::ALL.iter().copied().filter(is_enabled).collect()),
            is_explicit,
            processes: config.processes,
            strikes_clients: plans.iter().any(|plan| plan.clients_struck_per_million > 0),
            writes_fail,
            syncs_fail: writes_fail || enabled.contains(&Enabled::Kind(FaultKind::FsyncErrors)),
            failing_disks,
            reach: simulation.custom_faults.table.reach.clone(),
        }
    }

    /// Keeps the kill, and one kind of power loss.
    pub fn keep_stops(&mut self) {
        let is_limited = self.reach.is_limited(FaultKind::PowerOff);
        let stops =
            [SweepFault::Kill, if is_limited { SweepFault::PowerOff } else { SweepFault::PowerOffAll }];
        self.faults = stops.into_iter().filter(|fault| self.faults.contains(fault)).collect();
        self.is_explicit = true;
    }

    /// In how many ways `fault` can be injected at `moment`.
    pub fn ways(&self, fault: SweepFault, moment: &PilotMoment) -> usize {
        let (is_process, kind) = (moment.node.0 <= self.processes, moment.aim.kind);
        let may_stop = is_process || self.strikes_clients;
        let added = match (fault.added(), moment.drops) {
            (Some(added), None) => added,
            (None, Some(drops)) => return drops.len(),
            _ => return 0,
        };
        let is_reached = match added {
            Added::ToNode(kind) if fault == SweepFault::PowerOffAll => {
                self.reach.targets(kind, self.processes).len() > 1 || !self.reach.is_limited(kind)
            }
            Added::ToNode(kind) => self.reach.is_target(kind, moment.node),
            Added::AtMoment(fault) => self.reach.has_call(fault.whole(), moment.node, moment.peer),
        };
        if !is_reached {
            return 0;
        }
        usize::from(match fault {
            SweepFault::Kill | SweepFault::PowerOff | SweepFault::Pause => may_stop,
            SweepFault::PowerOffAll => {
                let is_power_off =
                    is_process && self.processes == 1 && self.faults.contains(&SweepFault::PowerOff);
                self.processes > 0 && !is_power_off
            }
            SweepFault::Isolate | SweepFault::Cancel => true,
            SweepFault::Lose | SweepFault::Delay => moment.may_fail && kind.sends(),
            SweepFault::CallerGone => return moment.callers.min(MOST_CALLERS),
            // Nobody restarts a workload that returns an error.
            SweepFault::IoError => {
                let fails = match kind {
                    MomentKind::Write => self.writes_fail,
                    MomentKind::Sync => self.syncs_fail,
                    _ => return 0,
                };
                is_process && (fails || self.failing_disks.contains(&moment.node))
            }
        })
    }
}

/// The nodes whose disks return errors by their configuration.
fn failing_disks(config: &CoreConfig) -> OrderedSet<NodeId> {
    let failing = config.bad_disks.iter().filter(|(_, disk)| {
        disk.io_error_per_million > 0 || disk.fsync_error_per_million > 0 || disk.capacity_bytes.is_some()
    });
    failing.map(|(node, _)| *node).collect()
}
