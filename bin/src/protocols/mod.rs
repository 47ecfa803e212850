//! The flags and defects of the example protocols.

mod paxos;
mod hotstuff;

use std::fmt::Debug;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use sim_cli::ProgramFlags;
use sim_io::simulation::{Parameters, Simulation};

pub(crate) use self::hotstuff::HotStuff;
pub(crate) use self::paxos::Paxos;
use crate::catalogue::Entry;

/// A protocol with planted defects. The type is its flags, without `--mutant`.
pub(crate) trait Example: ProgramFlags {
    type Parameters: Parameters;
    type Mutant: Copy + Debug + Send + Sync;

    const NAME: &str;
    const MUTANTS: &[Self::Mutant];

    /// The abbreviation and the name of each property.
    fn properties() -> Vec<(&'static str, &'static str)>;

    fn entry(mutant: Self::Mutant) -> Entry;

    /// Refuses flags that contradict each other.
    fn check(&self) -> Result<(), String> {
        Ok(())
    }

    /// The flags have passed [`Example::check`].
    fn simulation(&self, mutant: Option<Self::Mutant>) -> Simulation<Self::Parameters>;
}

/// All flags of an example.
#[derive(Args, Clone, Debug)]
pub(crate) struct ExampleFlags<E: Example> {
    /// Add this defect to every server.
    #[arg(long, value_parser = mutant_parser::<E>())]
    pub mutant: Option<E::Mutant>,
    #[command(flatten)]
    pub example: E,
    #[command(flatten)]
    pub premises: Premises,
}

/// A flag of every protocol.
#[derive(Args, Copy, Clone, Debug)]
pub(crate) struct Premises {
    /// A run that breaks a protocol rule fails, also if no harm follows; the default for Raft.
    #[arg(long)]
    strict_premises: bool,
    /// Only harm fails a run, and broken protocol rules are counted; the default for Paxos and HotStuff.
    #[arg(long, conflicts_with = "strict_premises")]
    lenient_premises: bool,
}

impl Premises {
    pub(crate) fn apply<P: sim_io::simulation::Parameters>(self, simulation: Simulation<P>) -> Simulation<P> {
        match self {
            Self { strict_premises: true, .. } => simulation.strict_premises(),
            Self { lenient_premises: true, .. } => simulation.lenient_premises(),
            _ => simulation,
        }
    }
}

fn mutant_parser<E: Example>() -> impl TypedValueParser<Value = E::Mutant> {
    let name = |mutant: &E::Mutant| E::entry(*mutant).name;
    PossibleValuesParser::new(E::MUTANTS.iter().map(name)).try_map(move |given| {
        let mutant = E::MUTANTS.iter().copied().find(|mutant| name(mutant) == given);
        mutant
            .filter(|_| cfg!(feature = "mutants"))
            .ok_or("this binary was built without the feature `mutants`")
    })
}
