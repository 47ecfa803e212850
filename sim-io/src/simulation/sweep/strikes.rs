//! Strikes: pairs of a moment and a fault, their order, and their timelines.
//!
//! The order has rounds. Each round has one more strike of each class with each fault, the rarest class first. So a small
//! budget reaches every class, and a frequent class takes its moments from the whole run.

use std::collections::BTreeMap;
use std::time::Duration;

use sim_runtime::rng::mix;

use super::fault::{Choice, SweepFault};
use super::pilot::{Pilot, PilotMoment};
use crate::nemesis::faults::{Isolate, Kill, Pause, PowerOff};
use crate::nemesis::{CALLER, Fault, FullPlan, MomentFault, PlannedCustomFault, PlannedFault, Target, When};
use crate::simulation::CoreTimeline;
use crate::simulation::probes::{is_probed, probe_from};

/// The ids of strikes begin after those of drawn faults and incidents.
const FIRST_ID: u32 = 2_000_000_000;

/// A node that is back soon meets the messages and timers of its last incarnation.
const DOWN_US: u64 = 10_000;

#[derive(Copy, Clone, Debug)]
pub(super) struct Strike {
    /// Its index in [`Pilot::moments`].
    moment: usize,
    pub fault: SweepFault,
    /// Which caller is gone.
    way: usize,
}

/// All strikes of a sweep.
pub(super) struct Strikes {
    pub base: CoreTimeline,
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
        shuffled.sort_by_key(|(_, moment)| mix(base.seed, moment.ordinal));

        let mut rounds = BTreeMap::new();
        let mut ranked = Vec::new();
        for (index, moment) in shuffled {
            for &fault in &choice.faults {
                for way in 0..choice.ways(fault, moment) {
                    let round: &mut u64 = rounds.entry((moment.class, fault)).or_default();
                    *round += 1;
                    ranked.push((
                        (*round, sizes[moment.class], moment.class, fault),
                        Strike { moment: index, fault, way },
                    ));
                }
            }
        }
        ranked.sort_unstable_by_key(|(rank, _)| *rank);
        Self {
            adds_probes: has_probes && !is_probed(&base),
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

    /// The timeline with one more fault, and the id of that fault.
    pub fn timeline(&self, strike: Strike) -> (CoreTimeline, u32) {
        let PilotMoment { node, at_ns, aim, .. } = *self.moment(strike);
        let mut timeline = self.base.clone();
        let id = self.free_id(strike);
        let when =
            When::Window { name: aim.window(), node: Some(node), after_ns: at_ns, fraction_per_mille: 0 };
        let (target, lasts_us) = (Target::Nodes(vec![node]), self.lasts_us(strike.fault, at_ns));
        let what: Result<Fault, MomentFault> = match strike.fault {
            SweepFault::Kill => Ok(Kill { target: target.clone() }.into()),
            SweepFault::PowerOff => Ok(PowerOff { target: target.clone() }.into()),
            SweepFault::PowerOffAll => Ok(PowerOff { target: Target::AllServers }.into()),
            SweepFault::Pause => Ok(Pause { target: target.clone() }.into()),
            SweepFault::Isolate => Ok(Isolate { target: target.clone() }.into()),
            SweepFault::Lose => Err(MomentFault::Lost),
            SweepFault::Delay => Err(MomentFault::HeldBack),
            SweepFault::CallerGone => Err(MomentFault::CallerGone),
            SweepFault::IoError => Err(MomentFault::IoError),
        };
        match what {
            Ok(what) => timeline.plan.faults.push(PlannedFault { id, when, what, lasts_us }),
            Err(custom) => {
                let mut fault =
                    PlannedCustomFault::new(custom.name(), when, target, Duration::from_micros(lasts_us));
                fault.id = id;
                fault.values.extend((strike.way > 0).then(|| (CALLER.to_owned(), strike.way as u64)));
                fault.add_to(&mut timeline);
            }
        }
        if self.adds_probes {
            probe_from(&mut timeline, at_ns.saturating_sub(1));
        }
        let config = &mut timeline.config;
        if strike.fault == SweepFault::IoError && !config.has_failing_disk(node) {
            // The disk is as before. As a bad one, it lets the process end with an error and be restarted.
            config.bad_disks.insert(node, config.disk.clone());
        }
        (timeline, id)
    }

    /// An id seeds what a power loss leaves of a disk, so each moment has another.
    fn free_id(&self, strike: Strike) -> u32 {
        let taken = FullPlan::of(&self.base).faults;
        let first = FIRST_ID + (strike.moment % FIRST_ID as usize) as u32;
        (first..)
            .find(|id| taken.iter().all(|fault| fault.id != *id))
            .expect("there are more ids than faults")
    }

    fn lasts_us(&self, fault: SweepFault, at_ns: u64) -> u64 {
        let plan = &self.base.config.faults;
        let usual_us = match fault {
            SweepFault::Lose | SweepFault::CallerGone | SweepFault::IoError => return 0,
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
