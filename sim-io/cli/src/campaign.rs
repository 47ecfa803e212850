//! `campaign`: runs many seeds and reports failures and coverage.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use clap::Args;
use sim_io::checks::OPERATIONS_OK;
use sim_io::simulation::{Parameters, Simulation};
use sim_runner::campaign::{self, FailedRun, Settings, Summary, by_seed};
use sim_runner::scenario::Scenario;
use sim_runtime::verdict::Category;

use crate::commands::{Error, ResultFile, Status, Workers};
use crate::comparison::SIMULATOR_CHANGED;
use crate::corpus::{self, Corpus, CorpusOutcome, UnreadableFile};
use crate::files::{check_folder, create, write_json, write_text};
use crate::numbers::{counted, grouped};
use crate::out::{Out, escaped, print_error};
use crate::outcome::{Direction, Outcome, Shard, Stopped};
use crate::program::{Flags, Origin, Program, ProgramFlags};
use crate::progress::Progress;
use crate::replay::{reproduce_file, tell_briefly};
use crate::seeds::{Seeds, duration};
use crate::timeline_file::program_version;
use crate::{nearby, pull_request, resume, say, shrink, signals, summary, table};

/// `campaign`
#[derive(Args, Clone, Debug)]
pub struct CampaignArgs<F: ProgramFlags> {
    /// Seeds to run: a number N for seeds 1 to N, or a range A..B for seeds A to B-1.
    #[arg(long, default_value = "2000")]
    pub seeds: Seeds,
    /// Flags of the program.
    #[command(flatten)]
    pub flags: Flags<F>,
    /// Number of threads.
    #[command(flatten)]
    pub workers: Workers,
    /// Run the seeds in descending order; the result is the same.
    #[arg(long)]
    pub reverse: bool,
    /// File for the result.
    #[command(flatten)]
    pub result: ResultFile,
    /// Print failures only.
    #[arg(long)]
    pub quiet: bool,
    /// Print how often each fault and event occurred, and which enabled ones did not.
    #[arg(long)]
    pub coverage: bool,
    /// Run part I of N equal parts of the seeds, for example 2/3; `merge` combines the JSON results of all parts. `auto`
    /// takes I and N from a Slurm job array, or from a Kubernetes indexed Job and SIM_SHARDS.
    #[arg(long, value_name = "I/N")]
    pub shard: Option<Shard>,
    /// If FILE exists, it is the JSON result of this campaign from before it was stopped: run only the remaining seeds, and
    /// report all of them. `--json` may name the same file.
    #[arg(long, value_name = "FILE")]
    resume_from: Option<PathBuf>,
    /// Start no new seed after this time, for example 10m.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub time: Option<Duration>,
    /// Start no new seed after the first failure; with several threads, the first failure may vary.
    #[arg(long)]
    pub fail_fast: bool,
    /// First repeat the timeline files (*.json) in FOLDER, then save one file for each new kind of failure; the folder is
    /// created if it does not exist.
    #[arg(long, value_name = "FOLDER")]
    pub corpus: Option<PathBuf>,
    /// Shrink the first failure of each kind and save it as *-shrunk.json in the corpus folder, or in `shrunk`.
    #[arg(long)]
    pub shrink: bool,
    /// With `--shrink`: try each reduction under so many seeds. A lower number is faster, a higher one leads to a smaller run.
    /// With 1, no more than 60 reductions are tried [default: 8].
    #[arg(long, value_name = "N", overrides_with = "shrink_seeds", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub shrink_seeds: Option<u32>,
    /// Write the result as Markdown, for the summary of a workflow or a comment in a pull request.
    #[arg(long, value_name = "FILE")]
    pub summary: Option<PathBuf>,
    /// Accepted number of runs per million in which no message reaches a server; with more, the exit status is 3.
    #[arg(long, value_name = "PER_MILLION", default_value_t = 10_000)]
    pub idle_allowed: u32,
    /// Report a run as hung after this many seconds of real time without progress.
    #[arg(long, value_name = "SECONDS", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub hung_after_s: u64,
}

/// `campaign`
#[derive(Args, Clone, Debug)]
pub struct CampaignCommand<F: ProgramFlags> {
    #[command(flatten)]
    pub(crate) args: CampaignArgs<F>,
    /// With `--shrink`: the time for each kind of failure; after it, the smallest run so far is kept.
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = shrink::USUAL_TIME, requires = "shrink")]
    pub(crate) shrink_time: Duration,
}

impl<F: ProgramFlags> std::ops::Deref for CampaignCommand<F> {
    type Target = CampaignArgs<F>;

    fn deref(&self) -> &CampaignArgs<F> {
        &self.args
    }
}

impl<F: ProgramFlags> CampaignArgs<F> {
    /// Runs the campaign and prints its summary.
    ///
    /// # Errors
    /// When a file cannot be written, or signal handlers cannot be installed.
    pub fn run<P: Parameters>(&self, program: &Program<F, P>, out: &mut Out) -> Result<Status, Error> {
        self.run_with(None, program, out)
    }

    /// The same with a time limit for shrinking each failure.
    #[expect(clippy::disallowed_methods, reason = "seeds per second are about real time")]
    pub(crate) fn run_with<P: Parameters>(
        &self,
        shrink_time: Option<Duration>,
        program: &Program<F, P>,
        out: &mut Out,
    ) -> Result<Status, Error> {
        let file = create(self.result.json.as_deref())?;
        let summary_file = create(self.summary.as_deref())?;
        let scenario = Arc::new(program.try_simulation(&self.flags)?);
        let origin = program.origin(&self.flags);
        let shard = self.shard.unwrap_or(Shard::WHOLE);
        // Reading the executable takes time, and only results in files need its checksum.
        let build = (file.is_some() || self.resume_from.is_some()).then(|| program_version().to_owned());
        let outcome_of = |summary: &Summary, digests, elapsed, stopped, corpus| Outcome {
            corpus,
            program: build.clone(),
            inputs: origin.inputs.clone(),
            ..Outcome::of(self, &*scenario, summary, digests, elapsed, stopped)
        };
        let direction = if self.reverse { Direction::Descending } else { Direction::Ascending };
        let earlier = match &self.resume_from {
            Some(file) => {
                let corpus = self.corpus.as_ref().map(|_| CorpusOutcome::default());
                let start = outcome_of(&Summary::default(), BTreeMap::new(), Duration::ZERO, None, corpus);
                resume::earlier(file, &start, direction)?
            }
            None => None,
        };
        let done = earlier.as_ref().map_or(0, |earlier| earlier.runs);
        // The corpus comes before the first seed, so an earlier part with runs has all of it.
        let folder = self.corpus.as_deref().filter(|_| done == 0);
        let corpus = folder.map(|folder| Corpus::read(folder, shard, program)).transpose()?;
        for UnreadableFile { error, .. } in corpus.iter().flat_map(Corpus::unreadable) {
            print_error(&escaped(&format!("warning: {error}; the file is skipped")));
        }
        if self.shrink {
            check_folder(&shrink_folder(self))?;
        }
        let settings = Settings {
            jobs: self.workers.count(),
            hung_after: Duration::from_secs(self.hung_after_s),
            distributions: vec![OPERATIONS_OK],
            ..Settings::default()
        };
        signals::install(&settings.stop)?;

        let corpus = corpus.map(|corpus| corpus.run(&settings));
        for file in corpus.iter().flat_map(|corpus| &corpus.not_reproduced) {
            print_error(&escaped(&format!(
                "warning: {} no longer fails, but {SIMULATOR_CHANGED}",
                file.display()
            )));
        }
        if let Some(file) = corpus.as_ref().and_then(|corpus| corpus.fixed.first()) {
            print_error(&escaped(&format!(
                "note: any change can move a failure; check each fix as in: {} --nearby {}",
                reproduce_file(file),
                nearby::USUAL_COUNT
            )));
        }
        let total = self.seeds.count();
        let share = shard.share(total) - done;
        let mut progress = Progress::of_seeds(share, self.quiet);
        let started = Instant::now();
        let condition = StopCondition::new(self, started, &settings);
        let mut digests = BTreeMap::new();
        let seeds = condition.limit(self.seeds.of_shard(shard, self.reverse, done));
        let summary =
            campaign::run_confirmed(by_seed(scenario.clone()), seeds, &settings, |report, summary| {
                let kept = report.filter(|_| total <= DIGESTS_KEPT);
                digests.extend(kept.map(|report| (report.seed, report.digest())));
                let failures = || {
                    if summary.failed() == 0 {
                        "no failures".into()
                    } else {
                        counted(summary.failed(), "failure")
                    }
                };
                let line =
                    || format!("{} of {} run, {}", grouped(summary.runs), counted(share, "seed"), failures());
                progress.show(summary.runs, failures, line);
            });
        let mut elapsed = started.elapsed();
        progress.finish();

        let stopped = if summary.interrupted { Some(Stopped::Interrupt) } else { condition.reason() };
        let mut outcome = outcome_of(&summary, digests, elapsed, stopped, corpus);
        if let Some(earlier) = earlier {
            outcome = resume::joined(earlier, outcome);
            elapsed = Duration::from_millis(outcome.wall_ms);
        }
        outcome.unfinished = (!outcome.is_finished()).then_some(direction);
        summary::print_failures(&outcome, out);
        if let Some(folder) = &self.corpus {
            std::fs::create_dir_all(folder).map_err(|error| Error::Write(folder.clone(), error))?;
            for kept in corpus::keep_failures(folder, &scenario, &origin, &summary)? {
                say!(out, "saved: {}", escaped(&kept.display().to_string()));
            }
        }
        if self.shrink {
            shrink_failures(self, &scenario, &origin, &summary, &settings, shrink_time, out)?;
        }
        if self.coverage {
            table::print_coverage(&*scenario, &outcome, out);
        }
        if !self.quiet {
            summary::print(&outcome, elapsed, settings.jobs, self.coverage, out);
        }
        if let Some(warning) = outcome.coverage.refused_calls_warning() {
            say!(out, "{}", escaped(&warning));
        }
        let (status, verdict) = outcome.status(self.idle_allowed);
        if !self.quiet || status != Status::Clean {
            say!(out, "{verdict}");
        }
        if summary_file.is_some() {
            write_text(summary_file, &pull_request::summary(&scenario, &outcome, &verdict))?;
        }
        write_json(file, &outcome.to_json())?;
        Ok(status)
    }
}

/// The folder for shrunk timelines.
fn shrink_folder<F: ProgramFlags>(args: &CampaignArgs<F>) -> PathBuf {
    args.corpus.clone().unwrap_or_else(|| PathBuf::from("shrunk"))
}

/// Shrinks the failure of the lowest seed of each kind, the gravest first.
fn shrink_failures<F: ProgramFlags, P: Parameters>(
    args: &CampaignArgs<F>,
    scenario: &Arc<Simulation<P>>,
    origin: &Origin,
    summary: &Summary,
    campaign: &Settings,
    time: Option<Duration>,
    out: &mut Out,
) -> Result<(), Error> {
    let folder = shrink_folder(args);
    // A signal that ended the campaign ends shrinking, too.
    let settings = sim_runner::shrink::Settings {
        stop: campaign.stop.clone(),
        ..shrink::settings(args.workers.jobs, args.shrink_seeds)
    };
    let mut kinds = BTreeSet::new();
    // A run that hangs would hang again, and take this process with it.
    let is_shrunk =
        |run: &&FailedRun| run.first.category.is_failure() && run.first.category != Category::Hung;
    let mut shrunk: Vec<&FailedRun> = summary.failures.iter().filter(is_shrunk).collect();
    shrunk.sort_by_key(|run| run.first.category.rank());
    for run in shrunk {
        let kind = run.first.fingerprint();
        if !kinds.insert(kind) || settings.stop.load(Ordering::Relaxed) {
            continue;
        }
        std::fs::create_dir_all(&folder).map_err(|error| Error::Write(folder.clone(), error))?;
        let file = shrink::beside::<P>(&folder.join(corpus::file_name(kind, &args.flags.words, run.seed)));
        let start = origin.file(scenario, scenario.timeline(run.seed));
        let shrunk = shrink::shrink_to(scenario, &start, &settings, time, &file, args.quiet, out)?;
        if let Some((_, Some(story))) = shrunk.filter(|_| !args.quiet) {
            tell_briefly(&story, out);
        }
    }
    Ok(())
}

/// Ends the supply of seeds at the time limit or, with `--fail-fast`, at the first failure. Runs in progress are
/// finished, so the set of failures may differ between campaigns.
#[derive(Clone)]
struct StopCondition {
    started: Instant,
    time: Option<Duration>,
    fail_fast: bool,
    failed: Arc<AtomicBool>,
    reason: Arc<Mutex<Option<Stopped>>>,
}

impl StopCondition {
    fn new<F: ProgramFlags>(args: &CampaignArgs<F>, started: Instant, settings: &Settings) -> Self {
        let failed = settings.failed.clone();
        Self { started, time: args.time, fail_fast: args.fail_fast, failed, reason: Arc::default() }
    }

    /// `seeds`, until a limit is reached.
    fn limit(
        &self,
        seeds: impl Iterator<Item = u64> + Send + 'static,
    ) -> impl Iterator<Item = u64> + Send + 'static {
        let condition = self.clone();
        seeds.take_while(move |_| {
            let reached = condition.reached();
            *condition.reason.lock().unwrap_or_else(PoisonError::into_inner) = reached;
            reached.is_none()
        })
    }

    fn reached(&self) -> Option<Stopped> {
        if self.fail_fast && self.failed.load(Ordering::Relaxed) {
            return Some(Stopped::Failure);
        }
        self.time.is_some_and(|time| self.started.elapsed() >= time).then_some(Stopped::Time)
    }

    /// Why seeds were left out, if any.
    fn reason(&self) -> Option<Stopped> {
        *self.reason.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// With at most this many seeds, the JSON has the digest of each run, for comparison with `replay`.
const DIGESTS_KEPT: u64 = 10_000;
