//! Some seeds of every simulation have faults at rare moments.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use sim_io::nemesis::{PlannedCustomFault, When};
use sim_io::net::UdpSocket;
use sim_io::time::sleep;
use sim_io::{FaultKind, PlanConfig, Scenario, Simulation, fs};

/// Sends all the time, and rarely replaces a file. A kill between the two calls that do so leaves it empty.
async fn keeper() -> io::Result<()> {
    assert!(fs::read("/state").await.ok().is_none_or(|state| !state.is_empty()), "the state is empty");
    let socket = UdpSocket::bind("0.0.0.0:7").await?;
    loop {
        fs::write("/state", "ready").await?;
        for _ in 0..100 {
            socket.send_to(b"alive", "n1:8").await?;
            sleep(Duration::from_millis(1)).await;
        }
    }
}

fn keeping(faults: &[FaultKind]) -> Simulation {
    let faults = PlanConfig::only(faults);
    Simulation::new("keeper").processes(1, |_| keeper()).faults(faults).duration(Duration::from_secs(1))
}

fn first_failure(simulation: &Simulation) -> Option<u64> {
    (1..=40).find(|seed| simulation.run_seed(*seed).findings.category().is_failure())
}

fn is_at_a_class(when: &When) -> bool {
    matches!(when, When::Window { name, .. } if name.name().starts_with("io: new class"))
}

#[test]
fn a_kill_between_two_calls_of_one_instant_is_found_and_named() {
    assert_eq!(first_failure(&keeping(&[FaultKind::Kill]).rare_moments(0)), None);
    let simulation = keeping(&[FaultKind::Kill]);
    let seed = first_failure(&simulation).expect("a seed fails");
    let story = simulation.tell(&simulation.timeline(seed)).1.to_string();
    let story = story.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(story.contains("the state is empty") && !story.contains("in question"), "{story}");
}

#[test]
fn a_timeline_that_names_the_calls_repeats_the_run() {
    let kinds = [FaultKind::Kill, FaultKind::Pause, FaultKind::LossBurst, FaultKind::SlowLinks];
    let simulation = keeping(&kinds).rare_moments(100);
    let mut named = 0;
    for seed in 1..=30 {
        let mut timeline = simulation.timeline(seed);
        timeline.plan.faults.retain(|fault| is_at_a_class(&fault.when));
        let concrete = simulation.concrete(&timeline).swap_remove(0);
        assert!(!concrete.plan.faults.iter().any(|fault| is_at_a_class(&fault.when)));
        named += concrete.plan.faults.len();
        let [planned, repeated] = [&timeline, &concrete].map(|timeline| simulation.replay(timeline));
        assert_eq!(planned.behaviour, repeated.behaviour, "seed {seed}");
    }
    assert!(named > 20, "{named}");
}

#[test]
fn the_faults_are_of_enabled_kinds_and_change_no_other() {
    for kinds in [&[][..], &[FaultKind::Partition], &[FaultKind::Pause, FaultKind::Drift]] {
        let (with, without) = (keeping(kinds), keeping(kinds).rare_moments(0));
        let (mut seeds, mut alone, mut struck_by) = (0, 0, BTreeSet::new());
        for seed in 1..=200 {
            let mut timeline = with.timeline(seed);
            assert_eq!(timeline.plan, with.plan(seed, &timeline.config));
            assert!(PlannedCustomFault::all_in(&timeline).is_empty());
            let added: Vec<_> =
                timeline.plan.faults.extract_if(.., |fault| is_at_a_class(&fault.when)).collect();
            let is_alone = !added.is_empty() && timeline.plan.faults.is_empty();
            assert!(is_alone || timeline == without.timeline(seed), "seed {seed}");
            alone += u32::from(is_alone);
            seeds += u32::from(!added.is_empty());
            struck_by.extend(added.iter().map(|fault| fault.what.kind()));
        }
        let pauses = kinds.contains(&FaultKind::Pause);
        assert_eq!(struck_by, BTreeSet::from_iter(pauses.then_some(FaultKind::Pause)));
        assert!(!pauses || (seeds, alone) == (50, 16), "{seeds}, {alone}");
    }
}
