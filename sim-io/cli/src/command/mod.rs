//! The commands for any program. They have no type parameters, so they are compiled once, in this crate.
//!
//! | module | contents |
//! |---|---|
//! | `options` | options that several commands have |
//! | `finds` | prints and saves the failures of a search when it finds them |
//! | `time_limit` | makes `--time` cover the whole command |
//! | `recurrence` | searches around a stored failure, for `replay --nearby` and for a corpus |
//! | `attempt_search` | the short way to check the fix of a race between requests |
//! | `shrinking` | shrinks and saves one failure, for every command that does |
//! | `certainty` | finds when the failure of `shrink` became certain |
//! | `report_files` | the reports of `campaign` and `merge` |
//! | the others | the commands of these names, with their options |

pub(crate) mod options;
pub(crate) mod finds;
pub(crate) mod time_limit;
mod attempt_search;
mod recurrence;
mod shrinking;
mod certainty;
pub(crate) mod report_files;
pub(crate) mod campaign;
pub(crate) mod replay;
pub(crate) mod logs;
pub(crate) mod shrink;
pub(crate) mod sweep;
pub(crate) mod explore;
pub(crate) mod check_determinism;
pub(crate) mod merge;
pub(crate) mod bench;

use std::path::Path;

use clap::Subcommand;

use crate::configured::Configured;
use crate::out::Out;
use crate::status::{Error, Status};
use bench::BenchOptions;
use campaign::CampaignOptions;
use check_determinism::CheckDeterminismOptions;
use explore::ExploreOptions;
use logs::LogsOptions;
use replay::ReplayOptions;
use shrink::ShrinkOptions;
use sweep::SweepOptions;

// The commands that run a program; `merge` needs none. No doc comment: clap would show it as the description of the program.
#[derive(Subcommand, Debug)]
pub(crate) enum Command {
    #[command(about = "Run many seeds, and report failures")]
    Campaign(CampaignOptions),
    #[command(about = "Repeat one seed or timeline file; --trace explains its failure")]
    Replay(ReplayOptions),
    #[command(about = "Print what all nodes printed in one run, with its faults, exits and operations")]
    Logs(LogsOptions),
    #[command(
        about = "Find the smallest run with the same failure as a seed or timeline file, and explain it"
    )]
    Shrink(ShrinkOptions),
    #[command(about = "Try every single fault at every point of one seed or timeline file")]
    Sweep(SweepOptions),
    #[command(about = "Search for failures from states that earlier runs have reached")]
    Explore(ExploreOptions),
    #[command(about = "Check that runs depend on nothing but their seed")]
    CheckDeterminism(CheckDeterminismOptions),
    #[command(about = "Measure seeds per second, on one thread and on all threads")]
    Bench(BenchOptions),
}

impl Command {
    /// The files for its results.
    pub(crate) fn results(&self) -> Vec<&Path> {
        let files = match self {
            Self::Campaign(options) => return options.results(),
            Self::Replay(options) => vec![&options.result.json, &options.html, &options.perfetto],
            Self::Logs(_) => Vec::new(),
            Self::Shrink(options) => vec![&options.result.json, &options.html],
            Self::Sweep(options) => vec![&options.result.json, &options.html],
            Self::Explore(options) => vec![&options.result.json],
            Self::CheckDeterminism(options) => vec![&options.result.json],
            Self::Bench(options) => vec![&options.result.json],
        };
        files.into_iter().filter_map(Option::as_deref).collect()
    }

    pub(crate) fn run(&self, program: &Configured<'_>, out: &mut Out) -> Result<Status, Error> {
        match self {
            Self::Campaign(options) => campaign::run(options, program, out),
            Self::Replay(options) => replay::run(options, program, out),
            Self::Logs(options) => options.run(program, out),
            Self::Shrink(options) => options.run(program, out),
            Self::Sweep(options) => options.run(program, out),
            Self::Explore(options) => options.run(program, out),
            Self::CheckDeterminism(options) => options.run(program, out),
            Self::Bench(options) => options.run(program, out),
        }
    }
}
