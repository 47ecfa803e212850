//! Explains the failures of tests in Rust: which tasks wait, and who has called a library that panics. With tokio, also their classes,
//! and which decisions they need.
//!
//! With tokio, all of that takes runs of one test alone, which are short.

use std::sync::Arc;
use std::time::{Duration, Instant};

use sim_cli::internal::campaign::Outcome;
use sim_cli::internal::{Error, unless_interrupted};
use sim_diagnosis::causes::{Classification, Classifier, Sighting, TestRun};
use sim_io::diagnoser::causes::FailureClass;
use sim_runner::interruption::is_overdue;
use sim_runner::isolation::as_repeat;
use sim_runtime::freedom::Occurrence;
use sim_runtime::verdict::{Category, Failure};

use super::saving::Saver;
use super::{Campaign, SAVED_KINDS, Tallied, classes};

/// Each of the four steps gets this time, or a quarter of that of the search if that is longer.
const LEAST_TIME: Duration = Duration::from_secs(15);
/// The decisions take dozens of runs. If a run of the test takes longer than this, they are left to `shrink`.
const LONGEST_RUN_FOR_DECISIONS: Duration = Duration::from_millis(500);
/// The runs of one test for a class other than the order of tasks. Holds need the most, about 50.
const MOST_RUNS_FOR_CLASS: u64 = 100;
const USUAL_RUNS_FOR_CLASS: u32 = 50;
/// The failing runs of one test alone from which its class is sought.
const MOST_SIGHTINGS: usize = 6;

/// Sets the class of the `kinds` whose test shows it alone, and extends the evidence of those that a report shows whole.
pub(super) fn explain(
    campaign: &Campaign<'_>,
    outcome: &Outcome,
    saver: &mut Saver<'_>,
    kinds: &mut [Tallied],
) -> Result<(), Error> {
    let allowed = LEAST_TIME.max(Duration::from_millis(outcome.wall_ms) / 4);
    let usual_run =
        Duration::from_millis(outcome.wall_ms * campaign.settings.jobs as u64 / outcome.runs.max(1));
    let has_time = |since: Instant| since.elapsed() < allowed && !is_overdue();

    // A hang says nothing without its waits, and the search for them has bounds of its own.
    let needs_waits = |failure: &Failure| TestRun::is_of_waiting(failure) && !is_overdue();

    let began = Instant::now();
    let mut cases = Vec::new();
    for (place, kind) in kinds.iter_mut().enumerate() {
        let is_shown = place < SAVED_KINDS;
        if !has_time(began) && !needs_waits(&kind.failure) {
            continue;
        }

        let wants_class = kind.has_tokio && classes::may_have_class(kind, outcome);
        let wants_waits = is_shown && wants_class || TestRun::is_of_waiting(&kind.failure);
        let repeats = !kind.example.is_unfinished && kind.failure.category != Category::Hung;
        let is_wanted = kind.has_tokio && (wants_class || wants_waits) || TestRun::lacks_line(&kind.failure);
        if !(repeats && is_wanted) {
            continue;
        }

        let Ok(simulation) = saver.simulation_of(&kind.failure) else { continue };
        let timeline = campaign.timeline(kind.example.seed);
        let failure = kind.failure.clone();
        let find = if kind.has_tokio { TestRun::of } else { TestRun::with_all_tests };
        let Some(run) = unless_interrupted(move || find(simulation, &timeline, &failure))? else {
            return Ok(());
        };
        cases.extend(run.map(|run| Case { kind, run: Arc::new(run), is_shown, wants_class, wants_waits }));
    }

    // One slow test must not take the time of all others.
    cases.sort_by_key(|case| case.run.took());
    let began = Instant::now();
    for case in cases.iter_mut().take_while(|_| has_time(began)) {
        if case.classify()?.is_none() {
            return Ok(());
        }
    }

    let began = Instant::now();
    let is_open = |case: &&mut Case<'_>| case.wants_class && case.kind.class == FailureClass::Unknown;
    let open = Vec::from_iter(cases.iter_mut().filter(is_open));
    for (waiting, case) in (1..=open.len() as u32).rev().zip(open).take_while(|_| has_time(began)) {
        let share = allowed.saturating_sub(began.elapsed()) / waiting;
        if case.classify_alone(classes::sighting(campaign, outcome, case.kind), usual_run, share)?.is_none() {
            return Ok(());
        }
    }

    let began = Instant::now();
    for case in &mut cases {
        let is_in_time = has_time(began);
        let is_wanted = is_in_time || needs_waits(&case.kind.failure);
        if is_wanted && case.add_details(is_in_time)?.is_none() {
            return Ok(());
        }
    }
    Ok(())
}

/// A kind of failure, with a run of its test. Its methods return `None` after a signal.
struct Case<'a> {
    kind: &'a mut Tallied,
    run: Arc<TestRun>,
    /// Whether it is among the kinds that get a timeline.
    is_shown: bool,
    wants_class: bool,
    wants_waits: bool,
}

impl Case<'_> {
    fn classify(&mut self) -> Result<Option<()>, Error> {
        let (run, rate, wants_class) = (self.run.clone(), classes::rate(self.kind), self.wants_class);
        let needs_order = unless_interrupted(move || wants_class && run.needs_task_order(rate))?;
        if needs_order == Some(true) {
            self.kind.class = FailureClass::TaskOrder;
            self.kind.can_happen.get_or_insert(Occurrence::WithOtherOrder);
            self.kind.alone = Some(self.run.clone());
        }
        Ok(needs_order.map(drop))
    }

    /// Looks for any other class, for about this `time`. Runs of the `whole` command often take too long for that.
    fn classify_alone(
        &mut self,
        whole: Sighting,
        whole_took: Duration,
        time: Duration,
    ) -> Result<Option<()>, Error> {
        let run = self.run.clone();
        let classify = move || {
            let began = Instant::now();
            let classify = |sighting: Sighting| {
                // The classifier keeps this run, which shows how many fit into the time.
                let first = Instant::now();
                let classifier = Classifier::default();
                classifier.classify(run.core(), &sighting, 1);
                let affordable =
                    time.saturating_sub(began.elapsed()).div_duration_f64(first.elapsed()) as u64;
                classifier.classify(run.core(), &sighting, affordable.min(MOST_RUNS_FOR_CLASS)).0
            };

            // A run can fail for the sum of many holds, which shows no class. Another often needs only one.
            // The seed itself may have a single delay in their place, and in a small suite it is as quick.
            let has_time = || began.elapsed() < time / 2;
            let is_quick = whole_took * USUAL_RUNS_FOR_CLASS < time;
            let alone = run.sightings_alone(&whole, &has_time).take(MOST_SIGHTINGS);
            let mut found = Classification::default();
            for sighting in is_quick.then(|| whole.clone()).into_iter().chain(alone) {
                let Classification { class, can_happen } = classify(sighting);
                if class != FailureClass::Unknown {
                    return Classification { class, can_happen };
                }
                found.can_happen = found.can_happen.or(can_happen);
            }
            found
        };

        let Some(found) = unless_interrupted(move || as_repeat(classify))? else { return Ok(None) };
        self.kind.class = found.class;
        self.kind.can_happen = self.kind.can_happen.or(found.can_happen);
        Ok(Some(()))
    }

    fn add_details(&mut self, is_in_time: bool) -> Result<Option<()>, Error> {
        let (run, wants_waits) = (self.run.clone(), self.wants_waits);
        let wants_decisions = is_in_time
            && self.is_shown
            && self.kind.class == FailureClass::TaskOrder
            && run.took() < LONGEST_RUN_FOR_DECISIONS;
        let wants_jobs = is_in_time && self.is_shown && self.kind.class == FailureClass::Race;
        let wants_callers = is_in_time && TestRun::lacks_line(&self.kind.failure);
        let has_tokio = self.kind.has_tokio;
        if !wants_waits && !wants_decisions && !wants_jobs && !wants_callers {
            return Ok(Some(()));
        }

        let details = unless_interrupted(move || {
            let waits = wants_waits.then(|| run.waits()).flatten();
            let decisions = if wants_decisions { run.decisions() } else { Vec::new() };
            let jobs = wants_jobs.then(|| run.late_jobs()).flatten();
            let callers = if wants_callers { run.callers_of_panics() } else { Vec::new() };

            let mut details = run.failure().details().clone();
            if waits.is_some() && !has_tokio {
                // The waits have the lines of those stacks.
                details.stacks.clear();
            }
            let added =
                Vec::from_iter(callers.into_iter().chain(waits).chain(decisions).chain(jobs)).join("\n");
            (!added.is_empty()).then(|| details.postscript(added))
        })?;
        let Some(details) = details else { return Ok(None) };
        if let Some(details) = details {
            self.kind.failure.amend(|_| details);
        }
        Ok(Some(()))
    }
}
