//! The control: f + 1 traitors fork the correct protocol.

use hotstuff::{HotStuff, Property};
use sim_io::byzantine::{Adversary, Behaviour, Traitors};
use sim_io::runner::shrink::{Settings, shrink};
use sim_io::{Category, Scenario};

#[test]
fn a_fork_shrinks_and_its_explanation_says_who_told_what_to_whom() {
    let with = |count| {
        HotStuff::default()
            .replicas(4)
            .traitors(Traitors::up_to(count).only(&[Behaviour::Twins]))
            .simulation()
    };
    let simulation = with(2);
    let forks = |seed: &u64| {
        simulation.run_seed(*seed).findings.first().is_some_and(|first| first.property == "agreement")
    };
    let seed = (1..=200).find(forks).expect("two traitors of four fork it");
    let settings = Settings { seeds: 1, many_seeds: 1, ..Settings::default() };
    let small = shrink(&simulation, simulation.timeline(seed), &settings, |_| {}).expect("it fails").timeline;
    assert!(small.plan.faults.len() <= 4, "{small:#?}");
    assert_eq!(with(1).replay(&small).findings.first(), None);

    let stored = serde_json::from_value(serde_json::to_value(&small).expect("data")).expect("a timeline");
    assert_eq!(simulation.check(&stored), Ok(()));
    let story = simulation.tell(&stored).1;
    let text = story.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(text.matches(" told n").count(), 2, "{story}");
    for part in ["has a twin", "fork at height", " told n", "voted for it"] {
        assert!(text.contains(part) && story.page("fork").contains(part), "{part} in\n{story}");
    }
}

#[test]
fn two_certificates_for_a_view_name_exactly_the_traitors() {
    let simulation = HotStuff::default().replicas(4).traitors(Traitors::up_to(2)).simulation();
    let accusation = |seed| {
        simulation.record(&simulation.timeline(seed), |recorded| {
            let mut failures = recorded.report.findings.failures.into_iter();
            let failure = failures.find(|failure| failure.property == Property::OneCertificate.name())?;
            let mut traitors = recorded.run.processes();
            traitors.retain(|node| !Adversary::of(&recorded.run).is_honest(*node));
            Some((failure.evidence, traitors))
        })
    };
    let (evidence, traitors) = (1..=200).find_map(accusation).expect("two traitors certify two blocks");
    assert!(evidence.ends_with(&format!("signers of both: {}, {}", traitors[0], traitors[1])), "{evidence}");
}

#[test]
fn a_false_result_is_told_with_the_replies_of_the_traitors() {
    let traitors = Traitors::up_to(2).only(&[Behaviour::Equivocation]);
    let simulation = HotStuff::default().replicas(4).traitors(traitors).simulation();
    let deceives = |seed: &u64| simulation.run_seed(*seed).findings.category() == Category::Linearizability;
    let seed = (1..=200).find(deceives).expect("two traitors deceive a client");
    let story = simulation.tell(&simulation.timeline(seed)).1.to_string();
    let text = story.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in [": reply to ", "no honest replica did", "→n"] {
        assert!(text.contains(part), "{part} in\n{story}");
    }
}
