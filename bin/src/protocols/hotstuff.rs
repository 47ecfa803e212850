//! `--protocol hotstuff`.

use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, value_parser};
use hotstuff::{MOST_REPLICAS, Mutant, Parameters, Property};
use sim_io::Simulation;
use sim_io::byzantine::{Behaviour, Traitors};

use super::Example;
use crate::catalogue::Entry;

#[derive(Args, Clone, Debug)]
pub(crate) struct HotStuff {
    /// Number of replicas (1 to 63) [default: 4 or 7; with 2 or more Byzantine replicas, enough to tolerate them]
    #[arg(long, value_parser = value_parser!(u16).range(1..=i64::from(MOST_REPLICAS)))]
    nodes: Option<u16>,
    /// Number of replicas that may lie [default: as many as the protocol tolerates]
    #[arg(long)]
    traitors: Option<u16>,
    /// Behaviours of the Byzantine replicas [default: all]
    #[arg(long, value_delimiter = ',', value_parser = behaviour_parser())]
    behaviours: Vec<Behaviour>,
    /// Virtual time with faults, in milliseconds (1 to 3,600,000) [default: 1200]
    #[arg(long, value_parser = value_parser!(u64).range(1..=3_600_000))]
    duration_ms: Option<u64>,
}

fn behaviour_parser() -> impl TypedValueParser<Value = Behaviour> {
    let names = Behaviour::ALL.iter().map(|behaviour| behaviour.name().as_str());
    PossibleValuesParser::new(names).try_map(|name| name.parse::<Behaviour>())
}

impl HotStuff {
    /// `None` if each seed draws it.
    fn replicas(&self) -> Option<u16> {
        let needed = |traitors: u16| traitors.saturating_mul(3).saturating_add(1);
        self.nodes.or(self.traitors.filter(|traitors| *traitors > 1).map(needed))
    }
}

impl Example for HotStuff {
    type Parameters = Parameters;
    type Mutant = Mutant;

    const NAME: &str = "hotstuff";
    const MUTANTS: &[Mutant] = Mutant::ALL;

    fn properties() -> Vec<(&'static str, &'static str)> {
        vec![
            ("AGR", Property::Agreement.name()),
            ("VOTE", Property::OneVote.name()),
            ("CERT", Property::OneCertificate.name()),
            ("VAL", Property::Validity.name()),
            ("DUR", Property::Durability.name()),
            ("LIN", Property::Linearizability.name()),
        ]
    }

    fn entry(mutant: Mutant) -> Entry {
        let (part, expected) = match mutant {
            Mutant::StaleLeader => ("A", &["LIVE"]),
            Mutant::ForgottenVote => ("B", &["VOTE"]),
            Mutant::CommitOverGap
            | Mutant::UncertifiedParent
            | Mutant::UncheckedTimeouts
            | Mutant::VoteAfterTimeout => ("B", &["AGR"]),
            Mutant::AnyProposer => ("B", &["VAL"]),
            Mutant::UnsavedVote => ("C", &["DUR"]),
            Mutant::UncheckedRequest | Mutant::RepeatedCommand => ("C", &["VAL"]),
            Mutant::FirstReply => ("C", &["LIN"]),
            _ => ("A", &["AGR"]),
        };
        Entry { name: mutant.name(), part, expected, properties: Self::properties }
    }

    fn check(&self) -> Result<(), String> {
        match (self.traitors, self.replicas()) {
            (Some(traitors), Some(nodes)) if nodes > MOST_REPLICAS => Err(format!(
                "invalid `--traitors {traitors}`: tolerating them takes more than {MOST_REPLICAS} nodes"
            )),
            (Some(traitors), Some(nodes)) if traitors > nodes => {
                Err(format!("invalid `--traitors {traitors}`: must be at most the number of nodes, {nodes}"))
            }
            (Some(0), _) | (None, Some(..4)) if !self.behaviours.is_empty() => Err(
                "`--behaviours` has no effect without Byzantine replicas: expected `--traitors 1` or more"
                    .to_owned(),
            ),
            _ => Ok(()),
        }
    }

    fn simulation(&self, mutant: Option<Mutant>) -> Simulation<Parameters> {
        let mut traitors = self.traitors.map_or(Traitors::tolerated(), Traitors::up_to);
        if !self.behaviours.is_empty() {
            traitors = traitors.only(&self.behaviours);
        }
        let mut hotstuff = hotstuff::HotStuff::default().traitors(traitors);
        if let Some(replicas) = self.replicas() {
            hotstuff = hotstuff.replicas(replicas);
        }
        if let Some(mutant) = mutant {
            hotstuff = hotstuff.mutant(mutant);
        }
        match self.duration_ms {
            Some(duration_ms) => hotstuff.simulation().duration(Duration::from_millis(duration_ms)),
            None => hotstuff.simulation(),
        }
    }
}
