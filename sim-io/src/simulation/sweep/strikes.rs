//! Strikes: pairs of a moment and a fault, their order, and their timelines.
//!
//! The order has rounds. Each round has one more strike of each class with each fault, the rarest class first. So a small
//! budget reaches every class, and a frequent class takes its moments from the whole run.

use std::time::Duration;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::decision::DecisionKind;
use sim_runtime::rng::mix;
use sim_world::fs::WorstCase;

use super::fault::{Choice, SweepFault};
use super::pilot::{Pilot, PilotMoment};
use crate::draw::probe_from;
use crate::plan::faults::{Isolate, Kill, Pause, PowerOff};
use crate::plan::ids::FIRST_OF_SWEEPS;
use crate::plan::{Action, Entry, MomentFault, Target, Trigger};
use crate::simulation::CoreTimeline;

/// A node that is back soon meets the messages and timers of its last incarnation.
const DOWN_US: u64 = 10_000;
/// So many moments of each class also get the worst cases of a power loss. With all, a sweep would be up to three times as long.
const MOMENTS_WITH_WORST_CASES: u64 = 4;

#[derive(Copy, Clone, Debug)]
pub(super) struct Strike {
    /// Its index in [`Pilot::moments`].
    moment: usize,
    pub fault: SweepFault,
    /// Which caller is gone, or when a future is dropped within its wait.
    way: usize,
    /// Without one, the seed decides what a power loss leaves.
    worst_case: Option<WorstCase>,
}

/// All strikes of a sweep.
pub(super) struct Strikes {
    pub base: CoreTimeline,
    /// The faults of `base`.
    pub pilot: Pilot,
    pub choice: Choice,
    /// By class: the number of its moments.
    pub sizes: Vec<u64>,
    pub order: Vec<Strike>,
    lasts: Option<Duration>,
    /// Whether probes begin with each strike, because the base has none.
    adds_probes: bool,
}

impl Strikes {
    pub fn new(
        base: CoreTimeline,
        pilot: Pilot,
        choice: Choice,
        lasts: Option<Duration>,
        has_probes: bool,
    ) -> Self {
        let mut sizes = vec![0; pilot.classes.len()];
        pilot.moments.iter().for_each(|moment| sizes[moment.class] += 1);
        let mut shuffled: Vec<_> = pilot.moments.iter().enumerate().collect();
        shuffled.compact_sort_by_key(|(_, moment)| mix(base.seed, moment.ordinal));

        let mut rounds = OrderedMap::new();
        let mut ranked = Vec::new();
        for (index, moment) in shuffled {
            for &fault in &choice.faults {
                for way in 0..choice.ways(fault, moment) {
                    let round: &mut u64 = rounds.entry((moment.class, fault)).or_default();
                    *round += 1;

                    let has_worst_cases = *round <= MOMENTS_WITH_WORST_CASES
                        && matches!(fault, SweepFault::PowerOff | SweepFault::PowerOffAll);
                    let worst_cases = WorstCase::possible(moment.unsynced).filter(|_| has_worst_cases);
                    for worst_case in [None].into_iter().chain(worst_cases.map(Some)) {
                        ranked.push((
                            (*round, sizes[moment.class], moment.class, fault, worst_case),
                            Strike { moment: index, fault, way, worst_case },
                        ));
                    }
                }
            }
        }
        ranked.compact_sort_by_key(|(rank, _)| *rank);
        Self {
            adds_probes: has_probes && !base.plan.is_probed(),
            base,
            pilot,
            choice,
            sizes,
            order: ranked.into_iter().map(|(_, strike)| strike).collect(),
            lasts,
        }
    }

    pub fn moment(&self, strike: Strike) -> &PilotMoment {
        &self.pilot.moments[strike.moment]
    }

    /// The timeline with one more fault, and the id of that fault. A dropped future has none.
    pub fn timeline(&self, strike: Strike) -> (CoreTimeline, Option<u32>) {
        let PilotMoment { node, at_ns, aim, drops, .. } = *self.moment(strike);
        let target = Target::Nodes(vec![node]);
        let action = match strike.fault {
            SweepFault::Kill => Action::built_in(Kill { target }),
            SweepFault::PowerOff => Action::built_in(PowerOff { target }),
            SweepFault::PowerOffAll => Action::built_in(PowerOff { target: Target::AllServers }),
            SweepFault::Pause => Action::built_in(Pause { target }),
            SweepFault::Isolate => Action::built_in(Isolate { target }),
            SweepFault::Lose => Action::AtMoment(MomentFault::Lost, target),
            SweepFault::Delay => Action::AtMoment(MomentFault::HeldBack, target),
            SweepFault::CallerGone => {
                let nth = (strike.way > 0).then_some(strike.way as u64);
                Action::AtMoment(MomentFault::CallerGone { nth }, target)
            }
            SweepFault::IoError => Action::AtMoment(MomentFault::IoError, target),
            SweepFault::Cancel => {
                let mut timeline = self.base.clone();
                let kept = DecisionKind::Cancellation.pinned_in(&timeline.overrides).unwrap_or_default();
                let added = drops.map(|drops| drops[strike.way]);
                DecisionKind::Cancellation.pin(&mut timeline.overrides, kept.into_iter().chain(added));
                return (timeline, None);
            }
        };
        let (id, lasts_us) = (self.free_id(strike), self.lasts_us(strike.fault, at_ns));
        let mut plan = self.base.plan.clone();
        plan.add(Entry { id, from_ns: at_ns, trigger: Trigger::call(aim, node), action, lasts_us });
        if self.adds_probes {
            probe_from(&mut plan, at_ns.saturating_sub(1), &self.base.config);
        }
        let mut timeline = self.base.with_plan(plan);
        // Shrinking may move the fault to an earlier time.
        let from_ns = if self.base.plan.faults.is_empty() { 0 } else { at_ns };
        timeline.overrides.extend(strike.worst_case.iter().flat_map(|case| case.overrides(from_ns)));

        let config = &mut timeline.config;
        if strike.fault == SweepFault::IoError && !config.has_failing_disk(node) {
            // The disk is as before. As a bad one, it lets the process end with an error and be restarted.
            config.bad_disks.insert(node, config.disk.clone());
        }
        (timeline, Some(id))
    }

    /// An id seeds what a power loss leaves of a disk, so each moment has another.
    fn free_id(&self, strike: Strike) -> u32 {
        let first = FIRST_OF_SWEEPS + (strike.moment % FIRST_OF_SWEEPS as usize) as u32;
        (first..)
            .find(|id| self.base.plan.faults.iter().all(|fault| fault.id != *id))
            .expect("there are more ids than faults")
    }

    fn lasts_us(&self, fault: SweepFault, at_ns: u64) -> u64 {
        let plan = &self.base.config.faults;
        let usual_us = match fault {
            SweepFault::Lose | SweepFault::CallerGone | SweepFault::IoError | SweepFault::Cancel => return 0,
            SweepFault::Kill | SweepFault::PowerOff | SweepFault::PowerOffAll => {
                DOWN_US.min(plan.lasts_max_us)
            }
            SweepFault::Pause | SweepFault::Isolate | SweepFault::Delay => plan.lasts_max_us,
        };
        let lasts_us = self.lasts.map_or(usual_us.max(plan.lasts_min_us), |lasts| lasts.as_micros() as u64);
        // A run without workloads ends with its faults, and the node must be back before.
        let parts = if self.lasts.is_none() && self.base.config.workloads == 0 { 2 } else { 1 };
        lasts_us.min((self.base.plan.heal_at_ns - at_ns).div_ceil(parts * 1_000))
    }
}
