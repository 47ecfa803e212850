//! The options of `campaign`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use crate::command::options::{HungAfter, ResultFile, Workers, heading, per_million};
use crate::command::report_files::ReportFiles;
use crate::command::shrinking::USUAL_TIME;
use crate::seeds::{Seeds, duration};
use crate::shard::Shard;
use crate::watch;

/// The options of `campaign`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub struct CampaignOptions {
    /// Seeds to run: a number N for seeds 1 to N, or a range A..B for seeds A to B-1.
    #[arg(long, default_value = "2000", help_heading = heading::SEARCH)]
    pub seeds: Seeds,
    #[command(flatten)]
    pub(crate) workers: Workers,
    /// End the whole command after about this time, for example 10m. If no run has finished, the exit status is 3.
    #[arg(long, value_name = "DURATION", value_parser = duration, help_heading = heading::SEARCH)]
    pub time: Option<Duration>,
    /// Start no new seed after the first failure; with several threads, the first failure may vary.
    #[arg(long, help_heading = heading::SEARCH)]
    pub(crate) fail_fast: bool,
    /// The same, but not after the failure of a first start.
    #[arg(skip)]
    pub(crate) stops_by_default: bool,
    /// Run the seeds in descending order; the result is the same.
    #[arg(long, help_heading = heading::SEARCH)]
    pub(crate) reverse: bool,
    /// Accepted share of runs in which no message reaches a server, such as 5%, or a number per million; with more, the exit status is 3.
    #[arg(long, value_name = "SHARE", value_parser = per_million, default_value_t = 10_000, help_heading = heading::SEARCH)]
    pub(crate) idle_allowed: u32,
    /// Report a run as hung after this many seconds of real time without progress.
    #[arg(long, value_name = "SECONDS", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=86_400), help_heading = heading::SEARCH)]
    pub(crate) hung_after_s: u64,
    /// First repeat the timeline files (*.json) in FOLDER, then save one file for each new kind of failure; the folder is
    /// created if it does not exist.
    #[arg(long, value_name = "FOLDER", help_heading = heading::FAILURES)]
    pub corpus: Option<PathBuf>,
    /// Shrink the first failure of each kind and save it as *-shrunk.json in the corpus folder, or in `shrunk`.
    #[arg(long, help_heading = heading::FAILURES)]
    pub(crate) shrink: bool,
    /// With `--shrink`: try each reduction under so many seeds. A lower number is faster, a higher one leads to a smaller run.
    /// With 1, no more than 60 reductions are tried [default: 8].
    #[arg(long, value_name = "N", overrides_with = "shrink_seeds", value_parser = clap::value_parser!(u32).range(1..=1_000), help_heading = heading::FAILURES)]
    pub(crate) shrink_seeds: Option<u32>,
    /// Repeat the calm runs of FILE, which is the JSON result of an earlier commit, and fail if operations clearly cost more.
    #[arg(long, value_name = "FILE", help_heading = heading::SEARCH)]
    pub(super) baseline: Option<PathBuf>,
    /// Measure costs in so many runs without faults, for a later `--baseline` [default: one for 16 seeds, at most 125; none with
    /// a time limit, and none for a cluster of real programs]
    #[arg(long, value_name = "N", requires = "json", conflicts_with = "baseline", value_parser = clap::value_parser!(u64).range(..=10_000), help_heading = heading::SEARCH)]
    pub(super) calm_runs: Option<u64>,
    /// The file of `--json`.
    #[command(flatten)]
    pub result: ResultFile,
    /// Print failures only; with `--time`, also the last line, which has the number of runs.
    #[arg(long, help_heading = heading::OUTPUT)]
    pub quiet: bool,
    /// Print how often each fault and event occurred, and which enabled ones did not.
    #[arg(long, help_heading = heading::OUTPUT)]
    pub(crate) coverage: bool,
    /// Write the result as Markdown, for the summary of a workflow or a comment in a pull request.
    #[arg(long, value_name = "FILE", help_heading = heading::OUTPUT)]
    pub(crate) summary: Option<PathBuf>,
    /// Run part I of N equal parts of the seeds, for example 2/3; `merge` combines the JSON results of all parts. `auto`
    /// takes I and N from a Slurm job array, or from a Kubernetes indexed Job and SIM_SHARDS.
    #[arg(long, value_name = "I/N", help_heading = heading::MACHINES)]
    pub(crate) shard: Option<Shard>,
    /// If FILE exists, it is the JSON result of this campaign from before it was stopped: run only the remaining seeds, and
    /// report all of them. `--json` may name the same file.
    #[arg(long, value_name = "FILE", help_heading = heading::MACHINES)]
    pub(super) resume_from: Option<PathBuf>,
    /// With `--shrink`: the time for each kind of failure; after it, the smallest run so far is kept.
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = USUAL_TIME, requires = "shrink", help_heading = heading::FAILURES)]
    pub(super) shrink_time: Option<Duration>,
    /// The files of `--html` and `--junit`.
    #[command(flatten)]
    pub reports: ReportFiles,
    /// Also print what each check requires, the totals of faults and operations, where the CPU time went, and the processes of a slow run.
    #[arg(id = "yielding:verbose", long = "verbose", conflicts_with = "quiet", help_heading = heading::OUTPUT)]
    pub(super) is_verbose: bool,
}

impl CampaignOptions {
    /// Sets the options that hold for all later runs, also for those that prepare the simulation.
    pub fn apply(&self) {
        // The default leaves the limit to `SIM_HUNG_AFTER`.
        HungAfter { seconds: Some(self.hung_after_s).filter(|seconds| *seconds != 20) }.apply();
        watch::set_quiet(self.quiet);
        watch::set_verbose(self.is_verbose);
    }

    /// The files for its results.
    pub fn results(&self) -> Vec<&Path> {
        self.result
            .json
            .iter()
            .chain(&self.summary)
            .map(PathBuf::as_path)
            .chain(self.reports.paths())
            .collect()
    }
}
