//! Arguments and exit statuses.
//!
//! | status | meaning |
//! |---|---|
//! | 0 | no failure was found |
//! | 1 | a failure was found, printed with the command that reproduces it |
//! | 2 | arguments or input cannot be used; a line says why, and a second one what would help |
//! | 3 | no failure was found, but the result is incomplete or undecided |

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use clap::{ArgMatches, Subcommand};
use sim_io::simulation::Parameters;

use super::arguments::{BenchArgs, CampaignArgs, CheckDeterminismArgs, ExploreArgs, ReplayArgs, ShrinkArgs};
use super::program::{Program, ProgramFlags};
use super::timeline_file::arguments_among;
use crate::app::execution::{EXIT_STATUS, finish, parse};
use crate::app::usage;
use crate::command::merge::MergeArgs;
pub use crate::command::options::{ResultFile, Workers};
use crate::command::{about, report_files};
use crate::out::Out;
use crate::status::Diagnostic;
pub use crate::status::{Error, Status};

/// The commands and options of the first release, for any program with the flags `F`.
/// [`SimulationCommand`](crate::SimulationCommand) also has the later ones.
#[derive(Subcommand, Debug)]
pub enum Command<F: ProgramFlags> {
    /// `campaign`
    #[command(about = about::CAMPAIGN)]
    Campaign(CampaignArgs<F>),
    /// `replay`
    #[command(about = about::REPLAY)]
    Replay(ReplayArgs<F>),
    /// `shrink`
    #[command(about = about::SHRINK)]
    Shrink(ShrinkArgs<F>),
    /// `explore`
    #[command(about = about::EXPLORE)]
    Explore(ExploreArgs<F>),
    /// `check-determinism`
    #[command(about = about::CHECK_DETERMINISM)]
    CheckDeterminism(CheckDeterminismArgs<F>),
    /// `merge`
    #[command(about = about::MERGE)]
    Merge(MergeArgs),
    /// `bench`
    #[command(about = about::BENCH)]
    Bench(BenchArgs<F>),
}

impl<F: ProgramFlags> Command<F> {
    /// The files for its results.
    pub fn results(&self) -> Vec<&Path> {
        let files = match self {
            Self::Campaign(args) => vec![&args.result.json, &args.summary],
            Self::Replay(args) => vec![&args.result.json, &args.html, &args.perfetto],
            Self::CheckDeterminism(args) => vec![&args.result.json],
            Self::Merge(args) => return args.results(),
            Self::Shrink(args) => vec![&args.result.json, &args.html],
            Self::Explore(args) => vec![&args.result.json],
            Self::Bench(args) => vec![&args.result.json],
        };
        files.into_iter().filter_map(Option::as_deref).collect()
    }

    /// Runs the command for `program`.
    ///
    /// # Errors
    /// When arguments or input cannot be used, or a file cannot be written.
    pub fn run<P: Parameters>(&self, program: &Program<F, P>, out: &mut Out) -> Result<Status, Error> {
        match self {
            Self::Campaign(args) => args.run(program, out),
            Self::Replay(args) => args.run(program, out),
            Self::CheckDeterminism(args) => args.run(program, out),
            Self::Merge(args) => args.run(out),
            Self::Shrink(args) => args.run(program, out),
            Self::Explore(args) => args.run(program, out),
            Self::Bench(args) => args.run(program, out),
        }
    }
}

/// Parses the command line `args`, runs the command and returns the exit status. Messages go to standard error where one of
/// the command's `results` goes to standard output.
pub fn execute<C: Subcommand>(
    args: impl IntoIterator<Item = OsString>,
    results: impl FnOnce(&C) -> Vec<&Path>,
    run: impl FnOnce(&C, &mut Out) -> Result<Status, Error>,
) -> ExitCode {
    let commands = definition(C::augment_subcommands);
    let args: Vec<_> = args.into_iter().collect();
    let parsed = parse_line(&commands, &args).and_then(|matches| {
        C::from_arg_matches(&matches).map_err(|error| usage::answer(&error, &commands, &args))
    });
    match parsed {
        Ok(command) => finish(&results(&command), |out| run(&command, out).map(ExitCode::from)),
        Err(status) => status,
    }
}

/// The command line with the commands that `add_commands` adds.
pub(crate) fn definition(add_commands: fn(clap::Command) -> clap::Command) -> clap::Command {
    let root = add_commands(clap::Command::new("program").version(env!("CARGO_PKG_VERSION")));
    let has_own_help = root.find_subcommand("help").is_some();
    root.about("Tests a program in a simulated cluster: finds, replays, shrinks and explains its failures")
        .long_about(None)
        .subcommand_required(true)
        .disable_help_subcommand(has_own_help)
        .after_help(EXIT_STATUS)
}

/// Returns the exit status where the command line needs no command, or is invalid.
fn parse_line(commands: &clap::Command, args: &[OsString]) -> Result<ArgMatches, ExitCode> {
    if let Some(cause) = conflicting_flag(commands) {
        return Err(Diagnostic { cause, help: Vec::new() }.report());
    }
    // The help names the program as it was started.
    let name =
        args.first().and_then(|path| Some(Path::new(path).file_stem()?.to_string_lossy().into_owned()));
    // The commands are the program's own, so any argument may be the timeline file.
    parse(commands.clone().name(name.unwrap_or_default()), args, &|| arguments_among(args))
        .map_err(|error| usage::answer(&error, commands, args))
        .inspect(|_| report_files::expect(commands, args))
}

/// Says which flag of the program is also an option of a command, if any.
pub(crate) fn conflicting_flag(commands: &clap::Command) -> Option<String> {
    commands.get_subcommands().find_map(|command| {
        let mut names = BTreeSet::new();
        let spellings = command.get_arguments().flat_map(|flag| {
            [flag.get_long().map(|name| format!("--{name}")), flag.get_short().map(|name| format!("-{name}"))]
        });
        let twice = spellings.flatten().find(|name| !names.insert(name.clone()))?;
        let command = command.get_name();
        Some(format!("the program's flag `{twice}` is also an option of `{command}`: rename the flag"))
    })
}

#[cfg(test)]
mod tests {
    use clap::{Args, FromArgMatches};

    use super::*;
    use crate::program::NoFlags;

    #[test]
    fn the_arguments_are_consistent() {
        definition(Command::<NoFlags>::augment_subcommands).debug_assert();
        definition(crate::SimulationCommand::<NoFlags>::augment_subcommands).debug_assert();
    }

    #[test]
    fn a_flag_with_the_name_of_an_option_is_refused() {
        #[derive(Args, Clone, Debug)]
        struct Own {
            #[arg(long)]
            quiet: bool,
        }
        assert_eq!(conflicting_flag(&definition(Command::<NoFlags>::augment_subcommands)), None);
        let conflict = conflicting_flag(&definition(Command::<Own>::augment_subcommands))
            .expect("`campaign` has it, too");
        assert!(conflict.contains("`--quiet` is also an option of `campaign`"), "{conflict}");
    }

    #[test]
    fn a_program_can_change_the_fields_of_its_arguments() {
        let commands = definition(Command::<NoFlags>::augment_subcommands);
        let matches = commands.get_matches_from(["service", "campaign", "--seeds", "7"]);
        let Ok(Command::<NoFlags>::Campaign(mut args)) = Command::from_arg_matches(&matches) else {
            panic!("it is a campaign")
        };
        args.fail_fast = true;
        assert_eq!(
            (args.seeds.count(), args.options().seeds.count(), args.options().fail_fast),
            (7, 7, true)
        );
    }
}
