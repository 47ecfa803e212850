//! The search: rounds of runs, some of new roots, some from states that are worth starting from.
//!
//! ```text
//!   frontier, roots ──► batch ──► workers ──► results in order ──► frontier, findings, report
//! ```
//!
//! Invariants: a batch is made of what was known when the round began, and its results are taken in the order of the
//! batch, so that the search is the same for any number of workers; a finding is run again before it is reported.
//! Not here: which states those are (`frontier.rs`), how a batch is run (`batch.rs`).

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use sim_ordered::OrderedMap;
use sim_runtime::assert::Site;
use sim_runtime::condition::{ALL_CONDITIONS, Set};
use sim_runtime::details::Details;
use sim_runtime::rng::Stream;
use sim_runtime::verdict::{Category, Failure, RunReport};

use super::batch::{self, Limits, Ran};
use super::coverage::{CoverageKind, NewCoverage, VIOLATION};
use super::edit_script::{Change, Edit, EditScript, changed};
use super::frontier::{Entry, Frontier};
use super::report::{Explored, Finding, FirstHit, RootReport, Stopped};
use crate::campaign::{Found, Summary};
use crate::determinism::agree_despite_addresses;
use crate::fork_gate::Running;
use crate::known::HARNESS_PANIC;
use crate::scenario::{Scenario, Timeline};

/// How far a search goes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Exploration {
    /// Worker threads; the search does not depend on it.
    pub workers: usize,
    /// Runs for each root, its own included.
    pub max_runs_per_seed: u64,
    /// Runs from a state each time that it is picked.
    pub branching_factor: u32,
    /// States that are kept to start from.
    pub max_frontier: usize,
    /// The maximum length of an edit script.
    pub max_edits: usize,
}

impl Default for Exploration {
    fn default() -> Self {
        let workers = std::thread::available_parallelism().map_or(1, usize::from);
        Self { workers, max_runs_per_seed: 1_000, branching_factor: 2, max_frontier: 4_096, max_edits: 8 }
    }
}

/// Runs of a round.
const RUNS_A_ROUND: u64 = 8;

/// New roots of a round; its other runs start from known states. A new root has another configuration, which finds about as
/// much as a new state.
const ROOTS_A_ROUND: u64 = 4;

/// Everything else about a search.
#[derive(Clone)]
pub struct Settings {
    /// How far it goes.
    pub exploration: Exploration,
    /// Decides what is tried. Searches of one seed, scenario and settings are one.
    pub seed: u64,
    /// The first root; others follow it.
    pub first_root: u64,
    /// No new root after this many.
    pub max_roots: u64,
    /// No new root after so many in a row that showed nothing new.
    pub plateau_roots: u64,
    /// No run after this many in all.
    pub max_runs: u64,
    /// A run ends after so many steps.
    pub most_steps: u64,
    /// The search ends with the first finding that is not marked as known.
    pub stops_at_first: bool,
    /// The whole search is aborted after so long in real time.
    pub deadline: Option<Duration>,
    /// So it is when no run ends for so long.
    pub hung_after: Duration,
    /// Set from outside to abort it.
    pub stop: Arc<AtomicBool>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            exploration: Exploration::default(),
            seed: 0,
            first_root: 1,
            max_roots: 1_000,
            plateau_roots: 50,
            max_runs: 100_000,
            most_steps: 20_000_000,
            stops_at_first: false,
            deadline: None,
            // A command reads these defaults for its help, before it reports an invalid variable.
            hung_after: crate::variables::hung_after().unwrap_or_default().max(Duration::from_secs(60)),
            stop: Arc::default(),
        }
    }
}

type TimelineOf<S> = Timeline<<S as Scenario>::Config, <S as Scenario>::Plan>;

/// A run to be made.
struct Job<T> {
    root: usize,
    timeline: Arc<T>,
    edits: EditScript,
    /// The state that it starts from.
    from: Option<u64>,
}

struct Search<S: Scenario> {
    scenario: Arc<S>,
    settings: Settings,
    limits: Limits,
    stream: Stream,
    frontier: Frontier<TimelineOf<S>>,
    known: Explored<S::Config, S::Plan>,
    /// The runs that no limit has ended.
    whole_runs: Summary,
    /// Which findings there are, by fingerprint and by whether they are marked as known.
    kinds: OrderedMap<(u64, bool), usize>,
    /// Sites that some run has reached.
    hit: OrderedMap<&'static Site, ()>,
    /// Roots that were begun in a row and showed nothing new.
    flat_roots: u64,
    /// After an abort, the finished runs still count, but no finding is confirmed.
    abort: Option<Stopped>,
}

/// Searches. `on_round` is called after each round with the results so far.
pub fn explore<S>(
    scenario: &Arc<S>,
    settings: &Settings,
    mut on_round: impl FnMut(&Explored<S::Config, S::Plan>),
) -> Explored<S::Config, S::Plan>
where
    S: Scenario + Send + Sync + 'static,
    S::Config: Send + Sync,
    S::Plan: Send + Sync,
{
    explore_observed(scenario, settings, &mut on_round, &mut |_, _| {}).0
}

type OnRound<'a, S> = dyn FnMut(&Explored<<S as Scenario>::Config, <S as Scenario>::Plan>) + 'a;
type OnFound<'a, S> = dyn FnMut(&TimelineOf<S>, Found<'_>) + 'a;

/// [`explore`] for a command. `on_found` gets each failure at once. The summary has the runs that no limit has ended.
#[expect(
    clippy::disallowed_methods,
    reason = "the deadline is about real time; it decides nothing but the end"
)]
pub fn explore_observed<S: Scenario + Send + 'static>(
    scenario: &Arc<S>,
    settings: &Settings,
    on_round: &mut OnRound<'_, S>,
    on_found: &mut OnFound<'_, S>,
) -> (Explored<S::Config, S::Plan>, Summary) {
    let limits = Limits {
        workers: settings.exploration.workers,
        most_steps: settings.most_steps,
        deadline: settings.deadline.map(|after| Instant::now() + after),
        hung_after: settings.hung_after,
        stop: settings.stop.clone(),
    };
    let mut search = Search {
        scenario: scenario.clone(),
        limits,
        stream: Stream::derive(settings.seed, "exploration"),
        frontier: Frontier::new(settings.exploration.max_frontier.max(1)),
        known: Explored::default(),
        whole_runs: Summary::default(),
        kinds: OrderedMap::new(),
        hit: OrderedMap::new(),
        flat_roots: 0,
        abort: None,
        settings: settings.clone(),
    };
    loop {
        match search.round(on_found) {
            None => on_round(&search.known),
            Some(stopped) => {
                search.known.stopped = stopped;
                on_round(&search.known);
                return (search.known, search.whole_runs);
            }
        }
    }
}

impl<S: Scenario + Send + 'static> Search<S> {
    /// One round; why there is no other.
    fn round(&mut self, on_found: &mut OnFound<'_, S>) -> Option<Stopped> {
        let batch = self.batch();
        if batch.is_empty() {
            return Some(self.why_nothing_is_left());
        }
        let timelines = batch.iter().map(|job| (*job.timeline).clone()).collect();
        let is_last: fn(&Ran) -> bool = if self.settings.stops_at_first { is_new_finding } else { |_| false };
        let mut on_run = |place: usize, ran: &Ran| {
            let report = ran.report.as_ref().ok().filter(|_| is_new_finding(ran));
            if let Some(failure) = report.and_then(|report| report.findings.first()) {
                let _no_forks = Running::begin_at_once();
                on_found(&batch[place].timeline, Found { failure, report });
            }
        };
        let results = batch::run(&self.scenario, timelines, &self.limits, is_last, &mut on_run);
        self.abort = results.abort;
        for (job, ran) in batch.into_iter().zip(results.ran) {
            let Some(ran) = ran else { continue };
            let ends_search = is_last(&ran);
            self.take(job, ran);
            if ends_search {
                return Some(self.abort.unwrap_or(Stopped::Finding));
            }
        }
        if self.abort.is_some() {
            return self.abort;
        }
        for (root, report) in self.known.roots.iter().enumerate() {
            if report.runs >= self.settings.exploration.max_runs_per_seed {
                self.frontier.close_root(root);
            }
        }
        self.known.frontier.push(self.frontier.len());
        self.known.evicted = self.frontier.evicted;
        None
    }

    fn why_nothing_is_left(&self) -> Stopped {
        if self.known.runs >= self.settings.max_runs {
            Stopped::MaxRuns
        } else if self.flat_roots >= self.settings.plateau_roots {
            Stopped::CoverageFlat
        } else {
            Stopped::MaxRoots
        }
    }

    fn batch(&mut self) -> Vec<Job<TimelineOf<S>>> {
        let most = RUNS_A_ROUND.min(self.settings.max_runs.saturating_sub(self.known.runs));
        let mut batch = Vec::new();
        let begun = self.known.roots.len() as u64;
        if self.flat_roots < self.settings.plateau_roots {
            let wanted = ROOTS_A_ROUND.min(most);
            let fresh = self.settings.max_roots.saturating_sub(begun).min(wanted);
            for n in begun..begun + fresh {
                let seed = self.settings.first_root + n;
                let timeline = Arc::new(self.scenario.timeline(seed));
                self.known.roots.push(RootReport::of(seed));
                batch.push(Job { root: n as usize, timeline, edits: EditScript::default(), from: None });
            }
        }
        let mut picks = 0..most;
        while (batch.len() as u64) < most && picks.next().is_some() {
            let Some(entry) = self.frontier.pick(&mut self.stream) else { break };
            let left = (most - batch.len() as u64).min(self.settings.exploration.branching_factor.into());
            let children = (0..left).filter_map(|_| child(&*self.scenario, entry, &mut self.stream));
            batch.extend(children);
        }
        batch
    }

    /// Takes the result of one run.
    fn take(&mut self, job: Job<TimelineOf<S>>, ran: Ran) {
        let is_found = is_found(&ran);
        let Ran { report, coverage } = ran;
        self.known.runs += 1;
        let runs_before = self.known.runs - 1;
        let root = &mut self.known.roots[job.root];
        root.runs += 1;
        self.known.pruned += u64::from(coverage.pruned);
        self.known.dropped += coverage.dropped;
        let failed_at_ns = match &report {
            Ok(report) => {
                root.virtual_ns += u128::from(report.virtual_ns);
                self.known.virtual_ns += u128::from(report.virtual_ns);
                self.known.steps += report.steps;
                self.note_assertions(report, job.root);
                if !coverage.pruned {
                    self.whole_runs.add(report, &[]);
                }
                is_found.then(|| report.findings.first().map_or(0, |failure| failure.time_ns))
            }
            Err(_) => Some(0),
        };
        let steps = report.as_ref().map_or(0, |report| report.steps);
        let fresh = self.note_coverage(&job, &coverage.items, failed_at_ns, steps);
        if job.from.is_none() {
            self.flat_roots = if fresh == 0 { self.flat_roots + 1 } else { 0 };
        } else if let Some(key) = job.from.filter(|_| fresh > 0) {
            self.frontier.record_success(key);
        }
        if failed_at_ns.is_some() {
            self.note_finding(&job, report, runs_before);
        }
    }

    fn note_assertions(&mut self, report: &RunReport, root: usize) {
        for (site, _) in report.assertions.iter() {
            if self.hit.insert(site, ()).is_none() {
                let (root, run) = (self.known.roots[root].seed, self.known.runs);
                self.known.first_hits.push(FirstHit { site, root, run });
            }
        }
        self.known.assertions.merge(&report.assertions);
    }

    /// How many of them no run had shown.
    fn note_coverage(
        &mut self,
        job: &Job<TimelineOf<S>>,
        items: &[NewCoverage],
        failed_at_ns: Option<u64>,
        steps: u64,
    ) -> u64 {
        let until_ns = self.scenario.explored_until_ns(&job.timeline).min(failed_at_ns.unwrap_or(u64::MAX));
        let can_grow = job.edits.0.len() < self.settings.exploration.max_edits;
        let mut fresh = 0;
        for NewCoverage { key, kind, anchor, time_ns } in items {
            if failed_at_ns.is_some() && *kind == CoverageKind::NearMiss(VIOLATION) {
                // It is no near miss: it is what was found.
                continue;
            }
            let is_new = self.frontier.is_new(*key);
            if is_new {
                fresh += 1;
                match kind {
                    CoverageKind::State => self.known.states += 1,
                    CoverageKind::NearMiss(_) => self.known.near_misses += 1,
                    CoverageKind::Assertion(_) => self.known.assertion_steps += 1,
                }
            }
            let is_worth_it = can_grow && *time_ns < until_ns;
            if is_worth_it && (is_new || self.frontier.takes_up(*key)) {
                let sight = (*key, kind.clone(), anchor.clone(), *time_ns);
                let origin = (job.root, job.timeline.clone(), job.edits.clone());
                self.frontier.add(Entry::new(sight, origin, steps));
            }
        }
        self.known.roots[job.root].fresh += fresh;
        fresh
    }

    /// Keeps a failure of a kind that is not known yet, once it has failed again.
    fn note_finding(
        &mut self,
        job: &Job<TimelineOf<S>>,
        report: Result<RunReport, String>,
        runs_before: u64,
    ) {
        let failure = match &report {
            Ok(report) => report.findings.first().cloned(),
            Err(text) => Some(harness_panic(text)),
        };
        let Some(failure) = failure else { return };
        self.known.roots[job.root].failed += 1;
        let kind =
            (failure.fingerprint(), report.as_ref().is_ok_and(|report| report.findings.are_all_known()));
        if let Some(at) = self.kinds.get(&kind) {
            self.known.findings[*at].times += 1;
            return;
        }
        let differs = self.abort.is_none() && self.differs_in_second_run(job, report.as_ref().ok());
        let failure = if differs { unreproduced(&failure) } else { failure };
        self.kinds.insert(kind, self.known.findings.len());
        self.known.findings.push(Finding {
            timeline: (*job.timeline).clone(),
            root: self.known.roots[job.root].seed,
            edits: job.edits.clone(),
            failure,
            runs_before,
            times: 1,
        });
    }

    fn differs_in_second_run(&mut self, job: &Job<TimelineOf<S>>, first: Option<&RunReport>) -> bool {
        let timelines = vec![(*job.timeline).clone()];
        let mut results = batch::run(&self.scenario, timelines, &self.limits, |_| false, &mut |_, _| {});
        self.abort = results.abort;
        let Some(second) = results.ran.remove(0) else { return false };
        self.known.checks += 1;
        match (first, second.report.ok()) {
            (Some(first), Some(second)) => {
                first.digest() != second.digest() && !agree_despite_addresses(first, &second)
            }
            (first, second) => first.is_some() != second.is_some(),
        }
    }
}

/// Whether a run is a finding. What a limit has ended is none: it may have been about to get over it.
fn is_found(ran: &Ran) -> bool {
    ran.report.as_ref().map_or(true, |report| report.findings.category().is_failure() && !ran.coverage.pruned)
}

fn is_new_finding(ran: &Ran) -> bool {
    is_found(ran) && !ran.report.as_ref().is_ok_and(|report| report.findings.are_all_known())
}

fn harness_panic(text: &str) -> Failure {
    Failure::new(Category::Crash, HARNESS_PANIC, "", text.to_owned())
}

fn unreproduced(failure: &Failure) -> Failure {
    let sentence = "the same timeline ran otherwise the second time; the first: ".to_owned();
    let details = Details::new(sentence).quoting(failure.details());
    Failure::new(Category::Nondeterministic, &failure.property, &failure.shape, details)
        .at(failure.time_ns, failure.record)
}

/// In how many runs of a million from a known state the fault plan is changed, too.
const EDITED_PER_MILLION: u32 = 700_000;

/// A run that is like that of `entry` up to its moment and has other conditions afterwards; `None` when the plan could not
/// be changed as drawn.
fn child<S: Scenario>(
    scenario: &S,
    entry: &Entry<TimelineOf<S>>,
    stream: &mut Stream,
) -> Option<Job<TimelineOf<S>>> {
    let (at_ns, node) = (entry.time_ns, entry.anchor.node);
    let set = Set::Reseed(stream.range(0, u64::MAX - 1));
    let mut changes =
        vec![Change::Condition { condition: ALL_CONDITIONS.to_owned(), key: None, for_ns: None, set }];
    if stream.chance(EDITED_PER_MILLION) {
        changes.extend(scenario.plan_edit(&entry.timeline, node, at_ns, stream).map(Change::Plan));
    }
    let timeline = changed(scenario, &entry.timeline, &entry.anchor, at_ns, &changes).ok()?;
    let mut edits = entry.edits.clone();
    edits.0.push(Edit { after: entry.anchor.clone(), changes });
    Some(Job { root: entry.root, timeline: Arc::new(timeline), edits, from: Some(entry.key) })
}
