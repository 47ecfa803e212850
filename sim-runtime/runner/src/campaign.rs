//! One scenario under many seeds, on many threads, with a result that does not depend on either's order.
//!
//! ```text
//!   seeds ──► workers ──reports, panics, hangs──► Summary
//! ```
//!
//! Invariants: a run shares nothing with another but the thread; the summary of a set of seeds is the same
//! for any number of threads and any order; a run that panics, hangs or is cut short is counted, never lost.
//! Not here: printing (the command line's), what a run is (`scenario.rs`), threads (`workers.rs`).

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use sim_runtime::assert::Assertions;
use sim_runtime::device::Coverage;
use sim_runtime::monitor::RunMonitor;
use sim_runtime::observer::RunContext;
use sim_runtime::rng::mix;
use sim_runtime::subscriptions::EventCoverage;
use sim_runtime::verdict::{Category, Failure, RunReport};
use sim_runtime::waiting_loops;

use crate::determinism::Repeater;
use crate::isolation::{hung_after, isolated_with};
use crate::known::HARNESS_PANIC;
use crate::scenario::{Scenario, run_in};
pub use crate::workers::MOST_JOBS;
use crate::workers::{InFlight, News, Work, Workers};

/// Seeds that are being run, plus one; 0 is none. For handlers of signals that no process survives: a display
/// only, no run reads it.
static IN_FLIGHT: InFlight = [const { AtomicU64::new(0) }; MOST_JOBS];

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
    /// Every run's value of the counters that were asked for, in no particular order.
    pub distributions: BTreeMap<&'static str, Vec<u64>>,
    /// Broken premises: in how many runs.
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
    mut on_run: impl FnMut(Option<&RunReport>, &Summary),
) -> Summary {
    run_all(Box::new(run_one), Failures::Trusted, Box::new(seeds.into_iter()), settings, &mut on_run)
}

/// [`run_each`] for failures that are shown to a user: each failing run is [made again](crate::determinism::confirm).
///
/// # Panics
/// If `jobs` is not in 1..=[`MOST_JOBS`].
pub fn run_confirmed(
    run_one: impl Fn(u64, &RunContext) -> RunReport + Send + Sync + 'static,
    seeds: impl IntoIterator<Item = u64, IntoIter: Send + 'static>,
    settings: &Settings,
    mut on_run: impl FnMut(Option<&RunReport>, &Summary),
) -> Summary {
    run_all(Box::new(run_one), Failures::Confirmed, Box::new(seeds.into_iter()), settings, &mut on_run)
}

/// The function that runs a seed of `scenario`, for [`run_confirmed`].
pub fn by_seed<S>(scenario: Arc<S>) -> impl Fn(u64, &RunContext) -> RunReport + Send + Sync + 'static
where
    S: Scenario + Send + Sync + 'static,
{
    move |seed, context| run_in(&*scenario, &scenario.timeline(seed), context)
}

#[derive(Copy, Clone)]
enum Failures {
    Trusted,
    Confirmed,
}

fn run_all(
    run_one: Box<RunOne>,
    failures: Failures,
    seeds: Box<dyn Iterator<Item = u64> + Send>,
    settings: &Settings,
    on_run: &mut dyn FnMut(Option<&RunReport>, &Summary),
) -> Summary {
    let failed = settings.failed.clone();
    let run = move |seed, progress: &Arc<RunMonitor>| {
        let run = |context: &RunContext| run_one(seed, context);
        let mut report = isolated_with(progress, |context| run(&context));
        while waiting_loops::has_found(&report) {
            report = isolated_with(progress, |context| run(&context));
        }
        if report.findings.has_new_failure() {
            failed.store(true, Ordering::Relaxed);
        }
        match failures {
            // Known failures can be frequent, and nobody has to act on them.
            Failures::Confirmed if !report.findings.are_all_known() => {
                Repeater { run: &run, monitor: Some(progress) }.confirm(report)
            }
            Failures::Confirmed | Failures::Trusted => report,
        }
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
    let mut summary = Summary::default();
    while let Some(news) = workers.next() {
        match news {
            News::Ended(_, Ok(report)) => {
                summary.add(&report, &settings.distributions);
                on_run(Some(&report), &summary);
            }
            News::Ended(seed, Err(evidence)) => {
                summary.add_broken(seed, evidence);
                on_run(None, &summary);
            }
            News::Hung(seed, evidence) => {
                summary.add_lost(lost(seed, Category::Hung, "a task never yields", evidence));
                on_run(None, &summary);
            }
            News::Quiet => {}
        }
    }
    summary.interrupted = workers.has_more();
    summary
}

fn lost(seed: u64, category: Category, property: &str, evidence: String) -> FailedRun {
    let property = property.to_owned();
    let first = Failure {
        category,
        property: property.clone(),
        shape: String::new(),
        evidence,
        time_ns: 0,
        record: 0,
    };
    FailedRun { seed, first, properties: vec![property] }
}

/// Makes the run of a number.
type RunOne = dyn Fn(u64, &RunContext) -> RunReport + Send + Sync;
