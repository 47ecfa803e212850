//! Validation of timelines from files, so that a mistake in a file is not reported as a bug of the program.

use sim_ordered::OrderedSet;
use sim_runtime::condition::{ALL_CONDITIONS, Condition, Override};
use sim_runtime::decision::DecisionKind;
use sim_runtime::schedule::Schedule;
use sim_runtime::{NodeId, WAKE_HOLD};
use sim_world::{fs, net};

use super::{AnyParameters, CoreTimeline, LastingFault, MS, SimulationConfig, SimulationTimeline};
use crate::config::with_config;
use crate::fs::DiskConfig;
use crate::plan::{Entry, Plan, Table};

/// The longest run, and the longest delay in it.
const LONGEST_MS: u64 = 24 * 3_600_000;

const LONGEST_US: u64 = LONGEST_MS * 1_000;

/// Checks a timeline. `conditions` are the random conditions of the program itself, where they are known.
///
/// # Errors
/// The first invalid value, in a sentence.
pub fn check<P>(timeline: &SimulationTimeline<P>, conditions: Option<&[Condition]>) -> Result<(), String> {
    values(&with_config(timeline, timeline.config.with_parameters(AnyParameters::new(()))), conditions)
}

/// [`check`], which does not look at the parameters.
pub(super) fn values(timeline: &CoreTimeline, conditions: Option<&[Condition]>) -> Result<(), String> {
    let SimulationConfig { processes, workloads, network, disk, clocks, .. } = &timeline.config;
    let config = &timeline.config;
    let at_most = [
        ("processes", u64::from(*processes), 101),
        ("workloads", u64::from(*workloads), 50),
        ("timeout_ms", config.timeout_ms, LONGEST_MS),
        ("grace_ms", config.grace_ms, LONGEST_MS),
        ("settle_ms", config.settle_ms, LONGEST_MS),
        ("work_from_ms", config.work_from_ms, LONGEST_MS),
        ("restart_after_ms", config.restart_after_ms.unwrap_or(0), LONGEST_MS),
        ("heal_at_ns", timeline.plan.heal_at_ns, LONGEST_MS * MS),
        ("latency_min_us", network.latency_min_us, network.latency_max_us),
        ("latency_max_us", network.latency_max_us, LONGEST_US),
        ("reorder_extra_max_us", network.reorder_extra_max_us, LONGEST_US),
        ("tail_factor", network.tail_factor, 1_000_000),
        ("slow_factor", network.slow_factor, 1_000_000),
        ("receive_buffer_bytes", network.receive_buffer_bytes as u64, 1 << 40),
        ("tcp.receive_buffer_bytes", network.tcp.receive_buffer_bytes as u64, 1 << 40),
        ("the processes of the plan", timeline.plan.servers.into(), (*processes).into()),
    ];
    if let Some((name, value, most)) = at_most.into_iter().find(|(_, value, most)| value > most) {
        return Err(format!("{name} is {value}: must be at most {most}"));
    }
    if *processes == 0 && *workloads == 0 {
        return Err("at least one process or workload is required".to_owned());
    }
    if let Schedule::Pct { depth, .. } = config.schedule
        && depth > 1_000
    {
        return Err(format!("schedule depth is {depth}: must be at most 1000"));
    }
    check_disk(disk).map_err(|why| format!("the disks: {why}"))?;
    for (node, disk) in &config.bad_disks {
        check_disk(disk).map_err(|why| format!("the disk of {node}: {why}"))?;
    }
    let exists = |node: &NodeId| (1..=processes + workloads).contains(&node.0);
    let lasting = config.lasting.iter().flat_map(LastingFault::nodes);
    let named = config.bad_disks.keys().chain(clocks.keys()).copied().chain(lasting);
    if let Some(nobody) = named.into_iter().find(|node| !exists(node)) {
        return Err(format!("unknown node {nobody}"));
    }
    if let Some((node, clock)) = clocks.iter().find(|(_, clock)| clock.drift_ppm.unsigned_abs() > 500_000) {
        let drift_ppm = clock.drift_ppm;
        return Err(format!("invalid clock drift of {drift_ppm} ppm on {node}: expected at most 500000 ppm"));
    }
    check_faults(&timeline.plan, exists)?;
    timeline.overrides.iter().try_for_each(|edit| check_override(edit, conditions))
}

/// Checks the custom faults of a timeline against their definitions.
pub(super) fn custom_faults(timeline: &CoreTimeline, table: &Table) -> Result<(), String> {
    // A run would ignore them, and pass without its faults.
    if timeline.overrides.iter().any(sim_world::stored::is_fault) {
        return Err("an override holds a custom fault: read the timeline with `read_timeline`".to_owned());
    }

    let nodes = 1..=timeline.config.processes.saturating_add(timeline.config.workloads);
    for fault in timeline.plan.faults.iter().filter(|fault| !fault.action.is_built_in()) {
        table.check(&fault.action).map_err(|why| format!("fault {}: {why}", fault.id))?;
        check_nodes(fault, |node| nodes.contains(&node.0))?;
    }
    Ok(())
}

fn check_disk(disk: &DiskConfig) -> Result<(), String> {
    let at_most = [
        ("fsync_min_us", disk.fsync_min_us, disk.fsync_max_us),
        ("fsync_max_us", disk.fsync_max_us, LONGEST_US),
        ("stall_max_ms", disk.stall_max_ms, LONGEST_MS),
    ];
    match at_most.into_iter().find(|(_, value, most)| value > most) {
        Some((name, value, most)) => Err(format!("{name} is {value}: must be at most {most}")),
        None => Ok(()),
    }
}

fn check_faults(plan: &Plan, exists: impl Fn(&NodeId) -> bool) -> Result<(), String> {
    let mut ids = OrderedSet::new();
    for fault @ Entry { id, from_ns, lasts_us, .. } in &plan.faults {
        if !ids.insert(id) {
            return Err(format!("duplicate fault {id}"));
        }
        let ends_ns = lasts_us.checked_mul(1_000).and_then(|ns| ns.checked_add(*from_ns));
        if ends_ns.is_none_or(|ns| ns > LONGEST_MS * MS) {
            return Err(format!("fault {id} does not end within 24 h"));
        }
        check_nodes(fault, &exists)?;
    }
    Ok(())
}

fn check_nodes(fault: &Entry, exists: impl Fn(&NodeId) -> bool) -> Result<(), String> {
    match fault.action.nodes().into_iter().find(|node| !exists(node)) {
        Some(nobody) => Err(format!("fault {}: unknown node {nobody}", fault.id)),
        None => Ok(()),
    }
}

fn check_override(edit: &Override, conditions: Option<&[Condition]>) -> Result<(), String> {
    let Override { condition, from_ns, to_ns, .. } = edit;
    if from_ns >= to_ns {
        return Err(format!("the override of `{condition}` ends before it begins"));
    }
    let Some(conditions) = conditions else { return Ok(()) };
    let is_decision = DecisionKind::ALL.iter().any(|kind| kind.has(edit));
    let mut known = fs::CONDITIONS.iter().chain(&net::CONDITIONS).chain([&WAKE_HOLD]).chain(conditions);
    if condition != ALL_CONDITIONS && !is_decision && !known.any(|known| known.name() == condition) {
        return Err(format!("unknown condition `{condition}` in an override"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use sim_runner::scenario::Scenario;

    use super::*;
    use crate::nemesis::faults::Kill;
    use crate::nemesis::{PlanConfig, PlannedFault, Target, When};
    use crate::simulation::{Clock, Simulation};

    const OWN: Condition = Condition::new("own");

    fn timeline(seed: u64) -> SimulationTimeline {
        let simulation = Simulation::new("any").processes(3, |_| async {}).workloads(2, |_| async {});
        simulation
            .faults(PlanConfig::all())
            .bad_disks(50)
            .lasting_faults(50)
            .clock_drift(10)
            .swarm(&[3, 5])
            .timeline(seed)
    }

    #[test]
    fn what_a_seed_stands_for_is_valid() {
        for seed in 1..=500 {
            assert_eq!(check(&timeline(seed), Some(&[])), Ok(()), "seed {seed}");
        }
    }

    #[test]
    fn invalid_values_are_named() {
        let refused = |edit: fn(&mut SimulationTimeline)| {
            let mut timeline = timeline(1);
            edit(&mut timeline);
            check(&timeline, Some(&[OWN])).expect_err("it is invalid")
        };
        fn strike(timeline: &mut SimulationTimeline, node: u16) {
            let what = Kill { target: Target::Nodes(vec![NodeId(node)]) }.into();
            timeline.plan.faults =
                vec![PlannedFault { id: 7, when: When::At { at_ns: 1 }, what, lasts_us: 1 }.into()];
        }
        fn with_override(timeline: &mut SimulationTimeline, condition: &str) {
            let (condition, set) = (condition.to_owned(), sim_runtime::condition::Set::Disabled);
            timeline.overrides = vec![Override { condition, key: None, from_ns: 0, to_ns: 1, set }];
        }
        assert!(refused(|t| t.config.processes = 65_000).contains("processes"));
        let nobody = |timeline: &mut SimulationTimeline| {
            (timeline.config.processes, timeline.config.workloads, timeline.plan.servers) = (0, 0, 0);
        };
        assert!(refused(nobody).contains("at least one"));
        assert!(refused(|t| t.config.network.latency_min_us = u64::MAX).contains("latency"));
        assert!(refused(|t| t.config.disk.fsync_max_us = u64::MAX).contains("the disks: fsync_max_us"));
        assert!(refused(|t| t.plan.heal_at_ns = u64::MAX).contains("heal_at_ns"));
        let schedule =
            |t: &mut SimulationTimeline| t.config.schedule = Schedule::Pct { depth: u32::MAX, horizon_ms: 1 };
        assert!(refused(schedule).contains("depth"));
        let clock = |t: &mut SimulationTimeline| {
            t.config.clocks.insert(NodeId(1), Clock { drift_ppm: i32::MIN, ahead_ms: 0 });
        };
        assert!(refused(clock).contains("drift"));
        assert!(refused(|t| strike(t, 99)).contains("fault 7: unknown node n99"));
        assert!(refused(|t| with_override(t, "colour")).contains("unknown condition `colour`"));
        let mut own = timeline(1);
        with_override(&mut own, OWN.name());
        assert_eq!(check(&own, Some(&[OWN])), Ok(()));
    }
}
