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
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use sim_io::simulation::Parameters;
use sim_runner::campaign::Settings;

use crate::bench::BenchArgs;
use crate::campaign::CampaignArgs;
use crate::check_determinism::CheckDeterminismArgs;
use crate::explore::ExploreArgs;
use crate::files;
use crate::merge::MergeArgs;
use crate::out::{Out, escaped, print_error, print_help};
use crate::outcome::Shard;
use crate::program::{Program, ProgramFlags};
use crate::replay::{ReplayArgs, SeedOrFile};
use crate::shrink::ShrinkArgs;
use crate::timeline_file::{Unreadable, arguments_among};

/// The exit status of a command.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Status {
    /// No failure was found.
    Clean = 0,
    /// A failure was found.
    Failed = 1,
    /// Arguments or input cannot be used.
    Unusable = 2,
    /// No failure was found, but the result is incomplete or undecided.
    NotAPass = 3,
}

/// An error that ends a command, in one line.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file could not be written.
    #[error("cannot write {0}: {1}")]
    Write(PathBuf, io::Error),
    /// A file could not be read.
    #[error("cannot read {0}: {1}")]
    Read(PathBuf, io::Error),
    /// A file is not a valid timeline.
    #[error("invalid timeline {0}: {1}")]
    Timeline(PathBuf, Unreadable),
    /// A file is not the result of a campaign.
    #[error("invalid campaign result {0}: {1}")]
    Outcome(PathBuf, serde_json::Error),
    /// A file is another one of this program.
    #[error("invalid campaign result {0}: expected the JSON of `campaign --json`, found {1}")]
    NotAResult(PathBuf, &'static str),
    /// A file contradicts itself or the other files.
    #[error("cannot merge {0}: {1}")]
    Parts(PathBuf, String),
    /// The result of a shard was not given.
    #[error("missing result of shard {0}")]
    Missing(Shard),
    /// A timeline file determines the whole run.
    #[error("`{0}` cannot be combined with a timeline file")]
    FlagsWithFile(String),
    /// There is nothing to shrink.
    #[error("nothing to shrink: {0} passes")]
    Passes(SeedOrFile),
    /// Standard output takes one result.
    #[error("only one result can be written to standard output")]
    TwoResults,
    /// Standard output could not be written.
    #[error("cannot write to standard output: {0}")]
    Output(io::Error),
    /// A system call failed.
    #[error("cannot {0}: {1}")]
    System(&'static str, io::Error),
    /// Anything else that makes a command impossible.
    #[error("{0}")]
    Other(String),
}

/// Tests a program in a simulated cluster: finds, replays, shrinks and explains its failures.
#[derive(Parser, Debug)]
#[command(version, disable_help_subcommand = true, after_help = EXIT_STATUS)]
struct Cli<C: Subcommand> {
    #[command(subcommand)]
    command: C,
}

const EXIT_STATUS: &str = "\
Exit status:
  0  no failure was found
  1  a failure was found
  2  the arguments or the input cannot be used
  3  no failure was found, but the result is incomplete or undecided";

/// The number of threads.
#[derive(Args, Copy, Clone, Debug)]
pub struct Workers {
    /// Number of worker threads; results do not depend on it [default: all cores]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=256))]
    pub jobs: Option<u16>,
}

impl Workers {
    /// The number of threads.
    pub fn count(self) -> usize {
        self.jobs.map_or_else(|| Settings::default().jobs, usize::from)
    }
}

/// The file for the result as data.
#[derive(Args, Clone, Debug)]
pub struct ResultFile {
    /// Write the result as JSON; with `-`, it goes to standard output and messages go to standard error.
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
}

/// The commands and options of the first release, for any program with the flags `F`.
/// [`SimulationCommand`](crate::SimulationCommand) also has the later ones.
#[derive(Subcommand, Debug)]
pub enum Command<F: ProgramFlags> {
    /// Run many seeds, and report failures.
    Campaign(CampaignArgs<F>),
    /// Repeat one seed or timeline file; --trace explains its failure.
    Replay(ReplayArgs<F>),
    /// Find the smallest run with the same failure as a seed or timeline file, and explain it.
    Shrink(ShrinkArgs<F>),
    /// Search for failures from states that earlier runs have reached.
    Explore(ExploreArgs<F>),
    /// Check that runs depend on nothing but their seed.
    CheckDeterminism(CheckDeterminismArgs<F>),
    /// Combine the JSON results of all shards of a campaign or a sweep.
    Merge(MergeArgs),
    /// Measure seeds per second, on one thread and on all threads.
    Bench(BenchArgs<F>),
}

impl<F: ProgramFlags> Command<F> {
    /// The files for its results.
    pub fn results(&self) -> Vec<&Path> {
        let files = match self {
            Self::Campaign(args) => vec![&args.result.json, &args.summary],
            Self::Replay(args) => vec![&args.result.json, &args.html, &args.perfetto],
            Self::CheckDeterminism(args) => vec![&args.result.json],
            Self::Merge(args) => vec![&args.json],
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
    if let Some(conflict) = conflicting_flag::<C>() {
        print_error(&format!("error: {conflict}"));
        return ExitCode::from(Status::Unusable as u8);
    }
    let ended = match parse(args) {
        Ok(Cli { command }) => {
            let on_stdout = results(&command).into_iter().filter(|path| files::is_stdout(path)).count();
            match on_stdout {
                0 => finish(&command, run, Out::default()),
                1 => finish(&command, run, Out::on_stderr()),
                _ => Err(Error::TwoResults),
            }
        }
        Err(error) if matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) => {
            print(&error.to_string())
        }
        Err(error) => {
            for line in message::<C>(&error.to_string()).lines() {
                if line.starts_with("help: ") { print_help(line) } else { print_error(line) }
            }
            return ExitCode::from(Status::Unusable as u8);
        }
    };
    let status = ended.unwrap_or_else(|error| {
        let text = format!("error: {error}");
        let mut lines = text.split("\nhelp: ");
        print_error(&escaped(lines.next().unwrap_or_default()));
        lines.for_each(|help| print_help(&escaped(&format!("help: {help}"))));
        Status::Unusable
    });
    ExitCode::from(status as u8)
}

fn finish<C>(
    command: &C,
    run: impl FnOnce(&C, &mut Out) -> Result<Status, Error>,
    mut out: Out,
) -> Result<Status, Error> {
    let status = run(command, &mut out)?;
    out.finish().map_err(Error::Output)?;
    Ok(status)
}

/// Says which flag of the program is also an option of a command, if any.
pub(crate) fn conflicting_flag<C: Subcommand>() -> Option<String> {
    let cli = Cli::<C>::command();
    cli.get_subcommands().find_map(|command| {
        let mut names = BTreeSet::new();
        let spellings = command.get_arguments().flat_map(|flag| {
            [flag.get_long().map(|name| format!("--{name}")), flag.get_short().map(|name| format!("-{name}"))]
        });
        let twice = spellings.flatten().find(|name| !names.insert(name.clone()))?;
        let command = command.get_name();
        Some(format!("the program's flag `{twice}` is also an option of `{command}`: rename the flag"))
    })
}

/// The help names the program as it was started.
fn parse<C: Subcommand>(args: impl IntoIterator<Item = OsString>) -> Result<Cli<C>, clap::Error> {
    let args: Vec<OsString> = args.into_iter().collect();
    let name =
        args.first().and_then(|path| Some(Path::new(path).file_stem()?.to_string_lossy().into_owned()));
    let command = Cli::<C>::command().name(name.unwrap_or_default());
    let matches = match command.clone().try_get_matches_from(&args) {
        // The flags that the program requires may be in a timeline file.
        Err(error) if error.kind() == ErrorKind::MissingRequiredArgument => {
            let saved = arguments_among(&args).into_iter().map(OsString::from);
            command.try_get_matches_from(args.into_iter().chain(saved)).map_err(|_| error)?
        }
        parsed => parsed?,
    };
    Cli::from_arg_matches(&matches)
}

/// Prints the help or the version.
fn print(text: &str) -> Result<Status, Error> {
    let mut stdout = io::stdout();
    match write!(stdout, "{text}").and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(Error::Output(error)),
        _ => Ok(Status::Clean),
    }
}

/// clap's message: its first paragraph in one line, then suggestions or the values that there are.
fn message<C: Subcommand>(error: &str) -> String {
    let mut first: Vec<&str> =
        error.lines().take_while(|line| !line.trim().is_empty()).map(str::trim).collect();
    if !first.first().is_some_and(|line| line.starts_with("error:")) {
        let command = Cli::<C>::command();
        let names: Vec<_> = command.get_subcommands().map(clap::Command::get_name).collect();
        return format!("error: missing command: expected one of {}", names.join(", "));
    }
    let mut help: Vec<&str> = error.lines().filter_map(|line| line.trim().strip_prefix("tip: ")).collect();
    if let Some(values) = first.pop_if(|line| line.starts_with("[possible values: "))
        && help.is_empty()
    {
        help.push(values.trim_matches(['[', ']']));
    }
    let help = help.iter().map(|line| format!("\nhelp: {}", escaped(line)));
    escaped(&range_in_words(first.join(" "))) + &help.collect::<String>()
}

/// clap writes ranges as Rust does: `0 is not in 1..=256`.
fn range_in_words(message: String) -> String {
    let Some((invalid, range)) = message.rsplit_once(" is not in ") else { return message };
    let expected = match (range.split_once("..="), range.split_once("..")) {
        (Some((least, most)), _) => format!("expected a number from {least} to {most}"),
        (None, Some((least, _))) => format!("expected {least} or more"),
        (None, None) => return message,
    };
    let subject = invalid.rsplit_once(": ").map_or(invalid, |(subject, _value)| subject);
    format!("{subject}: {expected}")
}

/// Parses the flags of one command.
#[cfg(test)]
pub(crate) fn parsed<A: Args>(line: &str) -> A {
    let command = A::augment_args(clap::Command::new("command").no_binary_name(true));
    let matches = command.try_get_matches_from(line.split_whitespace()).expect(line);
    A::from_arg_matches(&matches).expect(line)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::program::NoFlags;

    #[test]
    fn the_arguments_are_consistent() {
        Cli::<Command<NoFlags>>::command().debug_assert();
        Cli::<crate::SimulationCommand<NoFlags>>::command().debug_assert();
    }

    #[test]
    fn a_flag_with_the_name_of_an_option_is_refused() {
        #[derive(Args, Clone, Debug)]
        struct Own {
            #[arg(long)]
            quiet: bool,
        }
        assert_eq!(conflicting_flag::<Command<NoFlags>>(), None);
        let conflict = conflicting_flag::<Command<Own>>().expect("`campaign` has it, too");
        assert!(conflict.contains("`--quiet` is also an option of `campaign`"), "{conflict}");
    }

    #[test]
    fn what_is_refused_is_refused_in_one_line() {
        for line in [
            "service",
            "service nothing",
            "service campaign --seeds 0",
            "service campaign --seeds 5..3",
            "service campaign --seeds many",
            "service campaign --seeds 99999999999999999999",
            "service campaign --jobs 0",
            "service campaign --unknown",
            "service campaign --shard 0/3",
            "service campaign --shard 4/3",
            "service campaign --time 10",
            "service campaign --time 0s",
            "service merge",
            "service replay",
            "service replay x",
            "service replay 18446744073709551615",
        ] {
            let error = parse::<Command<NoFlags>>(line.split(' ').map(Into::into)).expect_err(line);
            let message = message::<Command<NoFlags>>(&error.to_string());
            assert!(message.starts_with("error: ") && !message.contains('\n'), "{line}: {message}");
            assert!(message.len() > 15, "{line}: {message}");
        }
    }

    #[test]
    fn a_number_out_of_range_is_answered_with_the_range() {
        for (line, expected) in [
            (
                "service campaign --jobs 0",
                "error: invalid value '0' for '--jobs <JOBS>': expected a number from 1 to 256",
            ),
            ("service explore --runs 0", "error: invalid value '0' for '--runs <RUNS>': expected 1 or more"),
        ] {
            let error = parse::<Command<NoFlags>>(line.split(' ').map(Into::into)).expect_err(line);
            assert_eq!(message::<Command<NoFlags>>(&error.to_string()), expected);
        }
    }

    #[test]
    fn a_mistyped_word_is_answered_with_a_similar_one() {
        for (line, similar) in [
            ("service campain", "help: a similar subcommand exists: 'campaign'"),
            ("service campaign --sedes 3", "help: a similar argument exists: '--seeds'"),
            ("service replay 1 --trace --format jsn", "help: a similar value exists: 'json'"),
        ] {
            let error = parse::<Command<NoFlags>>(line.split(' ').map(Into::into)).expect_err(line);
            let message = message::<Command<NoFlags>>(&error.to_string());
            assert_eq!(message.lines().nth(1), Some(similar), "{message}");
        }
    }
}
