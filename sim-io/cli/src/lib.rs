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
//! calls [`run_program`].
//!
//! # Modules
//!
//! Each imports only from those above it.
//!
//! | module | contents |
//! |---|---|
//! | `out`, `tabular`, `numbers`, `progress` | output for terminals and pipes |
//! | `shard`, `seeds`, `seed_or_file` | values of arguments |
//! | `invocation` | the command that reproduces a run |
//! | `status` | exit statuses and errors |
//! | `signals`, `background` | ending a command early |
//! | `reading` | whether a timeline is only read, or also run |
//! | `watch` | the state of the nodes of a slow or interrupted run |
//! | `waiver` | the option that turns off a rule, or accepts an undecided check |
//! | `files` | writing results; the formats of timelines, corpora and results |
//! | `shortcut` | how a program shrinks some failures without a search |
//! | `conventions` | how a program marks failures, and changes the flags of a timeline |
//! | `forecast` | what a program tells a campaign before the first seed |
//! | `report` | what is printed of a run or a campaign |
//! | `configured` | the program under test, without type parameters |
//! | `program` | the same with its types, as users build it |
//! | `command` | the commands for any program |
//! | `check_history` | `check-history`, which a program may add to its commands |
//! | `app` | a command line for several programs; parsing, help and the pages of the manual |
//! | `internal` | what `faultrun` and `raft-sim` use of all that |
//!
//! Not here: runs and searches (`sim_runner`), the simulated world and its faults (`sim_io`).

mod out;
mod tabular;
mod numbers;
mod progress;
mod shard;
mod seeds;
mod seed_or_file;
mod invocation;
mod status;
mod signals;
mod background;
mod reading;
mod watch;
mod waiver;
mod files;
mod shortcut;
mod conventions;
mod forecast;
mod report;
mod configured;
mod program;
mod command;
mod check_history;
mod app;
#[doc(hidden)]
pub mod internal;

use std::process::ExitCode;

use sim_io::simulation::{Parameters, Simulation};

pub use program::{Program, ProgramFlags};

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
    app::run_alone(program, &Vec::from_iter(std::env::args_os()))
}
