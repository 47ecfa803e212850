//! The program under test as the commands see it: without the types of its flags and parameters.
//!
//! ```text
//!   command line ──clap──► Recipe ──► Core
//!   timeline file ──its arguments──┘
//! ```
//!
//! Invariant: the flags of a run are part of its timeline file and of the command that reproduces it.
//! Not here: the typed side (`program.rs`).

use std::path::{Path, PathBuf};

use clap::parser::ValueSource;
use clap::{ArgAction, ArgMatches};
use sim_io::simulation::Core;
use sim_runner::conclusion::Conclusion;
use sim_runner::scenario::Scenario;
use sim_runtime::verdict::Failure;

use crate::conventions::Conventions;
use crate::files::Outputs;
use crate::files::files_read::{Tracer, Watch};
use crate::files::input::read_text;
use crate::files::inputs::{Digests, Inputs};
use crate::files::processor::Processor;
use crate::files::stored;
use crate::files::timeline::{CoreFile, Origin, arguments_of};
use crate::forecast::Forecast;
use crate::out::{Out, escaped, print_error};
use crate::seed_or_file::SeedOrFile;
use crate::status::{Error, Unreadable};
use crate::waiver::{self, Offer, Waived};

/// A [`Program`](crate::Program) of any type.
#[doc(hidden)]
pub trait AnyProgram {
    /// Adds the definitions of its flags.
    fn add_flags(&self, command: clap::Command) -> clap::Command;

    /// The program with the values of its flags in `matches`.
    fn recipe(&self, matches: &ArgMatches) -> Result<Box<dyn Recipe + '_>, clap::Error>;

    /// Reads the text of a timeline file of format 1, if it can.
    fn migrate(&self, text: &str) -> Result<CoreFile, Unreadable>;
}

/// A program with the values of its flags.
pub trait Recipe {
    /// Builds the simulation, or says why it cannot.
    fn build(&self) -> Result<Core, String>;

    /// The files that the simulation depends on.
    fn inputs(&self) -> Vec<PathBuf>;

    /// The names of the inputs whose contents no timeline may reveal.
    fn secrets(&self) -> Vec<PathBuf>;

    /// Whether its nodes run executables, which can tell one processor from another.
    fn runs_executables(&self) -> bool;

    /// Finds the real files that its runs read, if it can.
    fn tracer(&self) -> Option<Tracer>;

    /// The container images that the simulation depends on.
    fn images(&self) -> Digests;

    /// Takes the images that a timeline file records. It is called before `build`.
    fn recall_images(&mut self, images: Digests);
}

type Prepare<'a> = dyn Fn() -> Result<Forecast, String> + 'a;

/// A program with the flags of the command line.
pub struct Configured<'a> {
    pub(crate) program: &'a dyn AnyProgram,
    /// The flags that a timeline file may contain.
    pub definition: clap::Command,
    /// The program with the values of its flags.
    pub recipe: Box<dyn Recipe + 'a>,
    /// The flags that were given and differ from their defaults, without secrets.
    pub words: Vec<String>,
    /// The values of `--waive`.
    pub(crate) waived: Vec<String>,
    pub(crate) defaults: GivenDefaults,
    /// Called before a campaign, once its files are checked. Its error ends the command.
    pub(crate) preparation: Option<&'a Prepare<'a>>,
    pub(crate) conventions: Conventions,
}

impl Configured<'_> {
    /// Builds the simulation, whose inputs none of the `outputs` may replace.
    pub fn build(&self, outputs: &mut Outputs) -> Result<Core, Error> {
        self.spare_inputs(outputs)?;
        self.simulation().map_err(Error::of_program)
    }

    fn simulation(&self) -> Result<Core, String> {
        self.waived.iter().try_fold(self.recipe.build()?, |simulation, name| waiver::apply(simulation, name))
    }

    /// Whether it has the option `--waive`.
    pub(crate) fn has_waivers(&self) -> bool {
        waiver::is_among(&self.definition)
    }

    /// Says how to turn off the rule of `failure`, if that is possible.
    pub(crate) fn print_offer(&self, simulation: &Core, failure: &Failure, out: &mut Out) {
        let offer = Offer::of(simulation, &failure.property);
        offer.filter(|_| self.has_waivers()).inspect(|offer| offer.print(out));
    }

    /// The checks that keep runs from passing and how to accept them, then the rules and checks that are waived.
    pub(crate) fn explanation(&self, simulation: &Core, conclusion: &Conclusion) -> Vec<String> {
        if !self.has_waivers() {
            return conclusion.explanation(self.conventions.marking);
        }
        [conclusion.explanation(Some(waiver::accepting)), Waived::of(simulation).remarks()].concat()
    }

    /// The same for a command that runs many seeds, which mean nothing if their preparation fails.
    pub(crate) fn build_for_seeds(&self, outputs: &mut Outputs) -> Result<Core, Error> {
        let simulation = self.build(outputs)?;
        self.check_preparation()?;
        Ok(simulation)
    }

    /// Fails as a campaign would, if `what` is a seed and its preparation fails. A file has all that its run needs.
    pub(crate) fn check_preparation_of(&self, what: &SeedOrFile) -> Result<(), Error> {
        match what {
            SeedOrFile::Seed(_) => self.check_preparation(),
            SeedOrFile::File(_) => Ok(()),
        }
    }

    fn check_preparation(&self) -> Result<(), Error> {
        self.preparation.map_or(Ok(()), |prepare| prepare().map(drop).map_err(Error::of_program))
    }

    pub(crate) fn spare_inputs(&self, outputs: &mut Outputs) -> Result<(), Error> {
        self.recipe.inputs().iter().try_for_each(|input| outputs.spare(input))
    }

    /// The flags, with the inputs as they are now.
    pub fn origin(&self) -> Origin {
        let (inputs, secrets) = (self.recipe.inputs(), self.recipe.secrets());
        Origin {
            lead: None,
            arguments: self.words.clone(),
            inputs: Inputs::read(&inputs, &secrets).with_images(self.recipe.images()),
            watch: Watch::new(self.recipe.tracer(), inputs.iter().chain(&secrets)),
            processor: self.recipe.runs_executables().then(Processor::here).flatten(),
        }
    }

    /// The timeline of a seed, or of a file; its simulation, and the flags and inputs as they are now.
    pub fn timeline_of(
        &self,
        what: &SeedOrFile,
        outputs: &mut Outputs,
    ) -> Result<(Core, CoreFile, Origin), Error> {
        match what {
            SeedOrFile::Seed(seed) => {
                let (simulation, origin) = (self.build(outputs)?, self.origin());
                let saved = origin.file(&simulation, simulation.timeline(*seed));
                Ok((simulation, saved, origin))
            }
            SeedOrFile::File(path) => {
                let stored = arguments_of(path);
                if let Some(flag) = self.defaults.contradicted_by(&stored) {
                    return Err(Error::FlagsWithFile(flag));
                }

                let (given, stored) = match self.has_waivers() {
                    true => (waiver::without(&self.words), waiver::without(&stored)),
                    false => (&self.words[..], &stored[..]),
                };
                let has_other_flags = !given.is_empty() && given != stored;
                if has_other_flags && self.conventions.combine_flags.is_none() {
                    return Err(Error::FlagsWithFile(given.join(" ")));
                }
                outputs.spare(path)?;
                let (simulation, saved, program) = self.read_with(path, &self.words)?;
                program.spare_inputs(outputs)?;
                let origin = Origin { lead: saved.lead(), ..program.origin() };
                Ok((simulation, saved, origin))
            }
        }
    }

    /// Reads and checks a timeline file. Returns its simulation, its contents, and the program with the flags in it.
    pub(crate) fn read(&self, file: &Path) -> Result<(Core, CoreFile, Self), Error> {
        self.read_with(file, &[])
    }

    /// The same, with the flags in the file changed by those that are `given`.
    fn read_with(&self, file: &Path, given: &[String]) -> Result<(Core, CoreFile, Self), Error> {
        let text = read_text(file).map_err(|error| Error::Read(file.to_owned(), error))?;
        let invalid = |why| Error::Timeline(file.to_owned(), why);
        let saved = match CoreFile::parse(&text) {
            Err(Unreadable::Format(1)) => self.program.migrate(&text),
            parsed => parsed,
        };
        let mut saved = saved.map_err(invalid)?;
        saved.arguments = stored::flags_of_timeline(&saved.simulation, &saved.arguments);
        let relocated = self.conventions.relocate.map(|relocate| relocate(&saved.arguments, file));
        let mut program =
            self.with_flags(relocated.as_ref().unwrap_or(&saved.arguments)).map_err(|error| {
                let has_engines =
                    self.definition.get_arguments().any(|flag| flag.get_long() == Some("driver"));
                if saved.simulation == stored::ENGINE && !has_engines {
                    return invalid(Unreadable::Engine);
                }
                invalid(Unreadable::Arguments(saved.arguments.join(" "), error.kind().to_string()))
            })?;
        if let Some(combine) = self.conventions.combine_flags.filter(|_| !given.is_empty()) {
            let words = combine(&program.words, given).map_err(Error::of_program)?;
            program = self.with_flags(&words).map_err(|_| Error::FlagsWithFile(given.join(" ")))?;
        }
        if !self.waived.is_empty() {
            let further = self.waived.iter().filter(|name| !program.waived.contains(name));
            let words = waiver::with(&program.words, further);
            program = self.with_flags(&words).map_err(|_| Error::FlagsWithFile(words.join(" ")))?;
        }
        program.recipe.recall_images(saved.inputs.images());
        let simulation = (program.simulation())
            .map_err(|why| Error::of_program(format!("cannot run {}: {why}", file.display())))?;
        if !saved.simulation.is_empty() && saved.simulation != simulation.name() {
            return Err(invalid(Unreadable::Program(saved.simulation, simulation.name())));
        }
        let saved = saved.decoded(&simulation).map_err(invalid)?;
        simulation.check(&saved.timeline()).map_err(|why| invalid(Unreadable::Invalid(why)))?;
        for (setting, value) in &saved.unsupported {
            let warning = format!("warning: {}: `{setting}: {value}` has no effect any more", file.display());
            print_error(&escaped(&warning));
        }
        Ok((simulation, saved, program))
    }

    /// The same program with other flags.
    pub fn with_flags(&self, words: &[String]) -> Result<Self, clap::Error> {
        let matches = self.definition.clone().no_binary_name(true).try_get_matches_from(words)?;
        Ok(Self {
            program: self.program,
            definition: self.definition.clone(),
            recipe: self.program.recipe(&matches)?,
            words: self.conventions.storable(given(&self.definition, &matches)),
            waived: waiver::names(&matches),
            defaults: GivenDefaults::of(&self.definition, &matches),
            preparation: None,
            conventions: self.conventions,
        })
    }
}

/// The flags that were given with their default value, and that value. [`given`] leaves them out.
#[derive(Clone, Debug, Default)]
pub(crate) struct GivenDefaults(Vec<(String, String)>);

impl GivenDefaults {
    pub(crate) fn of(program: &clap::Command, matches: &ArgMatches) -> Self {
        let of_flag = |flag: &clap::Arg| {
            let id = flag.get_id().as_str();
            let name = flag.get_long()?;
            let values: Vec<_> = matches.get_raw(id)?.collect();
            let is_given = matches.value_source(id) == Some(ValueSource::CommandLine);
            let is_default = flag.get_action().takes_values() && values == flag.get_default_values();
            let value = values.first()?.to_string_lossy().into_owned();
            (is_given && is_default).then(|| (format!("--{name}"), value))
        };
        Self(program.get_arguments().filter_map(of_flag).collect())
    }

    /// One of them, as it was given, for which the flags of a timeline file have another value.
    fn contradicted_by(&self, stored: &[String]) -> Option<String> {
        let has_other_value = |(name, value): &&(String, String)| {
            let as_pair = stored.windows(2).any(|pair| pair[0] == *name && pair[1] != *value);
            as_pair || stored.iter().any(|word| word.starts_with(&format!("{name}=")))
        };
        self.0.iter().find(has_other_value).map(|(name, value)| format!("{name} {value}"))
    }
}

/// The flags of `program` on the command line, in the order of their declaration and in their long form, if they have one.
pub fn given(program: &clap::Command, matches: &ArgMatches) -> Vec<String> {
    let mut words = Vec::new();
    for flag in program.get_arguments() {
        let id = flag.get_id().as_str();
        let long = flag.get_long().map(|name| format!("--{name}"));
        let Some(name) = long.or_else(|| flag.get_short().map(|name| format!("-{name}"))) else { continue };
        if matches.value_source(id) != Some(ValueSource::CommandLine) {
            continue;
        }
        let values: Vec<_> = matches.get_raw(id).into_iter().flatten().collect();
        match flag.get_action() {
            ArgAction::SetTrue | ArgAction::SetFalse => words.push(name),
            ArgAction::Count => words.extend(vec![name; matches.get_count(id).into()]),
            _ if values == flag.get_default_values() => {}
            _ => {
                for value in values.iter().map(|value| value.to_string_lossy()) {
                    // As a word of its own, it would be read as a flag.
                    if value.len() > 1 && value.starts_with('-') && !flag.is_allow_hyphen_values_set() {
                        words.push(format!("{name}={value}"));
                    } else {
                        words.extend([name.clone(), value.into_owned()]);
                    }
                }
            }
        }
    }
    words
}
