//! Runs a batch of timelines on workers, and collects the coverage of each.
//!
//! Invariants: the results are in the order of the batch, for any number of workers; a batch is complete, or the search is over.
//! Not here: what is run, and what is made of it (`search.rs`).

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use sim_ordered::OrderedSet;
use sim_runtime::monitor::RunMonitor;
use sim_runtime::verdict::RunReport;
use sim_runtime::waiting_loops::until_none_is_found;
use sim_runtime::words::panic_message;

use super::coverage::{CoverageObserver, RunCoverage};
use super::report::Stopped;
use crate::isolation::{hung_after, isolated_with, print_hang};
use crate::scenario::{Scenario, Timeline, run_in};
use crate::workers::{MOST_JOBS, News, Work, Workers};

/// The result of a run.
pub(super) struct Ran {
    /// Its report, or why there is none: the harness panicked.
    pub(super) report: Result<RunReport, String>,
    pub(super) coverage: RunCoverage,
}

/// The limits of all batches of a search.
pub(super) struct Limits {
    pub(super) workers: usize,
    /// A run ends after so many steps.
    pub(super) most_steps: u64,
    /// The whole search ends then.
    pub(super) deadline: Option<Instant>,
    /// It also ends when no run ends for so long.
    pub(super) hung_after: Duration,
    pub(super) stop: Arc<AtomicBool>,
}

/// The results of a batch. Some are missing only after an abort.
pub(super) struct Results {
    pub(super) ran: Vec<Option<Ran>>,
    pub(super) abort: Option<Stopped>,
}

/// Runs `batch`, up to the first timeline whose result `is_last`. `on_run` gets each result at once, with its place.
pub(super) fn run<S: Scenario + Send + 'static>(
    scenario: &Arc<S>,
    batch: Vec<Timeline<S::Config, S::Plan>>,
    limits: &Limits,
    is_last: fn(&Ran) -> bool,
    on_run: &mut dyn FnMut(usize, &Ran),
) -> Results {
    let seeds: Vec<u64> = batch.iter().map(|timeline| timeline.seed).collect();
    let (scenario, most_steps, stop) = (scenario.clone(), limits.most_steps, Arc::<AtomicBool>::default());
    let has_last = stop.clone();
    let run = move |place, progress: &Arc<RunMonitor>| {
        let run_once = || {
            isolated_with(progress, |context| {
                let observer =
                    Rc::new(CoverageObserver::new(scenario.signature(), most_steps, OrderedSet::new()));
                let context = context.with_observer(observer.clone());
                let report =
                    catch_unwind(AssertUnwindSafe(|| run_in(&*scenario, &batch[place as usize], &context)));
                Ran {
                    report: report.map_err(|payload| panic_message(&*payload).to_owned()),
                    coverage: observer.take(),
                }
            })
        };
        let ran = until_none_is_found(run_once, |ran| ran.report.as_ref().ok());
        has_last.fetch_or(is_last(&ran), Ordering::Relaxed);
        ran
    };
    let work = Work {
        numbers: Mutex::new(Box::new(0..seeds.len() as u64)),
        run: Box::new(run),
        hung_after: hung_after(),
        stop: stop.clone(),
        failed: Arc::default(),
        in_flight: None,
    };
    let mut ran = seeds.iter().map(|_| None).collect();
    let abort = collect(work, &seeds, limits, is_last, on_run, &mut ran).err();
    stop.store(true, Ordering::Relaxed);
    Results { ran, abort }
}

#[expect(
    clippy::disallowed_methods,
    reason = "a deadline is about real time; it decides nothing but the end"
)]
fn collect(
    work: Work<Ran>,
    seeds: &[u64],
    limits: &Limits,
    is_last: fn(&Ran) -> bool,
    on_run: &mut dyn FnMut(usize, &Ran),
    results: &mut Vec<Option<Ran>>,
) -> Result<(), Stopped> {
    let mut workers = Workers::start(limits.workers.min(seeds.len()).clamp(1, MOST_JOBS), work);
    let mut latest = Instant::now();
    while let Some(news) = workers.next() {
        match news {
            News::Ended(place, ran) if (place as usize) < results.len() => {
                let lost = |panic| Ran { report: Err(panic), coverage: RunCoverage::default() };
                let ran = ran.map_or_else(lost, |ran| *ran);
                on_run(place as usize, &ran);
                if is_last(&ran) {
                    results.truncate(place as usize + 1);
                }
                (results[place as usize], latest) = (Some(ran), Instant::now());
            }
            News::Hung { number: place, evidence, .. } if (place as usize) < results.len() => {
                print_hang(seeds[place as usize], &evidence);
                return Err(Stopped::Hung);
            }
            News::Overdue { .. } => return Err(Stopped::Deadline),
            _ => {}
        }
        if results.iter().all(Option::is_some) {
            break;
        }
        if limits.stop.load(Ordering::Relaxed) {
            return Err(Stopped::Interrupt);
        }
        if limits.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            return Err(Stopped::Deadline);
        }
        if Instant::now() - latest >= limits.hung_after {
            return Err(Stopped::Hung);
        }
    }
    Ok(())
}
