//! The correct protocol with as many traitors as it tolerates.

use std::sync::Arc;

use hotstuff::HotStuff;
use sim_io::byzantine::{Behaviour, Traitors};
use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::runner::campaign;
use sim_io::time::Duration;
use sim_io::{Category, NodeId, PlanConfig, Scenario};
use sim_runner::explore;
use test_support::quick_or_full;

#[test]
fn it_commits_blocks_under_every_behaviour() {
    let simulation = Arc::new(HotStuff::default().simulation());
    let summary = campaign::run(&simulation, 1..=100, &campaign::Settings::default(), |_, _| {});
    assert_eq!(summary.count(Category::Pass), 100, "{:#?}", summary.failures.first());
    assert!(summary.premise.is_empty(), "{:?}", summary.premise);
    assert_eq!(summary.assertions.gaps(&["hotstuff"]), [""; 0]);
    assert!(summary.coverage.get("runs with 20 or more blocks while traitors act") > 50);
    for behaviour in Behaviour::ALL {
        assert!(summary.coverage.get(&format!("effects of {behaviour}")) > 0, "{behaviour}");
    }
}

#[test]
fn the_number_of_replicas_need_not_be_3f_plus_1() {
    for replicas in [1, 2, 3, 5, 6, 11] {
        let report = HotStuff::default().replicas(replicas).simulation().run_seed(replicas.into());
        assert_eq!(report.findings.first(), None, "{replicas} replicas");
        assert!(report.coverage.get("operations ok") > 0);
    }
}

#[test]
fn a_traitor_that_behaves_changes_no_message() {
    let simulation = HotStuff::default().simulation().faults(PlanConfig::none());
    let honest = simulation.timeline(1);
    let mut harmless = honest.clone();
    let (when, target) = (When::At { at_ns: 0 }, Target::Nodes(vec![NodeId(1)]));
    // From nobody.
    PlannedCustomFault::new(Behaviour::Withholding.name(), when, target, Duration::from_secs(1))
        .add_to(&mut harmless);
    let [honest, harmless] = [honest, harmless].map(|mut timeline| {
        timeline.config.schedule = sim_io::runtime::schedule::Schedule::Fifo;
        simulation
            .record(&timeline, |run| run.tape.contents.datagrams().map(<[u8]>::to_vec).collect::<Vec<_>>())
    });
    assert!(honest.len() > 100 && honest == harmless);
}

#[test]
fn runs_are_deterministic() {
    HotStuff::default().simulation().check_determinism(1..=quick_or_full(1, 2)).expect_deterministic();
}

#[test]
fn a_guided_search_among_twins_raises_no_alarm() {
    let twins = HotStuff::default().replicas(4).traitors(Traitors::tolerated().only(&[Behaviour::Twins]));
    let settings =
        explore::Settings { max_runs: quick_or_full(24, 60), max_roots: 4, ..explore::Settings::default() };
    let explored = explore::explore(&Arc::new(twins.simulation()), &settings, |_| {});
    assert!(explored.runs > 20 && explored.findings.is_empty(), "{:?}", explored.findings);
}
