//! Reductions of a timeline of any program, for shrinking.
//!
//! In this order: less time, fewer faults, fewer processes and workloads, fewer operations, usual values instead of drawn
//! ones, conditions switched off, everywhere or in part.
//!
//! Invariants: each reduction changes something, and only towards less or plainer, so shrinking ends. None takes time from
//! the workloads: they have as long from their start to the end of the run as before.
//! Not here: the reductions that are tried before all these (`reduce/large.rs`), and those for runs that take seconds
//! (`reduce/costly.rs`, `reduce/suspects.rs`).

mod conditions;
mod large;
mod suspects;
mod costly;

use std::collections::BTreeSet;

use serde_json::Value;
use sim_ordered::{CompactSort, OrderedSet};
use sim_runner::scenario::Timeline;
use sim_runner::shrink::disable_conditions;
use sim_runtime::NodeId;
use sim_runtime::condition::Set;
use sim_runtime::schedule::Schedule;
use sim_runtime::verdict::Failure;

use super::stored::StoredForm;
use super::throughput::THROUGHPUT;
use super::{AnyParameters, Core, CoreConfig, CoreTimeline, MS, SimulationConfig};
use crate::fs::DiskConfig;
use crate::net::NetConfig;
use crate::plan::{Plan, PlanConfig, Table};
pub(super) use suspects::Clues;

/// With more faults than this, no single one is made briefer or comes sooner, and no condition of a single link is disabled.
const FEW_FAULTS: usize = 32;

/// With no more than this, they come sooner as soon as possible: all later runs are shorter then.
const VERY_FEW_FAULTS: usize = 2;

/// With more operations than this, none is left out by itself.
const FEW_OPERATIONS: u64 = 128;

/// With more processes than this, not every choice of fewer is tried.
const FEW_PROCESSES: u16 = 7;

/// What timelines are reduced to.
pub(super) struct Reductions<'a> {
    /// Numbers of processes with which the program can run.
    processes: OrderedSet<u16>,
    parameters: &'a AnyParameters,
    table: &'a Table,
    stored_form: Option<&'a StoredForm>,
}

impl Core {
    pub(super) fn reducer(&self) -> Reductions<'_> {
        let processes = self.choices.processes.iter().chain(&self.choices.fewer_processes).copied();
        Reductions {
            processes: processes.collect(),
            parameters: &self.config.parameters,
            table: &self.custom_faults.table,
            stored_form: self.stored_form.as_ref(),
        }
    }
}

/// Neither planned faults nor links, disks, clocks and processors that fail by themselves. Conditions that were disabled stay
/// so.
pub(super) fn without_faults(timeline: &CoreTimeline) -> CoreTimeline {
    let mut healthy = timeline.with_plan(timeline.plan.without_faults());
    healthy.config.network = timeline.config.network.without_faults();
    healthy.config.disk = timeline.config.disk.without_faults();
    healthy.config.bad_disks.clear();
    healthy.config.clocks.clear();
    healthy.config.lasting = None;
    healthy.config.long_hold_per_million = 0;
    healthy.overrides.retain(|edit| edit.set == Set::Disabled);
    healthy
}

impl Reductions<'_> {
    /// Timelines that are one step simpler.
    pub(super) fn all(&self, timeline: &CoreTimeline, failure: &Failure) -> Vec<CoreTimeline> {
        let CoreTimeline { plan, config, .. } = timeline;
        let mut reduced = shorter(timeline, failure);
        reduced.extend(with_configs(timeline, later(timeline, failure)));
        reduced.extend(with_plans(timeline, plan.simpler(self.table)));
        if plan.faults.len() <= VERY_FEW_FAULTS {
            reduced.extend(with_plans(timeline, plan.sooner()));
        }
        reduced.extend(self.with_fewer_nodes(timeline));
        if !is_slowdown(failure) {
            let fewer = with_fewer_operations(config, needs_recovery(timeline, failure));
            reduced.extend(with_configs(timeline, fewer));
        }
        reduced.extend(self.with_plainer_config(timeline));
        let conditions = conditions::active(timeline);
        reduced.extend(disable_conditions(timeline, &conditions));
        // What does not matter goes first: little is left then.
        if plan.faults.len() <= FEW_FAULTS && !is_slowdown(failure) {
            reduced.extend(with_plans(timeline, plan.briefer(self.table)));
            if plan.faults.len() > VERY_FEW_FAULTS {
                reduced.extend(with_plans(timeline, plan.sooner()));
            }
            reduced.extend(conditions::disabled_in_part(timeline, &conditions, failure.time_ns));
        }
        reduced.iter_mut().for_each(|smaller| keep_working_time(smaller, timeline));
        reduced
    }

    /// Of those, the ones that count, and some at once.
    pub(super) fn coarse(&self, timeline: &CoreTimeline, failure: &Failure) -> Vec<CoreTimeline> {
        if is_slowdown(failure) {
            return Vec::new();
        }
        let plan = &timeline.plan;
        let fewer =
            plan.simpler(self.table).into_iter().filter(|simpler| simpler.faults.len() < plan.faults.len());
        let mut reduced: Vec<_> = with_plans(timeline, fewer).collect();
        reduced.extend(self.with_one_workload(timeline, failure));
        reduced.extend(self.with_fewer_nodes(timeline));
        reduced.extend(with_configs(
            timeline,
            with_fewer_operations(&timeline.config, needs_recovery(timeline, failure)),
        ));
        reduced.iter_mut().for_each(|smaller| keep_working_time(smaller, timeline));
        reduced
    }

    /// [`closer_parameters`] changes only the fields that a file has. So those that it has as faults are cleared in a step of their own,
    /// and the other steps keep them.
    fn with_plainer_config(&self, timeline: &CoreTimeline) -> Vec<CoreTimeline> {
        let Some(form) = self.stored_form else {
            return with_configs(timeline, self.plainer(&timeline.config)).collect();
        };
        let written = (form.write)(timeline);
        let cleared = Vec::from_iter((written.config != timeline.config).then(|| written.config.clone()));

        let others = with_configs(&written, self.plainer(&written.config)).map(|other| (form.read)(&other));
        with_configs(timeline, cleared).chain(others).collect()
    }

    /// One workload with a few operations, and no recovery where none is needed, all at once: workloads, processes and operations are often in
    /// each other's way, since the ones that are left have to be at work at the right moment.
    fn with_one_workload(&self, timeline: &CoreTimeline, failure: &Failure) -> Vec<CoreTimeline> {
        let config = &timeline.config;
        if config.workloads == 0 {
            return Vec::new();
        }
        let seen_ms = failure.time_ns / MS;
        let begins_ms = OrderedSet::from([config.work_from_ms, 0, seen_ms * 3 / 4]);
        let fewest = self.processes.first().copied().unwrap_or(config.processes).min(config.processes);
        let mut reduced = Vec::new();
        for processes in OrderedSet::from([fewest, config.processes]) {
            let kept: Vec<u16> = (1..=processes).chain([config.processes + 1]).collect();
            let fewer = with_nodes(timeline, &kept);
            for operations in [0, 1, 2, 4, 8].into_iter().filter(|few| *few <= config.operations) {
                for parameters in [&config.parameters, self.parameters] {
                    let reduced_config = |work_from_ms: &u64| SimulationConfig {
                        operations,
                        omitted: BTreeSet::new(),
                        parameters: parameters.clone(),
                        work_from_ms: *work_from_ms,
                        recovers: config.recovers && needs_recovery(timeline, failure),
                        ..fewer.config.clone()
                    };
                    reduced.extend(with_configs(&fewer, begins_ms.iter().map(reduced_config).collect()));
                }
            }
        }
        reduced.retain(|one| size(&one.config) < size(config));
        reduced.compact_sort_by_key(|one| size(&one.config));
        reduced.dedup();
        reduced
    }

    /// Fewer processes, where the program can run with them, and fewer workloads.
    fn with_fewer_nodes(&self, timeline: &CoreTimeline) -> Vec<CoreTimeline> {
        let SimulationConfig { processes, workloads, .. } = timeline.config;
        let all_workloads = processes + 1..=processes + workloads;
        let mut kept: Vec<Vec<u16>> = Vec::new();
        for fewer in self.processes.iter().copied().filter(|fewer| *fewer < processes) {
            let choices = if processes <= FEW_PROCESSES {
                choices(processes, fewer)
            } else {
                vec![(1..=fewer).collect()]
            };
            kept.extend(
                choices.into_iter().map(|choice| choice.into_iter().chain(all_workloads.clone()).collect()),
            );
        }
        if workloads > 1 {
            kept.extend(all_workloads.clone().map(|only| (1..=processes).chain([only]).collect()));
        }
        if workloads > 2 {
            let without = |gone: u16| (1..=processes + workloads).filter(|node| *node != gone).collect();
            kept.extend(all_workloads.rev().map(without));
        }
        kept.iter().map(|kept| with_nodes(timeline, kept)).collect()
    }

    /// Everything as usual, or off; then one value at a time.
    fn plainer(&self, config: &CoreConfig) -> Vec<CoreConfig> {
        let edits: [fn(&mut CoreConfig); 16] = [
            |c| {
                let heal_at_ms = c.faults.heal_at_ms;
                c.faults =
                    PlanConfig { heal_at_ms, ..PlanConfig::none().for_nodes(c.processes, c.workloads) };
            },
            |c| c.network = NetConfig { tcp: c.network.tcp, ..NetConfig::reliable() },
            |c| c.network.loss_per_million = 0,
            |c| c.network.duplicate_per_million = 0,
            |c| c.network.reorder_per_million = 0,
            |c| c.network.slow_per_million = 0,
            |c| c.network.tail_per_million = 0,
            |c| {
                let DiskConfig { lying_fsync, journalled, .. } = c.disk;
                c.disk = DiskConfig { lying_fsync, journalled, ..DiskConfig::default() };
            },
            |c| c.bad_disks.clear(),
            |c| c.restart_after_ms = None,
            |c| c.lasting = None,
            |c| c.settle_ms = 0,
            |c| c.clocks.clear(),
            |c| c.schedule = Schedule::Fifo,
            |c| c.hold_per_million = 0,
            |c| c.long_hold_per_million = 0,
        ];
        let mut plain = config.clone();
        edits.iter().for_each(|edit| edit(&mut plain));
        let usual = SimulationConfig { parameters: self.parameters.clone(), ..plain.clone() };
        let edited = edits.into_iter().map(|edit| {
            let mut plainer = config.clone();
            edit(&mut plainer);
            plainer
        });
        let edited = [usual, plain].into_iter().chain(edited);
        let usual = closer_parameters(&config.parameters, self.parameters).into_iter();
        let usual = usual.map(|parameters| SimulationConfig { parameters, ..config.clone() });
        edited.chain(usual).filter(|plainer| plainer != config).collect()
    }
}

/// `now` with one field as in `usual`, for each that differs. Fields are those that are written to a file.
fn closer_parameters(now: &AnyParameters, usual: &AnyParameters) -> Vec<AnyParameters> {
    let data =
        |parameters: &AnyParameters| serde_json::to_value(parameters).expect("parameters are plain data");
    // A combination that the type refuses is none.
    closer(&data(now), &data(usual)).iter().filter_map(|one| usual.read(one).ok()).collect()
}

fn closer(now: &Value, usual: &Value) -> Vec<Value> {
    match (now, usual) {
        _ if now == usual => Vec::new(),
        (Value::Object(now), Value::Object(usual)) if now.keys().eq(usual.keys()) => {
            let with = |name: &String, value: Value| {
                let mut fields = now.clone();
                fields.insert(name.clone(), value);
                Value::Object(fields)
            };
            let fields = now.iter().zip(usual.values());
            fields
                .flat_map(|((name, now), usual)| {
                    closer(now, usual).into_iter().map(move |value| with(name, value))
                })
                .collect()
        }
        _ => vec![usual.clone()],
    }
}

/// Gives the workloads of `smaller` as much time as those of `timeline` have, by a longer grace. A correct program could
/// be stuck otherwise.
fn keep_working_time(smaller: &mut CoreTimeline, timeline: &CoreTimeline) {
    let missing_ns = working_ns(timeline).saturating_sub(working_ns(smaller));
    smaller.config.grace_ms = smaller.config.grace_ms.saturating_add(missing_ns.div_ceil(MS));
}

/// From the start of the workloads to the end of a run that is given up.
fn working_ns(timeline: &CoreTimeline) -> u64 {
    let SimulationConfig { grace_ms, work_from_ms, .. } = timeline.config;
    let end_ns = timeline.plan.heal_at_ns.saturating_add(grace_ms.saturating_mul(MS));
    end_ns.saturating_sub(work_from_ms.saturating_mul(MS))
}

/// Nodes, and operations up to a thousand.
fn size(config: &CoreConfig) -> u64 {
    const MANY: u64 = 1_000;
    let operations = config.operations.saturating_mul(config.workloads.into());
    u64::from(config.processes + config.workloads)
        + operations.saturating_sub(config.omitted.len() as u64).min(MANY)
        + u64::from(config.recovers)
}

fn with_plans(
    timeline: &CoreTimeline,
    plans: impl IntoIterator<Item = Plan>,
) -> impl Iterator<Item = CoreTimeline> {
    plans.into_iter().map(|plan| timeline.with_plan(plan))
}

fn with_configs(timeline: &CoreTimeline, configs: Vec<CoreConfig>) -> impl Iterator<Item = CoreTimeline> {
    configs.into_iter().map(|config| Timeline { config, ..timeline.clone() })
}

/// The timeline with faults until then.
fn ends_at(timeline: &CoreTimeline, heal_at_ms: u64) -> CoreTimeline {
    let mut ended = timeline.with_plan(timeline.plan.healed_at(heal_at_ms * MS));
    ended.config.faults.heal_at_ms = heal_at_ms;
    ended
}

/// Faults end as soon as the failure was seen, or much earlier.
fn shorter(timeline: &CoreTimeline, failure: &Failure) -> Vec<CoreTimeline> {
    let now_ms = timeline.plan.heal_at_ns.div_ceil(MS);
    let seen_ms = failure.time_ns / MS + 1;
    let ends = [seen_ms, now_ms / 2, now_ms * 3 / 4, now_ms * 15 / 16];
    let earlier = ends.into_iter().filter(|end_ms| (1..now_ms).contains(end_ms));
    earlier.map(|end_ms| ends_at(timeline, end_ms)).collect()
}

/// Workloads begin later, but not after the faults: shortly before the failure, and ever earlier.
fn later(timeline: &CoreTimeline, failure: &Failure) -> Vec<CoreConfig> {
    let config = &timeline.config;
    if config.workloads == 0 {
        return Vec::new();
    }
    let until_ns = failure.time_ns.min(timeline.plan.heal_at_ns);
    let starts = starts(config.work_from_ms, until_ns / MS).into_iter();
    starts.map(|work_from_ms| SimulationConfig { work_from_ms, ..config.clone() }).collect()
}

/// Later starts than `now_ms`: after all but a little of the time until `until_ms`, after all but more of it, and so on to
/// half of it; and at last after a quarter and less.
fn starts(now_ms: u64, until_ms: u64) -> Vec<u64> {
    const LEAST_MS: u64 = 2;
    let left_ms = until_ms.saturating_sub(now_ms);
    let parts: Vec<u64> = (1..64).map(|n| left_ms >> n).take_while(|ms| *ms >= LEAST_MS).collect();
    let late = parts.iter().rev().map(|rest| left_ms - rest);
    late.chain(parts.iter().copied().skip(1)).map(|by_ms| now_ms + by_ms).collect()
}

/// All ways to keep `fewer` of the numbers up to `all`, the first numbers first.
fn choices(all: u16, fewer: u16) -> Vec<Vec<u16>> {
    let sets = 0_u32..1 << all;
    let numbers = |set: u32| (1..=all).filter(|n| set >> (n - 1) & 1 == 1).collect::<Vec<_>>();
    let mut choices: Vec<_> = sets.filter(|set| set.count_ones() == u32::from(fewer)).map(numbers).collect();
    choices.compact_sort();
    choices
}

/// The timeline with only these nodes, which are numbered anew.
fn with_nodes(timeline: &CoreTimeline, kept: &[u16]) -> CoreTimeline {
    let mut fewer = timeline.clone();
    let (old, config) = (&timeline.config, &mut fewer.config);
    let number = |node: &NodeId| kept.iter().position(|kept| *kept == node.0).map(|at| NodeId(at as u16 + 1));
    config.processes = kept.iter().filter(|node| **node <= old.processes).count() as u16;
    config.workloads = kept.len() as u16 - config.processes;
    config.faults = config.faults.clone().for_nodes(config.processes, config.workloads);
    config.bad_disks =
        old.bad_disks.iter().filter_map(|(node, disk)| Some((number(node)?, disk.clone()))).collect();
    config.lasting = old.lasting.as_ref().and_then(|fault| fault.renumbered(number));
    config.clocks = old.clocks.iter().filter_map(|(node, clock)| Some((number(node)?, *clock))).collect();
    let omitted = old.omitted.iter().filter_map(|(workload, operation)| {
        let node = number(&NodeId(old.processes + workload))?;
        Some((node.0 - config.processes, *operation))
    });
    config.omitted = omitted.collect();
    // Links and disks have other names now.
    fewer.overrides.retain(|edit| edit.key.is_none());
    fewer.plan = timeline.plan.for_those(kept);
    fewer
}

/// A slowdown is a matter of rates. It needs steady work and no rare timing, so it keeps its operations, and gets no search under many
/// seeds. With as few operations as possible, it would show workloads that run out of them.
fn is_slowdown(failure: &Failure) -> bool {
    failure.property == THROUGHPUT
}

/// Whether the failure was found after the faults. Without a recovery, a correct program would not have had the time to do
/// what was missed.
fn needs_recovery(timeline: &CoreTimeline, failure: &Failure) -> bool {
    failure.time_ns >= timeline.plan.heal_at_ns
}

/// Fewer operations, and no recovery where none is needed.
fn with_fewer_operations(config: &CoreConfig, needs_recovery: bool) -> Vec<CoreConfig> {
    let mut configs = Vec::new();
    if config.recovers && !needs_recovery {
        configs.push(SimulationConfig { recovers: false, ..config.clone() });
    }
    let now = config.operations;
    let limits =
        OrderedSet::from([0, 1, 4, 16, 64, 256, now / 2, now - now.div_ceil(4), now.saturating_sub(1)]);
    configs.extend(limits.into_iter().filter(|fewer| *fewer < now).map(|operations| {
        let mut fewer = SimulationConfig { operations, ..config.clone() };
        fewer.omitted.retain(|(_, operation)| *operation <= operations);
        fewer
    }));
    configs.extend(without_some_operations(config));
    configs
}

/// Without a half of the operations that are left, a quarter, and so on to each.
fn without_some_operations(config: &CoreConfig) -> Vec<CoreConfig> {
    if config.operations.saturating_mul(config.workloads.into()) > FEW_OPERATIONS {
        return Vec::new();
    }
    // In the order of time, more or less.
    let all = (1..=config.operations).flat_map(|n| (1..=config.workloads).map(move |workload| (workload, n)));
    let left: Vec<_> = all.filter(|one| !config.omitted.contains(one)).collect();
    let mut configs = Vec::new();
    let mut chunk = left.len().div_ceil(2);
    while chunk > 0 {
        for some in left.chunks(chunk) {
            let mut without = config.clone();
            without.omitted.extend(some);
            configs.push(without);
        }
        chunk = if chunk == 1 { 0 } else { chunk.div_ceil(2) };
    }
    configs
}

#[cfg(test)]
mod tests;
