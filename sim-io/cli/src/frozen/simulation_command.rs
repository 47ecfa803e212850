//! The commands for any program, with all their options.
//!
//! [`Command`](crate::Command) has the commands and options of the first release and cannot grow. This enum can.

use std::path::Path;

use clap::Subcommand;
use sim_io::simulation::Parameters;

use super::arguments::{
    BenchArgs, CampaignCommand, CheckDeterminismArgs, ExploreArgs, LogsArgs, ReplayCommand, ShrinkCommand,
    SweepArgs,
};
use super::program::{Flags, Program, ProgramFlags};
use crate::command::merge::MergeArgs;
use crate::command::{about, campaign, replay};
use crate::invocation;
use crate::out::Out;
use crate::status::{Error, Status};

/// The commands for any program with the flags `F`. A program with commands of its own flattens it into its enum, and passes
/// that to [`execute`](crate::execute).
#[derive(Subcommand, Debug)]
#[non_exhaustive]
pub enum SimulationCommand<F: ProgramFlags> {
    /// `campaign`
    #[command(about = about::CAMPAIGN)]
    Campaign(CampaignCommand<F>),
    /// `replay`
    #[command(about = about::REPLAY)]
    Replay(ReplayCommand<F>),
    /// `shrink`
    #[command(about = about::SHRINK)]
    Shrink(ShrinkCommand<F>),
    /// `sweep`
    #[command(about = about::SWEEP)]
    Sweep(SweepArgs<F>),
    /// `explore`
    #[command(about = about::EXPLORE)]
    Explore(ExploreArgs<F>),
    /// `check-determinism`
    #[command(about = about::CHECK_DETERMINISM)]
    CheckDeterminism(CheckDeterminismArgs<F>),
    /// `merge`
    #[command(about = about::MERGE)]
    Merge(MergeArgs),
    /// `bench`
    #[command(about = about::BENCH)]
    Bench(BenchArgs<F>),
    /// `logs`
    #[command(about = about::LOGS)]
    Logs(LogsArgs<F>),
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
            Self::Logs(args) => Some(&args.flags),
        }
    }

    /// The files for its results.
    pub fn results(&self) -> Vec<&Path> {
        let files = match self {
            Self::Campaign(CampaignCommand { args, reports, .. }) => {
                let own = args.result.json.iter().chain(&args.summary).map(|path| path.as_path());
                return own.chain(reports.paths()).collect();
            }
            Self::Replay(ReplayCommand { args, .. }) => vec![&args.result.json, &args.html, &args.perfetto],
            Self::Shrink(ShrinkCommand { args, .. }) => vec![&args.result.json, &args.html],
            Self::Sweep(args) => vec![&args.parsed.result.json, &args.parsed.html],
            Self::Explore(args) => vec![&args.result.json],
            Self::CheckDeterminism(args) => vec![&args.result.json],
            Self::Merge(args) => return args.results(),
            Self::Bench(args) => vec![&args.result.json],
            Self::Logs(_) => Vec::new(),
        };
        files.into_iter().filter_map(Option::as_deref).collect()
    }

    /// Runs the command for `program`.
    ///
    /// # Errors
    /// When arguments or input cannot be used, or a file cannot be written.
    pub fn run<P: Parameters>(&self, program: &Program<F, P>, out: &mut Out) -> Result<Status, Error> {
        invocation::offer_logs();
        match self {
            Self::Campaign(CampaignCommand { args, limit, reports }) => {
                let program = program.configured(&args.flags);
                campaign::run(&args.options(), *limit, reports, Default::default(), &program, out)
            }
            Self::Replay(ReplayCommand { args, extras }) => {
                replay::run(&args.options(), extras, &program.configured(&args.flags), out)
            }
            Self::Shrink(ShrinkCommand { args, limit }) => {
                args.options().run(*limit, &program.configured(&args.flags), out)
            }
            Self::Sweep(args) => args.options().run(&program.configured(&args.flags), out),
            Self::Explore(args) => args.run(program, out),
            Self::CheckDeterminism(args) => args.run(program, out),
            Self::Merge(args) => args.run(out),
            Self::Bench(args) => args.run(program, out),
            Self::Logs(args) => args.options().run(&program.configured(&args.flags), out),
        }
    }
}
