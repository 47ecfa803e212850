//! A campaign that repeats a command of the user. One run can fail several tests, so it counts every failure of a run.
//!
//! ```text
//!   command ──record──► flags ──seeds──► Tally ──for each kind: the run with the fewest holds──► timeline file, class, report
//! ```

mod saving;
mod classes;
mod explanations;
mod urgency;
mod closing;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};
use sim_cli::internal::app::{Configured, Subject, finish, given};
use sim_cli::internal::campaign::{
    Campaign, CampaignOptions, Deadline, ExcusedTest, FailedTest, JUNIT, Outcome, ReportFiles, TestCommand,
    Verdict, explain_late_start,
};
use sim_cli::internal::files::{Kind, Outputs, write_json};
use sim_cli::internal::out::{Out, escaped, escaped_lines, print_error};
use sim_cli::internal::report::{self, counted, rounded, seed_list};
use sim_cli::internal::{Error, Status, command_line, name_as_started, reproduce_file, say, signals, watch};
use sim_diagnosis::causes::{TestRun, need_of_empty_budget};
use sim_io::diagnoser::causes::FailureClass;
use sim_runner::campaign::FailedRun;
use sim_runner::empty_budget::{self, Need};
use sim_runner::known::{self, KnownFailures, Signature};
use sim_runtime::freedom::Occurrence;
use sim_runtime::tokio_order;
use sim_runtime::verdict::{Category, FAILED_TEST, Failure, RunReport};
use sim_runtime::words::grouped;
use sim_world::{circumstances, holds};

use self::saving::{Saver, Source};
use self::urgency::Urgency;
use crate::own_line::OwnLine;
use crate::{command, names, roster, subject, unjudged};

/// The options of `campaign` that it has.
const OPTIONS: [&str; 8] = ["seeds", "jobs", "time", "fail_fast", "hung_after_s", "corpus", "json", "quiet"];

/// Without `--seeds`, it gives up after so many runs in which nothing has passed.
const HOPELESS_RUNS: u64 = 10;

/// Further kinds get no timeline, which costs a run. They have one line, and a hang of tokio also its waits.
const SAVED_KINDS: usize = 10;

/// The seed that has no holds. The run that lists the tests has it too.
const UNDISTURBED_SEED: u64 = 1;

/// So many runs of each kind are candidates for its timeline.
const KEPT_EXAMPLES: usize = 16;

/// The definition of the command `test`.
pub(crate) fn definition() -> Command {
    let all = CampaignOptions::augment_args(Command::new("campaign"));
    with_search_options(subject::definition())
        .args(all.get_arguments().filter(|option| option.get_id() == JUNIT))
}

fn with_search_options(command: Command) -> Command {
    let all = CampaignOptions::augment_args(Command::new("campaign"));
    let options = all.get_arguments().filter(|option| OPTIONS.contains(&option.get_id().as_str()));
    command.args(options).mut_arg("seeds", |seeds| seeds.default_value("100"))
}

/// The other options of a campaign have their defaults.
fn options(matches: &ArgMatches) -> Result<CampaignOptions, clap::Error> {
    let words = given(&with_search_options(Command::new("options")), matches);
    let all = CampaignOptions::augment_args(Command::new("campaign").no_binary_name(true));
    let mut options = CampaignOptions::from_arg_matches(&all.try_get_matches_from(words)?)?;
    options.seeds = matches.get_one("seeds").cloned().expect("it has a default");
    options.reports = ReportFiles::of_junit(matches);
    Ok(options)
}

/// Runs the command `test`.
pub(crate) fn run(tests: &Subject, matches: &ArgMatches) -> Result<ExitCode, clap::Error> {
    let options = options(matches)?;
    Ok(finish(&options.results(), |out| {
        let deadline = Deadline::begin(options.time)?;
        let words = subject::record(matches).map_err(Error::of_program)?;
        let program = tests.with_flags(words).expect("`record` returns valid flags");
        repeat(&options, matches, &program, deadline, out).map(ExitCode::from)
    }))
}

fn repeat(
    options: &CampaignOptions,
    matches: &ArgMatches,
    program: &Configured<'_>,
    mut deadline: Deadline,
    out: &mut Out,
) -> Result<Status, Error> {
    name_as_started();
    options.apply();
    let mut outputs = Outputs::default();
    let file = outputs.open(options.result.json.as_deref(), Kind::Result)?;
    let reports = options.reports.open(&mut outputs)?;
    explain_late_start(Box::new(|| closing::running_tests_note(&[UNDISTURBED_SEED])));
    let simulation = watch::before_seeds(|| program.build(&mut outputs))?;
    let mut campaign = Campaign::new(options, simulation, program);
    campaign.test = Some(TestCommand {
        arguments: subject::shown_arguments(matches),
        failures_so_far: unjudged::failures,
        finished_run: command::finished_run,
        examine: need_of_empty_budget,
    });
    let corpus = campaign.read_corpus(program)?;
    options.reports.create_unfinished();
    // They are long, and each failed run would repeat them.
    campaign.origin.arguments.clear();
    signals::install(&campaign.settings.stop)?;

    let may_give_up = matches.value_source("seeds") != Some(ValueSource::CommandLine);
    let mut tally = Tally { known: campaign.simulation.known().clone(), ..Tally::default() };
    let mut is_enough = |report: &RunReport| {
        tally.add(report);
        tally.failed_start().is_some() || may_give_up && tally.is_hopeless()
    };
    deadline.end_preparation();
    let corpus = campaign.run_corpus(corpus)?;
    roster::begin(options.reports.paths().next().is_some());
    let (summary, mut outcome) = campaign.run_seeds(0, &[], None, Some(&mut is_enough));
    let roster =
        subject::finish_roster(matches, &Vec::from_iter(tally.seeds.iter().copied()), &outcome.coverage);
    outcome.corpus = corpus;
    outcome.gap_in_tests = roster.gap.clone();
    if let Some(failure) = tally.failed_start() {
        format!("error: {}", failure.evidence).lines().for_each(|line| print_error(&escaped(line)));
        return reports.write_without_result(&failure.evidence).map(|()| Status::Unusable);
    }
    // A run that hangs or is abandoned has no report, or one without its tests.
    for FailedRun { seed, first, .. } in &summary.failures {
        let example = Example { is_unfinished: true, holds: 0, delays: 0, seed: *seed };
        let mut failures = unjudged::failures(*seed);
        // The output of a run that has ended still has the failures that its report has lost to the review.
        if first.category.is_failure() && first.category != Category::Hung {
            failures.retain(|it| campaign.review.kind_of(it).is_none_or(|kind| kind.need != Need::Yes));
        }
        for failure in failures.iter().chain([first]) {
            tally.count(failure, example);
        }
        tally.seeds.insert(*seed);
    }
    print_corpus(&outcome, out);

    let seen = tally.kinds.keys().map(|(fingerprint, _)| *fingerprint).collect();
    let mut saver = Saver::new(program, options.corpus.as_deref(), seen, campaign.review.clone());
    let kinds = tally.into_kinds(outcome.runs);
    let further_runs = report_kinds(kinds, &campaign, &mut saver, &mut outcome, out)?;
    report_excused(&campaign, &mut outcome, out);
    if !options.quiet {
        print_totals(&outcome, further_runs, out);
        roster.note.iter().for_each(|note| say!(out, "note: {note}"));
    }
    if !outcome.abandoned_seeds.is_empty() {
        say!(out, "begun, but not finished: {}", seed_list(&outcome.abandoned_seeds));
    }
    // A seed that only began too late says nothing about its tests.
    let mut overdue = outcome.abandoned_seeds.clone();
    overdue.retain(|seed| !outcome.late_seeds.contains(seed));
    if let Some(note) = closing::running_tests_note(&overdue) {
        say!(out, "{note}");
    }
    let conclusion = outcome.conclusion(0);
    outcome.suspicious_runs = saver.save_suspicious(&conclusion);
    report::explain_suspicions(&conclusion, &outcome.suspicious_runs, None)
        .iter()
        .for_each(|line| out.print(line));
    closing::print(&outcome, out);
    let verdict = outcome.conclude(0);
    reports.write_tests(&outcome, &verdict, &roster.tests)?;
    let status = verdict.status;
    if !options.quiet || options.time.is_some() || status != Status::Clean {
        say!(out, "{}", last_line(&outcome, &verdict));
    }
    write_json(file, || outcome.to_json())?;
    Ok(status)
}

/// Saves, classifies and prints the kinds of failure. Returns the number of runs that this has taken.
fn report_kinds(
    kinds: Vec<Tallied>,
    campaign: &Campaign<'_>,
    saver: &mut Saver<'_>,
    outcome: &mut Outcome,
    out: &mut Out,
) -> Result<u64, Error> {
    // Nobody has to act on a known failure, so no run is spent on it.
    let (known, mut kinds): (Vec<_>, Vec<_>) = kinds.into_iter().partition(|kind| kind.known.is_some());
    let count = kinds.len().min(SAVED_KINDS);
    let budget = classes::budget(outcome, campaign.settings.jobs);

    share_seeds(&mut kinds[..count], outcome.runs);
    for kind in &mut kinds {
        let of_budget = campaign.review.kind_of(&kind.failure).and_then(|it| it.need.occurrence());
        kind.can_happen = kind.can_happen.or(of_budget);
    }
    if kinds.iter().any(|kind| kind.has_tokio || TestRun::lacks_line(&kind.failure)) {
        watch::with_progress("running the failed tests alone", watch::is_quiet(), || {
            explanations::explain(campaign, outcome, saver, &mut kinds)
        })?;
    }
    let files = watch::with_progress("saving the timelines", watch::is_quiet(), || {
        Vec::from_iter(kinds[..count].iter().map(|kind| match &kind.alone {
            _ if kind.failure.property == names::LEFT_OUT => None,
            Some(run) => saver.save_or_warn(Source::Test(run), run.failure(), true),
            None => saver.save_or_warn(
                Source::Seed(kind.example.seed),
                &kind.failure,
                !kind.example.is_unfinished,
            ),
        }))
    });
    let runs = watch::with_progress("finding the classes of the failures", watch::is_quiet(), || {
        classes::classify(campaign, outcome, &mut kinds, budget.saturating_sub(saver.runs()))
    })?;

    for (place, kind) in kinds.into_iter().enumerate() {
        let file = files.get(place).cloned().flatten();
        kind.print(outcome.runs, place < count, file.as_deref(), out);
        kind.add_to(outcome, file);
    }
    for kind in known {
        kind.add_to(outcome, None);
    }
    Ok(saver.runs() + runs)
}

/// Warns of the failures that today's tokio cannot produce. Their seeds have run again, without the freedom that they need.
fn report_excused(campaign: &Campaign<'_>, outcome: &mut Outcome, out: &mut Out) {
    let can_happen = Occurrence::NotOnTokio;
    for empty_budget::Kind { seed, failure, .. } in campaign.review.excused() {
        say!(out, "warning: seed {seed}: {}", escaped_lines(&failure.evidence));
        say!(out, "  can happen: {can_happen}");
        say!(out, "  {}", Occurrence::HELP_FOR_WARNING);
        say!(out);
        outcome.warnings.push(ExcusedTest {
            name: failure.shape,
            evidence: failure.evidence,
            seed,
            can_happen,
        });
    }
}

/// Lets a kind take the seed of a rarer one, which saves runs.
fn share_seeds(kinds: &mut [Tallied], runs: u64) {
    // A run with more holds is harder to shrink. That is the price if a run for each kind would add much to the search.
    let is_short_search = runs < 8 * kinds.len() as u64;

    let mut chosen = BTreeSet::new();
    for kind in kinds.iter_mut().rev() {
        let least = kind.example;
        let fits = |other: &Example| {
            let is_as_simple =
                other.holds <= least.holds.saturating_mul(2) && other.delays <= 2 * least.delays;
            !other.is_unfinished && chosen.contains(&other.seed) && (is_short_search || is_as_simple)
        };
        if let Some((example, failure)) = kind.examples.iter().find(|(other, _)| fits(other)) {
            kind.example = *example;
            kind.failure = failure.clone();
        }
        chosen.insert(kind.example.seed);
    }
}

/// The least one is the easiest to shrink.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Example {
    /// Its run has not ended, so it is not made again.
    is_unfinished: bool,
    holds: u64,
    delays: u64,
    seed: u64,
}

/// A kind of failure, as its example has it.
struct Tallied {
    failure: Failure,
    example: Example,
    seeds: BTreeSet<u64>,
    /// After the search: the number of runs that have had its test.
    runs: u64,
    /// After the search: later seeds that have its test, and in which that is not known to fail.
    controls: Vec<u64>,
    /// The pattern that marks it as known.
    known: Option<String>,
    /// The ways in which it has failed; see [`Signature`].
    signatures: BTreeSet<String>,
    /// The least ones, each with its form of the failure.
    examples: BTreeMap<Example, Failure>,
    class: FailureClass,
    /// `None` without tokio, and until runs have shown it.
    can_happen: Option<Occurrence>,
    /// Whether a run with it has had an executable whose tasks can be seen.
    has_tokio: bool,
    /// If it needs an order of tasks: a run without other tests and holds, in which a fix can be checked by itself.
    alone: Option<Arc<TestRun>>,
}

#[derive(Default)]
struct Tally {
    runs: u64,
    hopeless_runs: u64,
    /// Those that count as runs.
    seeds: BTreeSet<u64>,
    known: KnownFailures,
    /// By fingerprint and by [`Tallied::known`], since one test can fail in a known way and in a new one.
    kinds: BTreeMap<(u64, Option<String>), Tallied>,
}

impl Tally {
    fn add(&mut self, report: &RunReport) {
        self.runs += 1;
        self.seeds.insert(report.seed);
        self.hopeless_runs += report.coverage.get(names::NOTHING_PASSED);
        let [holds, delays] = [holds::COUNTER, circumstances::COUNTER].map(|name| report.coverage.get(name));
        let example = Example { is_unfinished: false, holds, delays, seed: report.seed };
        let has_tokio = !report.findings.hosts.runtimes.is_empty();
        let is_usual = has_tokio && !tokio_order::is_changed_in(&report.coverage);
        for failure in &report.findings.failures {
            let kind = self.count(failure, example);
            kind.has_tokio |= has_tokio;
            kind.signatures.extend(failure.details().part::<Signature>().map(|Signature(line)| line.clone()));
            if is_usual && failure.category.is_failure() {
                kind.can_happen = Some(Occurrence::AsItIs);
            }
        }
    }

    fn count(&mut self, failure: &Failure, example: Example) -> &mut Tallied {
        let known = self.known.matching(failure).map(str::to_owned);
        let new = || Tallied {
            failure: failure.clone(),
            example,
            seeds: Default::default(),
            runs: 0,
            controls: Vec::new(),
            known: known.clone(),
            signatures: BTreeSet::new(),
            examples: BTreeMap::new(),
            class: FailureClass::Unknown,
            can_happen: None,
            has_tokio: false,
            alone: None,
        };
        let kind = self.kinds.entry((failure.fingerprint(), known.clone())).or_insert_with(new);
        kind.seeds.insert(example.seed);
        kind.examples.insert(example, failure.clone());
        if kind.examples.len() > KEPT_EXAMPLES {
            kind.examples.pop_last();
        }
        if example < kind.example {
            (kind.failure, kind.example) = (failure.clone(), example);
        }
        kind
    }

    fn failed_start(&self) -> Option<&Failure> {
        let constant = self.kinds.values().filter(|kind| kind.is_constant(self.runs));
        constant.map(|kind| &kind.failure).find(|failure| failure.property == names::START)
    }

    fn is_hopeless(&self) -> bool {
        self.runs >= HOPELESS_RUNS
            && self.hopeless_runs == self.runs
            && self.kinds.values().all(|kind| kind.known.is_none() && kind.is_constant(self.runs))
    }

    /// Flaky ones first. With tokio, the most urgent of them come first, and otherwise the most frequent.
    fn into_kinds(self, runs: u64) -> Vec<Tallied> {
        let seeds = Vec::from_iter(self.seeds);
        let mut kinds: Vec<_> = self.kinds.into_values().collect();
        for kind in &mut kinds {
            let with_test = |seeds: &[u64]| subject::seeds_with_test(&kind.failure.shape, seeds);
            let left_out = seeds.len() - with_test(&seeds).len();
            kind.runs = runs.saturating_sub(left_out as u64).max(kind.seeds.len() as u64);
            kind.controls = classes::controls(&kind.seeds, &with_test);
        }

        let urgency =
            |kind: &Tallied| if kind.has_tokio { Urgency::of(&kind.failure) } else { Urgency::Other };
        kinds.sort_by_cached_key(|kind| {
            (kind.is_constant(runs), urgency(kind), std::cmp::Reverse(kind.seeds.len()))
        });
        kinds
    }
}

impl Tallied {
    /// A slow test may have had a single run by chance. But if that was the undisturbed one, no seed has caused the failure.
    fn is_constant(&self, runs: u64) -> bool {
        let failed = self.seeds.len() as u64;
        failed == runs || failed == self.runs && self.seeds.contains(&UNDISTURBED_SEED)
    }

    fn print(&self, runs: u64, is_whole: bool, file: Option<&Path>, out: &mut Out) {
        let Failure { category, evidence, .. } = &self.failure;
        let has_waits = self.has_tokio && TestRun::is_of_waiting(&self.failure);
        let evidence =
            if is_whole || has_waits { evidence } else { evidence.lines().next().unwrap_or_default() };
        let verdict = match category {
            Category::Invariant | Category::Crash | Category::Stuck => String::new(),
            other => format!("{other}: {}: ", escaped(&self.failure.property)),
        };
        let count = grouped(self.seeds.len() as u64);
        say!(out, "{count} of {}: {verdict}{}", counted(self.runs, "run"), escaped_lines(evidence));
        if category.is_failure() && (is_whole || self.class != FailureClass::Unknown) {
            say!(out, "  class: {}", self.class);
        }
        if let Some(occurrence) = self.can_happen {
            say!(out, "  can happen: {occurrence}");
        }
        if is_whole && self.runs > 1 && self.is_constant(runs) {
            say!(out, "  note: this occurs in every run; check whether it also does without the simulation");
        }
        let Some(file) = file else { return };
        out.command(format_args!("  reproduce: {}", reproduce_file(file)));
        let is_shrinkable =
            category.is_failure() && *category != Category::Hung && !self.example.is_unfinished;
        for command in ["logs"].into_iter().chain(is_shrinkable.then_some("shrink")) {
            out.command(format_args!(
                "  {command}: {}",
                command_line(&[command, &file.display().to_string()], &[])
            ));
        }
        say!(out);
    }

    fn add_to(self, outcome: &mut Outcome, timeline: Option<PathBuf>) {
        let fingerprint = format!("{:016x}", self.failure.fingerprint());
        for failed in &mut outcome.failures {
            if failed.fingerprint == fingerprint && failed.known == self.known {
                failed.reproduce = timeline.as_deref().map(reproduce_file).unwrap_or_default();
            }
        }

        let to_mark_as_known = match known::pattern_of(&self.failure) {
            Some(_) if self.known.is_some() => Vec::new(),
            Some(_) if !self.signatures.is_empty() => closing::patterns_for(&self.signatures),
            // Its run has not ended. The name alone would accept every failure of the test.
            Some(_) if self.failure.property == FAILED_TEST => Vec::new(),
            of_kind => Vec::from_iter(of_kind),
        };
        let Failure { shape: name, evidence, category, .. } = self.failure;
        outcome.tests.push(FailedTest {
            runs: Some(self.runs).filter(|runs| *runs != outcome.runs),
            line: OwnLine::find(&evidence).map(|line| line.to_string()),
            is_undecided: !category.is_failure(),
            known: self.known,
            to_mark_as_known,
            name,
            evidence,
            seeds: Vec::from_iter(self.seeds),
            timeline,
            class: self.class,
            can_happen: self.can_happen,
        });
    }
}

fn print_corpus(outcome: &Outcome, out: &mut Out) {
    for failed in outcome.corpus.iter().flat_map(|corpus| &corpus.failures) {
        let file = escaped(&failed.file.display().to_string());
        let mark = report::known_mark(failed.known.as_deref());
        say!(out, "{file}: {mark}{}: {}", failed.verdict, escaped_lines(&failed.evidence));
        out.command(format_args!("  reproduce: {}", failed.reproduce));
        say!(out);
    }
    report::corpus_line(outcome).iter().for_each(|line| say!(out, "{line}"));
}

fn print_totals(outcome: &Outcome, further_runs: u64, out: &mut Out) {
    let coverage = &outcome.coverage;
    let time = rounded(Duration::from_millis(outcome.wall_ms));
    report::print_checks(&outcome.checks, out);
    let holds = counted(coverage.get(holds::COUNTER), "preemption");
    let delays = counted(coverage.get(circumstances::COUNTER), "delay");
    say!(out, "{} in {time}, with {holds} of threads and {delays}", counted(outcome.runs, "run"));
    if further_runs > 0 {
        say!(out, "{} for timelines and classes", counted(further_runs, "further run"));
    }
    if outcome.count(Category::Pass) > 0 && coverage.get(names::CONCURRENT) == 0 {
        say!(out, "note: the command never had a second thread or process, so no race was tested");
    }
    report::event_lines(coverage, &outcome.first_seed_by_note).iter().for_each(|line| say!(out, "{line}"));
    tokio_order::warning(coverage).iter().for_each(|warning| say!(out, "{warning}"));
    sim_runtime::switches::warnings(coverage).iter().for_each(|warning| say!(out, "{warning}"));
    coverage.refused_calls_warning().iter().for_each(|warning| say!(out, "{}", escaped(warning)));
}

fn last_line(outcome: &Outcome, verdict: &Verdict) -> String {
    let (failed, runs) = (outcome.failed(), outcome.runs);
    let stop = match outcome.share() {
        all if runs < all => format!("; stopped after {} of {}", grouped(runs), counted(all, "seed")),
        _ => String::new(),
    };
    match failed {
        0 => verdict.last_line(),
        2.. if failed == runs => format!("the command fails in every run{stop}"),
        _ => format!("{} of {} failed{stop}", grouped(failed), counted(runs, "run")),
    }
}
