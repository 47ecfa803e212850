//! The reductions for runs that take seconds: few and large, and chosen by what the failing run shows.
//!
//! | reduction | another seed applies from |
//! |---|---|
//! | the faults end after the offending moment, before one of them, or soon after the last | that end |
//! | only the most suspect faults, or those of one kind or node; all but those; without a half, a quarter and so on | the first that is removed |
//! | one workload; links that lose and delay nothing by themselves; the parameters that the failure proposes | the start |
//!
//! The unit of gain is one fault. Whatever removes none gains little, and gets at most two runs.
//! Not here: the first guesses (`suspects.rs`), and the order of the runs (`sim_runner::shrink`).

use sim_ordered::{CompactSort, OrderedSet};
use sim_runner::shrink::{LargeReduction, Part};
use sim_runtime::rng::hash_name;

use super::large::{Removed, without_runs_of_faults};
use super::suspects::{Clues, Suspect};
use super::{Reductions, ends_at, keep_working_time, with_nodes, without_faults};
use crate::plan::{Entry, Plan, Trigger};
use crate::simulation::{CoreConfig, CoreTimeline, MS};

type Reduction = LargeReduction<CoreConfig, Plan>;

/// The gain of removing something that is no fault of the run, or a workload.
const SMALL_GAIN: f64 = 0.2;

/// The gain of removing all of a run's time. The start and the recovery of servers remain, and cost as much.
const GAIN_OF_ALL_TIME: f64 = 1.0;

/// The program knows what its failure needs, so its proposal is tried early.
const GAIN_OF_PROPOSAL: f64 = 4.0;

/// So many of the most suspect faults are tried alone and in pairs.
const CHIEF_SUSPECTS: usize = 5;

/// The faults end before at most so many of them.
const CUTS: usize = 16;

impl Reductions<'_> {
    /// The reductions of a timeline whose run has shown `clues`. One that removes a fault is tried under at most `seeds` seeds.
    pub(in crate::simulation) fn costly(
        &self,
        timeline: &CoreTimeline,
        clues: &Clues,
        seeds: u32,
    ) -> Vec<Reduction> {
        let recovery_ns = timeline.config.timeout_ms.saturating_mul(MS);
        let case = Case { timeline, clues, suspects: clues.suspects(recovery_ns), recovery_ns, seeds };
        // It is run only if the failure is known to need no fault.
        let healthy = LargeReduction::new(without_faults(timeline), Vec::new(), case.suspects.len() as f64);
        let mut all = vec![healthy.keeping_the_beginning().reseeded(0, 1)];
        all.extend(case.ends_ms().into_iter().filter_map(|end_ms| case.cut(end_ms)));
        let plan = case.struck_plan();
        let mut known = OrderedSet::new();
        for fewer in self.selections(&case, &plan).into_iter().chain(without_runs_of_faults(&plan)) {
            let ids: Vec<u32> = fewer.faults.iter().map(|fault| fault.id).collect();
            // The explanation tries the run without its last fault.
            let has_fault = fewer.faults.iter().any(|fault| !fault.action.steers_workloads());
            if has_fault && known.insert(ids) {
                all.extend(case.with_plan(fewer));
            }
        }
        all.extend(case.plainer());
        all.extend(case.proposed());
        all.retain(|reduction| reduction.timeline() != timeline);
        all
    }

    /// `plan` with some of its faults, chosen by suspicion, kind and node.
    fn selections(&self, case: &Case<'_>, plan: &Plan) -> Vec<Plan> {
        let mut ranked: Vec<&Suspect<'_>> =
            case.suspects.iter().filter(|one| !one.fault.action.steers_workloads()).collect();
        ranked.compact_sort_by_key(|suspect| std::cmp::Reverse(suspect.needed.to_bits()));
        let ranked: Vec<&Entry> = ranked.iter().map(|suspect| suspect.fault).collect();
        let those = |fits: &dyn Fn(&Entry) -> bool| -> Vec<u32> {
            ranked.iter().filter(|fault| fits(fault)).map(|fault| fault.id).collect()
        };
        let ids = those(&|_| true);
        let counts = std::iter::successors(Some(1), |count| Some(count + (count / 3).max(1)));
        let mut kept: Vec<Vec<u32>> =
            counts.take_while(|count| *count < ids.len()).map(|count| ids[..count].to_vec()).collect();
        for (place, id) in ids.iter().enumerate().take(CHIEF_SUSPECTS) {
            kept.push(vec![*id]);
            kept.extend(ids[..place].iter().map(|other| vec![*other, *id]));
        }
        let kind = |fault: &Entry| self.table.kind_of(&fault.action).name();
        for one in ranked.iter().map(|fault| kind(fault)).collect::<OrderedSet<_>>() {
            kept.extend([true, false].map(|stays| those(&|fault| (kind(fault) == one) == stays)));
        }
        for node in ranked.iter().flat_map(|fault| fault.action.nodes()).collect::<OrderedSet<_>>() {
            kept.extend(
                [true, false].map(|stays| those(&|fault| fault.action.nodes().contains(&node) == stays)),
            );
        }
        let with = |stays: &dyn Fn(&Entry) -> bool| {
            let mut fewer = plan.clone();
            fewer.faults.retain(stays);
            fewer
        };
        let selections = kept
            .iter()
            .map(|kept| with(&|fault| fault.action.steers_workloads() || kept.contains(&fault.id)));
        selections.chain([with(&|fault| !fault.action.steers_workloads()), plan.clone()]).collect()
    }
}

/// A failing timeline, and what is known of its run.
struct Case<'a> {
    timeline: &'a CoreTimeline,
    clues: &'a Clues,
    suspects: Vec<Suspect<'a>>,
    recovery_ns: u64,
    seeds: u32,
}

impl Case<'_> {
    /// The planned faults that struck. One that waits for the nth new class of call waits for the call that it found instead,
    /// because the removal of any earlier fault changes that numbering.
    fn struck_plan(&self) -> Plan {
        let mut plan = self.timeline.plan.clone();
        plan.faults.retain_mut(|fault| {
            let Some(struck) = self.suspects.iter().find(|suspect| suspect.fault.id == fault.id) else {
                return false;
            };
            if matches!(fault.trigger, Trigger::Class { .. }) {
                (fault.from_ns, fault.trigger) = (struck.fault.from_ns, struck.fault.trigger);
            }
            true
        });
        plan
    }

    /// The faults of the run for which `is_gone` holds.
    fn removed(&self, is_gone: &dyn Fn(&Entry) -> bool) -> Removed {
        let mut removed = Removed::default();
        for Suspect { fault, needed } in self.suspects.iter().filter(|suspect| is_gone(suspect.fault)) {
            removed.parts.push(Part::new(fault.id.into(), *needed));
            removed.gain += if fault.action.steers_workloads() { SMALL_GAIN } else { 1.0 };
        }
        removed
    }

    fn reduction(&self, mut smaller: CoreTimeline, removed: Removed, from_ns: u64, seeds: u32) -> Reduction {
        keep_working_time(&mut smaller, self.timeline);
        LargeReduction::new(smaller, removed.parts, removed.gain).reseeded(from_ns, seeds.min(self.seeds))
    }

    /// `None` if `plan` has all faults of the timeline.
    fn with_plan(&self, plan: Plan) -> Option<Reduction> {
        if plan.faults.len() == self.timeline.plan.faults.len() {
            return None;
        }
        let is_gone = |fault: &Entry| plan.faults.iter().all(|other| other.id != fault.id);
        let mut removed = self.removed(&is_gone);
        let first = self.suspects.iter().find(|suspect| is_gone(suspect.fault));
        let seeds = if removed.gain >= 1.0 { self.seeds } else { 1 + u32::from(first.is_some()) };
        removed.gain = removed.gain.max(SMALL_GAIN);
        let from_ns = first.map_or(0, |suspect| suspect.fault.from_ns);
        Some(self.reduction(self.timeline.with_plan(plan), removed, from_ns, seeds))
    }

    /// Rounds can end before the time of the plan.
    fn heal_ns(&self) -> u64 {
        self.clues.struck.heal_at_ns.min(self.timeline.plan.heal_at_ns)
    }

    /// Earlier ends of the faults.
    fn ends_ms(&self) -> OrderedSet<u64> {
        let (faults, heal_ns) = (&self.clues.struck.faults, self.heal_ns());
        let before = faults
            .iter()
            .skip(1)
            .rev()
            .step_by(faults.len().div_ceil(CUTS).max(1))
            .map(|fault| fault.from_ns);
        let real = || faults.iter().filter(|fault| !fault.action.steers_workloads());
        let last_ns = real().map(|fault| fault.from_ns).max().unwrap_or(0).min(heal_ns);
        let over_ns = real().map(Entry::earliest_end_ns).max().unwrap_or(0).min(heal_ns);
        let after = [
            self.clues.offence_ns().saturating_add(self.recovery_ns / 8),
            over_ns + self.recovery_ns / 8,
            over_ns + self.recovery_ns,
            // A long outage is halved.
            last_ns + ((heal_ns - last_ns) / 2).max(self.recovery_ns),
        ];
        let ends_ms = before.map(|ns| ns / MS).chain(after.map(|ns| ns / MS + 1));
        ends_ms.filter(|end_ms| (1..heal_ns / MS).contains(end_ms)).collect()
    }

    /// The faults end at `end_ms`. `None` if that removes no fault, and little time.
    fn cut(&self, end_ms: u64) -> Option<Reduction> {
        let (end_ns, heal_ns) = (end_ms * MS, self.heal_ns());
        let mut removed = self.removed(&|fault| fault.from_ns >= end_ns);
        let (has_fault, share) = (removed.gain >= 1.0, 1.0 - end_ns as f64 / heal_ns as f64);
        if !has_fault && share < 0.25 {
            return None;
        }
        // The failure may need the time up to the end of the faults that are left, and that of its evidence.
        let left = self
            .suspects
            .iter()
            .map(|suspect| suspect.fault)
            .filter(|fault| fault.from_ns < end_ns && !fault.action.steers_workloads());
        let evidence = self.clues.evidence_ns.iter().copied().filter(|at_ns| *at_ns < heal_ns);
        let needed_ns = left.map(Entry::earliest_end_ns).chain(evidence).max().unwrap_or(0);
        removed.time("end", end_ms..needed_ns.min(heal_ns).min(self.clues.offence_ns()) / MS, 0.0);
        removed.gain += GAIN_OF_ALL_TIME * share;
        let seeds = if has_fault { 2 } else { 1 };
        // A round can begin long after its time in the plan.
        let mut plan = self.timeline.plan.clone();
        plan.faults.retain(|it| {
            !self.suspects.iter().any(|one| one.fault.id == it.id && one.fault.from_ns >= end_ns)
        });
        Some(
            self.reduction(ends_at(&self.timeline.with_plan(plan), end_ms), removed, end_ns, seeds)
                .keeping_the_beginning(),
        )
    }

    /// The run with the parameters that its failure has proposed.
    fn proposed(&self) -> Option<Reduction> {
        let mut simpler = self.timeline.clone();
        simpler.config.parameters =
            simpler.config.parameters.read(self.clues.simpler_parameters.as_ref()?).ok()?;

        let removed =
            Removed { parts: vec![Part::new(hash_name("parameters"), 0.1)], gain: GAIN_OF_PROPOSAL };
        Some(self.reduction(simpler, removed, 0, self.seeds))
    }

    /// Changes of the whole run. The explanation would otherwise spend a run on each condition of the links.
    fn plainer(&self) -> Vec<Reduction> {
        let config = &self.timeline.config;
        let mut calm = self.timeline.clone();
        calm.config.network = config.network.without_faults();
        let mut plainer = vec![(calm, "conditions", 2.0 * SMALL_GAIN)];
        if config.workloads > 1 {
            let is_struck = |node: &u16| {
                self.suspects.iter().any(|one| one.fault.action.nodes().iter().map(|node| node.0).eq([*node]))
            };
            let first = config.processes + 1;
            let only = (first..first + config.workloads).find(is_struck).unwrap_or(first);
            let kept: Vec<u16> = (1..first).chain([only]).collect();
            plainer.push((with_nodes(self.timeline, &kept), "workloads", SMALL_GAIN));
        }
        let reduction = |(timeline, name, gain)| {
            self.reduction(timeline, Removed { parts: vec![Part::new(hash_name(name), 0.3)], gain }, 0, 2)
        };
        plainer.into_iter().map(reduction).collect()
    }
}
