//! Searches around a stored failure, and says whether it is still there.
//!
//! | the runs | result | status |
//! |---|---|---|
//! | one fails | it still fails, and that run is saved | 1 |
//! | none fails, and enough have reached the place | not found | 0 |
//! | none fails, but their faults and holds have missed, or their checks could not judge | undecided | 3 |
//! | none fails, but the check that broke has not held: its test is skipped, or its collection is gone | undecided | 3 |
//!
//! Not here: which runs are made (`recurrence` in crate `sim-io`).

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use sim_io::simulation::Core;
use sim_io::simulation::recurrence::{Search, SearchRun};
use sim_io::simulation::struck::Struck;
use sim_runner::campaign::{self, FailedRun, Settings, Summary};
use sim_runner::conclusion::{Conclusion, Evidence};
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, RunReport};

use super::attempt_search::AttemptSearch;
use crate::files::timeline::{CoreFile, Origin, free_path};
use crate::files::{Kind, save};
use crate::numbers::{counted, grouped};
use crate::out::escaped;
use crate::progress::Progress;
use crate::status::Error;

/// With the replay, its survey and two pilot runs, the check of a fix takes fewer than 50 runs.
const USUAL_RUNS: u64 = 45;
/// A quarter of the runs must reach the place, but so many suffice.
const ENOUGH_REACHED: u64 = 10;

/// A stored failure, and what is known of its replay.
pub(super) struct Stored<'a> {
    pub(super) simulation: &'a Arc<Core>,
    pub(super) file: &'a CoreFile,
    /// The fingerprint of the failure in question.
    pub(super) kind: Option<u64>,
    /// Of a replay in which the failure was gone.
    pub(super) struck: Option<&'a Struck>,
}

/// The result of a search. The number of a run stands in place of its seed.
pub(super) struct Recurrence {
    pub(super) search: Arc<Search>,
    pub(super) summary: Summary,
    /// The runs in which the faults and holds have struck, and the check that broke has judged.
    pub(super) reached: u64,
    /// Whether the search is undecided because too few runs have made that check.
    pub(super) lacks_check: bool,
    /// The runs whose failure counts, those with the failure in question first.
    pub(super) failed: Vec<FailedRun>,
    pub(super) failed_alike: u64,
    /// The runs with another failure that is known.
    pub(super) known: u64,
    pub(super) conclusion: Conclusion,
    /// Is set if the search has counted attempts instead of runs.
    pub(super) attempts: Option<AttemptSearch>,
}

/// The runs that count as evidence.
#[derive(Clone, Default)]
struct RunNumbers {
    /// The runs that have reached the place of the failure.
    reached: BTreeSet<u64>,
    /// The runs in which the check that broke has held, whatever has struck.
    held: BTreeSet<u64>,
    /// The runs that have passed without the test that had failed. It may skip itself just where it used to fail.
    without_test: BTreeSet<u64>,
}

impl Stored<'_> {
    /// Makes `count` runs. Without a number, it makes the usual ones, and ends with the first failure.
    pub(super) fn search(&self, count: Option<u64>, settings: &Settings) -> Recurrence {
        let Self { simulation, file, kind, struck } = *self;
        let timeline = file.timeline_for_search(simulation);
        let mut check = file.broken_check();
        if let (Some(test), Some(struck), Some(was)) = (&mut check.test, struck, &file.expected) {
            simulation.look_for_test(test, &timeline, &struck.tests, (&was.property, was.fingerprint));
        }

        let replay = struck.filter(|_| count.is_none());
        let mut attempts =
            replay.and_then(|replay| AttemptSearch::after_replay(simulation, &timeline, replay));
        let planned = attempts.as_ref().map_or(count.unwrap_or(USUAL_RUNS), AttemptSearch::runs);
        let rest =
            attempts.as_ref().and_then(|it| simulation.with_number_of_attempts(&timeline, it.per_run()));
        let timeline = rest.unwrap_or(timeline);

        let search = Arc::new(simulation.search_around(&timeline, file.held_lines.as_deref(), struck, check));
        let (mut summary, RunNumbers { mut reached, held, without_test }) =
            self.run_all(&search, planned, count.is_some(), settings);
        attempts.iter_mut().for_each(|attempts| attempts.add(simulation, &summary));

        let is_alike = |run: &FailedRun| Some(run.first.fingerprint()) == kind;
        // A known failure counts only if it is the one in question.
        let is_excused = |run: &FailedRun| !is_alike(run) && simulation.known().contains(&run.first);
        let is_new = |run: &FailedRun| run.first.category.is_failure() && !is_excused(run);
        if let Some(last) = summary.failures.iter().find(|run| is_new(run)).filter(|_| count.is_none()) {
            // How many runs follow the first failure depends on the workers.
            let runs = last.seed + 1;
            let failures = summary.failures.iter().filter(|run| run.seed < runs).cloned().collect();
            summary = Summary { runs, failures, interrupted: summary.interrupted, ..Summary::default() };
            reached.retain(|number| *number < runs);
        }

        let failures = summary.failures.iter().filter(|run| run.first.category.is_failure()).cloned();
        let (known, mut failed): (Vec<_>, Vec<_>) = failures.partition(is_excused);
        failed.sort_by_key(|run| (!is_alike(run), run.first.category.rank()));

        let reached = reached.len() as u64;
        let enough = ENOUGH_REACHED.min(planned.div_ceil(4));
        let held = held.len() as u64;
        let lacks_check = failed.is_empty() && summary.runs == planned && held < enough;

        let gap = if summary.interrupted {
            Some("interrupted".to_owned())
        } else if !failed.is_empty() {
            None
        } else if summary.runs < planned {
            Some(format!("only {} of {} ended in time", summary.runs, counted(planned, "run")))
        } else if let Some(attempts) = &attempts {
            attempts.gap()
        } else if lacks_check {
            let check = escaped(&search.check().to_string());
            Some(format!("only {} showed that {check} was judged and held", grouped(held)))
        } else if !without_test.is_empty() {
            let check = escaped(&search.check().to_string());
            Some(format!("{} passed without judging {check}", counted(without_test.len() as u64, "run")))
        } else if search.lacks_place() {
            Some(
                "the timeline does not say which preemptions of threads matter; it may not have been shrunk"
                    .to_owned(),
            )
        } else {
            (reached < enough).then(|| format!("only {} reached the place of the failure", grouped(reached)))
        };
        let evidence = Evidence {
            // The attempts of the replay count too.
            runs: summary.runs.max(attempts.is_some().into()),
            has_failure: !failed.is_empty(),
            is_one_timeline: true,
            // A shifted fault can keep a short run from doing anything. Such a run has not reached the place.
            idle: 0,
            undecided: 0,
            unfinished: Vec::from_iter(gap),
            ..Evidence::of(&summary)
        };

        let failed_alike = failed.iter().filter(|run| is_alike(run)).count() as u64;
        let conclusion = evidence.conclude();
        Recurrence {
            search,
            summary,
            reached,
            lacks_check,
            failed,
            failed_alike,
            known: known.len() as u64,
            conclusion,
            attempts,
        }
    }

    /// Returns the runs, and the numbers of those that count.
    fn run_all(
        &self,
        search: &Arc<Search>,
        planned: u64,
        goes_on_after_failure: bool,
        settings: &Settings,
    ) -> (Summary, RunNumbers) {
        let simulation = self.simulation.clone();
        let search = search.clone();
        let kind = self.kind;
        let lacks_operations = search.lacks_operations(&simulation);
        let counting = Arc::new(Mutex::new(RunNumbers::default()));
        let has_failed = Arc::new(AtomicBool::new(false));

        let of_workers = counting.clone();
        let is_over = has_failed.clone();
        let run_one = move |number: u64, context: &RunContext| {
            let SearchRun { mut report, has_struck, has_held } = search.run(&simulation, number, context);
            if lacks_operations {
                // Shrinking has shown that the failure needs no operation.
                report.findings.excuse_idleness();
            }
            if report.findings.are_all_known() {
                // Another known failure must not hide the one in question.
                report.findings.mark_known(&|failure| {
                    Some(failure.fingerprint()) != kind && simulation.known().contains(failure)
                });
            }

            let is_judged = has_held || report.findings.has_new_failure();
            let has_reached = has_struck && is_judged && report.findings.category() != Category::Idle;
            let mut counting = of_workers.lock().unwrap_or_else(PoisonError::into_inner);
            counting.reached.extend(has_reached.then_some(number));
            counting.held.extend(has_held.then_some(number));
            let lacks_test =
                search.check().test.is_some() && !has_held && report.findings.failures.is_empty();
            counting.without_test.extend(lacks_test.then_some(number));

            if report.findings.has_new_failure() && !sim_runtime::waiting_loops::has_found(&report) {
                has_failed.store(true, Ordering::Relaxed);
            }
            RunReport { seed: number, ..report }
        };

        let numbers =
            (0..planned).take_while(move |_| goes_on_after_failure || !is_over.load(Ordering::Relaxed));
        let settings = Settings { failed: Arc::default(), ..settings.clone() };
        let mut progress = Progress::of_seeds(planned, false);
        let summary = campaign::run_confirmed(run_one, numbers, &settings, |_, summary| {
            let failed = || format!("{} fail", grouped(summary.failed()));
            let line = || format!("{} of {} run, {}", grouped(summary.runs), grouped(planned), failed());
            progress.show(summary.runs, failed, line);
        });
        progress.finish();

        let counting = counting.lock().unwrap_or_else(PoisonError::into_inner).clone();
        (summary, counting)
    }

    /// Saves the first failed run of `result` as `path`, or under a further name if that file has another timeline or
    /// other flags. It replaces no file.
    pub(super) fn renew(
        &self,
        result: &Recurrence,
        origin: &Origin,
        path: &Path,
    ) -> Result<Option<PathBuf>, Error> {
        let Some(run) = result.failed.first() else { return Ok(None) };
        crate::status::note_find();
        let timeline = result.search.timeline(self.simulation, run.seed);
        let is_same = |old: &CoreFile| old.timeline() == timeline && old.arguments == origin.arguments;
        let path = free_path(self.simulation, path, &is_same);
        if path.is_file() {
            return Ok(Some(path));
        }

        let saved = origin.file_of_failure(self.simulation, timeline.clone(), &run.first)?;
        let saved = saved.unwrap_or_else(|| origin.file(self.simulation, timeline));
        save(&path, Kind::Timeline, &saved.encoded(self.simulation))?;
        Ok(Some(path))
    }
}

/// The name for the renewed form of the timeline file `stored`.
pub(super) fn renewed_name(stored: &Path) -> PathBuf {
    format!("nearby-{}.json", stored.file_stem().unwrap_or_default().to_string_lossy()).into()
}
