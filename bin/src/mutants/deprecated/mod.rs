//! Measurements of release 97254d4, with their flags and JSON keys. Each use prints a warning.
//!
//! | module | contents |
//! |---|---|
//! | `ablation` | `mutants --ablation` |
//! | `failures` | selection of defects and of their failing seeds |
//! | `shrink_report`, `stability`, `explore_report` | the commands of these names |

mod ablation;
mod failures;
mod shrink_report;
mod stability;
mod explore_report;

use std::path::Path;

use clap::{Args, Subcommand};
use sim_cli::out::{Out, print_error};
use sim_cli::{Error, Status};

use super::MutantsArgs;
use crate::raft::Profile;
use crate::raft::features::{Feature, Without};

const PAGE: &str = "sim-io/docs/upgrading.md";

fn warn(name: &str) {
    print_error(&format!("warning: `{name}` is deprecated; see {PAGE}"));
}

fn removed(flag: &str, reason: &str) -> Error {
    Error::Other(format!("`{flag}` is no longer supported: {reason}; see {PAGE}"))
}

fn require_swarm(flag: &str, profile: Profile) -> Result<(), Error> {
    if profile != Profile::Swarm {
        return Err(Error::Other(format!("`{flag}` cannot be combined with `--profile {profile}`")));
    }
    warn(flag);
    Ok(())
}

/// The flag `--without`.
#[derive(Args, Clone, Debug)]
pub(crate) struct Features {
    /// Deprecated: switch off features of the swarm, such as pursuit, aims or stalls.
    #[arg(long, value_name = "FEATURES", value_delimiter = ',')]
    without: Vec<Feature>,
}

impl Features {
    pub(crate) fn without(&self) -> Without {
        self.without.iter().collect()
    }

    /// Refuses the flag where it would have no effect.
    pub(crate) fn check(&self, profile: Profile) -> Result<(), Error> {
        if self.without.is_empty() { Ok(()) } else { require_swarm("--without", profile) }
    }
}

/// `mutants` with its deprecated flags.
#[derive(Args, Debug)]
pub(crate) struct MutantsCommand {
    #[command(flatten)]
    pub(crate) args: MutantsArgs,
    #[command(flatten)]
    features: Features,
    /// Deprecated: search with all features of the swarm and without each, and compare.
    #[arg(long, conflicts_with = "without")]
    ablation: bool,
}

impl MutantsCommand {
    pub(crate) fn run(&self, out: &mut Out) -> Result<Status, Error> {
        if self.ablation {
            require_swarm("--ablation", self.args.profile)?;
            return ablation::run(&self.args, out);
        }
        self.features.check(self.args.profile)?;
        super::run_without(&self.args, self.features.without(), out)
    }
}

// No doc comment: clap would show it as the description of the program.
#[derive(Subcommand, Debug)]
pub(crate) enum ReportCommand {
    /// Deprecated: measure how small the failures of planted defects become.
    ShrinkReport(shrink_report::ShrinkReport),
    /// Deprecated: measure how many failures survive the removal of an unrelated fault.
    Stability(stability::Stability),
    /// Deprecated: compare `explore` with plain seeds.
    ExploreReport(explore_report::ExploreReport),
}

impl ReportCommand {
    pub(crate) fn result(&self) -> Option<&Path> {
        match self {
            Self::ShrinkReport(args) => args.result.json.as_deref(),
            Self::Stability(args) => args.result.json.as_deref(),
            Self::ExploreReport(args) => args.result.json.as_deref(),
        }
    }

    pub(crate) fn run(&self, out: &mut Out) -> Result<Status, Error> {
        match self {
            Self::ShrinkReport(args) => args.run(out),
            Self::Stability(args) => args.run(out),
            Self::ExploreReport(args) => args.run(out),
        }
    }
}
