//! The program under test: its simulation as a function of flags.
//!
//! ```text
//!   command line ──clap──► Flags<F> ──Program──► Simulation
//!   timeline file ──its arguments──┘
//! ```
//!
//! Invariant: the flags of a run are part of its timeline file and of the command that reproduces it.

use std::fmt::{self, Debug};
use std::path::PathBuf;
use std::sync::Arc;

use clap::{ArgMatches, Args, FromArgMatches};
use sim_io::simulation::{Core, Parameters, Simulation, erase_timeline};

use crate::configured::{AnyProgram, Recipe, given};
use crate::files::files_read::Tracer;
use crate::files::inputs::Digests;
use crate::files::timeline::{CoreFile, TimelineFile};
use crate::status::Unreadable;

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

fn definition<F: Args>() -> clap::Command {
    F::augment_args(clap::Command::new("flags"))
}

impl<F: Args> FromArgMatches for Flags<F> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self { values: F::from_arg_matches(matches)?, words: given(&definition::<F>(), matches) })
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

/// Builds the simulation for some flags, or says why it cannot.
type Build<F, P> = Arc<dyn Fn(&F) -> Result<Simulation<P>, String> + Send + Sync>;

/// Names the files that the simulation for some flags depends on.
type InputPaths<F> = Arc<dyn Fn(&F) -> Vec<PathBuf> + Send + Sync>;

/// See [`ProgramExt::running_executables`].
#[derive(Clone)]
struct Executables<F> {
    images: ImageDigests<F>,
    recall_images: fn(&mut F, Digests),
    tracer: TracerOf<F>,
}

type ImageDigests<F> = Arc<dyn Fn(&F) -> Digests + Send + Sync>;

type TracerOf<F> = Arc<dyn Fn(&F) -> Option<Tracer> + Send + Sync>;

/// Reads the text of a timeline file of format 1.
type Migration<P> = fn(&str) -> Result<TimelineFile<P>, Unreadable>;

/// A program under test, for [`run_program`](crate::run_program).
#[derive(Clone)]
pub struct Program<F, P> {
    build: Build<F, P>,
    inputs: InputPaths<F>,
    secrets: InputPaths<F>,
    executables: Option<Executables<F>>,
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
        Self::try_new(move |flags| Ok(simulation(flags)))
    }

    /// The same for a simulation that may be impossible to build, for example from a file with a mistake. The command then
    /// prints the message after `error: ` and exits with status 2. The message is one line, optionally followed by lines
    /// that begin with `help: `.
    pub fn try_new(simulation: impl Fn(&F) -> Result<Simulation<P>, String> + Send + Sync + 'static) -> Self {
        Self {
            build: Arc::new(simulation),
            inputs: Arc::new(|_| Vec::new()),
            secrets: Arc::new(|_| Vec::new()),
            executables: None,
            migration: None,
        }
    }

    /// Names the files and folders that runs depend on, besides the running executable. Timeline files record their
    /// checksums, and `replay` says which have changed. `paths` is called after the simulation was built.
    #[must_use]
    pub fn with_inputs(self, paths: impl Fn(&F) -> Vec<PathBuf> + Send + Sync + 'static) -> Self {
        Self { inputs: Arc::new(paths), ..self }
    }
}

/// The settings of a [`Program`] that only `faultrun` and `raft-sim` need.
#[doc(hidden)]
pub trait ProgramExt<F, P> {
    /// Names the inputs that may hold secrets: files, or anything else by a name such as `$PASSWORD`. Timeline files then record
    /// neither their checksums nor the evidence of a failure, which can quote them.
    #[must_use]
    fn with_secrets(self, names: impl Fn(&F) -> Vec<PathBuf> + Send + Sync + 'static) -> Self;

    /// Says that the nodes run executables. Timeline files then record the processor, the names and digests of `images`, and
    /// the files that the `tracer` sees. `recall_images` adds the images of a timeline file to its flags.
    #[must_use]
    fn running_executables(
        self,
        images: impl Fn(&F) -> Digests + Send + Sync + 'static,
        recall_images: fn(&mut F, Digests),
        tracer: impl Fn(&F) -> Option<Tracer> + Send + Sync + 'static,
    ) -> Self;

    /// Reads timeline files of format 1, whose configuration belongs to one program, with `migration`.
    #[must_use]
    fn with_migration(self, migration: Migration<P>) -> Self;
}

impl<F, P> ProgramExt<F, P> for Program<F, P> {
    fn with_secrets(self, names: impl Fn(&F) -> Vec<PathBuf> + Send + Sync + 'static) -> Self {
        Self { secrets: Arc::new(names), ..self }
    }

    fn running_executables(
        self,
        images: impl Fn(&F) -> Digests + Send + Sync + 'static,
        recall_images: fn(&mut F, Digests),
        tracer: impl Fn(&F) -> Option<Tracer> + Send + Sync + 'static,
    ) -> Self {
        let executables = Executables { images: Arc::new(images), recall_images, tracer: Arc::new(tracer) };
        Self { executables: Some(executables), ..self }
    }

    fn with_migration(self, migration: Migration<P>) -> Self {
        Self { migration: Some(migration), ..self }
    }
}

impl<F: ProgramFlags, P: Parameters> AnyProgram for Program<F, P> {
    fn add_flags(&self, command: clap::Command) -> clap::Command {
        F::augment_args(command)
    }

    fn recipe(&self, matches: &ArgMatches) -> Result<Box<dyn Recipe + '_>, clap::Error> {
        Ok(Box::new(TypedRecipe { program: self, values: F::from_arg_matches(matches)? }))
    }

    fn migrate(&self, text: &str) -> Result<CoreFile, Unreadable> {
        let file = self.migration.ok_or(Unreadable::Format(1))?(text)?;
        let config = erase_timeline(&file.timeline()).config;
        Ok(file.with_config(config))
    }
}

struct TypedRecipe<'a, F, P> {
    program: &'a Program<F, P>,
    values: F,
}

impl<F, P: Parameters> Recipe for TypedRecipe<'_, F, P> {
    fn build(&self) -> Result<Core, String> {
        (self.program.build)(&self.values).map(Simulation::into_core)
    }

    fn inputs(&self) -> Vec<PathBuf> {
        (self.program.inputs)(&self.values)
    }

    fn secrets(&self) -> Vec<PathBuf> {
        (self.program.secrets)(&self.values)
    }

    fn runs_executables(&self) -> bool {
        self.program.executables.is_some()
    }

    fn tracer(&self) -> Option<Tracer> {
        (self.program.executables.as_ref()?.tracer)(&self.values)
    }

    fn images(&self) -> Digests {
        self.program.executables.as_ref().map_or(Vec::new(), |executables| (executables.images)(&self.values))
    }

    fn recall_images(&mut self, images: Digests) {
        if let Some(executables) = &self.program.executables {
            (executables.recall_images)(&mut self.values, images);
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::{ArgAction, Parser};

    use super::*;

    #[derive(Args, Clone, PartialEq, Debug)]
    struct Own {
        #[arg(long, default_value = "swarm")]
        profile: String,
        #[arg(long)]
        lying: bool,
        #[arg(short)]
        file: Option<String>,
        #[arg(short, long, action = ArgAction::Count)]
        verbose: u8,
        #[arg(short, long)]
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
            ("x --seeds 1 -n3 -vv -f a.yaml", "-f a.yaml --verbose --verbose --nodes 3"),
            ("x --seeds 1 -f=-a --defect=--b", "-f=-a --defect=--b"),
            ("x --defect a --seeds 1 --defect b", "--defect a --defect b"),
        ] {
            let Whole { seeds, flags } = Whole::try_parse_from(line.split(' ')).expect(line);
            assert_eq!((seeds, flags.words.join(" ").as_str()), (1, words), "{line}");
            let again = definition::<Own>().no_binary_name(true).try_get_matches_from(&flags.words);
            assert_eq!(Own::from_arg_matches(&again.expect(line)).expect(line), flags.values);
        }
    }
}
