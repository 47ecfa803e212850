//! `campaign`: runs many seeds and reports failures and coverage.
//!
//! ```text
//!   earlier result ──► announcement ──► corpus ──► remaining seeds ──► calm runs ──► save and shrink failures ──► report
//! ```

mod options;
mod corpus;
mod stop;
mod per_seed;
mod estimate;
mod early_finds;
mod news;
mod outlines;
mod unfinished;
mod seeds;
mod saving;
mod baseline;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use sim_io::checks::OPERATIONS_OK;
use sim_io::simulation::{Core, CoreTimeline};
use sim_runner::campaign::{Settings, Summary};
use sim_runner::empty_budget::{Need, Review};
use sim_runtime::verdict::{Failure, RunReport};

pub use options::CampaignOptions;

use super::finds::Finds;
use super::time_limit::Deadline;
use crate::configured::Configured;
use crate::conventions::Conventions;
use crate::files::corpus::{CorpusOutcome, UnreadableFile};
use crate::files::outcome::{Direction, Outcome, Stopped};
use crate::files::timeline::{Origin, program_version};
use crate::files::{Kind, Outputs, check_folder, resume, write_json, write_text};
use crate::forecast::Forecast;
use crate::numbers::counted;
use crate::out::{Out, escaped, print_error};
use crate::report::announcement::Announced;
use crate::report::comparison::SIMULATOR_CHANGED;
use crate::report::{Detail, announcement, failures, pull_request, summary, table};
use crate::shard::Shard;
use crate::status::{Error, Status};
use crate::waiver::Waived;
use crate::{say, signals, watch};
use baseline::{Baseline, CalmRuns};
use corpus::Corpus;

/// Runs the campaign and prints its summary.
///
/// # Errors
/// When a file cannot be written, or signal handlers cannot be installed.
pub(crate) fn run(
    options: &CampaignOptions,
    program: &Configured<'_>,
    out: &mut Out,
) -> Result<Status, Error> {
    options.apply();
    let mut outputs = Outputs::default();
    // It may be the file of `--resume-from`, since the new result contains the earlier one.
    let file = outputs.open(options.result.json.as_deref(), Kind::Result)?;
    let summary_file = outputs.open(options.summary.as_deref(), Kind::Summary)?;
    let reports = options.reports.open(&mut outputs)?;
    if options.shrink || options.corpus.is_some() {
        outputs.reserve(&failure_folder(options))?;
    }
    options.reports.create_unfinished();
    let baseline = Baseline::read(options, program, &mut outputs)?;
    let mut deadline = Deadline::begin(options.time)?;
    // Each of the two may make whole runs.
    let prepared = watch::before_seeds(|| {
        program.spare_inputs(&mut outputs)?;
        Ok::<_, Error>(program.preparation.map(|prepare| prepare()))
    })?;
    if let Some(Err(error)) = &prepared {
        // It can quote lines of a program's output.
        format!("error: {error}").lines().for_each(|line| print_error(line.trim_end()));
        let why = format!("the campaign could not start: {error}");
        return reports.write_without_result(&why).map(|()| Status::Unusable);
    }
    let mut forecast = prepared.and_then(Result::ok).unwrap_or_default();
    let campaign = Campaign::new(options, program.build(&mut outputs)?, program);
    let mut campaign = Campaign {
        project: forecast.project.clone(),
        first_lap: forecast.first_lap,
        first_seeds: forecast.first_seeds.clone(),
        ..campaign
    };
    baseline.iter().try_for_each(|baseline| baseline.check_program(&campaign))?;
    let earlier = campaign.earlier()?;
    let done = earlier.as_ref().map_or(0, |earlier| earlier.runs);
    // The corpus comes before the first seed, so an earlier part with runs has all of it.
    let corpus = if done == 0 { campaign.read_corpus(program)? } else { None };
    if options.shrink {
        check_folder(&failure_folder(options))?;
    }
    let detail = Detail::new(options.quiet, options.is_verbose || options.coverage);
    let announced = match detail {
        Detail::Quiet => Announced::default(),
        _ => watch::before_seeds(|| campaign.announce(&forecast, done, detail)),
    };
    campaign.can_pass = !announced.cannot_pass;
    signals::install(&campaign.settings.stop)?;
    deadline.end_preparation();

    let calm_runs = CalmRuns::begin(&campaign, baseline);
    let corpus = campaign.run_corpus(corpus)?;
    let mut finds =
        options.corpus.as_ref().map(|folder| Finds::new(&campaign.simulation, &campaign.origin, folder));
    let abandoned = earlier.as_ref().map_or(&[][..], |earlier| &earlier.abandoned_seeds);
    let (summary, outcome) = campaign.run_seeds(done, abandoned, finds.as_mut(), None);
    let mut outcome = Outcome { corpus, ..outcome };
    if let Some(earlier) = earlier {
        outcome = resume::joined(earlier, outcome);
    }
    outcome.unfinished = (!outcome.is_finished()).then_some(campaign.direction());
    calm_runs.finish(&summary, &mut outcome);

    Status::of(outcome.conclusion(options.idle_allowed).ending).note();
    failures::print(&outcome, out);
    if let Some(finds) = finds {
        campaign.keep_failures(&summary, &outcome, finds, out)?;
    }
    if options.shrink {
        campaign.shrink_failures(&summary, &mut outcome, out)?;
    }
    if let Some(account) = forecast.account.take().filter(|_| options.is_verbose) {
        account().iter().for_each(|line| print_error(&escaped(line)));
    }
    if options.coverage {
        table::print_coverage(&*campaign.simulation, &outcome, out);
    }

    let verdict = outcome.conclude(options.idle_allowed);
    let layout = summary::Layout {
        detail,
        announced: &announced.gaps,
        marking: program.conventions.marking,
        has_counters: options.coverage,
    };
    summary::print(&outcome, &verdict, &layout, out);
    // Before the Markdown, which repeats runs.
    reports.write(&outcome, &verdict)?;
    let status = verdict.status;
    let is_plain_pass = status == Status::Clean && !outcome.none_struck() && program.waived.is_empty();
    if !options.quiet || options.time.is_some() || !is_plain_pass {
        say!(out, "{}", verdict.last_line());
    }
    write_json(file, || outcome.to_json())?;
    write_text(summary_file, || pull_request::summary(&campaign.simulation, &outcome, &verdict))?;
    Ok(status)
}

/// The folder for the timelines of failures.
fn failure_folder(options: &CampaignOptions) -> PathBuf {
    options.corpus.clone().unwrap_or_else(|| PathBuf::from("shrunk"))
}

/// What a campaign must know of a test command that it repeats.
#[derive(Clone)]
pub struct TestCommand {
    /// The arguments of `test`.
    pub arguments: Vec<String>,
    /// The failures of an abandoned seed that its run has not put on record.
    pub failures_so_far: fn(u64) -> Vec<Failure>,
    /// The report of a seed that has run before the search.
    pub finished_run: fn(u64) -> Option<RunReport>,
    /// Says whether a failure needs an empty budget of a tokio task.
    pub examine: fn(&Core, &CoreTimeline, &Failure) -> Need,
}

/// What all steps of a campaign need.
pub struct Campaign<'a> {
    options: &'a CampaignOptions,
    /// The program under test.
    pub simulation: Arc<Core>,
    /// What that was built from.
    pub origin: Origin,
    conventions: Conventions,
    /// Whether the program has the option `--waive`.
    has_waivers: bool,
    /// How the seeds run.
    pub settings: Settings,
    /// The checksum of the executable. Reading that takes time, and only results in files need it.
    build: Option<String>,
    project: Option<String>,
    first_lap: u64,
    first_seeds: Vec<u64>,
    /// False if the announcement has said that it cannot.
    can_pass: bool,
    /// Present if the campaign is the command `test`.
    pub test: Option<TestCommand>,
    /// Only `test` excuses failures.
    pub review: Arc<Review>,
}

impl<'a> Campaign<'a> {
    /// A campaign of `simulation`, which `program` has built.
    pub fn new(options: &'a CampaignOptions, simulation: Core, program: &Configured<'_>) -> Self {
        let has_result_file = options.result.json.is_some() || options.resume_from.is_some();
        Self {
            options,
            simulation: Arc::new(simulation),
            origin: program.origin(),
            conventions: program.conventions,
            has_waivers: program.has_waivers(),
            settings: Settings {
                jobs: options.workers.count(),
                distributions: vec![OPERATIONS_OK],
                ..Settings::default()
            },
            build: has_result_file.then(|| program_version().to_owned()),
            project: None,
            first_lap: 0,
            first_seeds: Vec::new(),
            can_pass: true,
            test: None,
            review: Arc::default(),
        }
    }

    /// The timeline that has run for `seed`.
    pub fn timeline(&self, seed: u64) -> CoreTimeline {
        self.review.timeline(&*self.simulation, seed)
    }

    fn shard(&self) -> Shard {
        self.options.shard.unwrap_or(Shard::WHOLE)
    }

    fn direction(&self) -> Direction {
        if self.options.reverse { Direction::Descending } else { Direction::Ascending }
    }

    fn outcome(&self, summary: &Summary, elapsed: Duration, stopped: Option<Stopped>) -> Outcome {
        let (CampaignOptions { seeds, shard, .. }, flags) = (self.options, &self.origin.arguments);
        let mut outcome = Outcome {
            program: self.build.clone(),
            project: self.project.clone(),
            inputs: self.origin.inputs.clone(),
            inspect_with: self.conventions.inspect_with.iter().map(|command| (*command).to_owned()).collect(),
            waived: self.has_waivers.then(|| Waived::of(&self.simulation)),
            ..Outcome::of(seeds, *shard, flags, &self.simulation, summary, elapsed, stopped)
        };
        for (failed, run) in outcome.failures.iter_mut().zip(&summary.failures) {
            failed.to_mark_as_known = self.conventions.advice(&run.first).filter(|_| failed.known.is_none());
            failed.title = self.conventions.title.and_then(|title| title(&run.first));
        }
        outcome
    }

    /// The result that `--resume-from` names, if there is one.
    fn earlier(&self) -> Result<Option<Outcome>, Error> {
        let Some(file) = &self.options.resume_from else { return Ok(None) };
        let start = Outcome {
            corpus: self.options.corpus.as_ref().map(|_| CorpusOutcome::default()),
            ..self.outcome(&Summary::default(), Duration::ZERO, None)
        };
        resume::earlier(file, &start, self.direction())
    }

    /// Reads the files of `--corpus`, and warns of those that are invalid.
    pub fn read_corpus(&self, program: &Configured<'_>) -> Result<Option<Corpus>, Error> {
        let Some(folder) = &self.options.corpus else { return Ok(None) };
        let corpus = Corpus::read(folder, self.shard(), program)?;
        for UnreadableFile { error, .. } in corpus.unreadable() {
            print_error(&escaped(&format!("warning: {error}; the file is skipped")));
        }
        Ok(Some(corpus))
    }

    /// Runs those files.
    pub fn run_corpus(&self, corpus: Option<Corpus>) -> Result<Option<CorpusOutcome>, Error> {
        let Some(corpus) = corpus else { return Ok(None) };
        let outcome = corpus.run(&self.settings, self.simulation.enabled_faults())?;

        for file in &outcome.not_reproduced {
            let warning = format!("warning: {} no longer fails, but {SIMULATOR_CHANGED}", file.display());
            print_error(&escaped(&warning));
        }
        Ok(Some(outcome))
    }

    /// Says what the campaign is about to do.
    fn announce(&self, forecast: &Forecast, done: u64, detail: Detail) -> Announced {
        let seeds = self.shard().share(self.options.seeds.count()) - done;
        let extent = match forecast.time_of_seed {
            Some(each) => estimate::line(each, seeds, self.options.time, self.settings.jobs),
            None => counted(seeds, "seed"),
        };
        announcement::print(&self.simulation, forecast, &extent, detail)
    }
}
