//! The further faults of some seeds, which are aimed at rare moments.
//!
//! Each waits from a random time for the nth class of moments that occurs. So a class counts once, however many moments it has.
//!
//! Invariants: no other fault of the seed is changed; a fault is of a kind that the plan enables, or a part of one.
//! Not here: the classes (`crate::moments`).

use sim_runtime::rng::{Stream, mix};

use super::custom::Custom;
use super::definition::Impact;
use super::draws::Draws;
use super::faults::FaultKind;
use super::full_plan::{FullPlan, PlanEntry};
use super::incident::Incident;
use super::moment_faults::MomentFault;
use super::plan::PlanConfig;
use super::planned::{Target, When};
use super::table::{AnyFault, Kind};
use crate::moments::AutomaticAim;

/// After the ids of incidents, and before those of sweeps.
const FIRST_ID: u32 = 1_900_000_000;
const MOMENTS: u32 = 8;
/// One in so many of these seeds loses its other built-in faults, under which a program is often too idle for requests to overlap.
const ALONE_EVERY: u128 = 3;
/// Programs have from a few classes to some hundreds. Each doubling up to this is as likely as the next.
const MOST_CLASSES: u64 = 63;
/// The same among the classes of one kind of call.
const MOST_CLASSES_OF_A_KIND: u64 = 7;

/// The kinds that take the node of a moment away.
const OF_NODES: [FaultKind; 4] = [FaultKind::Kill, FaultKind::PowerOff, FaultKind::Pause, FaultKind::Isolate];

/// The faults that change the call of a moment, and the kinds that have them as a part.
const OF_CALLS: [(MomentFault, FaultKind); 3] = [
    (MomentFault::Lost, FaultKind::LossBurst),
    (MomentFault::HeldBack, FaultKind::SlowLinks),
    (MomentFault::SlowSync, FaultKind::DiskStall),
];

/// What happens at one moment. With both parts, a message outlives its sender, or a sync its caller.
#[derive(Copy, Clone)]
struct Strike {
    to_call: Option<MomentFault>,
    then: Option<Disturbance>,
}

#[derive(Copy, Clone)]
enum Disturbance {
    Node(FaultKind),
    CallerGone,
}

impl FullPlan {
    /// Adds them to the plan that `config` gives `seed`, in so many percent of the seeds.
    ///
    /// These seeds are evenly spaced. So a short range has its share, and the first seeds have the plain plan.
    pub fn aim_at_rare_moments(&mut self, seed: u64, config: &PlanConfig, percent: u32) {
        let hundredths = u128::from(seed) * u128::from(percent);
        if hundredths % 100 >= percent.into() {
            return;
        }
        let (families, first_ns) = (enabled(config), config.first_ms * 1_000_000);
        if families.is_empty() || first_ns >= self.heal_at_ns {
            return;
        }
        if (hundredths / 100).is_multiple_of(ALONE_EVERY) {
            self.faults.retain(|fault| {
                matches!(fault.what, AnyFault::Custom(_))
                    || config.incidents.iter().any(|incident| incident.ids().contains(&fault.id))
            });
        }
        for id in (FIRST_ID..).step_by(2).take(MOMENTS as usize) {
            let stream = Stream::derive(mix(seed, id.into()), "faults at a rare moment");
            let mut draws = Draws { config, stream, hit_is_known: true };
            let family = draws.stream.pick(&families);
            let Strike { to_call, then } = *draws.stream.pick(family);
            let classes = if to_call.is_some() { MOST_CLASSES_OF_A_KIND } else { MOST_CLASSES };
            let name = AutomaticAim::NewClass { nth: draws.heavy_tailed(1, classes) as u32 }.window();
            let after_ns = draws.stream.range(first_ns, self.heal_at_ns - 1);
            let when = When::Window { name, node: None, after_ns, fraction_per_mille: 0 };
            self.faults.extend(to_call.map(|fault| entry(&mut draws, fault, id, when.clone())));
            self.faults.extend(then.map(|then| match then {
                Disturbance::Node(kind) => draws.fault_at(Kind::BuiltIn(kind), id + 1, when),
                Disturbance::CallerGone => entry(&mut draws, MomentFault::CallerGone, id + 1, when),
            }));
        }
    }
}

fn entry(draws: &mut Draws<'_>, fault: MomentFault, id: u32, when: When) -> PlanEntry {
    let takes_time = matches!(fault, MomentFault::HeldBack | MomentFault::SlowSync);
    let lasts_us = if takes_time { draws.lasts_us(Impact::Degraded) } else { 0 };
    let what = Custom { name: fault.name(), target: Target::Hit, values: Default::default() };
    PlanEntry { id, when, what: AnyFault::Custom(what), lasts_us }
}

/// Equally likely families: a node goes away; a call is changed, and its node may go away; a caller goes away.
fn enabled(config: &PlanConfig) -> Vec<Vec<Strike>> {
    let has = |kind: &FaultKind| config.kinds.get(kind).is_some_and(|weight| *weight > 0);
    let nodes = || OF_NODES.into_iter().filter(has).map(|kind| Some(Disturbance::Node(kind)));
    let calls = || OF_CALLS.into_iter().filter(|(_, whole)| has(whole)).map(|(fault, _)| Some(fault));
    let callers_leave =
        has(&FaultKind::ResetConnections) || config.incidents.contains(&Incident::ClientGivesUp);

    let of_nodes = nodes().map(|then| Strike { to_call: None, then });
    let of_calls =
        calls().flat_map(|to_call| nodes().chain([None]).map(move |then| Strike { to_call, then }));
    let delays = calls().filter(|fault| *fault != Some(MomentFault::Lost)).chain([None]);
    let of_callers = delays
        .filter(|_| callers_leave)
        .map(|to_call| Strike { to_call, then: Some(Disturbance::CallerGone) });
    let families: [Vec<_>; 3] = [of_nodes.collect(), of_calls.collect(), of_callers.collect()];
    families.into_iter().filter(|family| !family.is_empty()).collect()
}
