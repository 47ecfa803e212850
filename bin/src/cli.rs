//! The protocols, and the commands that only this program has.
//!
//! ```text
//!   arguments, or those in a timeline file ──--protocol──► Raft  ──► commands for any program, `mutants`, `check-history`
//!                                                      ├──► Paxos, HotStuff ──► commands for any program, `mutants`
//!                                                      └──► Engine ──► commands for any program
//! ```

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use clap::{Args, Subcommand, ValueEnum};
use sim_cli::check_history;
use sim_cli::out::Out;
use sim_cli::program::ProgramFlags;
use sim_cli::timeline_file::arguments_among;
use sim_cli::{Error, Program, SimulationCommand, execute};
pub use sim_cli::{Status, Workers};
#[cfg(feature = "guard")]
use sim_engines::EngineFlags as Engine;
use sim_io::Simulation;
use sim_io::byzantine::{Behaviour, Traitors};

pub use crate::check_history::CheckHistoryArgs;
pub use crate::mutants::MutantsArgs;
use crate::mutants::deprecated::{Features, MutantsCommand, ReportCommand};
use crate::mutants::example::ExampleMutants;
use crate::protocols::{Example, ExampleFlags, Flags, HotStuff, Paxos, ProtocolName};
use crate::raft::{Parameters, Raft, format_1};

#[allow(deprecated)]
pub use crate::deprecated::{Initial, Mutants, ResultFile, Unusable, create, write_json, write_text};

/// A protocol to test. `--protocol` also accepts `hotstuff`.
#[derive(ValueEnum, Copy, Clone, PartialEq, Eq, Debug)]
pub enum Protocol {
    /// Raft, with sessions and a key-value store
    Raft,
    /// Multi-decree Paxos
    Paxos,
    /// A storage engine behind a driver
    #[cfg(feature = "guard")]
    Engine,
}

/// Flags of Raft.
#[derive(Args, Clone, Debug)]
struct RaftFlags {
    #[command(flatten)]
    raft: Raft,
    #[command(flatten)]
    features: Features,
    /// One server restarts from old copies of its disk; Raft does not tolerate this Byzantine fault.
    #[arg(long)]
    old_disk: bool,
}

impl RaftFlags {
    fn simulation(&self) -> Simulation<Parameters> {
        let raft = self.raft.simulation_without(self.features.without());
        if self.old_disk { raft.traitors(Traitors::up_to(1).only(&[Behaviour::OldDisk])) } else { raft }
    }
}

/// The protocol's own flags, if the command has any.
fn flags_of<F: ProgramFlags>(command: &SimulationCommand<Flags<F>>) -> Option<&F> {
    command.flags().map(|flags| &flags.values.own)
}

/// The commands for Paxos and HotStuff.
#[derive(Subcommand, Debug)]
enum ExampleCommand<E: Example> {
    #[command(flatten)]
    Any(SimulationCommand<Flags<ExampleFlags<E>>>),
    /// Measure for each planted defect the number of seeds and the CPU time until it is caught.
    Mutants(ExampleMutants<E>),
}

impl<E: Example> ExampleCommand<E> {
    fn results(&self) -> Vec<&Path> {
        match self {
            Self::Any(command) => command.results(),
            Self::Mutants(command) => command.result.json.as_deref().into_iter().collect(),
        }
    }

    fn run(&self, out: &mut Out) -> Result<Status, Error> {
        match self {
            Self::Any(command) => {
                if let Some(flags) = flags_of(command) {
                    flags.example.check().map_err(Error::Other)?;
                }
                let program = Program::new(|Flags { own, .. }: &Flags<ExampleFlags<E>>| {
                    own.example.simulation(own.mutant)
                });
                command.run(&program, out)
            }
            Self::Mutants(command) => command.run(out),
        }
    }
}

/// The commands for Raft.
#[derive(Subcommand, Debug)]
enum Command {
    #[command(flatten)]
    Any(SimulationCommand<Flags<RaftFlags>>),
    /// Measure for each planted defect the number of seeds and the CPU time until it is caught.
    ///
    /// Exit status: 0 if all defects were caught; 1 if a control raised an alarm; 3 if a defect was not caught in any range,
    /// or the search was interrupted.
    Mutants(Flags<MutantsCommand>),
    /// Check recorded histories against a model, such as a register, a set or transactions, and explain violations.
    CheckHistory(check_history::CheckHistoryArgs),
    /// Test a storage engine with power losses, up to the first failure, and explain that.
    ///
    /// All options of `campaign` can be used, too.
    // For the help: `with_long_command` replaces it in other cases.
    #[cfg(feature = "guard")]
    Engine(Engine),
    #[command(flatten)]
    Report(ReportCommand),
}

impl Command {
    fn results(&self) -> Vec<&Path> {
        match self {
            Self::Any(command) => command.results(),
            Self::Mutants(command) => command.own.args.result.json.as_deref().into_iter().collect(),
            Self::Report(command) => command.result().into_iter().collect(),
            Self::CheckHistory(args) => args.results(),
            #[cfg(feature = "guard")]
            Self::Engine(_) => Vec::new(),
        }
    }

    fn run(&self, out: &mut Out) -> Result<Status, Error> {
        match self {
            Self::Any(command) => {
                if let Some(RaftFlags { raft, features, .. }) = flags_of(command) {
                    features.check(raft.profile)?;
                }
                let program = Program::new(|Flags { own, .. }: &Flags<RaftFlags>| own.simulation());
                command.run(&program.with_migration(format_1::migrate), out)
            }
            Self::Mutants(command) => command.own.run(out),
            Self::Report(command) => command.run(out),
            Self::CheckHistory(args) => check_history::run(args, out),
            #[cfg(feature = "guard")]
            Self::Engine(_) => unreachable!("`main` replaces it by `campaign`"),
        }
    }
}

/// Runs the command line and returns the exit status.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    run(args.into_iter().collect())
}

/// Not generic, so that the commands are compiled once, in this crate.
fn run(args: Vec<OsString>) -> ExitCode {
    let args = with_long_command(args);
    match protocol(&args) {
        ProtocolName::Raft => execute(args, Command::results, Command::run),
        ProtocolName::Paxos => execute(args, ExampleCommand::<Paxos>::results, ExampleCommand::run),
        ProtocolName::Hotstuff => execute(args, ExampleCommand::<HotStuff>::results, ExampleCommand::run),
        #[cfg(feature = "guard")]
        ProtocolName::Engine => {
            let program = Program::new(|flags: &Flags<Engine>| flags.own.simulation());
            execute(args, SimulationCommand::results, |command, out| command.run(&program, out))
        }
    }
}

/// Replaces the command `engine` by what it is short for.
fn with_long_command(mut args: Vec<OsString>) -> Vec<OsString> {
    const LONG: [&str; 7] =
        ["campaign", "--protocol", "engine", "--fail-fast", "--shrink", "--shrink-seeds", "1"];
    let asks_for_help = args.iter().any(|arg| arg == "--help" || arg == "-h");
    if args.get(1).is_some_and(|command| command == "engine") && !asks_for_help {
        args.splice(1..2, LONG.map(OsString::from));
    }
    args
}

/// The protocol that `args` name; else that of the first timeline file among them.
fn protocol(args: &[OsString]) -> ProtocolName {
    let words: Vec<&str> = args.iter().filter_map(|arg| arg.to_str()).collect();
    named(&words).unwrap_or_else(|| {
        let saved = arguments_among(args);
        named(&saved.iter().map(String::as_str).collect::<Vec<_>>()).unwrap_or(ProtocolName::Raft)
    })
}

fn named(words: &[&str]) -> Option<ProtocolName> {
    let flag = words.iter().position(|word| word.starts_with("--protocol"))?;
    let name = words[flag].strip_prefix("--protocol=").or_else(|| words.get(flag + 1).copied())?;
    ProtocolName::from_str(name, false).ok()
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use super::*;

    #[test]
    fn the_command_for_engines_is_a_campaign() {
        let of = |line: &str| {
            let args = with_long_command(line.split(' ').map(OsString::from).collect());
            args.join(OsStr::new(" ")).into_string().expect("text")
        };
        assert_eq!(
            of("bin engine --driver x"),
            "bin campaign --protocol engine --fail-fast --shrink --shrink-seeds 1 --driver x"
        );
        assert_eq!(of("bin campaign engine"), "bin campaign engine");
    }

    #[test]
    fn the_protocol_is_found_among_the_arguments() {
        let of = |line: &str| protocol(&line.split(' ').map(OsString::from).collect::<Vec<_>>());
        assert_eq!(of("bin campaign"), ProtocolName::Raft);
        assert_eq!(of("bin campaign --protocol paxos"), ProtocolName::Paxos);
        assert_eq!(of("bin --seeds 3 --protocol=paxos campaign"), ProtocolName::Paxos);
        assert_eq!(of("bin replay missing.json"), ProtocolName::Raft);
    }
}
