//! The further faults of some seeds, which are aimed at rare moments and at broken premises.
//!
//! Each waits from a random time: for the nth class of moments that occurs, so that a class counts once however many moments it has,
//! or for the next broken premise.
//!
//! Invariants: no other fault of the seed is changed; a fault is of a kind that the plan enables, or a part of one.
//! Not here: the classes (`crate::moments`).

use sim_runtime::probe::PREMISE_BROKEN;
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
/// Most broken premises do no harm whatever follows. A fault that waits in vain costs next to nothing.
const PREMISES: u32 = 24;
/// Programs have from a few classes to some hundreds. Each doubling up to this is as likely as the next.
const MOST_CLASSES: u64 = 63;
/// The same among the classes of one kind of call.
const MOST_CLASSES_OF_A_KIND: u64 = 7;
/// A request rarely waits for more than the syncs of a file and of its folder.
const MOST_CLASSES_OF_AWAITED_SYNCS: u64 = 2;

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

/// Whether `seed` is among so many percent of the seeds. These are evenly spaced, so a short range has its share, and the first seeds
/// have the plain plan.
pub(crate) fn is_in_share(seed: u64, percent: u32) -> bool {
    u128::from(seed) * u128::from(percent) % 100 < percent.into()
}

impl FullPlan {
    /// Adds them to the plan that `config` gives `seed`, in so many percent of the seeds.
    pub fn aim_at_rare_moments(&mut self, seed: u64, config: &PlanConfig, percent: u32) {
        if !is_in_share(seed, percent) {
            return;
        }
        let (families, first_ns) = (enabled(config), config.first_ms * 1_000_000);
        if families.is_empty() || first_ns >= self.heal_at_ns {
            return;
        }
        let draws = |id: u32| {
            let stream = Stream::derive(mix(seed, id.into()), "faults at a rare moment");
            Draws { config, stream, hit_is_known: true }
        };
        let mut ids = (FIRST_ID..).step_by(2);
        for id in ids.by_ref().take(MOMENTS as usize) {
            self.aim_at_class(draws(id), id, &families);
        }
        let mut of_nodes: Vec<_> = OF_NODES.into_iter().filter(|kind| is_enabled(config, *kind)).collect();
        if of_nodes.contains(&FaultKind::PowerOff) {
            // It does what a kill does, and also takes what was not synced.
            of_nodes.extend([FaultKind::PowerOff; 4]);
        }
        for id in ids.take(PREMISES as usize).filter(|_| !of_nodes.is_empty()) {
            let mut draws = draws(id);
            let (kind, after_ns) = (*draws.stream.pick(&of_nodes), self.any_time_ns(&mut draws));
            // The messages of that step are under way.
            let when = When::Point { name: PREMISE_BROKEN, after_ns, delay_us: 0 };
            self.faults.push(draws.fault_at(Kind::BuiltIn(kind), id, when));
        }
    }

    /// Adds the faults `id` and `id + 1`, or one of them.
    fn aim_at_class(&mut self, mut draws: Draws<'_>, id: u32, families: &[Vec<Strike>]) {
        let family = draws.stream.pick(families);
        let Strike { to_call, then } = *draws.stream.pick(family);
        let nth = match (to_call, then) {
            (None, _) => draws.heavy_tailed(1, MOST_CLASSES),
            (Some(_), Some(Disturbance::CallerGone)) => draws.stream.range(1, MOST_CLASSES_OF_AWAITED_SYNCS),
            (Some(_), _) => draws.heavy_tailed(1, MOST_CLASSES_OF_A_KIND),
        };
        let name = AutomaticAim::NewClass { nth: nth as u32 }.window();
        let after_ns = self.any_time_ns(&mut draws);
        let when = When::Window { name, node: None, after_ns, fraction_per_mille: 0 };
        let takes_time = to_call.is_some_and(|fault| fault != MomentFault::Lost);
        let delay_us = if takes_time { draws.lasts_us(Impact::Degraded) } else { 0 };
        self.faults.extend(to_call.map(|fault| entry(fault, id, when.clone(), delay_us)));
        self.faults.extend(then.map(|then| match then {
            Disturbance::Node(kind) => draws.fault_at(Kind::BuiltIn(kind), id + 1, when),
            // By then, other callers may wait behind the slow call.
            Disturbance::CallerGone if takes_time => {
                entry(MomentFault::CallerGivesUp, id + 1, when, draws.stream.range(delay_us / 2, delay_us))
            }
            Disturbance::CallerGone => entry(MomentFault::CallerGone, id + 1, when, 0),
        }));
    }

    fn any_time_ns(&self, draws: &mut Draws<'_>) -> u64 {
        draws.stream.range(draws.config.first_ms * 1_000_000, self.heal_at_ns - 1)
    }
}

fn entry(fault: MomentFault, id: u32, when: When, lasts_us: u64) -> PlanEntry {
    let what = Custom { name: fault.name(), target: Target::Hit, values: Default::default() };
    PlanEntry { id, when, what: AnyFault::Custom(what), lasts_us }
}

fn is_enabled(config: &PlanConfig, kind: FaultKind) -> bool {
    config.kinds.get(&kind).is_some_and(|weight| *weight > 0)
}

/// Equally likely families: a node goes away; a call is changed, and its node may go away; a caller goes away, also
/// during a slow sync.
fn enabled(config: &PlanConfig) -> Vec<Vec<Strike>> {
    let has = |kind: &FaultKind| is_enabled(config, *kind);
    let nodes = || OF_NODES.into_iter().filter(has).map(|kind| Some(Disturbance::Node(kind)));
    let calls = || OF_CALLS.into_iter().filter(|(_, whole)| has(whole)).map(|(fault, _)| Some(fault));
    let callers_leave =
        has(&FaultKind::ResetConnections) || config.incidents.contains(&Incident::ClientGivesUp);

    let of_nodes = nodes().map(|then| Strike { to_call: None, then });
    let of_calls =
        calls().flat_map(|to_call| nodes().chain([None]).map(move |then| Strike { to_call, then }));
    let delays = calls().filter(|fault| *fault == Some(MomentFault::SlowSync)).chain([None]);
    let of_callers = delays
        .filter(|_| callers_leave)
        .map(|to_call| Strike { to_call, then: Some(Disturbance::CallerGone) });
    let families: [Vec<_>; 3] = [of_nodes.collect(), of_calls.collect(), of_callers.collect()];
    families.into_iter().filter(|family| !family.is_empty()).collect()
}
