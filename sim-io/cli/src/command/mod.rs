//! The commands for any program. They have no type parameters, so they are compiled once, in this crate.
//!
//! | module | contents |
//! |---|---|
//! | `options` | options that several commands have |
//! | `finds` | prints and saves the failures of a search when it finds them |
//! | `time_limit` | makes `--time` cover the whole command |
//! | `recurrence` | searches around a stored failure, for `replay --nearby` and for a corpus |
//! | `narrowing`, `attempt_search` | the short ways to shrink a race between requests, and to check its fix |
//! | `shrinking` | shrinks and saves one failure, for every command that does |
//! | `certainty` | finds when the failure of `shrink` became certain |
//! | `report_files` | the reports of `campaign` and `merge` |
//! | the others | the commands of these names, with their options |
//!
//! Options that came after the first release stand in structs of their own, because [`crate::Command`] must not have them: a
//! program of that time may have a flag of the same name.

pub(crate) mod options;
mod finds;
pub(crate) mod time_limit;
mod attempt_search;
mod recurrence;
mod narrowing;
mod shrinking;
mod certainty;
pub(crate) mod report_files;
pub(crate) mod campaign;
pub(crate) mod replay;
pub(crate) mod logs;
pub(crate) mod debug;
pub(crate) mod shrink;
pub(crate) mod sweep;
pub(crate) mod explore;
pub(crate) mod check_determinism;
pub(crate) mod merge;
pub(crate) mod bench;

use std::path::Path;

use clap::Subcommand;

use crate::configured::Configured;
use crate::invocation;
use crate::out::Out;
use crate::status::{Error, Status};
use bench::BenchOptions;
use campaign::{CampaignOptions, ShrinkTime, Verbosity};
use check_determinism::CheckDeterminismOptions;
use explore::ExploreOptions;
use logs::LogsOptions;
use replay::{ReplayExtras, ReplayOptions};
use report_files::ReportFiles;
use shrink::{ShrinkOptions, TimeLimit};
use sweep::SweepOptions;

/// The first line of each command's help.
pub(crate) mod about {
    pub(crate) const CAMPAIGN: &str = "Run many seeds, and report failures";
    pub(crate) const REPLAY: &str = "Repeat one seed or timeline file; --trace explains its failure";
    pub(crate) const LOGS: &str =
        "Print what all nodes printed in one run, with its faults, exits and operations";
    pub(crate) const SHRINK: &str =
        "Find the smallest run with the same failure as a seed or timeline file, and explain it";
    pub(crate) const SWEEP: &str = "Try every single fault at every moment of one seed or timeline file";
    pub(crate) const EXPLORE: &str = "Search for failures from states that earlier runs have reached";
    pub(crate) const CHECK_DETERMINISM: &str = "Check that runs depend on nothing but their seed";
    pub(crate) const MERGE: &str = "Combine the JSON results of all shards of a campaign or a sweep";
    pub(crate) const BENCH: &str = "Measure seeds per second, on one thread and on all threads";
}

// The commands that run a program; `merge` needs none. No doc comment: clap would show it as the description of the program.
#[derive(Subcommand, Debug)]
pub(crate) enum Command {
    #[command(about = about::CAMPAIGN)]
    Campaign {
        #[command(flatten)]
        options: CampaignOptions,
        #[command(flatten)]
        limit: ShrinkTime,
        #[command(flatten)]
        reports: ReportFiles,
        #[command(flatten)]
        verbosity: Verbosity,
    },
    #[command(about = about::REPLAY)]
    Replay {
        #[command(flatten)]
        options: ReplayOptions,
        #[command(flatten)]
        extras: ReplayExtras,
    },
    #[command(about = about::LOGS)]
    Logs(LogsOptions),
    #[command(about = about::SHRINK)]
    Shrink {
        #[command(flatten)]
        options: ShrinkOptions,
        #[command(flatten)]
        limit: TimeLimit,
    },
    #[command(about = about::SWEEP)]
    Sweep(SweepOptions),
    #[command(about = about::EXPLORE)]
    Explore(ExploreOptions),
    #[command(about = about::CHECK_DETERMINISM)]
    CheckDeterminism(CheckDeterminismOptions),
    #[command(about = about::BENCH)]
    Bench(BenchOptions),
}

impl Command {
    /// The files for its results.
    pub(crate) fn results(&self) -> Vec<&Path> {
        let files = match self {
            Self::Campaign { options, reports, .. } => return options.results(reports),
            Self::Replay { options, .. } => vec![&options.result.json, &options.html, &options.perfetto],
            Self::Logs(_) => Vec::new(),
            Self::Shrink { options, .. } => vec![&options.result.json, &options.html],
            Self::Sweep(options) => vec![&options.result.json, &options.html],
            Self::Explore(options) => vec![&options.result.json],
            Self::CheckDeterminism(options) => vec![&options.result.json],
            Self::Bench(options) => vec![&options.result.json],
        };
        files.into_iter().filter_map(Option::as_deref).collect()
    }

    pub(crate) fn run(&self, program: &Configured<'_>, out: &mut Out) -> Result<Status, Error> {
        invocation::offer_logs();
        match self {
            Self::Campaign { options, limit, reports, verbosity } => {
                campaign::run(options, *limit, reports, *verbosity, program, out)
            }
            Self::Replay { options, extras } => replay::run(options, extras, program, out),
            Self::Logs(options) => options.run(program, out),
            Self::Shrink { options, limit } => options.run(*limit, program, out),
            Self::Sweep(options) => options.run(program, out),
            Self::Explore(options) => options.run(program, out),
            Self::CheckDeterminism(options) => options.run(program, out),
            Self::Bench(options) => options.run(program, out),
        }
    }
}
