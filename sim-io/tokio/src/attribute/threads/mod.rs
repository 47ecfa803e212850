//! Runs the seeds of a body with threads, each in a fork of the test's process.
//!
//! ```text
//!   seeds ──a fork each──► a failure ──with switches──► forks find the race, and the waits
//!                              └──without──► repeats within one process? ──yes──► explained there, as any task node is
//!                                                    └──no──► a fork finds the waits
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `speed` | decides whether a failure after a skip of time counts |
//! | `race` | searches the step that makes a failure certain |
//! | `freed` | finds the two places of a use after free |
//! | `text` | the words for stacks |
//! | `rate` | counts the failing seeds, for benchmarks of the scheduler |
//!
//! Invariant: the body does not run in the test's own process while a fork is still to come, so each fork has fresh statics.

mod speed;
mod race;
mod freed;
mod text;
mod rate;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use sim_io::runtime::guest::ForkedReport;
use sim_io::runtime::node::{NodeId, Owner};
use sim_io::runtime::observer::RunContext;
use sim_io::runtime::verdict::{Failure, RunReport, UNFIT_MACHINE};
use sim_io::runtime::work;
use sim_io::simulation::{Core, CoreTimeline};
use sim_io::{Category, Scenario};
use sim_process::task::threads::{self, Course, Ending, Inquiry, Moment, Timing};
use sim_runner::campaign::{FailedRun, Settings};
use sim_runner::hang::is_stuck;
use sim_runner::isolation::{as_repeat, isolated};
use sim_runner::refused::print_for_test;
use sim_runner::shrink::LargeReduction;
use sim_runner::testing::{self, Supervision, Test};
use sim_runner::variables::Logged;

use self::speed::Speed;
use super::body::Body;
use super::stage;
use crate::native;

const NODE_OF_BODY: Owner = Owner { node: NodeId(1), incarnation: 1 };

/// The property of a run whose fork has died.
const DIES: &str = "the process of the seed ends";

/// A test that names no number of seeds gets up to so many, while they have about so many steps together. Those take about ten seconds,
/// as a hundred node processes do.
const MOST_SEEDS: u64 = 1_000;
const STEPS_OF_SEARCH: u64 = 10_000_000;
/// A fork and a world take as long as so many steps.
const STEPS_OF_START: u64 = 5_000;

/// Returns why this machine or this build cannot have threads in a task node.
pub(super) fn prepare(test: &Test) -> Result<(), &'static str> {
    native::prepare_threads()?;
    // This crate stands for the other dependencies: the manual's profile optimises the simulator, but not this part of it.
    if cfg!(optimised) {
        print_for_test(
            &test.path(),
            "warning: not covered: switches of threads at atomic loads and stores, which an optimised build hides: \
             run the test with `opt-level = 0`",
        );
    }
    Ok(())
}

/// The executor's list of the tasks of a stuck run has only the simulator's own.
fn in_own_words(mut report: RunReport) -> RunReport {
    if let Some(failure) = report.findings.failures.iter_mut().find(|failure| is_stuck(failure)) {
        failure.amend(|mut details| {
            let reason = details.stuck.as_ref().and_then(|stuck| stuck.reason.clone());
            details.sentence = reason.unwrap_or_else(|| "every thread waits".to_owned());
            details
        });
    }
    report
}

/// A run that was no pass.
#[derive(Clone)]
struct Failed {
    timeline: CoreTimeline,
    report: RunReport,
    course: Course,
}

/// The simulation of a body, as a scenario whose runs are forks.
#[derive(Clone)]
pub(super) struct Forked(Arc<State>);

struct State {
    core: Core,
    body: Arc<Body>,
    hung_after: Duration,
    /// Those of the first run.
    steps: AtomicU64,
    failed: Mutex<Vec<Failed>>,
    /// The timelines that have failed after a skip of time.
    speeds: Mutex<Vec<(CoreTimeline, Speed)>>,
    /// The search is over, and its failure repeats without fresh statics.
    repeats_here: AtomicBool,
}

impl Forked {
    pub(super) fn new(core: Core, body: Arc<Body>) -> Self {
        Self(Arc::new(State {
            core,
            body,
            hung_after: Settings::default().hung_after,
            steps: AtomicU64::new(0),
            failed: Mutex::default(),
            speeds: Mutex::default(),
            repeats_here: AtomicBool::new(false),
        }))
    }

    /// A test that names no number of seeds gets more than others do.
    pub(super) fn run_seeds(&self, test: &Test, mut supervision: Supervision<'_>) {
        if let Some(seeds) = rate::wanted_seeds() {
            return rate::measure(self, seeds);
        }
        freed::warn_if_not_covered(test);
        let mut test = *test;
        if !self.0.body.settings.names_seeds {
            let (state, least) = (self.0.clone(), std::mem::replace(&mut test.seeds, MOST_SEEDS));
            // Steps decide, and not time, so each machine runs the same seeds.
            let count = move || STEPS_OF_SEARCH / (state.steps.load(Ordering::Relaxed) + STEPS_OF_START);
            supervision.affordable_seeds = Some(Arc::new(move || count().max(least)));
        }
        testing::run_supervised_seeds(&test, self.clone(), &supervision);
    }

    pub(super) fn run_one(&self, seed: u64) -> RunReport {
        let timeline = self.timeline(seed);
        as_repeat(|| isolated(|context| speed::run(self, &timeline, &context, Inquiry::default()))).0
    }

    /// What a run that has died, hung or used up its work means for the stages. `None` for any other.
    pub(super) fn ending_of(&self, run: &FailedRun) -> Option<stage::Ending> {
        // No node process is likely to have the same switches.
        let has_switches = self.failed(run)?.course.has_switches;
        match run.first.category {
            Category::Hung if has_switches => Some(stage::Ending::HangsAfterSwitches),
            Category::Crash if run.first.property == DIES && !has_switches => {
                Some(stage::Ending::EndsItsProcess)
            }
            _ if work::is_used_up(&run.first) && !has_switches => Some(stage::Ending::UsesUpWork),
            _ => None,
        }
    }

    /// Returns the lines of the report that only forks can find. No further seed may run afterwards.
    pub(super) fn examine(&self, run: &FailedRun) -> String {
        let Some(failed) = self.failed(run) else { return String::new() };
        let Failed { timeline, course, .. } = &failed;
        if run.first.is_from_machine()
            || matches!(run.first.category, Category::Hung | Category::Nondeterministic)
        {
            return String::new();
        }

        if work::is_used_up(&run.first) {
            let lines = self.of_tasks_at_rest(&failed) + &text::of_busy_threads(&course.stands);
            // To check that would take as long again. Each view of the waits checks its own run.
            self.0.repeats_here.store(!course.has_switches, Ordering::Relaxed);
            return lines;
        }
        // The heap of the test's own process does not know its free blocks.
        let needs_fork = course.has_switches || course.has_skipped_time || course.free.is_some();
        let at_end =
            || self.inquire(timeline, Inquiry { continuation: None, stacks: Some(Moment::End) }).1.stands;
        if !needs_fork && self.repeats_in_one_process(&failed) {
            // The usual report has the tasks.
            let lines = if is_stuck(&run.first) { text::of_own_threads(&at_end()) } else { String::new() };
            self.0.repeats_here.store(true, Ordering::Relaxed);
            return lines;
        }

        let mut lines = String::new();
        if is_stuck(&run.first) {
            lines += &text::of_waits(&at_end());
        }
        if run.first.property == DIES && course.steps > 0 {
            let stacks = Some(Moment::Step(course.steps));
            lines +=
                &text::of_last_step(&self.inquire(timeline, Inquiry { continuation: None, stacks }).1.stands);
        }
        if course.free.is_some() {
            lines += &freed::find(self, &failed);
        }
        lines += &self.of_late_thread(&failed).unwrap_or_default();
        if course.has_switches {
            lines += &race::find(self, &failed).unwrap_or_default();
        }
        lines + Speed::note(self.speed_of(timeline))
    }

    /// `None` unless a thread was late, and the failure needs that.
    fn of_late_thread(&self, Failed { timeline, course, .. }: &Failed) -> Option<String> {
        let delay = course.delay?;
        let punctual = Timing { is_punctual: true, ..self.timing_of(timeline) };
        let (without_delay, _) = self.inquire_with(timeline, Inquiry::default(), punctual);
        if without_delay.findings.first().is_some() {
            return None;
        }

        let at_delay = Inquiry { stacks: Some(Moment::Step(delay.step)), ..Inquiry::default() };
        Some(text::of_delay(delay, &self.inquire(timeline, at_delay).1.stands))
    }

    /// The waits of a run in which only threads have gone on, such as one that sleeps in a loop. Without switches, the usual report has them.
    fn of_tasks_at_rest(&self, Failed { timeline, course, .. }: &Failed) -> String {
        if !course.has_switches || course.steps_until_rest > course.steps / 2 {
            return String::new();
        }
        let stacks = Some(Moment::Step(course.steps_until_rest + 1));
        text::of_resting_tasks(&self.inquire(timeline, Inquiry { continuation: None, stacks }).1.stands)
    }

    fn failed(&self, run: &FailedRun) -> Option<Failed> {
        let all = self.0.failed.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter()
            .find(|it| it.report.seed == run.seed && it.report.findings.first() == Some(&run.first))
            .cloned()
    }

    fn repeats_in_one_process(&self, failed: &Failed) -> bool {
        let is_same = |report: RunReport| {
            report.digest() == failed.report.digest()
                && report.findings.category() == failed.report.findings.category()
        };
        let repeats = || (0..2).all(|_| is_same(as_repeat(|| self.0.core.replay(&failed.timeline))));
        failed.report.findings.first().is_some_and(|it| it.property != DIES)
            && threads::report_in_fork(Timing::default(), &repeats) == Some(true)
    }

    fn inquire(&self, timeline: &CoreTimeline, inquiry: Inquiry) -> (RunReport, Course) {
        self.inquire_with(timeline, inquiry, self.timing_of(timeline))
    }

    fn inquire_with(&self, timeline: &CoreTimeline, inquiry: Inquiry, timing: Timing) -> (RunReport, Course) {
        as_repeat(|| isolated(|context| self.run_in_fork(timeline, &context, inquiry, timing)))
    }

    fn speed_of(&self, timeline: &CoreTimeline) -> Option<Speed> {
        let speeds = self.0.speeds.lock().unwrap_or_else(PoisonError::into_inner);
        speeds.iter().find(|(known, _)| known == timeline).map(|(_, speed)| *speed)
    }

    fn note_speed(&self, timeline: &CoreTimeline, speed: Speed) {
        self.0.speeds.lock().unwrap_or_else(PoisonError::into_inner).push((timeline.clone(), speed));
    }

    fn timing_of(&self, timeline: &CoreTimeline) -> Timing {
        Speed::timing(self.speed_of(timeline))
    }

    fn run_in_fork(
        &self,
        timeline: &CoreTimeline,
        context: &RunContext,
        inquiry: Inquiry,
        timing: Timing,
    ) -> (RunReport, Course) {
        // The arguments may be on the stack of another thread.
        let (state, timeline) = (self.0.clone(), timeline.clone());
        let run =
            || (ForkedReport::of(state.core.run(&timeline, context), context), state.body.record().clone());

        let lost = |category, property: &str, evidence: String, has_switches: bool| {
            let failure = Failure::new(category, property, "", evidence);
            ForkedReport::of_lost_run(timeline.seed, failure, has_switches.then_some(NODE_OF_BODY))
                .into_report(context)
        };
        let (ending, course) = match threads::run_in_fork(inquiry, timing, state.hung_after, &run) {
            Ok(result) => result,
            Err(error) => {
                let report = lost(Category::Undecided, UNFIT_MACHINE, format!("cannot fork: {error}"), false);
                return (report, Course::default());
            }
        };

        let report = match ending {
            Ending::Returned((report, record)) => {
                state.body.record().add(record);
                in_own_words(report.into_report(context))
            }
            Ending::Died(how) => {
                lost(Category::Crash, DIES, format!("it dies with {how}"), course.has_switches)
            }
            Ending::Hung => {
                let seconds = state.hung_after.as_secs();
                let evidence = format!(
                    "a thread has neither waited nor made an atomic operation for {seconds} s of real time\n  \
                     help: `SIM_TOKIO=process` shows where it stands"
                );
                lost(Category::Hung, "a task never yields", evidence, course.has_switches)
            }
        };
        (report, course)
    }

    /// `None` once the runs are made in this process.
    fn in_forks(&self) -> Option<&Core> {
        (!self.0.repeats_here.load(Ordering::Relaxed)).then_some(&self.0.core)
    }

    /// `None` until then.
    fn here(&self) -> Option<&Core> {
        self.in_forks().is_none().then_some(&self.0.core)
    }
}

impl Scenario for Forked {
    type Config = <Core as Scenario>::Config;
    type Plan = <Core as Scenario>::Plan;

    fn config(&self, seed: u64) -> Self::Config {
        self.0.core.config(seed)
    }

    fn plan(&self, seed: u64, config: &Self::Config) -> Self::Plan {
        self.0.core.plan(seed, config)
    }

    fn timeline(&self, seed: u64) -> CoreTimeline {
        self.0.core.timeline(seed)
    }

    fn run(&self, timeline: &CoreTimeline, context: &RunContext) -> RunReport {
        let State { core, failed, steps, .. } = &*self.0;
        // Only the diagnosis of a seed that does not repeat has an observer, and that verdict ends the search.
        if self.here().is_some() || context.is_observed() {
            return core.run(timeline, context);
        }
        let failed = || failed.lock().unwrap_or_else(PoisonError::into_inner);
        if context.is_examined()
            && let Some(known) = failed().iter().find(|it| it.timeline == *timeline)
        {
            // The examination stays empty. `examine` has found the waits.
            return ForkedReport::of(known.report.clone(), context).into_report(context);
        }

        let inquiry = Inquiry { continuation: None, stacks: Some(Moment::EndOfWork) };
        let (report, course) = speed::run(self, timeline, context, inquiry);
        _ = steps.compare_exchange(0, course.steps, Ordering::Relaxed, Ordering::Relaxed);
        if report.findings.first().is_some() {
            failed().push(Failed { timeline: timeline.clone(), report: report.clone(), course });
        }
        report
    }

    fn explain(&self, timeline: &CoreTimeline) -> (RunReport, Vec<String>) {
        // A story needs further runs. The report has the race, and `SIM_LOGS` the events.
        self.here().map_or_else(|| (self.replay(timeline), Vec::new()), |core| core.explain(timeline))
    }

    fn explain_shrunk(&self, timeline: CoreTimeline) -> (CoreTimeline, Vec<String>) {
        if let Some(core) = self.here() {
            return core.explain_shrunk(timeline);
        }
        println!(
            "note: this failure is not shrunk: it depends on switches of threads, on fresh statics, or on freed memory"
        );
        (timeline, Vec::new())
    }

    fn page(&self, timeline: &CoreTimeline) -> Option<String> {
        let Some(core) = self.in_forks() else { return self.0.core.page(timeline) };
        let title = format!("{}, seed {}", core.name(), timeline.seed);
        threads::report_in_fork(self.timing_of(timeline), &|| core.tell_once(timeline).1.page(&title))
    }

    fn log_lines(&self, timeline: &CoreTimeline, logged: &Logged) -> Result<Vec<String>, String> {
        let Some(core) = self.in_forks() else { return self.0.core.log_lines(timeline, logged) };
        threads::report_in_fork(self.timing_of(timeline), &|| core.log_lines(timeline, logged))
            .unwrap_or_else(|| Ok(vec!["no log: the run ends its process".to_owned()]))
    }

    // Any change of a timeline moves the switches of its threads, so only a failure without them is shrunk.
    fn has_cheap_decisions(&self) -> bool {
        self.here().is_some_and(Core::has_cheap_decisions)
    }

    fn without_faults(&self, timeline: &CoreTimeline) -> Option<CoreTimeline> {
        self.here()?.without_faults(timeline)
    }

    fn reductions(&self, timeline: &CoreTimeline, failure: &Failure) -> Vec<CoreTimeline> {
        self.here().map(|core| core.reductions(timeline, failure)).unwrap_or_default()
    }

    fn large_reductions(
        &self,
        timeline: &CoreTimeline,
        failure: &Failure,
    ) -> Vec<LargeReduction<Self::Config, Self::Plan>> {
        self.here().map(|core| core.large_reductions(timeline, failure)).unwrap_or_default()
    }

    fn asserting(&self) -> Vec<&str> {
        self.0.core.asserting()
    }

    fn section(&self, counter: &str) -> &'static str {
        self.0.core.section(counter)
    }
}
