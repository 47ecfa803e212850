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

use clap::Args;
use sim_cli::app::OwnCommand;
use sim_cli::out::{Out, print_error};
use sim_cli::{Error, Status};

use super::{MutantsArgs, written};
use crate::raft::Profile;
use crate::raft::features::{Feature, Without};
use explore_report::ExploreReport;
use shrink_report::ShrinkReport;
use stability::Stability;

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
struct MutantsCommand {
    #[command(flatten)]
    args: MutantsArgs,
    #[command(flatten)]
    features: Features,
    /// Deprecated: search with all features of the swarm and without each, and compare.
    #[arg(long, conflicts_with = "without")]
    ablation: bool,
}

impl MutantsCommand {
    fn run(&self, out: &mut Out) -> Result<Status, Error> {
        if self.ablation {
            require_swarm("--ablation", self.args.profile)?;
            return ablation::run(&self.args, out);
        }
        self.features.check(self.args.profile)?;
        super::run_without(&self.args, self.features.without(), out)
    }
}

/// `mutants` for Raft, and the three reports, which the help does not list.
pub(crate) fn commands() -> [OwnCommand; 4] {
    let hidden = |command: OwnCommand| command.adjusted(|command| command.hide(true));
    let shrink = "Deprecated: measure how small the failures of planted defects become";
    let stability = "Deprecated: measure how many failures survive the removal of an unrelated fault";
    let explore = "Deprecated: compare `explore` with plain seeds";
    [
        super::command(|command: &MutantsCommand| written(&command.args.result), MutantsCommand::run),
        hidden(OwnCommand::new(
            "shrink-report",
            shrink,
            |args: &ShrinkReport| written(&args.result),
            ShrinkReport::run,
        )),
        hidden(OwnCommand::new(
            "stability",
            stability,
            |args: &Stability| written(&args.result),
            Stability::run,
        )),
        hidden(OwnCommand::new(
            "explore-report",
            explore,
            |args: &ExploreReport| written(&args.result),
            ExploreReport::run,
        )),
    ]
}
