//! The command line of the simulation: `campaign`, `replay`, `shrink` and others.

use own_raft::simulation::{Bug, simulation};

#[derive(clap::Args, Clone, Debug)]
struct Flags {
    /// Plant this bug.
    #[arg(long, value_enum, default_value_t = Bug::None)]
    bug: Bug,
}

fn main() -> std::process::ExitCode {
    sim_cli::run_with_flags(|flags: &Flags| simulation(flags.bug))
}
