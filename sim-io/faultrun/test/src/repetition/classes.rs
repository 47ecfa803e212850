//! Divides a budget of runs among the failed tests, to find their classes.
//!
//! Not here: how a class is found (`sim_diagnosis::causes`).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use sim_cli::internal::campaign::{Outcome, Stopped};
use sim_cli::internal::{Background, Error};
use sim_diagnosis::causes::{Classification, Classifier, Sighting};
use sim_io::diagnoser::causes::FailureClass;
use sim_runner::interruption::is_overdue;
use sim_runner::isolation::as_repeat;
use sim_runtime::verdict::Category;

use super::{Campaign, Tallied};
use crate::names;

/// After the search, the command makes one run for so many of the search.
const SEARCH_RUNS_PER_RUN: u64 = 4;
/// No class is found with fewer runs.
const LEAST_RUNS: u64 = 5;
/// Most classes are found with so many.
const USUAL_RUNS: u64 = 12;
/// Beyond that, `shrink` is the better use of time.
const MOST_RUNS: u64 = 60;
/// Nobody notices this time, so a short search of a quick command also gets its classes.
const FREE_MS: u64 = 500;
/// A search that has stopped within its first runs has saved the user far more than this.
const FREE_MS_AFTER_EARLY_STOP: u64 = 5_000;
/// Of so many seeds, one probably passes even if a test fails in 85 % of its runs.
const CONTROLS: usize = 20;

/// With `--fail-fast`, a flaky test may have failed in the only run.
fn has_stopped_early(outcome: &Outcome) -> bool {
    outcome.stopped == Some(Stopped::Failure) && outcome.runs < LEAST_RUNS
}

/// The runs for timelines and classes after a search. They are made one at a time.
pub(super) fn budget(outcome: &Outcome, jobs: usize) -> u64 {
    let free_ms = if has_stopped_early(outcome) { FREE_MS_AFTER_EARLY_STOP } else { FREE_MS };
    budget_after(outcome.runs, jobs, outcome.wall_ms, free_ms)
}

fn budget_after(runs: u64, jobs: usize, wall_ms: u64, free_ms: u64) -> u64 {
    let in_a_row = runs.div_ceil(jobs as u64);
    let on_any_machine = USUAL_RUNS.min(runs / SEARCH_RUNS_PER_RUN);
    (in_a_row / SEARCH_RUNS_PER_RUN).max(on_any_machine).max(in_a_row * free_ms / wall_ms.max(1))
}

pub(super) fn may_have_class(kind: &Tallied, outcome: &Outcome) -> bool {
    let repeats = matches!(kind.failure.category, Category::Invariant | Category::Crash | Category::Stuck);
    let may_be_flaky = has_stopped_early(outcome) || !kind.is_constant(outcome.runs);
    repeats && !kind.example.is_unfinished && may_be_flaky
}

/// By Laplace's rule, since a short search says little about a rate.
pub(super) fn rate(kind: &Tallied) -> f64 {
    (kind.seeds.len() + 1) as f64 / (kind.runs + 2) as f64
}

/// See [`Tallied::controls`]. `with_test` keeps the seeds that have the test.
pub(super) fn controls(failed: &BTreeSet<u64>, with_test: &dyn Fn(&[u64]) -> Vec<u64>) -> Vec<u64> {
    /// Even the slowest test that starts nothing is in one seed of a hundred.
    const CANDIDATES: usize = 100 * CONTROLS;

    let later = (failed.first().copied().unwrap_or_default()..u64::MAX).filter(|seed| !failed.contains(seed));
    let mut controls = with_test(&Vec::from_iter(later.take(CANDIDATES)));
    controls.truncate(CONTROLS);
    controls
}

/// What the search knows about `kind`.
pub(super) fn sighting(campaign: &Campaign<'_>, outcome: &Outcome, kind: &Tallied) -> Sighting {
    Sighting {
        timeline: campaign.timeline(kind.example.seed),
        controls: kind.controls.iter().map(|seed| campaign.timeline(*seed)).collect(),
        kind: kind.failure.fingerprint(),
        rate: rate(kind),
        is_concurrent: outcome.coverage.get(names::CONCURRENT) > 0,
    }
}

/// Gives `kinds` their classes with at most `budget` runs, and returns the number of runs.
pub(super) fn classify(
    campaign: &Campaign<'_>,
    outcome: &Outcome,
    kinds: &mut [Tallied],
    budget: u64,
) -> Result<u64, Error> {
    let is_open = |kind: &&mut Tallied| kind.class == FailureClass::Unknown && may_have_class(kind, outcome);
    let flaky = Vec::from_iter(kinds.iter_mut().filter(is_open));
    let may_go_on = || !campaign.settings.stop.load(Ordering::Relaxed) && !is_overdue();

    let classifier = Arc::new(Classifier::default());
    let mut left = budget;
    for (waiting, kind) in (1..=flaky.len() as u64).rev().zip(flaky) {
        if budget < LEAST_RUNS || !may_go_on() {
            break;
        }

        let share = (left / waiting).clamp(2 * USUAL_RUNS, MOST_RUNS).min(left);
        let sighting = sighting(campaign, outcome, kind);

        let classifier = classifier.clone();
        let simulation = campaign.simulation.clone();
        let work =
            Background::start(move || as_repeat(|| classifier.classify(&simulation, &sighting, share)))?;
        let (Classification { class, can_happen }, runs) =
            if work.wait_while(may_go_on) { work.finish() } else { (Classification::default(), 0) };
        kind.class = class;
        if kind.has_tokio {
            kind.can_happen = kind.can_happen.or(can_happen);
        }
        left -= runs;
    }
    Ok(budget - left)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_budget_is_a_quarter_of_a_slow_search() {
        for (runs, jobs, wall_ms, expected) in [
            (100, 1, 60_000, 25),
            (8, 1, 60_000, 2),
            (1_000, 4, 60_000, 62),
            (100, 16, 60_000, 12),
            (20, 1, 100, 100),
        ] {
            assert_eq!(budget_after(runs, jobs, wall_ms, FREE_MS), expected, "{runs} runs");
        }
    }
}
