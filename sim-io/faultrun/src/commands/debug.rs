//! `debug`: replays to a moment, and runs a command there, or shows a process to a debugger.
//!
//! Not here: all of that (the crate `sim-debug`).

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{ArgMatches, Args, Command, FromArgMatches};
use sim_cli::internal::app::Configured;
use sim_cli::internal::files::Outputs;
use sim_cli::internal::out::Out;
use sim_cli::internal::seeds::SeedOrFile;
use sim_cli::internal::{Error, report};
use sim_io::simulation::debugging::{Action, At, Debugged, Request};

const ABOUT: &str =
    "Replay to a moment, and run a shell or a command there, or print stacks, write a core file or serve gdb";

const INSTEAD: &str = "Instead of a shell";

/// The options of `debug`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
struct DebugOptions {
    /// Seed, or timeline file.
    #[arg(value_name = "SEED|FILE.json")]
    what: SeedOrFile,
    /// The host or client [default: that of the record or the failure]
    #[arg(long, value_name = "NAME")]
    host: Option<String>,
    /// A virtual time such as 4006ms, a record such as '#52', `failure` or `end`.
    #[arg(long, value_name = "MOMENT", default_value = "failure")]
    at: At,
    /// For --stacks, --core and --gdb [default: the one that has crashed or made the record, or else the busiest]
    #[arg(long, value_name = "PID|NAME")]
    process: Option<String>,
    /// Print the stacks of all threads.
    #[arg(long, group = "action", help_heading = INSTEAD)]
    stacks: bool,
    /// Write a core file for gdb.
    #[arg(long, value_name = "FILE", group = "action", help_heading = INSTEAD)]
    core: Option<PathBuf>,
    /// Serve gdb on 127.0.0.1, with breakpoints, watchpoints and reverse execution [default port: any]
    #[arg(long, value_name = "PORT", num_args = 0..=1, require_equals = true, default_missing_value = "0", group = "action", help_heading = INSTEAD)]
    gdb: Option<u16>,
    /// Run this program with its arguments; its exit status is that of `debug`.
    #[arg(id = "words", last = true, value_name = "COMMAND", group = "action", help_heading = INSTEAD)]
    command: Vec<String>,
}

pub(super) fn definition() -> Command {
    DebugOptions::augment_args(Command::new("debug")).about(ABOUT).long_about(None)
}

pub(super) fn run(matches: &ArgMatches, program: &Configured<'_>, out: &mut Out) -> Result<ExitCode, Error> {
    DebugOptions::from_arg_matches(matches).expect("they were parsed").run(program, out).map(ExitCode::from)
}

impl DebugOptions {
    /// Returns the exit status.
    fn run(self, program: &Configured<'_>, out: &mut Out) -> Result<u8, Error> {
        let (simulation, saved, _) = program.timeline_of(&self.what, &mut Outputs::default())?;
        let action = match (self.core, self.gdb) {
            (Some(file), _) => Action::Core(file),
            (_, Some(port)) => Action::Gdb(port),
            _ if self.stacks => Action::Stacks,
            _ if self.command.is_empty() => Action::Shell,
            _ => Action::Command(self.command),
        };
        let request = Request { host: self.host, process: self.process, at: self.at, action };
        match simulation.debug(&saved.timeline(), &request).map_err(Error::of_program)? {
            Debugged::Left(status) => Ok(status),
            Debugged::Finished(report) => {
                report::print_run(&self.what, &report, out);
                Ok(0)
            }
        }
    }
}
