//! `mutants` for the example protocols. Their control is the protocol without a defect.

use std::sync::Arc;

use clap::builder::PossibleValuesParser;
use clap::{Args, value_parser};
use raft_simulation::Profile;
use sim_cli::internal::app::OwnCommand;
use sim_cli::internal::out::Out;
use sim_cli::internal::{Error, Flags, ResultFile, Status, Workers};
use sim_io::simulation::Core;
use sim_runner::campaign::by_seed;

use crate::catalogue::{CONTROL, Entry, Measurement, Runner};
use crate::protocols::Example;

pub(crate) fn command<E: Example>() -> OwnCommand {
    let names =
        PossibleValuesParser::new(names(&catalogue::<E>().map(|(entry, _)| entry).collect::<Vec<_>>()));
    super::command(|args: &ExampleMutants<E>| super::written(&args.options.result), ExampleMutants::run)
        .adjusted(|command| command.mut_arg("only", |only| only.value_parser(names)))
}

#[derive(Args, Debug)]
struct ExampleMutants<E: Example> {
    #[command(flatten)]
    options: SearchOptions,
    #[command(flatten)]
    flags: Flags<E>,
}

#[derive(Args, Debug)]
struct SearchOptions {
    /// Number of seeds in each range; a control has one range.
    #[arg(long, default_value_t = 2_000, value_parser = value_parser!(u64).range(1..=1_000_000_000))]
    budget: u64,
    /// Number of separate ranges of seeds for each defect.
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u64).range(1..=1_000))]
    repeat: u64,
    /// Names of defects, or parts of the catalogue [default: all]
    #[arg(long, value_delimiter = ',', ignore_case = true)]
    only: Vec<String>,
    /// Count a catch only if it comes from an oracle that the catalogue lists for the defect.
    #[arg(long)]
    expected: bool,
    #[command(flatten)]
    workers: Workers,
    #[command(flatten)]
    result: ResultFile,
}

fn catalogue<E: Example>() -> impl Iterator<Item = (Entry, Option<E::Mutant>)> {
    let control = Entry { name: "control_correct", part: CONTROL, expected: &[], properties: E::properties };
    E::MUTANTS.iter().map(|mutant| (E::entry(*mutant), Some(*mutant))).chain([(control, None)])
}

/// The value of `--only` that selects the entry's part.
fn part(entry: &Entry) -> String {
    if entry.part == CONTROL { "controls".to_owned() } else { entry.part.to_lowercase() }
}

fn names(catalogue: &[Entry]) -> Vec<String> {
    let mut names: Vec<_> = catalogue.iter().map(part).collect();
    names.dedup();
    names.extend(catalogue.iter().map(|entry| entry.name.to_owned()));
    names
}

impl<E: Example> ExampleMutants<E> {
    fn run(&self, out: &mut Out) -> Result<Status, Error> {
        let Self { options, flags: Flags { values: example, words } } = self;
        example.check().map_err(Error::of_program)?;
        let selected = catalogue::<E>().filter(|(entry, _)| options.selects(entry));
        let runners = selected.map(|(entry, mutant)| (entry, runner(example.simulation(mutant).into_core())));
        let measurement = Measurement {
            protocol: E::NAME,
            profile: Profile::Swarm.to_string(),
            flags: [&["--protocol".to_owned(), E::NAME.to_owned()], &words[..]].concat(),
            properties: E::properties,
            budget: options.budget,
            repeat: options.repeat,
            until_expected: options.expected,
        };
        super::measure(&measurement, runners.collect(), options.workers, &options.result, out)
    }
}

impl SearchOptions {
    fn selects(&self, entry: &Entry) -> bool {
        let mut names = self.only.iter().map(|name| name.to_lowercase());
        self.only.is_empty() || names.any(|name| name == entry.name || name == part(entry))
    }
}

fn runner(simulation: Core) -> Runner {
    Box::new(by_seed(Arc::new(simulation)))
}
