//! One scenario under many seeds, on many threads, with a result that does not depend on either's order.
//!
//! ```text
//!   seeds ──► workers ──reports, panics, hangs──► Summary
//! ```
//!
//! Invariants: a run shares nothing with another but the thread; the summary of a set of seeds is the same
//! for any number of threads and any order; a run that panics or hangs is counted, and one that is abandoned is named;
//! a run that is abandoned, hangs or panics after a failure counts with that failure.
//! Not here: printing (the command line's), what a run is (`scenario.rs`), threads (`workers.rs`).

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use sim_runtime::assert::Assertions;
use sim_runtime::check::CheckTable;
use sim_runtime::counter::Counter;
use sim_runtime::device::Coverage;
use sim_runtime::monitor::RunMonitor;
use sim_runtime::observer::RunContext;
use sim_runtime::rng::mix;
use sim_runtime::subscriptions::EventCoverage;
use sim_runtime::verdict::{Category, Failure, Findings, NEEDS_PROCESS, RunReport};
use sim_runtime::{status, waiting_loops};

use crate::determinism::{Repeater, place_of_outside_kill};
use crate::fork_gate::Running;
use crate::interruption;
use crate::isolation::{hung_after, isolated_with};
use crate::known::HARNESS_PANIC;
use crate::scenario::{Scenario, run_in};
pub use crate::workers::MOST_JOBS;
use crate::workers::{InFlight, News, Work, Workers};

/// Seeds that are being run, plus one; 0 is none. For handlers of signals that no process survives: a display
/// only, no run reads it.
static IN_FLIGHT: InFlight = [const { AtomicU64::new(0) }; MOST_JOBS];

/// The property of a run that the watchdog has given up.
const NEVER_YIELDS: &str = "a task never yields";

/// Marks the report of a run that was abandoned after a failure. Such a report has no digest.
const ABANDONED_AFTER_FAILURE: Counter<'static> = Counter::Note("a run was cut short after its failure");

/// The seeds that are being run in this process right now. Safe to call from a signal handler.
pub fn in_flight() -> impl Iterator<Item = u64> {
    IN_FLIGHT.iter().filter_map(|slot| slot.load(Ordering::Relaxed).checked_sub(1))
}

/// How a campaign is run; nothing here changes what any seed does.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Worker threads, 1 to [`MOST_JOBS`].
    pub jobs: usize,
    /// A run whose executor takes no step for this long, in real time, is `hung`.
    pub hung_after: Duration,
    /// Set from outside to stop after the runs that are under way.
    pub stop: Arc<AtomicBool>,
    /// Set when a run has failed, by the worker that ran it, before that takes another seed: a supply of seeds that
    /// looks here ends with the failure. A failure that is marked as known does not set it.
    pub failed: Arc<AtomicBool>,
    /// Names of counters of which the summary keeps every run's value.
    pub distributions: Vec<&'static str>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            jobs: thread::available_parallelism().map_or(1, |n| n.get().min(MOST_JOBS)),
            hung_after: hung_after(),
            stop: Arc::default(),
            failed: Arc::default(),
            distributions: Vec::new(),
        }
    }
}

/// A run that was not a pass.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FailedRun {
    /// Its seed.
    pub seed: u64,
    /// What the verdict rests on.
    pub first: Failure,
    /// Every property that objected, in order.
    pub properties: Vec<String>,
}

#[doc(hidden)]
impl FailedRun {
    /// Whether the run has hung, possibly after its first failure. A repetition may hang too.
    pub fn has_hung(&self) -> bool {
        self.first.category == Category::Hung || self.properties.iter().any(|it| it == NEVER_YIELDS)
    }
}

/// What is known about a set of seeds.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    /// Runs that have ended.
    pub runs: u64,
    /// Runs by verdict.
    pub verdicts: BTreeMap<Category, u64>,
    /// What happened in all of them together.
    pub coverage: Coverage,
    /// What happened at assertions in all of them together.
    pub assertions: Assertions,
    /// Which events occurred in all of them together, and what invariants looked for.
    pub events: EventCoverage,
    /// The checks of all runs.
    pub checks: CheckTable,
    /// Every run's value of the counters that were asked for, in no particular order.
    pub distributions: BTreeMap<&'static str, Vec<u64>>,
    /// Broken protocol rules: in how many runs.
    pub premise: BTreeMap<&'static str, u64>,
    /// Runs that were not a pass, by seed.
    pub failures: Vec<FailedRun>,
    /// One number for the behaviour and the draws of all runs, independent of their order.
    pub digest: u64,
    /// The same for what libraries logged, which an update of a package may change.
    pub library_events: u64,
    /// Trace records of all runs.
    pub records: u64,
    /// Executor steps of all runs.
    pub steps: u64,
    /// Virtual time of all runs.
    pub virtual_ns: u128,
    /// Whether the campaign was stopped before its last seed.
    pub interrupted: bool,
}

impl Summary {
    /// Runs with that verdict.
    pub fn count(&self, category: Category) -> u64 {
        self.verdicts.get(&category).copied().unwrap_or(0)
    }

    /// Runs in which something is wrong.
    pub fn failed(&self) -> u64 {
        self.verdicts.iter().filter(|(category, _)| category.is_failure()).map(|(_, n)| n).sum()
    }

    /// The run to report first: that of the lowest seed among the gravest failures.
    pub fn first_failure(&self) -> Option<&FailedRun> {
        let failed = self.failures.iter().filter(|run| run.first.category.is_failure());
        failed.min_by_key(|run| run.first.category.rank())
    }

    /// Adds one run.
    pub fn add(&mut self, report: &RunReport, distributions: &[&'static str]) {
        self.runs += 1;
        *self.verdicts.entry(report.findings.category()).or_default() += 1;
        self.coverage.merge(&report.coverage);
        self.assertions.merge(&report.assertions);
        self.events.merge(&report.events);
        self.checks.add(report.seed, &report.findings);
        for name in distributions {
            self.distributions.entry(name).or_default().push(report.coverage.get(name));
        }
        for property in report.findings.premise.keys() {
            *self.premise.entry(property).or_default() += 1;
        }
        if let Some(first) = report.findings.first() {
            let properties = report.findings.failures.iter().map(|f| f.property.clone()).collect();
            self.insert(FailedRun { seed: report.seed, first: first.clone(), properties });
        }
        // A sum: the order of the runs does not matter, their number and every single digest do.
        self.digest = self.digest.wrapping_add(mix(report.digest(), report.seed));
        self.library_events = self.library_events.wrapping_add(mix(report.library_events, report.seed));
        self.records += report.records;
        self.steps += report.steps;
        self.virtual_ns += u128::from(report.virtual_ns);
    }

    /// Adds a run that the harness did not survive.
    pub(crate) fn add_broken(&mut self, seed: u64, evidence: String) {
        self.add_lost(lost(seed, Category::Crash, HARNESS_PANIC, evidence));
    }

    fn add_lost(&mut self, lost: FailedRun) {
        let mut findings = Findings::default();
        findings.failures.push(lost.first.clone());
        self.checks.add(lost.seed, &findings);

        self.runs += 1;
        *self.verdicts.entry(lost.first.category).or_default() += 1;
        self.digest = self.digest.wrapping_add(mix(lost.first.fingerprint(), lost.seed));
        self.insert(lost);
    }

    fn insert(&mut self, run: FailedRun) {
        let at = self.failures.partition_point(|other| other.seed < run.seed);
        self.failures.insert(at, run);
    }
}

/// Runs `scenario` under every seed of `seeds`. `on_run` is called as each run ends, with the summary so far.
///
/// # Panics
/// If `jobs` is not in 1..=[`MOST_JOBS`].
pub fn run<S>(
    scenario: &Arc<S>,
    seeds: impl IntoIterator<Item = u64, IntoIter: Send + 'static>,
    settings: &Settings,
    on_run: impl FnMut(Option<&RunReport>, &Summary),
) -> Summary
where
    S: Scenario + Send + Sync + 'static,
{
    run_each(by_seed(scenario.clone()), seeds, settings, on_run)
}

/// The same for runs that are no bare seeds: `run_one` makes the run of a number, on the thread that calls it.
///
/// # Panics
/// If `jobs` is not in 1..=[`MOST_JOBS`].
pub fn run_each(
    run_one: impl Fn(u64, &RunContext) -> RunReport + Send + Sync + 'static,
    seeds: impl IntoIterator<Item = u64, IntoIter: Send + 'static>,
    settings: &Settings,
    on_run: impl FnMut(Option<&RunReport>, &Summary),
) -> Summary {
    run_all(Box::new(run_one), Failures::Trusted, Box::new(seeds.into_iter()), settings, &mut at_ends(on_run))
        .summary
}

/// [`run_each`] for failures that are shown to a user: each failing run is [made again](crate::determinism::confirm).
///
/// # Panics
/// If `jobs` is not in 1..=[`MOST_JOBS`].
pub fn run_confirmed(
    run_one: impl Fn(u64, &RunContext) -> RunReport + Send + Sync + 'static,
    seeds: impl IntoIterator<Item = u64, IntoIter: Send + 'static>,
    settings: &Settings,
    on_run: impl FnMut(Option<&RunReport>, &Summary),
) -> Summary {
    run_all(
        Box::new(run_one),
        Failures::Confirmed,
        Box::new(seeds.into_iter()),
        settings,
        &mut at_ends(on_run),
    )
    .summary
}

fn at_ends(mut on_run: impl FnMut(Option<&RunReport>, &Summary)) -> impl FnMut(Event<'_>) {
    move |event| {
        if let Event::Ended(report, summary) = event {
            on_run(report, summary);
        }
    }
}

/// [`run_confirmed`] for a command, which reports events when they occur. It confirms only the first failure of each kind.
pub fn run_observed(
    run_one: impl Fn(u64, &RunContext) -> RunReport + Send + Sync + 'static,
    seeds: impl IntoIterator<Item = u64, IntoIter: Send + 'static>,
    settings: &Settings,
    observe: &mut dyn FnMut(Event<'_>),
) -> Observed {
    run_all(Box::new(run_one), Failures::FirstConfirmed, Box::new(seeds.into_iter()), settings, observe)
}

/// An event of a campaign. The order of events depends on the workers.
#[derive(Copy, Clone, Debug)]
pub enum Event<'a> {
    /// The run of this seed is the first with a kind of failure.
    Found(u64, Found<'a>),
    /// The run of this seed has a failure that is not marked as known. The run may still go on, and cause this event again.
    Judged(u64, &'a Findings),
    /// A run has entered the summary.
    Ended(Option<&'a RunReport>, &'a Summary),
    /// These seeds are under way, and none has ended for a moment.
    Waiting(&'a [u64]),
}

/// A failure that is not marked as known, and that a second run may not confirm. Its observer must start no run.
#[derive(Copy, Clone, Debug)]
pub struct Found<'a> {
    pub failure: &'a Failure,
    /// `None` after a hang or a panic of the harness, and for a run that was abandoned.
    pub report: Option<&'a RunReport>,
}

/// The result of [`run_observed`].
#[derive(Debug)]
pub struct Observed {
    pub summary: Summary,
    /// The seeds that were begun and have no result, because of a signal or the [time limit](crate::overrun). Later seeds may have one.
    pub abandoned: Vec<u64>,
    /// Those of the abandoned seeds that only began too late for the time limit. They were not far slower than the others.
    pub late: Vec<u64>,
    /// The seeds that count with a failure, although their runs have not ended.
    pub partial: Vec<u64>,
}

/// The function that runs a seed of `scenario`, for [`run_confirmed`].
pub fn by_seed<S>(scenario: Arc<S>) -> impl Fn(u64, &RunContext) -> RunReport + Send + Sync + 'static
where
    S: Scenario + Send + Sync + 'static,
{
    move |seed, context| run_in(&*scenario, &scenario.timeline(seed), context)
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum Failures {
    Trusted,
    Confirmed,
    FirstConfirmed,
}

/// The kinds of failure that a second run has confirmed, with their seeds.
#[derive(Default)]
struct Confirmations(Mutex<Vec<(u64, u64)>>);

impl Confirmations {
    /// Reports show the lowest seed of a kind, so that one is confirmed whichever run ends first.
    fn cover(&self, seed: u64, report: &RunReport) -> bool {
        let Some(kind) = report.findings.first().map(Failure::fingerprint) else { return false };
        let confirmed = self.0.lock().expect("no holder panics");
        place_of_outside_kill(report).is_none() && confirmed.iter().any(|it| it.0 == kind && it.1 < seed)
    }

    fn add(&self, seed: u64, report: &RunReport) {
        if let Some(failure) = report.findings.first().filter(|_| place_of_outside_kill(report).is_none()) {
            self.0.lock().expect("no holder panics").push((failure.fingerprint(), seed));
        }
    }
}

fn run_all(
    run_one: Box<RunOne>,
    failures: Failures,
    seeds: Box<dyn Iterator<Item = u64> + Send>,
    settings: &Settings,
    observe: &mut dyn FnMut(Event<'_>),
) -> Observed {
    // The receiver is gone when runs have been abandoned.
    let (tell, notices) = channel();
    let tell_begun = tell.clone();
    let seeds = Box::new(seeds.inspect(move |seed| _ = tell_begun.send(Notice::Begun(*seed))));
    let (failed, confirmations) = (settings.failed.clone(), Confirmations::default());
    let run = move |seed, progress: &Arc<RunMonitor>| {
        let run = |context: &RunContext| run_one(seed, context);
        let first_run = |context: RunContext| match failures {
            Failures::FirstConfirmed => run(&with_interim_notices(context, seed, tell.clone())),
            Failures::Trusted | Failures::Confirmed => run(&context),
        };
        let mut report = isolated_with(progress, first_run);
        while waiting_loops::has_found(&report) {
            report = isolated_with(progress, first_run);
        }
        if report.findings.has_new_failure() {
            failed.store(true, Ordering::Relaxed);
        }
        // Known failures can be frequent, and nobody has to act on them.
        if failures == Failures::Trusted
            || report.findings.are_all_known()
            || confirmations.cover(seed, &report)
        {
            return report;
        }
        if report.findings.has_new_failure() && place_of_outside_kill(&report).is_none() {
            _ = tell.send(Notice::Unconfirmed(seed, Box::new(report.clone())));
        }
        let report = Repeater { run: &run, monitor: Some(progress) }.confirm(report);
        if failures == Failures::FirstConfirmed {
            confirmations.add(seed, &report);
        }
        report
    };
    let work = Work {
        numbers: Mutex::new(seeds),
        run: Box::new(run),
        hung_after: settings.hung_after,
        stop: settings.stop.clone(),
        failed: settings.failed.clone(),
        in_flight: Some(&IN_FLIGHT),
    };
    let mut workers = Workers::start(settings.jobs, work);
    let mut tally = Tally::new(&settings.distributions, observe);
    while let Some(news) = workers.next() {
        notices.try_iter().for_each(|notice| tally.note(notice));
        tally.take(news);
        if settings.stop.load(Ordering::Relaxed) && interruption::is_overdue() {
            break;
        }
    }
    notices.try_iter().for_each(|notice| tally.note(notice));
    tally.finish(workers.has_more())
}

/// What a worker says about a seed before its result.
enum Notice {
    Begun(u64),
    /// The first run has a new failure, and goes on.
    Interim(u64, Box<RunReport>),
    /// The first run has ended with a new failure, and the second begins.
    Unconfirmed(u64, Box<RunReport>),
}

fn with_interim_notices(context: RunContext, seed: u64, tell: Sender<Notice>) -> RunContext {
    context.with_interim_listener(Rc::new(move |report: RunReport| {
        let is_disturbed = report.findings.failures.iter().any(Failure::is_from_machine);
        if report.findings.has_new_failure() && !is_disturbed && !waiting_loops::has_found(&report) {
            // The number of a run need not be the seed of its world.
            _ = tell.send(Notice::Interim(seed, Box::new(RunReport { seed, ..report })));
        }
    }))
}

/// The state of a campaign on the thread that has started it.
struct Tally<'a> {
    summary: Summary,
    distributions: &'a [&'static str],
    observe: &'a mut dyn FnMut(Event<'_>),
    under_way: Vec<u64>,
    /// The seeds that have overrun the time limit.
    overdue: Vec<u64>,
    late: Vec<u64>,
    partial: Vec<u64>,
    /// The latest interim reports of the seeds that are in their first run.
    interim: BTreeMap<u64, RunReport>,
    /// The first reports of the seeds that are in their second run.
    unconfirmed: BTreeMap<u64, RunReport>,
    /// The fingerprints that the observer has seen.
    kinds: BTreeSet<u64>,
}

impl<'a> Tally<'a> {
    fn new(distributions: &'a [&'static str], observe: &'a mut dyn FnMut(Event<'_>)) -> Self {
        Self {
            summary: Summary::default(),
            distributions,
            observe,
            under_way: Vec::new(),
            overdue: Vec::new(),
            late: Vec::new(),
            partial: Vec::new(),
            interim: BTreeMap::new(),
            unconfirmed: BTreeMap::new(),
            kinds: BTreeSet::new(),
        }
    }

    fn take(&mut self, news: News<RunReport>) {
        match news {
            // A scheduler may have sent its signal to the node processes, too.
            News::Ended(_, Ok(report))
                if status::is_interrupted() && place_of_outside_kill(&report).is_some() => {}
            News::Ended(seed, Ok(report)) => self.add(seed, &report),
            News::Ended(seed, Err(evidence)) => {
                self.add_lost(lost(seed, Category::Crash, HARNESS_PANIC, evidence))
            }
            News::Hung { number: seed, evidence, may_wait_for_thread: true } => {
                let mut run = lost(seed, Category::Undecided, NEEDS_PROCESS, evidence);
                run.properties.push(NEVER_YIELDS.to_owned());
                self.add_lost(run);
            }
            News::Hung { number: seed, evidence, .. } => {
                self.add_lost(lost(seed, Category::Hung, NEVER_YIELDS, evidence))
            }
            News::Overdue { number: seed, is_far_slower } => {
                if !self.add_unfinished(seed) {
                    self.under_way.retain(|other| *other != seed);
                    self.overdue.push(seed);
                    self.late.extend((!is_far_slower).then_some(seed));
                }
            }
            News::Quiet => {
                // The observer may print, which takes locks.
                let _no_forks = Running::begin_at_once();
                (self.observe)(Event::Waiting(&self.under_way));
            }
        }
    }

    fn note(&mut self, notice: Notice) {
        match notice {
            Notice::Begun(seed) => self.under_way.push(seed),
            // The run was given up, and has gone on.
            Notice::Interim(seed, _) | Notice::Unconfirmed(seed, _) if !self.under_way.contains(&seed) => {}
            Notice::Interim(seed, report) => {
                self.note_judged(seed, &report.findings);
                self.interim.insert(seed, *report);
            }
            Notice::Unconfirmed(seed, report) => {
                self.note_failure_of(seed, &report);
                self.interim.remove(&seed);
                self.unconfirmed.insert(seed, *report);
            }
        }
    }

    fn note_judged(&mut self, seed: u64, findings: &Findings) {
        let _no_forks = Running::begin_at_once();
        (self.observe)(Event::Judged(seed, findings));
    }

    fn note_failure_of(&mut self, seed: u64, report: &RunReport) {
        if let Some(failure) = report.findings.first().filter(|_| report.findings.has_new_failure()) {
            self.note_failure(seed, Found { failure, report: Some(report) });
            self.note_judged(seed, &report.findings);
        }
    }

    fn note_failure(&mut self, seed: u64, found: Found<'_>) {
        if self.kinds.insert(found.failure.fingerprint()) {
            // The observer takes locks, just when the second run forks its nodes.
            let _no_forks = Running::begin_at_once();
            (self.observe)(Event::Found(seed, found));
        }
    }

    fn add(&mut self, seed: u64, report: &RunReport) {
        self.note_failure_of(seed, report);
        self.summary.add(report, self.distributions);
        self.end(seed, Some(report));
    }

    /// Adds a seed that nobody waits for any more, if it has failed. Returns whether it has.
    fn add_unfinished(&mut self, seed: u64) -> bool {
        if let Some(first_report) = self.unconfirmed.remove(&seed) {
            self.add(seed, &first_report);
            return true;
        }
        let Some(mut report) = self.interim.remove(&seed) else { return false };
        report.coverage.add(&ABANDONED_AFTER_FAILURE.stored_name(), 1);
        self.partial.push(seed);

        // A timeline file must not expect this report of its replay.
        let failure = report.findings.first().expect("it has a new failure");
        self.note_failure(seed, Found { failure, report: None });
        self.add(seed, &report);
        true
    }

    fn add_lost(&mut self, run: FailedRun) {
        let seed = run.seed;
        if let Some(report) = self.interim.get_mut(&seed) {
            let last = report.findings.failures.last().expect("it has a new failure");
            let ending = run.first.clone().at(last.time_ns, last.record);
            report.findings.failures.push(ending);
        }
        // The first run of a seed in `unconfirmed` has ended, so the hang of its second run is due to the machine.
        if self.add_unfinished(seed) {
            return;
        }

        self.note_failure(seed, Found { failure: &run.first, report: None });
        self.summary.add_lost(run);
        self.end(seed, None);
    }

    fn end(&mut self, seed: u64, report: Option<&RunReport>) {
        self.under_way.retain(|other| *other != seed);
        self.interim.remove(&seed);
        self.unconfirmed.remove(&seed);
        (self.observe)(Event::Ended(report, &self.summary));
    }

    fn finish(mut self, has_more_seeds: bool) -> Observed {
        for seed in self.under_way.clone() {
            self.add_unfinished(seed);
        }
        let interrupted = has_more_seeds || !self.under_way.is_empty();
        let abandoned = [self.overdue, self.under_way].concat();
        Observed {
            summary: Summary { interrupted, ..self.summary },
            abandoned,
            late: self.late,
            partial: self.partial,
        }
    }
}

fn lost(seed: u64, category: Category, property: &str, evidence: String) -> FailedRun {
    FailedRun {
        seed,
        first: Failure::new(category, property, "", evidence),
        properties: vec![property.to_owned()],
    }
}

/// Makes the run of a number.
type RunOne = dyn Fn(u64, &RunContext) -> RunReport + Send + Sync;
