//! Failures that need an order of tokio's tasks, or another of its freedoms.
//!
//! The order within a test depends only on the seed and on the name of that test. So the test can run alone, and without holds.

use std::time::{Duration, Instant};

use sim_io::simulation::{Core, CoreTimeline};
use sim_runner::callers::{of_panics, panics_in_libraries};
use sim_runner::empty_budget::{self, Need, Trial};
use sim_runner::hang::{Examiner, is_stuck, names_timeout};
use sim_runner::isolation::as_repeat;
use sim_runner::scenario::{Scenario, run_in};
use sim_runner::shrink::{Settings, Trials, Watch, blame};
use sim_runtime::decision::DecisionKind;
use sim_runtime::freedom::Occurrence;
use sim_runtime::rng::hash_name;
use sim_runtime::tokio_order;
use sim_runtime::verdict::{ENDLESS_TEST, Failure, RunReport};
use sim_world::circumstances::{Circumstances, Selection};
use sim_world::holds::{Hold, JOB};

use super::classes::{COINCIDENCE, Sighting};
use super::holds::with_only_holds;
use super::runs::{Observed, RunCache, Seen, run_seen};
use super::{Cause, Inquiry, Part, changed, drawn_anew, under_seed, undisturbed, with_other, without_holds};

/// Random bytes decide the choices of `select!`, and a test gets other ones when it runs alone. So many are tried.
const VALUES_FOR_RUN: u64 = 8;
const VALUES_FOR_CLASS: u64 = 16;
const VALUES_FOR_CAUSE: u64 = 64;
/// So many runs with only delays are tried for a class, and so many of those that fail are used.
const RUNS_WITH_DELAYS: u64 = 48;
const SIGHTINGS_WITH_DELAYS: usize = 3;
/// A failure that needs an order passes without it under so many other values.
const CONTROLS: u64 = 4;

const OTHER_PARTS: [Part; 2] = [Part::RandomBytes, Part::Time];

fn alone(timeline: &CoreTimeline, failure: &Failure) -> CoreTimeline {
    changed(timeline, |it| it.selection = Some(Selection::One(hash_name(&failure.shape))))
}

/// If `timeline` has late jobs: runs of the failed test alone in which the same jobs are late. `holds` returns those of `timeline`.
///
/// A job is known by its test, unlike any other hold. But the other tests have moved the order of threads, so several seeds are needed.
fn alone_with_late_jobs(
    timeline: &CoreTimeline,
    failure: &Failure,
    holds: impl FnOnce() -> Vec<Hold>,
) -> Vec<CoreTimeline> {
    let single = alone(timeline, failure);
    if !Circumstances::of(&timeline.overrides).has_late_jobs || single == *timeline {
        return Vec::new();
    }

    let pinned = with_only_holds(&single, &holds());
    (0..VALUES_FOR_RUN).map(|number| under_seed(&pinned, number)).collect()
}

/// With a pinned order, a seed takes no freedom either.
fn in_usual_order(timeline: &CoreTimeline) -> CoreTimeline {
    let mut usual = timeline.clone();
    usual.overrides.retain(|edit| !DecisionKind::Freedom.has(edit));
    DecisionKind::TokioOrder.pin(&mut usual.overrides, []);
    usual
}

pub(super) fn cause_of_order(occurrence: Occurrence) -> Cause {
    let cause =
        Part::Tasks.cause("depends on the order of its tokio tasks, and passes in tokio's usual order");
    Cause { can_happen: Some(occurrence), ..cause }
}

/// Examines the `failure` of one test in `timeline`, with short runs of that test alone.
pub fn need_of_empty_budget(core: &Core, timeline: &CoreTimeline, failure: &Failure) -> Need {
    let has_failure = |seen: &Seen| Trial::of(&seen.report, failure) == Trial::Fails;
    let failing = |timeline: CoreTimeline| {
        let seen = run_seen(core, &timeline, None);
        has_failure(&seen).then_some((timeline, seen))
    };

    // A failure that needs holds is taken as it is: each budget moves them, so no pair of runs could be compared.
    let single = alone(timeline, failure);
    let plain = undisturbed(&single);
    let others = (0..VALUES_FOR_RUN).map(|number| with_other(&plain, &[Part::RandomBytes], number));
    let mut candidates = [plain.clone(), without_holds(&single)].into_iter().chain(others);
    let Some((timeline, failed)) = candidates.find_map(failing) else { return Need::No };

    empty_budget::need(core, &timeline, &|timeline| match run_seen(core, timeline, None) {
        seen if has_failure(&seen) => Trial::Fails,
        seen if seen.has_passed(failure, &failed) => Trial::Passes,
        _ => Trial::Unclear,
    })
}

impl Inquiry<'_> {
    /// Whether the test fails under its order of tasks and passes under the usual one, more often than its `rate` explains.
    fn tasks_decide(&self, rate: f64) -> bool {
        let Some(failing) = self.failing_by_order(VALUES_FOR_CLASS) else { return false };

        // The probability of so many such pairs among the tried values, if the order made no difference.
        let mut chance = 1.0;
        let mut pairs = 0_u32;
        for tried in 1..=VALUES_FOR_CLASS as u32 {
            let other = with_other(&failing, &OTHER_PARTS, VALUES_FOR_CLASS + u64::from(tried));
            match self.trials.fails(&other) {
                Some(true) if self.passes_in_usual_order(&other) => {
                    pairs += 1;
                    chance *= rate * (1.0 - rate) * f64::from(tried) / f64::from(pairs);
                }
                Some(false) => chance *= f64::from(tried) / f64::from(tried - pairs),
                _ => return false,
            }
            if pairs > 1 && chance <= COINCIDENCE {
                return true;
            }
        }
        false
    }

    /// Keeps the fewest decisions about tasks, if the failure needs some.
    pub(super) fn cause_in_tasks(&mut self) -> Option<Cause> {
        let failing = self.failing_by_order(VALUES_FOR_CAUSE)?;
        let control = |number| with_other(&failing, &OTHER_PARTS, VALUES_FOR_CAUSE + number);
        let needs_order = (0..CONTROLS).all(|number| self.passes_in_usual_order(&control(number)));
        if !needs_order || !self.trials.keep_first(&[failing]) {
            return None;
        }

        let need = empty_budget::need(self.observed.core, self.trials.best(), &|timeline| match self
            .trials
            .fails(timeline)
        {
            Some(true) => Trial::Fails,
            Some(false) if self.passes(timeline) => Trial::Passes,
            _ => Trial::Unclear,
        });
        // The explanation is to show a run that tokio can produce, if there is one.
        match need {
            Need::No => self.trials.keep_first(&[empty_budget::control(self.trials.best(), None)]),
            Need::NotInDraw(draw) => {
                self.trials.keep_first(&[empty_budget::control(self.trials.best(), Some(draw))])
            }
            Need::Unsure | Need::Yes => false,
        };

        // Under the seed's order, one freedom less moves all later tasks. Under a pinned one, more freedoms can be left out.
        for kind in [DecisionKind::Freedom, DecisionKind::TokioOrder, DecisionKind::Freedom] {
            self.trials.reduce_decisions(kind);
        }
        Some(cause_of_order(need.occurrence().unwrap_or(Occurrence::WithOtherOrder)))
    }

    /// Goes on with only the failed test, if its late jobs let it fail by itself.
    pub(super) fn keep_test_of_late_jobs(&mut self) {
        let failure = self.trials.result().failure;
        let candidates = alone_with_late_jobs(self.trials.best(), &failure, || self.seen().holds.clone());
        self.trials.keep_first(&candidates);
    }

    /// Goes on in tokio's usual order, if the failure can do without any other. Returns whether it can.
    pub(super) fn keep_usual_order(&mut self) -> bool {
        !tokio_order::is_changed_in(&self.seen().report.coverage)
            || self.trials.keep_first(&[in_usual_order(self.trials.best())])
    }

    /// A timeline without holds and delays that fails, and passes in the usual order. It has only the failed test, if that is possible.
    fn failing_by_order(&self, values: u64) -> Option<CoreTimeline> {
        let whole = self.seen();
        if !tokio_order::is_changed_in(&whole.report.coverage) {
            return None;
        }

        let plain = undisturbed(self.trials.best());
        let single = alone(&plain, &self.trials.result().failure);
        let fails = |timeline: &CoreTimeline| self.trials.fails(timeline) == Some(true);
        let otherwise = || {
            let is_cheap = self.observed.seen(&single).is_some_and(|seen| 2 * seen.calls < whole.calls);
            let others = (0..if is_cheap { values } else { values / 8 })
                .map(|number| with_other(&single, &[Part::RandomBytes], number));
            others.chain([plain.clone()]).find(fails)
        };

        let failing = if fails(&single) { single.clone() } else { otherwise()? };
        self.passes_in_usual_order(&failing).then_some(failing)
    }

    pub(super) fn passes_in_usual_order(&self, timeline: &CoreTimeline) -> bool {
        let usual = in_usual_order(timeline);
        self.trials.fails(&usual) == Some(false) && self.passes(&usual)
    }
}

const NO_WAITS: &str =
    "no task of tokio is known to wait: a main future is seen only once it has cloned its waker";

/// `timeline` with its report and its real time, if it has `failure`.
#[expect(clippy::disallowed_methods, reason = "the time of a run decides only how much a report explains")]
fn with_failure(
    core: &Core,
    timeline: CoreTimeline,
    failure: &Failure,
) -> Option<(CoreTimeline, RunReport, Duration)> {
    let began = Instant::now();
    let report = as_repeat(|| core.replay(&timeline));
    // The test may also fail in a way that the user knows.
    let is_same =
        report.findings.first()?.fingerprint() == failure.fingerprint() && !report.findings.are_all_known();
    is_same.then(|| (timeline, report, began.elapsed()))
}

/// A run in which a test fails again, with as little beside it as possible.
pub struct TestRun {
    core: Core,
    timeline: CoreTimeline,
    report: RunReport,
    took: Duration,
}

impl TestRun {
    /// The runs of `core` report no other failure beside `failure`, which `timeline` has.
    pub fn of(core: Core, timeline: &CoreTimeline, failure: &Failure) -> Option<Self> {
        let with_report = |timeline| with_failure(&core, timeline, failure);

        let single = alone(timeline, failure);
        let plain = undisturbed(&single);
        let others = (0..VALUES_FOR_RUN).map(|number| with_other(&plain, &[Part::RandomBytes], number));
        let found = [plain.clone(), single].into_iter().chain(others).find_map(with_report);

        let holds = || as_repeat(|| run_seen(&core, timeline, None)).holds;
        let with_late_jobs =
            || alone_with_late_jobs(timeline, failure, holds).into_iter().find_map(with_report);
        let (timeline, report, took) =
            found.or_else(with_late_jobs).or_else(|| with_report(timeline.clone()))?;
        Some(Self { core, timeline, report, took })
    }

    /// The same for a test that cannot be run alone.
    pub fn with_all_tests(core: Core, timeline: &CoreTimeline, failure: &Failure) -> Option<Self> {
        let (timeline, report, took) = with_failure(&core, timeline.clone(), failure)?;
        Some(Self { core, timeline, report, took })
    }

    /// Whether only a further run finds the user's line of `failure`: for a test of Rust that hangs, or that panics in a library.
    pub fn lacks_line(failure: &Failure) -> bool {
        failure.property == ENDLESS_TEST || !panics_in_libraries(failure).is_empty()
    }

    /// A sentence for each panic in a library, with its caller.
    pub fn callers_of_panics(&self) -> Vec<String> {
        of_panics(&|context| run_in(&self.core, &self.timeline, context), &self.report)
    }

    /// In real time.
    pub fn took(&self) -> Duration {
        self.took
    }

    /// Whether `failure` is a hang, or names the error of tokio's `timeout`.
    pub fn is_of_waiting(failure: &Failure) -> bool {
        is_stuck(failure) || names_timeout(failure) || sim_runtime::work::is_used_up(failure)
    }

    /// Its inputs.
    pub fn timeline(&self) -> &CoreTimeline {
        &self.timeline
    }

    /// As this run has it.
    pub fn failure(&self) -> &Failure {
        self.report.findings.first().expect("the run has failed")
    }

    /// Whether the failure needs an order of tasks. `rate` is the share of all runs that have it.
    pub fn needs_task_order(&self, rate: f64) -> bool {
        let settings = Settings { jobs: 1, ..Settings::default() };
        let observed = Observed { core: &self.core, cache: &RunCache::default(), kind: None, budget: None };
        let watch = Watch::default();
        let decide = || {
            let trials = Trials::new(&observed, self.timeline.clone(), &settings, &watch)?;
            Some(Inquiry { observed: &observed, trials }.tasks_decide(rate))
        };
        tokio_order::is_changed_in(&self.report.coverage) && as_repeat(decide) == Some(true)
    }

    /// The simulation whose runs report no other failure beside this one.
    pub fn core(&self) -> &Core {
        &self.core
    }

    /// The runs in which the test fails by itself, as they are found. `whole` is about runs with all tests.
    ///
    /// Other tests move all holds and delays, so the failure may need another seed. Those are tried while `may_go_on`. Runs without
    /// holds come first: each takes a fraction of the time, and a few delays show a class that a hundred holds do not.
    pub fn sightings_alone<'a>(
        &'a self,
        whole: &'a Sighting,
        may_go_on: &'a dyn Fn() -> bool,
    ) -> impl Iterator<Item = Sighting> + 'a {
        let controls = Vec::from_iter(whole.controls.iter().map(|it| alone(it, self.failure())));
        let is_alone =
            matches!(Circumstances::of(&self.timeline.overrides).selection, Some(Selection::One(_)));
        let own = is_alone.then(|| Sighting {
            timeline: self.timeline.clone(),
            controls: controls.clone(),
            ..whole.clone()
        });

        let fails = |timeline: &CoreTimeline| {
            let findings = self.core.replay(timeline).findings;
            findings.has_new_failure() && findings.first().map(Failure::fingerprint) == Some(whole.kind)
        };

        let unheld = without_holds(&alone(&whole.timeline, self.failure()));
        // Late jobs are few, and say more than a delay.
        let drawn = Circumstances::of(&unheld.overrides);
        let has_delays = drawn.lateness.is_some() && !drawn.has_late_jobs;
        let numbers = (0..RUNS_WITH_DELAYS).take_while(move |_| has_delays && may_go_on());
        let of_test = Sighting { controls: controls.clone(), ..whole.clone() };
        let with_delays = numbers.map(move |number| drawn_anew(&unheld, number)).filter(fails);
        let with_delays = with_delays.map(move |timeline| Sighting { timeline, ..of_test.clone() });

        let places = (0..controls.len()).take_while(|_| may_go_on());
        let of_control = move |place: usize| {
            if !fails(&controls[place]) {
                return None;
            }
            // All holds now fall on this test, so chance repeats its failure more often than in the search.
            let rate = whole.rate.max(1.0 / (place + 2) as f64);
            let mut controls = controls.clone();
            Some(Sighting { timeline: controls.remove(place), controls, rate, ..whole.clone() })
        };
        with_delays.take(SIGHTINGS_WITH_DELAYS).chain(own).chain(places.filter_map(of_control))
    }

    /// The tasks that wait in a test that does not end, or whose timeout has run out.
    pub fn waits(&self) -> Option<String> {
        let run = |context: &_| run_in(&self.core, &self.timeline, context);
        let examiner = Examiner { run: &run, report: &self.report, node_name: &|_| "the test".to_owned() };
        let of_timeout = || examiner.of_timeout().map(|view| view.text_of_timeout());
        let view = examiner.of_stuck_run().or_else(|| examiner.of_busy_run());
        if view.is_none() && is_stuck(self.failure()) && !self.report.findings.hosts.runtimes.is_empty() {
            return Some(NO_WAITS.to_owned());
        }
        view.map(|view| view.text()).or_else(of_timeout)
    }

    /// A sentence on the late jobs of this run, if the test passes without them.
    pub fn late_jobs(&self) -> Option<String> {
        if !Circumstances::of(&self.timeline.overrides).has_late_jobs {
            return None;
        }

        let seen = |timeline: &CoreTimeline| as_repeat(|| run_seen(&self.core, timeline, None));
        let are_needed =
            seen(&without_holds(&self.timeline)).has_passed(self.failure(), &seen(&self.timeline));
        are_needed.then(|| {
            format!("{JOB} began late, and later work overtook it; is it awaited, or its file flushed?")
        })
    }

    /// The decisions about tasks that the failure needs, as sentences.
    pub fn decisions(&self) -> Vec<String> {
        let kinds = [DecisionKind::Freedom, DecisionKind::TokioOrder];
        // Its report has named the test already.
        let test = Some(self.failure().shape.as_str());
        as_repeat(|| blame(&self.core, &self.timeline, &kinds, &|_| "the test".to_owned(), test))
    }
}
