//! The further faults of some seeds, which are aimed at rare moments and at broken premises.
//!
//! Each waits from a random time: for the nth class of moments that occurs, so that a class counts once however many moments it has,
//! or for the next broken premise.
//!
//! They cost little. With them and a wider range of configurations, the search for the Raft's main defects took 1.15 times the CPU time.
//!
//! Invariants: no other fault of the seed is changed; a fault is one that `permitted.rs` allows, or an error of a disk that fails anyway.
//! Not here: the classes (`crate::moments`).

use sim_runtime::rng::{Stream, mix};

use super::fault::FaultDraws;
use super::kind::DrawnKind;
use super::permitted::{Added, Enabled, Search};
use crate::config::CoreConfig;
use crate::plan::ids;
use crate::plan::{Action, Entry, FaultKind, Impact, MomentFault, Plan, PlanConfig, Target, Trigger};

const MOMENTS: u32 = 8;
/// Most broken premises do no harm whatever follows. A fault that waits in vain costs next to nothing. These faults must be many, and
/// come at once: with only four, each after a delay, planted defects were found hardly sooner than with none.
const PREMISES: u32 = 24;
/// For each failing disk. A process usually stops at its first error, so only a few of them strike.
const DISK_ERRORS: u32 = 4;
/// Among the writes and syncs of one process.
const MOST_CLASSES_OF_A_DISK: u64 = 16;
/// Programs have from a few classes to some hundreds. Each doubling up to this is as likely as the next.
const MOST_CLASSES: u64 = 63;
/// The same among the classes of one kind of call.
const MOST_CLASSES_OF_A_KIND: u64 = 7;
/// A request rarely waits for more than the syncs of a file and of its folder.
const MOST_CLASSES_OF_AWAITED_SYNCS: u64 = 2;

/// The kinds that take the node of a moment away.
const OF_NODES: [FaultKind; 4] = [FaultKind::Kill, FaultKind::PowerOff, FaultKind::Pause, FaultKind::Isolate];

/// The faults that change the call of a moment.
const OF_CALLS: [MomentFault; 3] = [MomentFault::Lost, MomentFault::HeldBack, MomentFault::SlowSync];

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
pub(super) fn is_in_share(seed: u64, percent: u32) -> bool {
    u128::from(seed) * u128::from(percent) % 100 < percent.into()
}

/// Adds the faults that wait for classes of moments.
pub(super) fn aim_at_classes(plan: &mut Plan, seed: u64, config: &PlanConfig) {
    let families = families(&Enabled::by(config));
    if families.is_empty() || config.first_ms >= config.heal_at_ms {
        return;
    }
    for slot in 0..MOMENTS {
        let (id, draws) = draws_of(slot, seed, config);
        aim_at_class(&mut plan.faults, draws, id, &families);
    }
}

/// Adds the faults that wait for broken premises.
pub(super) fn aim_at_premises(plan: &mut Plan, seed: u64, config: &PlanConfig) {
    let mut kinds = of_nodes(&Enabled::by(config));
    if kinds.is_empty() || config.first_ms >= config.heal_at_ms {
        return;
    }
    if kinds.contains(&FaultKind::PowerOff) {
        // It does what a kill does, and also takes what was not synced.
        kinds.extend([FaultKind::PowerOff; 4]);
    }
    for slot in MOMENTS..MOMENTS + PREMISES {
        let (id, mut draws) = draws_of(slot, seed, config);
        let (kind, from_ns) = (DrawnKind::BuiltIn(*draws.stream.pick(&kinds)), any_time_ns(&mut draws));
        // The messages of that step are under way.
        plan.faults.push(kind.fault_at(&mut draws, id, from_ns, Trigger::Premise { delay_us: 0 }));
    }
}

/// Adds errors that wait for classes of writes and syncs, on each disk that returns errors anyway. Errors at random times would almost
/// never strike a file that is rarely written.
pub(super) fn aim_at_failing_disks(plan: &mut Plan, seed: u64, config: &PlanConfig, disks: &CoreConfig) {
    if config.is_none() || config.first_ms >= config.heal_at_ms {
        return;
    }
    let failing = disks.bad_disks.iter();
    let failing =
        failing.filter(|(_, disk)| disk.io_error_per_million > 0 || disk.fsync_error_per_million > 0);
    let nodes = failing.flat_map(|(node, _)| (0..DISK_ERRORS).map(|_| *node));
    for (slot, node) in (MOMENTS + PREMISES..).zip(nodes) {
        let (id, mut draws) = draws_of(slot, seed, config);
        let nth = draws.stream.range(1, MOST_CLASSES_OF_A_DISK) as u32;
        let trigger = Trigger::Class { nth, node: Some(node) };
        let (from_ns, action) =
            (any_time_ns(&mut draws), Action::AtMoment(MomentFault::IoError, Target::Hit));
        plan.faults.push(Entry { id, from_ns, trigger, action, lasts_us: 0 });
    }
}

/// The first of the two ids of a slot, and its draws.
fn draws_of(slot: u32, seed: u64, config: &PlanConfig) -> (u32, FaultDraws<'_>) {
    let id = ids::FIRST_AT_RARE_MOMENTS + 2 * slot;
    (id, FaultDraws::new(config, Stream::derive(mix(seed, id.into()), "faults at a rare moment")))
}

/// Adds the faults `id` and `id + 1`, or one of them.
fn aim_at_class(faults: &mut Vec<Entry>, mut draws: FaultDraws<'_>, id: u32, families: &[Vec<Strike>]) {
    let family = draws.stream.pick(families);
    let Strike { to_call, then } = *draws.stream.pick(family);
    let nth = match (to_call, then) {
        (None, _) => draws.heavy_tailed(1, MOST_CLASSES),
        (Some(_), Some(Disturbance::CallerGone)) => draws.stream.range(1, MOST_CLASSES_OF_AWAITED_SYNCS),
        (Some(_), _) => draws.heavy_tailed(1, MOST_CLASSES_OF_A_KIND),
    };
    let trigger = Trigger::Class { nth: nth as u32, node: None };
    let from_ns = any_time_ns(&mut draws);
    let entry = |id, fault, lasts_us| Entry {
        id,
        from_ns,
        trigger,
        action: Action::AtMoment(fault, Target::Hit),
        lasts_us,
    };
    let takes_time = to_call.is_some_and(|fault| fault != MomentFault::Lost);
    let delay_us = if takes_time { draws.lasts_us(Impact::Degraded) } else { 0 };
    faults.extend(to_call.map(|fault| entry(id, fault, delay_us)));
    faults.extend(then.map(|then| match then {
        Disturbance::Node(kind) => DrawnKind::BuiltIn(kind).fault_at(&mut draws, id + 1, from_ns, trigger),
        // By then, other callers may wait behind the slow call.
        Disturbance::CallerGone if takes_time => {
            entry(id + 1, MomentFault::CallerGivesUp, draws.stream.range(delay_us / 2, delay_us))
        }
        Disturbance::CallerGone => entry(id + 1, MomentFault::CALLER_GONE, 0),
    }));
}

fn any_time_ns(draws: &mut FaultDraws<'_>) -> u64 {
    draws.stream.range(draws.config.first_ms * 1_000_000, draws.config.heal_at_ms * 1_000_000 - 1)
}

fn of_nodes(enabled: &[Enabled]) -> Vec<FaultKind> {
    OF_NODES.into_iter().filter(|kind| Search::RareMoments.permits(Added::ToNode(*kind), enabled)).collect()
}

/// Equally likely families: a node goes away; a call is changed, and its node may go away; a caller goes away, also
/// during a slow sync.
fn families(enabled: &[Enabled]) -> Vec<Vec<Strike>> {
    let is_permitted = |fault: &MomentFault| Search::RareMoments.permits(Added::AtMoment(*fault), enabled);
    let kinds = of_nodes(enabled);
    let nodes = || kinds.iter().map(|kind| Some(Disturbance::Node(*kind)));
    let calls = || OF_CALLS.into_iter().filter(is_permitted).map(Some);
    let callers_leave = is_permitted(&MomentFault::CALLER_GONE);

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
