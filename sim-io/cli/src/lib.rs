//! A command line for any simulation: one call in `main`, or in an example.
//!
//! ```no_run
//! use std::process::ExitCode;
//!
//! use sim_io::Simulation;
//!
//! async fn server() {}
//!
//! fn main() -> ExitCode {
//!     sim_cli::run(|| Simulation::new("service").processes(3, |_| server()))
//! }
//! ```
//!
//! The manual describes the commands, beginning with `sim-io/docs/guides/campaigns.md`.
//!
//! # Flags of a program
//!
//! A program can have flags of its own. Every command accepts them, timeline files contain them, and they are part of the
//! commands that reproduce a failure:
//!
//! ```no_run
//! # use std::process::ExitCode;
//! # use sim_io::Simulation;
//! /// Parameters of the service.
//! #[derive(clap::Args, Clone, Debug)]
//! struct Flags {
//!     /// Number of servers.
//!     #[arg(long, default_value_t = 3)]
//!     servers: u16,
//! }
//!
//! fn main() -> ExitCode {
//!     sim_cli::run_with_flags(|flags: &Flags| Simulation::new("service").processes(flags.servers, |_| async {}))
//! }
//! ```
//!
//! A program that reads files builds its simulation with [`Program::try_new`], names the files with [`Program::with_inputs`] and
//! calls [`run_program`]. One with commands of its own flattens [`SimulationCommand`] into them and calls [`execute`].
//!
//! # Modules
//!
//! | module | contents |
//! |---|---|
//! | [`commands`] | arguments, exit statuses; `simulation_command`: all commands, and their dispatch |
//! | [`program`] | the program under test and its flags; `inputs`: checksums of its files |
//! | `campaign`, `merge` | many seeds; `outcome`: their result, `summary` and `table`: what is printed of it; `pull_request`: the same as Markdown |
//! | `replay` | one run again; `comparison`: with what its file expects; `export`: its logs, disks and history; `nearby`: similar runs |
//! | `shrink`, `sweep`, `explore`, `check_determinism`, `bench` | the commands of these names |
//! | [`check_history`] | `check-history`, which a program may add to its commands |
//! | `shard`, `resume`, `parts`, `sweep_result` | the part of a search for one machine; continuing it after a stop; the results of all parts; those of a sweep |
//! | `corpus`, `corpus_join` | a folder of timelines of known failures; joining those of shards |
//! | [`timeline_file`], [`milestones`] | timelines with their expected results; `file_kind`: files given by mistake |
//! | `invocation` | the command that reproduces a run |
//! | [`seeds`], `input`, [`files`], [`out`], [`tabular`], `numbers`, [`signals`], `progress`, `background` | what all commands need |
//!
//! Not here: runs and searches (`sim_runner`), the simulated world and its faults (`sim_io`).

pub mod commands;
mod simulation_command;
pub mod program;
mod inputs;
mod campaign;
mod shard;
mod resume;
mod merge;
mod parts;
mod outcome;
mod summary;
mod pull_request;
mod table;
mod corpus;
mod corpus_join;
mod replay;
mod comparison;
mod export;
mod nearby;
mod shrink;
mod sweep;
mod sweep_result;
mod explore;
mod check_determinism;
mod bench;
pub mod check_history;
pub mod timeline_file;
pub mod milestones;
mod file_kind;
mod invocation;
pub mod seeds;
mod input;
pub mod files;
pub mod out;
pub mod tabular;
mod numbers;
pub mod signals;
mod progress;
mod background;

use std::process::ExitCode;

use sim_io::simulation::{Parameters, Simulation};

pub use commands::{Command, Error, ResultFile, Status, Workers, execute};
pub use invocation::command_line;
pub use program::{Flags, Program, ProgramFlags};
pub use simulation_command::SimulationCommand;

use commands::conflicting_flag;
pub use summary::NOTE_COUNTER;

use program::NoFlags;

/// Runs the command line of this process for the simulation that `simulation` builds, and returns the exit status.
pub fn run<P: Parameters>(simulation: impl Fn() -> Simulation<P> + Send + Sync + 'static) -> ExitCode {
    run_with_flags(move |_: &NoFlags| simulation())
}

/// The same for a simulation that depends on flags.
pub fn run_with_flags<F: ProgramFlags, P: Parameters>(
    simulation: impl Fn(&F) -> Simulation<P> + Send + Sync + 'static,
) -> ExitCode {
    run_program(&Program::new(simulation))
}

/// The same for a [`Program`].
pub fn run_program<F: ProgramFlags, P: Parameters>(program: &Program<F, P>) -> ExitCode {
    let args = std::env::args_os();
    // A program whose flag has the name of a newer option keeps the commands that it was written for.
    if conflicting_flag::<SimulationCommand<F>>().is_some() {
        return execute(args, Command::results, |command, out| command.run(program, out));
    }
    execute(args, SimulationCommand::results, |command, out| command.run(program, out))
}
