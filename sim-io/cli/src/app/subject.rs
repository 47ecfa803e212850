//! A program under test as an executable registers it: how the user chooses it, and how its commands differ from the usual ones.

use std::process::ExitCode;

use clap::builder::PossibleValue;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, FromArgMatches, Subcommand};

use super::execution::finish;
use super::own_command::OwnCommand;
use crate::command::Command;
use crate::command::campaign::CampaignOptions;
use crate::command::options::yield_to;
use crate::configured::{AnyProgram, Configured, GivenDefaults, given};
use crate::conventions::Conventions;
use crate::forecast::Forecast;
use crate::out::Out;
use crate::status::Error;
use crate::waiver;

/// Runs a command that chooses its subject.
type RunQuick = fn(&Subject, &ArgMatches) -> Result<ExitCode, clap::Error>;

/// Runs a command for the program, and returns the exit status.
type RunForProgram = fn(&ArgMatches, &Configured<'_>, &mut Out) -> Result<ExitCode, Error>;

/// Its arguments: those of the command, and the program's flags as words.
type Preparation = Box<dyn Fn(&ArgMatches, &[String]) -> Result<Forecast, String>>;

/// How a command line chooses a subject.
pub enum Selector {
    /// Only as the first subject, when no other is chosen.
    Default,
    /// By this value of the flag of [`App::chosen_by`](super::App::chosen_by).
    Name(PossibleValue),
    /// By this long flag, which no other subject has.
    Flag(&'static str),
}

/// A program under test.
pub struct Subject {
    /// The heading of its flags in the help.
    pub(super) title: &'static str,
    pub(super) selector: Selector,
    program: Box<dyn AnyProgram>,
    pub(super) commands: Vec<OwnCommand>,
    pub(super) adjust: fn(clap::Command) -> clap::Command,
    /// The definition of its [`Subject::quick_command`].
    pub(super) quick_command: Option<clap::Command>,
    pub(super) run_quick: RunQuick,
    program_commands: Vec<(clap::Command, RunForProgram)>,
    stops_at_first_failure: bool,
    has_waivers: bool,
    preparation: Option<Preparation>,
    conventions: Conventions,
}

impl Subject {
    /// A [`Program`](crate::Program) with the usual commands. The help lists its flags under `title`.
    pub fn new(title: &'static str, selector: Selector, program: Box<dyn AnyProgram>) -> Self {
        Self {
            title,
            selector,
            program,
            commands: Vec::new(),
            adjust: |command| command,
            quick_command: None,
            run_quick: Self::run_campaign,
            program_commands: Vec::new(),
            stops_at_first_failure: false,
            has_waivers: false,
            preparation: None,
            conventions: Conventions::default(),
        }
    }

    /// Adds a command that exists only for this subject.
    #[must_use]
    pub fn command(mut self, command: OwnCommand) -> Self {
        self.commands.push(command);
        self
    }

    /// Changes the definition of each command while this subject is chosen, for example its defaults.
    #[must_use]
    pub fn adjusting(self, adjust: fn(clap::Command) -> clap::Command) -> Self {
        Self { adjust, ..self }
    }

    /// Adds a command that has the program's flags, and writes no results.
    #[must_use]
    pub fn program_command(mut self, definition: clap::Command, run: RunForProgram) -> Self {
        self.program_commands.push((definition, run));
        self
    }

    /// Adds a command that chooses this subject.
    #[must_use]
    pub fn quick_command(self, definition: clap::Command, run: RunQuick) -> Self {
        Self { quick_command: Some(definition), run_quick: run, ..self }
    }

    /// The same for a campaign under another name. `definition` has its options, perhaps with other defaults.
    #[must_use]
    pub fn campaign_command(self, definition: clap::Command) -> Self {
        let definition = with_flags(definition, &self.flags(None));
        self.quick_command(definition, Self::run_campaign)
    }

    /// The program with the flags `words`.
    pub fn with_flags(&self, words: Vec<String>) -> Result<Configured<'_>, clap::Error> {
        let matches = self.flags(None).no_binary_name(true).try_get_matches_from(&words)?;
        self.configured(None, words, &matches)
    }

    /// Says how users configure this subject.
    #[must_use]
    pub fn with_conventions(self, conventions: Conventions) -> Self {
        Self { conventions, ..self }
    }

    /// Adds the option `--waive`, for a program that has no file with a list of known failures.
    #[must_use]
    pub fn with_waivers(self) -> Self {
        Self { has_waivers: true, ..self }
    }

    /// A campaign without `--seeds`, `--time` and `--shard` stops at the first failure.
    #[must_use]
    pub fn stopping_at_first_failure(self) -> Self {
        Self { stops_at_first_failure: true, ..self }
    }

    /// Calls `prepare` before a campaign, with the program's flags, and the same as words. Its error ends the command.
    #[must_use]
    pub fn before_campaign<F: FromArgMatches>(
        self,
        prepare: impl Fn(&F, &[String]) -> Result<Forecast, String> + 'static,
    ) -> Self {
        let preparation: Preparation = Box::new(move |matches, words| {
            prepare(&F::from_arg_matches(matches).expect("the program has parsed its flags"), words)
        });
        Self { preparation: Some(preparation), ..self }
    }

    /// The program's flags, after the flag that chooses a subject by name.
    pub(super) fn flags(&self, choice: Option<&Arg>) -> clap::Command {
        let flags =
            self.program.add_flags(clap::Command::new("flags").args(choice).next_help_heading(self.title));
        if self.has_waivers { waiver::add_to(flags.next_help_heading(self.title)) } else { flags }
    }

    /// The commands for any program with this program's flags, and those of this subject alone.
    pub(super) fn definitions(&self, choice: Option<&Arg>) -> Vec<clap::Command> {
        let (usual, flags) = (Command::augment_subcommands(clap::Command::new("usual")), self.flags(choice));
        let further = self.program_commands.iter().map(|(definition, _)| definition);
        let usual = usual.get_subcommands().chain(further).map(|command| with_flags(command.clone(), &flags));
        usual.chain(self.commands.iter().map(|own| own.definition.clone().args(choice))).collect()
    }

    /// Says which flag of the program is also an option of `command`, if any.
    pub(super) fn conflict_in(&self, command: &str) -> Option<String> {
        let usual = Command::augment_subcommands(clap::Command::new("usual"));
        let flags = self.flags(None);
        let flag = shared_flag(&yield_to(&flags, usual.find_subcommand(command)?.clone()), &flags)?;
        Some(format!("the program's flag `{flag}` is also an option of `{command}`: rename the flag"))
    }

    /// Runs one of the commands for any program. `matches` are those of the whole command line.
    pub(super) fn run_usual(
        &self,
        choice: Option<&Arg>,
        matches: &ArgMatches,
    ) -> Result<ExitCode, clap::Error> {
        let (name, own) = matches.subcommand().expect("it was parsed");
        let words = given(&self.flags(choice), own);
        if let Some((_, run)) =
            self.program_commands.iter().find(|(definition, _)| definition.get_name() == name)
        {
            let program = self.configured(choice, words, own)?;
            return Ok(finish(&[], |out| run(own, &program, out)));
        }
        self.run(Command::from_arg_matches(matches)?, choice, words, own)
    }

    fn run_campaign(&self, matches: &ArgMatches) -> Result<ExitCode, clap::Error> {
        let campaign = Command::Campaign(CampaignOptions::from_arg_matches(matches)?);
        self.run(campaign, None, given(&self.flags(None), matches), matches)
    }

    /// The words that choose it by name.
    pub(super) fn choice_words(&self, choice: Option<&Arg>) -> Vec<String> {
        match (choice.and_then(Arg::get_long), &self.selector) {
            (Some(flag), Selector::Name(name)) => vec![format!("--{flag}"), name.get_name().to_owned()],
            _ => Vec::new(),
        }
    }

    fn run(
        &self,
        mut command: Command,
        choice: Option<&Arg>,
        words: Vec<String>,
        matches: &ArgMatches,
    ) -> Result<ExitCode, clap::Error> {
        if let Command::Campaign(options) = &mut command {
            let has_seeds = matches.value_source("seeds") == Some(ValueSource::CommandLine);
            let has_end = has_seeds || options.time.is_some() || options.shard.is_some();
            options.stops_by_default = self.stops_at_first_failure && !has_end;
        }
        let storable = self.conventions.storable(words.clone());
        let prepare = || match &self.preparation {
            Some(prepare) => prepare(matches, &storable)
                .inspect(|forecast| sim_runner::overrun::expect(forecast.time_of_seed.unwrap_or_default())),
            None => Ok(Forecast::default()),
        };
        let program = Configured { preparation: Some(&prepare), ..self.configured(choice, words, matches)? };
        Ok(finish(&command.results(), |out| command.run(&program, out).map(ExitCode::from)))
    }

    fn configured(
        &self,
        choice: Option<&Arg>,
        words: Vec<String>,
        matches: &ArgMatches,
    ) -> Result<Configured<'_>, clap::Error> {
        let (definition, recipe) = (self.flags(choice), self.program.recipe(matches)?);
        let conventions = self.conventions;
        let defaults = GivenDefaults::of(&self.flags(None), matches);
        Ok(Configured {
            program: &*self.program,
            definition,
            recipe,
            words: conventions.storable(words),
            waived: waiver::names(matches),
            defaults,
            preparation: None,
            conventions,
        })
    }
}

/// Copies only the arguments: the struct of the flags would replace the description of the command by its own.
///
/// A command that conflicts with the flags gets none, so that the other commands and the help still work.
fn with_flags(command: clap::Command, flags: &clap::Command) -> clap::Command {
    let command = yield_to(flags, command);
    if shared_flag(&command, flags).is_some() {
        return command;
    }
    command.args(flags.get_arguments()).groups(flags.get_groups())
}

/// A flag that is spelt as an option of `command` is.
fn shared_flag(command: &clap::Command, flags: &clap::Command) -> Option<String> {
    let is_option = |name: &&str| command.get_arguments().any(|option| option.get_long() == Some(name));
    flags.get_arguments().filter_map(Arg::get_long).find(is_option).map(|name| format!("--{name}"))
}

#[cfg(test)]
mod tests {
    use clap::Args;
    use sim_io::Simulation;

    use super::*;
    use crate::program::{NoFlags, Program, ProgramFlags};

    fn subject<F: ProgramFlags>() -> Subject {
        let subject = Subject::new(
            "Program",
            Selector::Default,
            Box::new(Program::new(|_: &F| Simulation::new("any"))),
        );
        clap::Command::new("program").subcommands(subject.definitions(None)).debug_assert();
        subject
    }

    #[test]
    fn a_flag_with_the_name_of_an_option_is_refused_by_the_commands_that_have_that() {
        #[derive(Args, Clone, Debug)]
        struct Own {
            #[arg(long)]
            quiet: bool,
        }
        assert_eq!(subject::<NoFlags>().conflict_in("campaign"), None);
        assert_eq!(subject::<Own>().conflict_in("shrink"), None);
        let conflict = subject::<Own>().conflict_in("campaign").expect("`campaign` has it, too");
        assert!(conflict.contains("`--quiet` is also an option of `campaign`"), "{conflict}");
    }

    #[test]
    fn a_program_keeps_its_own_flags_junit_and_verbose() {
        #[derive(Args, Clone, Debug)]
        struct Own {
            #[arg(long)]
            junit: bool,
            #[arg(long)]
            verbose: bool,
        }
        let commands = clap::Command::new("program").subcommands(subject::<Own>().definitions(None));
        let line = "program campaign --junit --verbose --html r.html --sim-junit r.xml";
        let matches = commands.try_get_matches_from(line.split(' ')).unwrap();

        let own = Own::from_arg_matches(matches.subcommand().unwrap().1).unwrap();
        assert!(own.junit && own.verbose);
        assert_eq!(
            Command::from_arg_matches(&matches).unwrap().results(),
            ["r.html", "r.xml"].map(std::path::Path::new)
        );
    }
}
