//! Custom faults in the timelines of seeds.

use std::collections::BTreeSet;

use sim_io::PlanConfig;

use super::*;

fn drawn(simulation: &Simulation) -> Vec<PlannedCustomFault> {
    (1..=100).flat_map(|seed| custom(&simulation.timeline(seed))).collect()
}

#[test]
fn values_durations_targets_and_rates_follow_the_definition() {
    let faults = drawn(&idle().custom_fault(stale().lasts(ms(30)..=ms(90))));
    let lags: BTreeSet<u64> = faults.iter().map(|fault| fault.values["lag"]).collect();
    assert!(lags.into_iter().eq(1..=20));
    assert!(faults.iter().all(|fault| (30_000..=90_000).contains(&fault.lasts_us)));
    assert!((1..=3).all(|node| faults.iter().any(|fault| fault.target == nodes(&[node]))));
    let frequent = drawn(&idle().custom_fault(stale().weight(200)));
    assert!((3 * faults.len()..5 * faults.len()).contains(&frequent.len()));
}

#[test]
fn clients_are_targets_only_on_request() {
    let strikes_client = |faults| {
        let simulation = idle().workloads(1, |_| async {}).faults(faults).custom_fault(stale());
        drawn(&simulation).iter().any(|fault| fault.target == nodes(&[4]))
    };
    assert!(!strikes_client(PlanConfig::none()) && strikes_client(PlanConfig::none().strike_clients()));
}

#[test]
fn a_swarm_draws_every_combination_and_built_in_faults_stay_the_same() {
    let usual = || idle().faults(PlanConfig::all()).swarm(&[3, 5]).rare_moments(0);
    let other = CustomFault::new(FaultName::from(format!("command {}", 7))).weight(1_000);
    let simulation = usual().custom_fault(stale().weight(1_000)).custom_fault(other);
    let mut combinations = BTreeSet::new();
    for seed in 1..=40 {
        let mut timeline = simulation.timeline(seed);
        assert_eq!(simulation.check(&timeline), Ok(()));
        let faults = PlannedCustomFault::take_from(&mut timeline);
        combinations.insert(faults.iter().map(|fault| fault.name).collect::<BTreeSet<_>>());
        assert_eq!(timeline, usual().timeline(seed));
    }
    assert_eq!(combinations.len(), 4, "{combinations:?}");
}

#[test]
fn every_switch_for_faults_applies() {
    let on = || idle().faults(PlanConfig::all()).custom_fault(stale());
    assert_ne!(drawn(&on()), []);
    assert_eq!(drawn(&on().faults(PlanConfig::none())), []);
    assert_eq!(drawn(&on().faults(PlanConfig::none()).swarm(&[3])), []);
    assert_eq!(drawn(&on().faults(PlanConfig::none()).faults(PlanConfig::all())), drawn(&on()));
    assert_eq!(drawn(&on().configure(|config| config.faults = PlanConfig::none())), []);
    assert_eq!(drawn(&on().swarm(&[3]).draw(|_, config| config.faults = PlanConfig::none())), []);
    assert_eq!(drawn(&idle().custom_fault(stale().weight(0)).swarm(&[3])), []);
    assert_eq!(custom(&on().without_faults(&on().timeline(1)).expect("there is a control")), []);

    let calm = on().swarm(&[3]).pursuit("calm", 1, PlanConfig::none());
    let pursued = (1..=20).map(|seed| calm.timeline(seed)).filter(|timeline| timeline.plan.kinds.is_empty());
    assert_eq!(pursued.map(|timeline| custom(&timeline).len()).max(), Some(0));
}

#[test]
fn a_serialised_timeline_runs_like_its_seed() {
    let simulation = stepping(|_| tracing::info!(stale = STALE.is_active(), "read"))
        .faults(PlanConfig::all())
        .custom_fault(stale());
    let text = serde_json::to_string(&simulation.timeline(2)).expect("plain data");
    let mut read: SimulationTimeline = serde_json::from_str(&text).expect("it was written so");
    assert_eq!(sim_io::simulation::check(&read, Some(&[])), Ok(()));
    assert_eq!(simulation.replay(&read).digest(), simulation.run_seed(2).digest());
    PlannedCustomFault::take_from(&mut read);
    assert_ne!(simulation.replay(&read).digest(), simulation.run_seed(2).digest());
}
