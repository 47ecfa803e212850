//! The entry of a timeline that asks for a comparison, and the faults of a minority that it stands for.

use std::time::Duration;

use sim_runtime::NodeId;
use sim_runtime::rng::Stream;
use sim_world::nemesis::Custom;

use crate::nemesis::faults::{
    CutOneWay, DiskStall, Isolate, Kill, Pause, PowerOff, ResetConnections, SlowDisk, SlowLinks,
};
use crate::nemesis::{
    Action, Fault, FaultKind, FaultName, Links, PlanConfig, PlannedCustomFault, Target, When,
};
use crate::simulation::{AnyParameters, CoreConfig, CoreTimeline, CustomFault, Draws};

const COMPARISON: FaultName = FaultName::new("comparison of throughput");

/// A place in [`TROUBLES`].
const TROUBLE: &str = "trouble";
/// The size of the minority, less one. It is smaller if the others would be no quorum.
const FURTHER_NODES: &str = "further_nodes";
/// Seeds the choice of the nodes.
const CHOICE: &str = "choice";
/// How much longer than one window the fault lasts.
const LONGER_PERCENT: &str = "longer_percent";
/// How often the delay of a slow link or disk is doubled, from a quarter of the timeout.
const DOUBLINGS: &str = "doublings";
/// Whether the time in which the minority catches up is judged, too.
const CATCH_UP: &str = "catch_up";

const MOST_FURTHER_NODES: u64 = 49;
const CHOICES: u64 = 1 << 8;
const MOST_LONGER_PERCENT: u64 = 300;
const MOST_DOUBLINGS: u64 = 3;

/// The length of the longest fault.
pub(super) const MOST_WINDOWS: u64 = 1 + MOST_LONGER_PERCENT / 100;

/// What happens to the minority.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Trouble {
    CutOff,
    /// The others connect again at once. After a silent cut, TCP takes longer to give up than most faults last.
    CutOffAndReset,
    Unheard,
    Deaf,
    SlowLinks,
    SlowDisk,
    StalledDisk,
    Paused,
    Killed,
    PoweredOff,
}

/// Timelines store a place in this list. Each row has the weight in the draw, the kind that the simulation must enable, and the words.
/// Any program must survive faults of links, but not every program can be restarted or has a disk.
const TROUBLES: [(Trouble, usize, Option<FaultKind>, &str); 10] = [
    (Trouble::CutOff, 2, None, "cut off"),
    (Trouble::CutOffAndReset, 3, None, "cut off with a reset of its connections"),
    (Trouble::Unheard, 1, None, "unable to send"),
    (Trouble::Deaf, 1, None, "unable to receive"),
    (Trouble::SlowLinks, 3, None, "behind slow links"),
    (Trouble::SlowDisk, 2, Some(FaultKind::SlowDisk), "on a slow disk"),
    (Trouble::StalledDisk, 1, Some(FaultKind::DiskStall), "on a stalled disk"),
    (Trouble::Paused, 1, Some(FaultKind::Pause), "paused"),
    (Trouble::Killed, 1, Some(FaultKind::Kill), "down after a kill"),
    (Trouble::PoweredOff, 1, Some(FaultKind::PowerOff), "without power"),
];

pub(super) fn definition() -> CustomFault<AnyParameters> {
    CustomFault::new(COMPARISON)
        .weight(0)
        .parameter(TROUBLE, 0..=TROUBLES.len() as u64 - 1)
        .parameter(FURTHER_NODES, 0..=MOST_FURTHER_NODES)
        .parameter(CHOICE, 0..=CHOICES - 1)
        .parameter(LONGER_PERCENT, 0..=MOST_LONGER_PERCENT)
        .parameter(DOUBLINGS, 0..=MOST_DOUBLINGS)
        .parameter(CATCH_UP, 0..=1)
        .on_begin(|_, _| {})
        .describe(|fault| {
            let (.., words) = TROUBLES[fault.value(TROUBLE) as usize];
            format!("begins a comparison of throughput, in which a minority is later {words}")
        })
}

/// Adds the entry. `usual` are the faults that the simulation enables.
pub(in crate::simulation) fn add_comparison(draws: &Draws, usual: &PlanConfig, timeline: &mut CoreTimeline) {
    let mut troubles = Vec::new();
    for (place, (_, weight, kind, _)) in (0..).zip(TROUBLES) {
        if kind.is_none_or(|kind| usual.kinds.get(&kind).is_some_and(|weight| *weight > 0)) {
            troubles.extend(std::iter::repeat_n(place, weight));
        }
    }

    let config = &timeline.config;
    let largest_minority = u64::from(config.processes.saturating_sub(1) / 2);
    let further_nodes = largest_minority.saturating_sub(1).min(MOST_FURTHER_NODES);
    // An entry needs a node, and a fault of a process would interrupt the check of its progress.
    let last_node = Target::Nodes(vec![NodeId(config.processes + config.workloads)]);

    PlannedCustomFault::new(COMPARISON, When::At { at_ns: 0 }, last_node, Duration::ZERO)
        .with(TROUBLE, draws.pick("minority: trouble", &troubles))
        .with(FURTHER_NODES, draws.pick("minority: size", &[0, further_nodes]))
        .with(CHOICE, draws.stream("minority: nodes").below(CHOICES))
        // Long faults cost most, and only they fill large queues.
        .with(LONGER_PERCENT, draws.pick("minority: length", &[0, 20, 20, 50, 100, MOST_LONGER_PERCENT]))
        .with(DOUBLINGS, draws.stream("minority: delay").range(0, MOST_DOUBLINGS))
        .with(CATCH_UP, draws.pick("minority: catch-up", &[0, 0, 1]))
        .add_to(timeline);
}

/// The entry of one timeline.
pub(super) struct MinorityFault(Custom);

impl MinorityFault {
    pub(super) fn of(timeline: &CoreTimeline) -> Option<Self> {
        timeline.plan.faults.iter().find_map(|fault| match &fault.action {
            Action::Custom(fault) if fault.name == COMPARISON => Some(Self(fault.clone())),
            _ => None,
        })
    }

    fn value(&self, parameter: &str) -> u64 {
        self.0.values.get(parameter).copied().unwrap_or(0)
    }

    fn trouble(&self) -> Trouble {
        TROUBLES[self.value(TROUBLE) as usize].0
    }

    /// Continues "while n2 was".
    pub(super) fn words(&self) -> &'static str {
        TROUBLES[self.value(TROUBLE) as usize].3
    }

    pub(super) fn size(&self) -> usize {
        1 + self.value(FURTHER_NODES) as usize
    }

    pub(super) fn shuffle(&self, candidates: &mut [NodeId]) {
        Stream::derive(self.value(CHOICE), CHOICE).shuffle(candidates);
    }

    /// Its length, in the unit of `window`.
    pub(super) fn length(&self, window: usize) -> usize {
        window + window * self.value(LONGER_PERCENT) as usize / 100
    }

    pub(super) fn judges_catch_up(&self) -> bool {
        self.value(CATCH_UP) > 0
    }

    /// Whether the others get no message from the minority, so that it cannot depose their leader.
    pub(super) fn is_silencing(&self) -> bool {
        !matches!(
            self.trouble(),
            Trouble::Deaf | Trouble::SlowLinks | Trouble::SlowDisk | Trouble::StalledDisk
        )
    }

    /// The built-in faults that begin together.
    pub(super) fn faults(&self, minority: &[NodeId], healthy: &[NodeId], config: &CoreConfig) -> Vec<Fault> {
        let target = Target::Nodes(minority.to_vec());
        let others = Target::Nodes(healthy.to_vec());
        let delay_us = (config.timeout_ms * 1_000 / 4) << self.value(DOUBLINGS);
        let factor_for = |usual_us: u64| (delay_us / usual_us.max(1)).clamp(2, 1_000_000) as u32;

        let fault = match self.trouble() {
            Trouble::CutOff => Isolate { target }.into(),
            Trouble::CutOffAndReset => {
                let reset = ResetConnections { links: Links::Of(target.clone()) };
                return vec![Isolate { target }.into(), reset.into()];
            }
            Trouble::Unheard => CutOneWay { from: target, to: others }.into(),
            Trouble::Deaf => CutOneWay { from: others, to: target }.into(),
            Trouble::SlowLinks => {
                let links = Links::Between { one: target, other: others };
                SlowLinks { links, factor: factor_for(config.network.latency_max_us) }.into()
            }
            Trouble::SlowDisk => SlowDisk { target, factor: factor_for(config.disk.fsync_min_us) }.into(),
            Trouble::StalledDisk => DiskStall { target }.into(),
            Trouble::Paused => Pause { target }.into(),
            Trouble::Killed => Kill { target }.into(),
            Trouble::PoweredOff => PowerOff { target }.into(),
        };
        vec![fault]
    }
}
