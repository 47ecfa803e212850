//! Reductions end, and take nothing that they should not.

use serde::{Deserialize, Serialize};
use sim_runner::scenario::Scenario;
use sim_runtime::verdict::Category;

use super::*;
use crate::simulation::Simulation;

#[test]
fn whoever_begins_later_begins_much_later_first_and_never_after_the_failure() {
    assert_eq!(starts(100, 116), [114, 112, 108, 104, 102]);
    assert!(starts(114, 116).is_empty() && starts(200, 116).is_empty());
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
struct Timing {
    heartbeat_ms: u64,
    retries: Option<u32>,
}

const USUAL: Timing = Timing { heartbeat_ms: 50, retries: None };

fn simulation() -> Core {
    Simulation::with_parameters("idle", USUAL)
        .processes(3, |_| async {})
        .workloads(3, |_| async {})
        .operations(20)
        .faults(PlanConfig::all())
        .bad_disks(100)
        .clock_drift(5)
        .swarm(&[1, 3, 5])
        .draw(|draws, config| {
            config.parameters.heartbeat_ms = draws.pick("heartbeat", &[10, 200]);
            config.parameters.retries = Some(3);
        })
        .into_core()
}

#[test]
fn parameters_return_to_the_usual_ones_field_by_field() {
    let now = Timing { heartbeat_ms: 10, retries: Some(3) };
    let [usual, drawn] = [USUAL, now.clone()].map(AnyParameters::new);
    let closer = [Timing { heartbeat_ms: 50, ..now.clone() }, Timing { retries: None, ..now }];
    assert_eq!(closer_parameters(&drawn, &usual), closer.map(AnyParameters::new));
    assert_eq!(closer_parameters(&usual, &usual), []);
}

#[test]
fn nodes_that_are_left_keep_their_disks_clocks_and_operations() {
    let mut timeline = simulation().timeline(1);
    timeline.config.processes = 5;
    timeline.config.workloads = 3;
    let disk = |capacity| DiskConfig { capacity_bytes: Some(capacity), ..DiskConfig::default() };
    timeline.config.bad_disks = [(NodeId(2), disk(2)), (NodeId(4), disk(4))].into();
    timeline.config.omitted = [(1, 7), (3, 9)].into();
    let fewer = with_nodes(&timeline, &[1, 3, 4, 8]).config;
    assert_eq!((fewer.processes, fewer.workloads), (3, 1));
    assert_eq!(fewer.bad_disks, [(NodeId(3), disk(4))].into());
    assert_eq!(fewer.omitted, [(1, 9)].into());
}

fn failure_at(time_ns: u64) -> Failure {
    Failure::new(Category::Invariant, "", "", String::new()).at(time_ns, 0)
}

#[test]
fn reductions_come_to_an_end_and_take_no_time_from_the_workloads() {
    let simulation = simulation();
    let stuck =
        |timeline: &CoreTimeline| failure_at(timeline.plan.heal_at_ns + timeline.config.grace_ms * MS);
    for which in [0, 1, 2, usize::MAX] {
        let mut timeline = simulation.timeline(2);
        timeline.plan.faults.truncate(4);
        for steps in 0.. {
            assert!(steps < 5_000, "reductions without end");
            let mut reduced = simulation.reductions(&timeline, &stuck(&timeline));
            if reduced.is_empty() {
                break;
            }
            let next = reduced.swap_remove(which.min(reduced.len() - 1));
            assert!(next != timeline && working_ns(&next) >= working_ns(&timeline), "{next:#?}");
            timeline = next;
        }
        let SimulationConfig { processes, workloads, parameters, operations, .. } = timeline.config;
        assert_eq!((processes, workloads, parameters, operations), (1, 1, AnyParameters::new(USUAL), 0));
        assert_eq!(timeline.plan.faults, []);
    }
}

#[test]
fn one_workload_with_few_operations_is_tried_the_smallest_first() {
    let timeline = simulation().timeline(3);
    let failure = failure_at(700 * MS);
    let simulation = simulation();
    let reduced = simulation.reducer().with_one_workload(&timeline, &failure);
    assert!(!reduced.is_empty() && reduced.is_sorted_by_key(|one| size(&one.config)));
    for one in &reduced {
        assert!(one.config.workloads == 1 && size(&one.config) < size(&timeline.config));
    }
}

#[test]
fn a_failure_that_was_found_after_the_faults_keeps_the_recovery() {
    let simulation = simulation();
    let timeline = simulation.timeline(1);
    let without_recovery = |time_ns| {
        let failure = failure_at(time_ns);
        let reductions = simulation.reducer();
        let all = reductions.all(&timeline, &failure).into_iter();
        all.chain(reductions.coarse(&timeline, &failure)).filter(|one| !one.config.recovers).count()
    };
    assert!(without_recovery(timeline.plan.heal_at_ns - 1) > 0);
    assert_eq!(without_recovery(timeline.plan.heal_at_ns), 0);
}
