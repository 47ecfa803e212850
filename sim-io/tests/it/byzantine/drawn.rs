//! The traitors and leaders that seeds draw.

use std::collections::BTreeSet;

use sim_io::byzantine::{Behaviour, Leaders, Traitors, tolerated};
use sim_io::nemesis::{PlannedCustomFault, Target};
use sim_io::{NodeId, Scenario, Simulation};
use sim_runner::exercised::unreached;

fn idle(traitors: Traitors) -> Simulation<Leaders> {
    Simulation::with_parameters("idle", Leaders::default())
        .processes(4, |_| std::future::pending::<()>())
        .traitors(traitors)
}

#[test]
fn any_process_can_be_a_traitor_but_fewer_than_a_third_are() {
    let (simulation, mut all) = (idle(Traitors::tolerated()).swarm(&[3, 4, 7]), BTreeSet::new());
    for timeline in (1..=60).map(|seed| simulation.timeline(seed)) {
        let mut traitors = BTreeSet::new();
        for fault in PlannedCustomFault::all_in(&timeline) {
            let Target::Nodes(nodes) = fault.target else { panic!("{fault:?}") };
            traitors.extend(nodes);
        }
        assert!(traitors.len() <= tolerated(timeline.config.processes).into(), "seed {}", timeline.seed);
        all.extend(traitors);
    }
    assert!(all.into_iter().eq((1..=7).map(NodeId)));
}

#[test]
#[should_panic(expected = "invalid number of Byzantine servers 5: there are only 4 processes")]
fn more_traitors_than_processes_are_refused() {
    idle(Traitors::up_to(5)).timeline(1);
}

#[test]
fn behaviours_that_cannot_reach_a_program_are_reported() {
    let report = idle(Traitors::tolerated().only(&[Behaviour::Twins, Behaviour::Equivocation])).run_seed(1);
    let gaps: Vec<_> = unreached(&report.coverage).collect();
    assert!(gaps.contains(&"custom fault: twins") && gaps.contains(&"effects of equivocation"), "{gaps:?}");
}

#[test]
fn leaders_stay_in_most_seeds_and_rotate_in_all() {
    let simulation = idle(Traitors::tolerated())
        .swarm(&[7])
        .draw(|draws, config| config.parameters = Leaders::draw(draws, 7));
    let mut staying = 0;
    for leaders in (1..=100).map(|seed| simulation.config(seed).parameters) {
        let schedule: Vec<_> = (0..100).map(|view| leaders.of(view, 7).0).collect();
        assert!(schedule.windows(10).any(|views| views == [1, 2, 3, 4, 5, 6, 7, 1, 2, 3]));
        assert!((0..100).chain([u64::MAX]).all(|view| (1..=4).contains(&leaders.of(view, 4).0)));
        staying += u32::from(schedule.windows(3).any(|views| views == [views[0]; 3]));
    }
    assert!(staying > 70, "{staying}");
}
