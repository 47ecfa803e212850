//! `check_determinism`: whether a run is a function of its seed, and what the cause is if not.
//!
//! The manual lists the common causes and their fixes: `sim-io/docs/guides/nondeterminism.md`.
//!
//! # How it works
//!
//! | module | contents |
//! |---|---|
//! | `perturbation` | the difference between two runs |
//! | `perform` | one run under given conditions |
//! | `run_log` | everything that happens in a run, in order |
//! | `process` | runs in processes of their own |
//! | `divergence` | the first difference between two recordings |
//! | `checker` | all comparisons of a seed |
//! | `smaller` | a smaller timeline that diverges alike |
//! | `origin` | the line of the program behind an entry |
//! | `fairness` | whether `futures::select!` shuffled |
//! | `generator` | whether a library's random generator is in a backtrace |
//! | `statics` | the line that writes a static which matters |
//! | `cause` | the likely cause |
//! | `known` | causes that the user accepts |
//! | `report` | the text for people |
//! | `novelty` | the seeds of a test that are worth a check |
//! | `confirm` | the second run of a failing timeline |

mod perturbation;
mod perform;
mod run_log;
mod process;
mod divergence;
mod checker;
mod smaller;
mod origin;
mod fairness;
mod generator;
mod statics;
mod cause;
mod known;
mod report;
mod novelty;
mod confirm;

use std::sync::Arc;
use std::sync::Mutex;
use std::sync::PoisonError;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;

use sim_ordered::OrderedSet;
use sim_runtime::status;
use sim_runtime::verdict::{Category, NEEDS_PROCESS};

use crate::scenario::Scenario;

pub use cause::{Cause, CauseKind, Source};
pub use confirm::confirm;
pub(crate) use confirm::{Repeater, agree_despite_addresses, place_of_outside_kill};
pub use divergence::{Divergence, HostCallNote, Side};
pub use known::KnownCause;
pub(crate) use novelty::Novelty;
pub use perturbation::Perturbation;
pub(crate) use process::is_child;
pub use process::{Fresh, keep_variables};
pub use run_log::Line;

use checker::{Checker, OfSeed};
use divergence::Answer;
use perform::perform;
use process::{Children, Part};

/// How to check.
#[derive(Clone, Debug)]
pub struct Settings {
    /// What is changed between runs, one at a time.
    pub perturbations: Vec<Perturbation>,
    /// Threads that check seeds.
    pub jobs: usize,
    /// How to start this test or command in a process of its own.
    pub fresh: Fresh,
    /// Whether the timeline of the first divergence is made smaller.
    pub shrink: bool,
    /// Causes that are known and do not fail the check. Everything else is still compared.
    pub accept: Vec<KnownCause>,
    /// Set from outside: start no more seeds.
    pub stop: Arc<AtomicBool>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            perturbations: Perturbation::ALL.to_vec(),
            jobs: 1,
            fresh: Fresh::of_this_thread(),
            shrink: true,
            accept: Vec::new(),
            stop: Arc::default(),
        }
    }
}

/// The result of a check.
#[derive(Clone, Debug, Default)]
pub struct Checked {
    /// How many seeds.
    pub seeds: u64,
    /// How many runs were compared.
    pub runs: u64,
    /// What was changed between runs.
    pub perturbations: Vec<Perturbation>,
    /// What was not, and why.
    pub skipped: Vec<(Perturbation, String)>,
    /// The causes in [`Settings::accept`], and how often each occurred.
    pub accepted: Vec<(KnownCause, u64)>,
    /// What differs, by seed and perturbation. Only the first few seeds' are explained in full.
    #[doc(hidden)]
    pub divergences: Vec<Divergence>,
    /// Whether the check was stopped before its last seed.
    pub interrupted: bool,
}

impl Checked {
    fn add(&mut self, OfSeed { divergences, silent, is_refused }: OfSeed) {
        self.seeds += 1;
        let order = |divergence: &Divergence| (divergence.seed, divergence.perturbation);
        for divergence in divergences {
            let at = self.divergences.partition_point(|other| order(other) <= order(&divergence));
            self.divergences.insert(at, divergence);
        }
        let (skipped, why) = match is_refused {
            true => (self.perturbations.clone(), NEEDS_PROCESS),
            false => (Vec::from_iter(silent), "a process gave no answer"),
        };
        for perturbation in skipped {
            if self.skipped.iter().all(|(other, _)| *other != perturbation) {
                self.skipped.push((perturbation, why.to_owned()));
            }
        }
    }

    /// The verdict over all seeds.
    pub fn category(&self) -> Category {
        if self.divergences.is_empty() { Category::Pass } else { Category::Nondeterministic }
    }

    /// How many seeds diverge.
    pub(crate) fn diverging_seeds(&self) -> usize {
        self.divergences.iter().map(|divergence| divergence.seed).collect::<OrderedSet<_>>().len()
    }

    /// # Panics
    /// If a run differs from another of its seed, with the report.
    #[track_caller]
    pub fn expect_deterministic(&self) {
        assert!(self.divergences.is_empty(), "{self}");
    }
}

/// Runs each seed of `scenario` many times, each time with one thing changed that a deterministic program cannot see,
/// and compares everything. See [the module](self) for what is changed and what is compared.
///
/// In a test, some of the runs are made in fresh processes, which execute the test anew as far as this call; elsewhere
/// those are reported as skipped. Command lines use [`check`] and say how they are started.
///
/// In a fresh process, calls that the test makes before this one run nothing and return an empty [`Checked`], whose category is
/// [`Category::Pass`]. A test that fails in between for that reason gives no answer, which is reported as skipped too.
#[must_use = "a divergence is told, not raised: `expect_deterministic` raises it"]
pub fn check_determinism<S>(scenario: &S, seeds: impl IntoIterator<Item = u64>) -> Checked
where
    S: Scenario,
    S::Config: PartialEq + Send + Sync,
    S::Plan: PartialEq + Send + Sync,
{
    check(scenario, seeds, &Settings::default(), |_| {})
}

/// The same with settings. `progress` is called with the number of finished seeds.
///
/// In a process that another check has started, this makes the one run that is asked for and ends the process.
pub fn check<S>(
    scenario: &S,
    seeds: impl IntoIterator<Item = u64>,
    settings: &Settings,
    progress: impl Fn(u64) + Sync,
) -> Checked
where
    S: Scenario,
    S::Config: PartialEq + Send + Sync,
    S::Plan: PartialEq + Send + Sync,
{
    let checked = Mutex::default();
    check_in_steps(scenario, seeds.into_iter().collect(), settings, &checked, &|step| {
        if let Step::Finished { seeds } = step {
            progress(seeds);
        }
    });
    checked.into_inner().unwrap_or_else(PoisonError::into_inner)
}

/// How far a check has come.
#[derive(Copy, Clone, Debug)]
pub enum Step {
    /// Comparison `number` of `count` begins. Each follows the first run of the seed.
    Comparing { seed: u64, perturbation: Perturbation, number: usize, count: usize },
    /// The runs of the seed differ, and further ones look for the cause.
    Explaining { seed: u64 },
    /// So many seeds are done.
    Finished { seeds: u64 },
}

/// [`check`] with more progress. `result` has the finished seeds at any time, so a caller need not wait for the others.
pub fn check_in_steps<S: Scenario<Config: PartialEq, Plan: PartialEq>>(
    scenario: &S,
    seeds: Vec<u64>,
    settings: &Settings,
    result: &Mutex<Checked>,
    progress: &(dyn Fn(Step) + Sync),
) {
    let call = process::count_call();
    match process::part(call) {
        Part::Parent => {}
        Part::Bystander => return,
        Part::Child(request, expected, path) => {
            let timeline =
                serde_json::from_value(request.timeline.clone()).expect("it was written by `check`");
            let earlier_run = request.conditions.earlier_run.as_ref();
            let writers = earlier_run.map(|it| it.perform(scenario, &timeline)).unwrap_or_default();
            let recording = perform(scenario, &timeline, &request.conditions);
            process::answer(&path, &Answer { writers, ..Answer::of(recording, &expected) });
        }
    }
    let children = Children { fresh: &settings.fresh, call };
    let has_processes = settings.fresh != Fresh::Never;
    let mut checked = Checked { interrupted: !seeds.is_empty(), ..Checked::default() };
    for perturbation in &settings.perturbations {
        match perturbation.obstacle(has_processes) {
            Some(why) => checked.skipped.push((*perturbation, why.to_owned())),
            None => checked.perturbations.push(*perturbation),
        }
    }
    let next = AtomicU64::new(0);
    let checker = Checker::new(scenario, children, settings, &checked.perturbations);
    let result = || result.lock().unwrap_or_else(PoisonError::into_inner);
    *result() = checked.clone();
    let work = || loop {
        if settings.stop.load(Ordering::Relaxed) {
            return;
        }
        let place = next.fetch_add(1, Ordering::Relaxed) as usize;
        let Some(seed) = seeds.get(place) else { return };
        let of_seed = checker.check_seed(*seed, progress);
        // A signal ends the fresh processes.
        if status::is_interrupted() {
            return;
        }
        let mut result = result();
        result.add(of_seed);
        let (runs, accepted) = checker.counts();
        result.runs = runs;
        result.accepted = settings.accept.iter().cloned().zip(accepted).collect();
        result.interrupted = result.seeds < seeds.len() as u64;
        progress(Step::Finished { seeds: result.seeds });
    };
    thread::scope(|scope| {
        for _ in 1..settings.jobs.max(1) {
            scope.spawn(work);
        }
        work();
    });
}
