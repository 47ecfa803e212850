//! The command line of the simulation: `campaign`, `replay`, `shrink` and others.

use own_raft::simulation::{Bug, simulation};

#[derive(clap::Args, Clone, Debug)]
struct Flags {
    /// Plant this bug.
    #[arg(long, default_value = "none", value_parser = bug)]
    bug: Bug,
}

/// The error lists all names.
fn bug(name: &str) -> serde_json::Result<Bug> {
    serde_json::from_value(name.into())
}

fn main() -> std::process::ExitCode {
    sim_cli::run_with_flags(|flags: &Flags| simulation(flags.bug))
}
