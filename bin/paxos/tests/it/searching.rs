//! Searches of Paxos: the guided search is the same for any number of workers and its findings replay; a sweep is clean.

use std::sync::Arc;

use paxos::{Mutant, Planted};
use sim_runner::explore::{Exploration, Settings, explore};
use sim_runner::scenario::Scenario;
use test_support::quick_or_full;

#[test]
fn any_number_of_workers_finds_the_same_and_its_timelines_fail_again() {
    let scenario = Arc::new(paxos::simulation(Planted(Some(Mutant::HalfIsEnough))));
    let of = |workers| {
        let exploration = Exploration { workers, ..Exploration::default() };
        explore(
            &scenario,
            &Settings { exploration, max_runs: quick_or_full(24, 60), max_roots: 20, ..Settings::default() },
            |_| {},
        )
    };
    let (alone, together) = (of(1), of(2));
    assert_eq!(alone.lines(&["paxos"]), together.lines(&["paxos"]));
    assert_eq!(format!("{:?}", alone.findings), format!("{:?}", together.findings));
    assert!(!alone.findings.is_empty());
    for finding in &alone.findings {
        let again = scenario.replay(&finding.timeline);
        assert_eq!(again.findings.first().map(|f| f.fingerprint()), Some(finding.failure.fingerprint()));
    }
}

#[test]
fn a_sweep_of_the_correct_paxos_is_clean() {
    let simulation = paxos::simulation(Planted(None)).duration(std::time::Duration::from_millis(300));
    let mut timeline = simulation.timeline(1);
    timeline.config.operations = 2;
    let report = sim_io::sweep::Sweep::new(simulation, timeline).max_runs(150).run();
    report.expect_clean();
    assert_eq!(report.total.tried, 150, "{report}");
}
