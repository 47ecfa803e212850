//! The program under test: its simulation as a function of flags.
//!
//! ```text
//!   command line ──clap──► Flags<F> ──Program──► Simulation
//!   timeline file ──its arguments──┘
//! ```
//!
//! Invariant: the flags of a run are part of its timeline file and of the command that reproduces it.

use std::fmt::{self, Debug};
use std::path::Path;

use clap::parser::ValueSource;
use clap::{ArgAction, ArgMatches, Args, FromArgMatches};
use sim_io::simulation::{Parameters, Simulation};

use crate::Error;
use crate::input::read_text;
use crate::out::{escaped, print_error};
use crate::timeline_file::{TimelineFile, Unreadable};

/// Flags of a program: any struct with `#[derive(clap::Args, Clone, Debug)]`.
pub trait ProgramFlags: Args + Clone + Debug + Send + Sync + 'static {}

impl<F: Args + Clone + Debug + Send + Sync + 'static> ProgramFlags for F {}

/// For programs without flags.
#[derive(Args, Copy, Clone, Debug)]
pub struct NoFlags {}

/// Flags as values, and as words of a command line.
#[derive(Clone, Debug)]
pub struct Flags<F> {
    /// The values.
    pub values: F,
    /// Those that were given and differ from their defaults.
    pub words: Vec<String>,
}

impl<F: Args> Flags<F> {
    fn parse(words: &[String]) -> Result<Self, String> {
        let command = F::augment_args(clap::Command::new("flags").no_binary_name(true));
        let matches = command.try_get_matches_from(words).map_err(|error| error.kind().to_string())?;
        Self::from_arg_matches(&matches).map_err(|error| error.kind().to_string())
    }
}

impl<F: Args> FromArgMatches for Flags<F> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self { values: F::from_arg_matches(matches)?, words: given::<F>(matches) })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl<F: Args> Args for Flags<F> {
    fn augment_args(command: clap::Command) -> clap::Command {
        F::augment_args(command)
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        F::augment_args_for_update(command)
    }
}

/// The flags of `F` on the command line, in the order of their declaration.
fn given<F: Args>(matches: &ArgMatches) -> Vec<String> {
    let program = F::augment_args(clap::Command::new("flags"));
    let mut words = Vec::new();
    for flag in program.get_arguments() {
        let (id, Some(name)) = (flag.get_id().as_str(), flag.get_long()) else { continue };
        if matches.value_source(id) != Some(ValueSource::CommandLine) {
            continue;
        }
        let values: Vec<_> = matches.get_raw(id).into_iter().flatten().collect();
        if matches!(flag.get_action(), ArgAction::SetTrue | ArgAction::SetFalse) {
            words.push(format!("--{name}"));
        } else if values != flag.get_default_values() {
            for value in values {
                words.extend([format!("--{name}"), value.to_string_lossy().into_owned()]);
            }
        }
    }
    words
}

/// Builds the simulation for some flags.
type Build<F, P> = Box<dyn Fn(&F) -> Simulation<P> + Send + Sync>;

/// Reads the text of a timeline file of format 1.
type Migration<P> = fn(&str) -> Result<TimelineFile<P>, Unreadable>;

/// A program under test.
pub struct Program<F, P> {
    build: Build<F, P>,
    migration: Option<Migration<P>>,
}

impl<F, P> Debug for Program<F, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Program").finish_non_exhaustive()
    }
}

impl<F: ProgramFlags, P: Parameters> Program<F, P> {
    /// The program that `simulation` builds.
    pub fn new(simulation: impl Fn(&F) -> Simulation<P> + Send + Sync + 'static) -> Self {
        Self { build: Box::new(simulation), migration: None }
    }

    /// Reads timeline files of format 1, whose configuration belongs to one program, with `migration`.
    #[must_use]
    pub fn with_migration(self, migration: Migration<P>) -> Self {
        Self { migration: Some(migration), ..self }
    }

    /// The simulation with these flags.
    pub fn simulation(&self, flags: &Flags<F>) -> Simulation<P> {
        (self.build)(&flags.values)
    }

    /// Reads a timeline file, and builds the simulation that it is of.
    ///
    /// # Errors
    /// [`Error::Read`], [`Error::Timeline`].
    pub(crate) fn read(&self, file: &Path) -> Result<(Simulation<P>, TimelineFile<P>), Error> {
        let text = read_text(file).map_err(|error| Error::Read(file.to_owned(), error))?;
        let read = || {
            let saved = match (TimelineFile::parse(&text), self.migration) {
                (Err(Unreadable::Format(1)), Some(migrate)) => migrate(&text)?,
                (parsed, _) => parsed?,
            };
            let flags = Flags::parse(&saved.arguments)
                .map_err(|why| Unreadable::Arguments(saved.arguments.join(" "), why))?;
            let simulation = self.simulation(&flags);
            if !saved.simulation.is_empty() && saved.simulation != simulation.name() {
                return Err(Unreadable::Program(saved.simulation, simulation.name()));
            }
            simulation.check(&saved.timeline()).map_err(Unreadable::Invalid)?;
            for (setting, value) in &saved.unsupported {
                let warning = format!(
                    "warning: {}: `{setting}: {value}` has no effect any more; see sim-io/docs/upgrading.md",
                    file.display()
                );
                print_error(&escaped(&warning));
            }
            Ok((simulation, saved))
        };
        read().map_err(|why| Error::Timeline(file.to_owned(), why))
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Args, Clone, PartialEq, Debug)]
    struct Own {
        #[arg(long, default_value = "swarm")]
        profile: String,
        #[arg(long)]
        lying: bool,
        #[arg(long)]
        nodes: Option<u16>,
        #[arg(long)]
        defect: Vec<String>,
    }

    #[derive(Parser)]
    struct Whole {
        #[arg(long)]
        seeds: u64,
        #[command(flatten)]
        flags: Flags<Own>,
    }

    #[test]
    fn flags_become_words_that_mean_the_same() {
        for (line, words) in [
            ("x --seeds 1", ""),
            ("x --seeds 1 --profile swarm", ""),
            ("x --lying --seeds 1 --nodes=3 --profile small", "--profile small --lying --nodes 3"),
            ("x --defect a --seeds 1 --defect b", "--defect a --defect b"),
        ] {
            let Whole { seeds, flags } = Whole::try_parse_from(line.split(' ')).expect(line);
            assert_eq!((seeds, flags.words.join(" ").as_str()), (1, words), "{line}");
            assert_eq!(Flags::<Own>::parse(&flags.words).expect("they were given").values, flags.values);
        }
        assert!(Flags::<Own>::parse(&["--unknown".to_owned()]).is_err());
    }
}
