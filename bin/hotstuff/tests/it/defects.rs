//! Each defect violates its property, in a seed that the correct protocol passes.

use hotstuff::{HotStuff, Mutant, Property};
use sim_io::{Category, Findings, Scenario};

fn assert_caught(mutant: Mutant, is_catch: impl Fn(&Findings) -> bool) {
    let correct = HotStuff::default().replicas(4);
    let defective = correct.clone().mutant(mutant).simulation();
    let seed = (1..=1_000).find(|seed| is_catch(&defective.run_seed(*seed).findings));
    let seed = seed.unwrap_or_else(|| panic!("{mutant:?} is not caught"));
    assert_eq!(correct.simulation().run_seed(seed).findings.first(), None, "seed {seed}");
}

fn assert_violates(mutant: Mutant, property: Property) {
    assert_caught(mutant, |found| found.failures.iter().any(|failure| failure.property == property.name()));
}

#[test]
fn defects_of_the_rules_and_of_verification_fork_the_chain() {
    for mutant in [
        Mutant::EarlyCommit,
        Mutant::DoubleVote,
        Mutant::SmallQuorum,
        Mutant::IgnoredLock,
        Mutant::NoVotingRule,
        Mutant::UncheckedCertificate,
        Mutant::UnsignedView,
        Mutant::GenesisAnywhere,
        Mutant::DuplicateSigner,
        Mutant::ForgottenCertificate,
        Mutant::UncertifiedParent,
        Mutant::UncheckedTimeouts,
    ] {
        assert_violates(mutant, Property::Agreement);
    }
}

#[test]
fn every_other_oracle_catches_a_defect() {
    assert_violates(Mutant::ForgottenVote, Property::OneVote);
    assert_violates(Mutant::SmallQuorum, Property::OneCertificate);
    assert_violates(Mutant::AnyProposer, Property::Validity);
    assert_violates(Mutant::UncheckedRequest, Property::Validity);
    assert_violates(Mutant::RepeatedCommand, Property::Validity);
    assert_violates(Mutant::UnsavedVote, Property::Durability);
    assert_violates(Mutant::FirstReply, Property::Linearizability);
    assert_caught(Mutant::StaleLeader, |found| found.category() == Category::Stuck);
    assert_caught(Mutant::VoteAfterTimeout, |found| found.premise.contains_key("no vote after a timeout"));
}
