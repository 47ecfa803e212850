//! The commands for any program, with all their options.
//!
//! [`Command`](crate::Command) has the commands and options of the first release and cannot grow. This enum can.

use std::path::Path;

use clap::Subcommand;
use sim_io::simulation::Parameters;

use crate::bench::BenchArgs;
use crate::campaign::CampaignCommand;
use crate::check_determinism::CheckDeterminismArgs;
use crate::commands::{Error, Status};
use crate::explore::ExploreArgs;
use crate::merge::MergeArgs;
use crate::out::Out;
use crate::program::{Flags, Program, ProgramFlags};
use crate::replay::ReplayCommand;
use crate::shrink::ShrinkCommand;
use crate::sweep::SweepArgs;

/// The commands for any program with the flags `F`. A program with commands of its own flattens it into its enum, and passes
/// that to [`execute`](crate::execute).
#[derive(Subcommand, Debug)]
#[non_exhaustive]
pub enum SimulationCommand<F: ProgramFlags> {
    /// Run many seeds, and report failures.
    Campaign(CampaignCommand<F>),
    /// Repeat one seed or timeline file; --trace explains its failure.
    Replay(ReplayCommand<F>),
    /// Find the smallest run with the same failure as a seed or timeline file, and explain it.
    Shrink(ShrinkCommand<F>),
    /// Try every single fault at every moment of one seed or timeline file.
    Sweep(SweepArgs<F>),
    /// Search for failures from states that earlier runs have reached.
    Explore(ExploreArgs<F>),
    /// Check that runs depend on nothing but their seed.
    CheckDeterminism(CheckDeterminismArgs<F>),
    /// Combine the JSON results of all shards of a campaign or a sweep.
    Merge(MergeArgs),
    /// Measure seeds per second, on one thread and on all threads.
    Bench(BenchArgs<F>),
}

impl<F: ProgramFlags> SimulationCommand<F> {
    /// The program's flags on the command line; `None` for a command that runs nothing. A timeline file has its own flags.
    pub fn flags(&self) -> Option<&Flags<F>> {
        match self {
            Self::Campaign(CampaignCommand { args, .. }) => Some(&args.flags),
            Self::Replay(ReplayCommand { args, .. }) => Some(&args.flags),
            Self::Shrink(ShrinkCommand { args, .. }) => Some(&args.flags),
            Self::Sweep(args) => Some(&args.flags),
            Self::Explore(args) => Some(&args.flags),
            Self::CheckDeterminism(args) => Some(&args.flags),
            Self::Merge(_) => None,
            Self::Bench(args) => Some(&args.flags),
        }
    }

    /// The files for its results.
    pub fn results(&self) -> Vec<&Path> {
        let files = match self {
            Self::Campaign(CampaignCommand { args, .. }) => vec![&args.result.json, &args.summary],
            Self::Replay(ReplayCommand { args, .. }) => vec![&args.result.json, &args.html, &args.perfetto],
            Self::Shrink(ShrinkCommand { args, .. }) => vec![&args.result.json, &args.html],
            Self::Sweep(args) => vec![&args.result.json, &args.html],
            Self::Explore(args) => vec![&args.result.json],
            Self::CheckDeterminism(args) => vec![&args.result.json],
            Self::Merge(args) => vec![&args.json],
            Self::Bench(args) => vec![&args.result.json],
        };
        files.into_iter().filter_map(Option::as_deref).collect()
    }

    /// Runs the command for `program`.
    ///
    /// # Errors
    /// When arguments or input cannot be used, or a file cannot be written.
    pub fn run<P: Parameters>(&self, program: &Program<F, P>, out: &mut Out) -> Result<Status, Error> {
        match self {
            Self::Campaign(CampaignCommand { args, shrink_time }) => {
                args.run_with(Some(*shrink_time), program, out)
            }
            Self::Replay(ReplayCommand { args, export, nearby }) => {
                args.run_with(export, nearby, program, out)
            }
            Self::Shrink(ShrinkCommand { args, time }) => args.run_within(Some(*time), program, out),
            Self::Sweep(args) => args.run(program, out),
            Self::Explore(args) => args.run(program, out),
            Self::CheckDeterminism(args) => args.run(program, out),
            Self::Merge(args) => args.run(out),
            Self::Bench(args) => args.run(program, out),
        }
    }
}
