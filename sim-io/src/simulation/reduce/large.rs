//! Large reductions: the end of the run, runs of faults, nodes, operations, waiting, and all conditions at once.
//!
//! Each is compared with the timeline that it is made of, to tell which parts it removes and what that gains. The unit of gain is
//! one fault. The probabilities are first guesses: shrinking corrects them with each run.
//!
//! Not here: the order in which they are tried (`sim_runner::shrink`).

use std::ops::Range;

use sim_ordered::{CompactSort, OrderedSet};
use sim_runner::shrink::{LargeReduction, Part};
use sim_runtime::rng::{hash_name, mix};
use sim_runtime::verdict::Failure;

use super::{FEW_FAULTS, Reductions, ends_at, keep_working_time, with_configs, with_plans};
use crate::plan::Plan;
use crate::simulation::{CoreConfig, CoreTimeline, MS, SimulationConfig};

/// Most failures need about so many faults.
const NEEDED_FAULTS: f64 = 2.0;

/// The gain of removing all of a run's time: every later run is cheaper.
const GAIN_OF_ALL_TIME: f64 = 4.0;

/// Workloads with more operations than this are usually ended by the time.
const MANY_OPERATIONS: u64 = 512;

/// With more faults than this, the time between them stays.
const SPARSE_FAULTS: usize = 8;

/// A long run is divided into so many stretches, of which the last is tried alone.
const STRETCHES: [u32; 2] = [16, 4];

/// A stretch lasts at least so many of the program's timeouts.
const LEAST_TIMEOUTS: u64 = 4;

/// The probability that a failure needs more than the last stretch before it.
const NEEDS_HISTORY: f64 = 0.3;

impl Reductions<'_> {
    /// The large reductions of a timeline. Of equally promising ones, those of later faults come first.
    pub(in crate::simulation) fn large(
        &self,
        timeline: &CoreTimeline,
        failure: &Failure,
    ) -> Vec<LargeReduction<CoreConfig, Plan>> {
        let CoreTimeline { plan, config, .. } = timeline;
        let reduction = |mut smaller: CoreTimeline, removed: Removed| {
            keep_working_time(&mut smaller, timeline);
            LargeReduction::new(smaller, removed.parts, removed.gain)
        };
        let mut large = Vec::new();
        for end_ms in ends_ms(plan, failure) {
            let cut = ends_at(timeline, end_ms);
            let mut removed = Removed::between(timeline, &cut, failure);
            // The time after the failure was seen is not needed.
            let needed_ms = plan.heal_at_ns.min(failure.time_ns) / MS;
            removed.time("end", end_ms..needed_ms, 1.0 - (end_ms * MS) as f64 / plan.heal_at_ns as f64);
            large.push(reduction(cut, removed).keeping_the_beginning());
        }
        for stretches in STRETCHES {
            let Some(last) = last_stretch(timeline, failure, stretches) else { continue };
            let length_ms = last.plan.heal_at_ns / MS;
            let gain = Removed::between(timeline, &last, failure).gain + GAIN_OF_ALL_TIME;
            let parts = vec![Part::new(mix(hash_name("stretch"), length_ms.ilog2().into()), NEEDS_HISTORY)];
            large.push(reduction(last, Removed { parts, gain }).as_one_of(stretches));
        }
        let less_work =
            if super::is_slowdown(failure) { Vec::new() } else { with_far_fewer_operations(config) };
        let fewer = with_plans(timeline, without_runs_of_faults(plan))
            .chain(self.with_fewer_nodes(timeline))
            .chain(with_configs(timeline, less_work));
        for smaller in fewer {
            let removed = Removed::between(timeline, &smaller, failure);
            large.push(reduction(smaller, removed));
        }
        let sooner = if plan.faults.len() <= SPARSE_FAULTS { plan.sooner() } else { Vec::new() };
        for sooner in sooner.into_iter().filter(|sooner| sooner.heal_at_ns < plan.heal_at_ns / 5 * 4) {
            let (mut removed, left_ns) = (Removed::default(), sooner.heal_at_ns);
            let share = 1.0 - left_ns as f64 / plan.heal_at_ns as f64;
            removed.time("waiting", left_ns / MS..plan.heal_at_ns / MS, share);
            large.push(reduction(timeline.with_plan(sooner), removed));
        }
        let work_ms = (plan.heal_at_ns.min(failure.time_ns) / MS).saturating_sub(config.work_from_ms);
        for left_ms in [work_ms / 4, work_ms / 2].into_iter().filter(|ms| *ms > 0 && config.workloads > 0) {
            let (mut later, mut removed) = (timeline.clone(), Removed::default());
            later.config.work_from_ms += work_ms - left_ms;
            // The processes still run meanwhile.
            removed.time(
                "work",
                left_ms..work_ms,
                (work_ms - left_ms) as f64 / (plan.heal_at_ns / MS) as f64 / 3.0,
            );
            large.push(reduction(later, removed));
        }
        for plain in with_configs(timeline, self.plainer(config)).take(2) {
            let parts = vec![Part::new(hash_name("conditions"), 0.4)];
            large.push(reduction(plain, Removed { parts, gain: 1.5 }));
        }
        large
    }
}

/// What a reduction removes.
#[derive(Default)]
pub(super) struct Removed {
    pub(super) parts: Vec<Part>,
    pub(super) gain: f64,
}

impl Removed {
    /// The faults, nodes and operations that `smaller` lacks.
    fn between(timeline: &CoreTimeline, smaller: &CoreTimeline, failure: &Failure) -> Self {
        let (faults, mut removed) = (&timeline.plan.faults, Self::default());
        let left: OrderedSet<u32> = smaller.plan.faults.iter().map(|fault| fault.id).collect();
        let needed = NEEDED_FAULTS / (NEEDED_FAULTS + faults.len() as f64);
        for fault in faults.iter().filter(|fault| !left.contains(&fault.id)) {
            removed.gain += 1.0;
            if fault.from_ns <= failure.time_ns {
                removed.parts.push(Part::new(fault.id.into(), needed));
            }
        }
        let (all, fewer) = (&timeline.config, &smaller.config);
        removed.levels("processes", fewer.processes.into()..all.processes.into(), 0.3, 1.0);
        removed.levels("workloads", fewer.workloads.into()..all.workloads.into(), 0.25, 1.0);
        let doublings = |operations: u64| (2 * operations.min(MANY_OPERATIONS) + 1).ilog2();
        removed.levels("operations", doublings(fewer.operations)..doublings(all.operations), 0.2, 0.5);
        removed
    }

    /// Steps of a quantity, each a part. A failure that needs a step needs it whatever else was removed.
    fn levels(&mut self, name: &str, levels: Range<u32>, needed: f64, gain_of_each: f64) {
        for level in levels {
            self.parts.push(Part::new(mix(hash_name(name), level.into()), needed));
            self.gain += gain_of_each;
        }
    }

    /// A duration that goes from the end of `ms` to its start, which saves `share` of a run. Each doubling has four steps.
    pub(super) fn time(&mut self, name: &str, ms: Range<u64>, share: f64) {
        let level = |ms: u64| u128::from(ms.clamp(1, u32::MAX.into())).pow(4).ilog2();
        if !ms.is_empty() {
            self.levels(name, level(ms.start)..level(ms.end) + 1, 0.08, 0.0);
        }
        self.gain += GAIN_OF_ALL_TIME * share;
    }
}

/// Only the faults of the last of so many stretches before the failure, moved to the start. A failure that can occur at any time
/// recurs there under some seed, for about the cost of one whole run. `None` if the stretch is too short.
fn last_stretch(timeline: &CoreTimeline, failure: &Failure, stretches: u32) -> Option<CoreTimeline> {
    let CoreTimeline { plan, config, .. } = timeline;
    let end_ms = plan.heal_at_ns.min(failure.time_ns) / MS;
    let length_ms = end_ms / u64::from(stretches);
    let begin_ms = end_ms - length_ms;
    // The program needs some time to start before the faults.
    let lead_ms = config.faults.first_ms.min(length_ms);
    if length_ms < config.timeout_ms.saturating_mul(LEAST_TIMEOUTS).max(1) || plan.faults.is_empty() {
        return None;
    }

    let by_ms = begin_ms - lead_ms;
    let mut last = ends_at(timeline, end_ms);
    last.plan.faults.retain(|fault| fault.from_ns >= begin_ms * MS);
    last.plan.faults.iter_mut().for_each(|fault| fault.from_ns -= by_ms * MS);
    last.config.work_from_ms = config.work_from_ms.saturating_sub(by_ms);
    Some(ends_at(&last, end_ms - by_ms))
}

/// Earlier ends of the faults: when the failure was seen, before some of the faults, after the last one, and after parts of the time.
fn ends_ms(plan: &Plan, failure: &Failure) -> OrderedSet<u64> {
    let now_ms = plan.heal_at_ns / MS;
    let mut starts_ms: Vec<u64> = plan.faults.iter().map(|fault| fault.from_ns / MS).collect();
    starts_ms.compact_sort();
    let over_ms = plan.faults.iter().map(|fault| fault.from_ns / MS + fault.lasts_us / 1_000 + 1).max();
    let times = [failure.time_ns / MS + 1, now_ms / 4, now_ms / 2, now_ms / 4 * 3].into_iter().chain(over_ms);
    let before_faults = starts_ms.iter().rev().step_by(starts_ms.len().div_ceil(16).max(1)).copied();
    let ends = times.filter(|end_ms| *end_ms <= now_ms / 8 * 7).chain(before_faults);
    ends.filter(|end_ms| (1..now_ms).contains(end_ms)).collect()
}

/// Without all faults, and without each half, quarter and so on of them in the order of time, the later ones first.
pub(super) fn without_runs_of_faults(plan: &Plan) -> Vec<Plan> {
    let mut faults: Vec<_> = plan.faults.iter().map(|fault| (fault.from_ns, fault.id)).collect();
    faults.compact_sort();
    let halved = |length: &usize| (*length > 1).then(|| length.div_ceil(2));
    let lengths = std::iter::successors(Some(faults.len().max(1)), halved);
    let runs = lengths
        .filter(|length| length * FEW_FAULTS >= faults.len())
        .flat_map(|length| faults.rchunks(length));
    let mut known = OrderedSet::new();
    let without = |run: &[(u64, u32)]| {
        let (mut plan, gone) = (plan.clone(), run.iter().map(|(_, id)| *id).collect::<OrderedSet<u32>>());
        plan.faults.retain(|fault| !gone.contains(&fault.id));
        plan
    };
    runs.filter(|run| known.insert(*run)).map(without).collect()
}

/// With half of the operations or fewer.
fn with_far_fewer_operations(config: &CoreConfig) -> Vec<CoreConfig> {
    let now = config.operations.min(MANY_OPERATIONS);
    let limits = OrderedSet::from([0, now / 16, now / 4, now / 2]).into_iter().filter(|fewer| *fewer < now);
    let with = |operations| {
        let mut fewer = SimulationConfig { operations, ..config.clone() };
        fewer.omitted.retain(|(_, operation)| *operation <= operations);
        fewer
    };
    limits.map(with).collect()
}
