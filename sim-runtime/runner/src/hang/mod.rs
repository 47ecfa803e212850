//! Says which task of a hanging run waits at which line, and why.
//!
//! ```text
//!   the run again: which waits last? ──► again, with their stacks ──► experiments, one run each ──► view
//! ```
//!
//! A seed repeats, so passing runs pay nothing for this.
//!
//! | module | contents |
//! |---|---|
//! | `site` | the resource and the lines of a stack |
//! | `tasks` | the waits at which each task stands |
//! | `search` | the experiments, and the holders that they find |
//! | `futurelock` | futures that were woken and are no longer polled |
//! | `lost_wake` | tasks that can go on, and that nothing has woken |
//! | `causes` | the cause, and its evidence |
//! | `text` | the words |
//! | `threads` | those for the threads that a task node has started |
//! | `executors`, `others` | the tasks of other executors, and the threads of processes |
//! | `grown` | those for the waits that have grown in a slowdown |
//! | `lost_work` | the code that repeats or ceases in a stall or a slowdown |
//! | `blocked` | the waits in a stall that do not end, and the holders of their locks |
//! | `stall` | the node that is stuck, and its code |
//! | `excerpt` | the words for the stacks of these |
//! | `dropped` | those for futures that were dropped in the middle of I/O |
//! | `busy` | the view of a test that never comes to rest |
//! | `idle` | the tasks that show nothing of a stall |
//!
//! Invariants: a view changes no verdict, kind or digest; each of its runs has bounds.
//! Not here: how a run records its waits (`waits` in crate `sim-runtime`).

mod site;
mod tasks;
mod search;
mod futurelock;
mod lost_wake;
mod causes;
mod text;
mod threads;
mod executors;
mod others;
mod grown;
mod lost_work;
mod blocked;
mod stall;
mod excerpt;
mod dropped;
mod busy;
mod idle;

use std::cell::LazyCell;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering;
use std::time::Instant;

use sim_ordered::OrderedSet;
use sim_runtime::NodeId;
use sim_runtime::details::{Details, Part, Passage};
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, ENDLESS_COMMAND, ENDLESS_TEST, FAILED_TEST, Failure, RunReport};
use sim_runtime::waits::{Bounds, Examination, Plan, TaskLog, Until, WaitLog};

use self::causes::{Cause, Diagnosis};
use self::excerpt::Excerpt;
pub use self::lost_work::Slowdown;
use self::others::Others;
use self::search::{Deadline, Limit, Search};
use self::site::{Place, Resource};
pub use self::stall::{StallCode, Suspects};
use self::tasks::{Located, Task, Tasks};
use self::text::Writer;
use crate::certainty::sites::{Actions, Sites, sites_in_periods};
use crate::isolation::{Oversight, as_repeat, hung_after, isolated_under};

/// The properties of the runs that the executor ends as stuck.
const NOTHING_CAN_RUN: &str = "nothing can run again";
const TIME_LIMIT: &str = "time limit";

/// Marks a stuck run in which every thread waits without a timeout, although the executor still has timers.
#[derive(Debug)]
pub struct Deadlock;

impl Part for Deadlock {}

/// How the error of tokio's `timeout` is printed.
const ELAPSED: [&str; 2] = ["Elapsed(())", "deadline has elapsed"];
/// Only a paused clock ends a timer sooner.
const TICK_OF_TOKIO_NS: u64 = 1_000_000;

/// The threads of an examined run can switch at other moments, so it may end later than the plain one: by one part in so many, and by
/// this time.
const PARTS_OF_LATENESS: u64 = 8;
const LATENESS_NS: u64 = 20_000_000;

const DIFFERS: &str =
    "note: these waits are from a run of the same seed that has taken a slightly different course";

const NOT_REPEATED: &str = "note: the run that looks for them does not hang. There `Waker::will_wake` is always false, so look at futures \
    that compare their wakers";

/// The waiting tasks of a run.
#[derive(Clone, Debug)]
pub struct View {
    /// The cause, or else the number of the tasks.
    pub headline: String,
    /// Without indentation.
    pub lines: Vec<String>,
    has_cause: bool,
    /// A spin or its bounds have ended the examined run before the moment that was asked for.
    is_early: bool,
}

impl View {
    fn unknown() -> Self {
        let headline = "the waiting tasks are not known".to_owned();
        Self { headline, lines: vec![NOT_REPEATED.to_owned()], has_cause: false, is_early: false }
    }

    /// Whether the headline is a cause.
    pub fn has_cause(&self) -> bool {
        self.has_cause
    }

    /// The headline, and the other lines indented.
    pub fn text(&self) -> String {
        self.lines.iter().fold(self.headline.clone(), |text, line| format!("{text}\n  {line}"))
    }

    /// The text of a view from [`Examiner::of_timeout`], after the words for its moment.
    pub fn text_of_timeout(&self) -> String {
        format!("{} the time ran out: {}", if self.is_early { "before" } else { "when" }, self.text())
    }

    /// The `details` of a stuck run, with this view in place of the executor's list of tasks.
    pub fn applied_to(&self, mut details: Details) -> Details {
        let Some(stuck) = details.stuck.take() else { return details.postscript(self.text()) };

        details.sentence = self.text();
        // The reason of an invariant is a limit, and advises a longer one. That is no help against a cause.
        if let Some(reason) = stuck.reason.filter(|_| !self.has_cause) {
            details.sentence += &format!("\n  {reason}");
        }
        for passage in &mut details.sequel {
            if let Passage::Text(of_device) = passage {
                *of_device = Vec::from_iter(of_device.lines().map(str::trim_start)).join("\n  ");
            }
        }
        details
    }
}

/// Repeats one run to find its waits.
pub struct Examiner<'a> {
    /// Makes that run in a context.
    pub run: &'a (dyn Fn(&RunContext) -> RunReport + Sync),
    /// Its report.
    pub report: &'a RunReport,
    /// Names a node.
    pub node_name: &'a dyn Fn(NodeId) -> String,
}

impl Examiner<'_> {
    /// The view of a run that is stuck. `None` for any other.
    pub fn of_stuck_run(&self) -> Option<View> {
        let failure = self.report.findings.first().filter(|first| is_stuck(first))?;
        let Some(tasks) = self.tasks(Until::End) else {
            // The executor's list names the tasks of `sim-io`, but none of tokio.
            let has_tokio = !self.report.findings.hosts.runtimes.is_empty();
            return self.others(failure, None).view().or_else(|| has_tokio.then(View::unknown));
        };

        let is_at_rest = failure.property == NOTHING_CAN_RUN || failure.details().has::<Deadlock>();
        // The limit of a run doubles, or is far beyond its work.
        let rests_since_ns = if is_at_rest { u64::MAX } else { tasks.0.now_ns / 2 };
        let limit = Limit { deadline: Deadline::None, rests_since_ns };
        self.view_with(tasks, Some(limit), &|tasks| self.others(failure, Some(tasks)))
    }

    /// If the main future of a tokio node has failed after a timer ended its wait for something else: the view just before that timer.
    pub fn of_timeout(&self) -> Option<View> {
        let findings = &self.report.findings;
        let is_of_main =
            |first: &&Failure| first.category == Category::Crash || first.property == FAILED_TEST;
        let failure = findings.first().filter(is_of_main)?;
        if findings.hosts.runtimes.is_empty() {
            return None;
        }

        let (log, _) = self.log(Plan::default())?;
        if log.spinning.is_some() || log.cut_off_at.is_some() {
            let tasks = self.tasks_after(&log, Until::End)?;
            let has_timeout = |main: &Task| main.waits.iter().any(|wait| wait.site.is_within_timeout());
            let is_timed = tasks.0.awaited().any(has_timeout);
            return self.view(tasks, None).filter(|_| is_timed);
        }
        let main = log.tasks.iter().filter(|task| task.is_awaited).max_by_key(|task| task.latest_poll)?;

        // A test may clean up before it unwraps the result of its timeout.
        let names_timeout = names_timeout(failure);
        let mut polls =
            polls_after_wakes(main).into_iter().filter(|it| names_timeout || *it == main.latest_poll);
        let (tasks, limit) = polls.find_map(|poll| {
            let tasks = self.tasks(Until::Poll(poll))?;
            let before = tasks.0.awaited().find(|task| task.log.owner == main.owner)?;
            let limit = expired_limit(before, tasks.0.now_ns, failure, names_timeout)?;
            Some((tasks, limit))
        })?;
        self.view(tasks, Some(limit))
    }

    /// Sentences about the code of the failure, if that is a loss of throughput.
    pub fn of_slowdown(&self) -> Vec<String> {
        let failure = self.report.findings.first();
        let Some(slowdown) = failure.and_then(|it| it.details().part::<Slowdown>()) else {
            return Vec::new();
        };

        let mut excerpt = self.excerpt();
        let periods_ns = [slowdown.calm_ns.clone(), slowdown.slow_ns.clone()];
        let sites = self.sites(&slowdown.healthy, periods_ns, Actions::EffectsAndWaits);
        if let Some(log) = self.log_of_slowdown(slowdown) {
            grown::tell(&log, &sites, slowdown, &mut excerpt);
        }
        lost_work::tell_slowdown(&sites, slowdown, &mut excerpt);
        excerpt.into_sentences()
    }

    fn excerpt(&self) -> Excerpt<'_> {
        Excerpt::new(self.node_name, &self.report.findings.hosts.runtimes)
    }

    fn log_of_slowdown(&self, slowdown: &Slowdown) -> Option<WaitLog> {
        let periods = vec![slowdown.calm_ns.clone(), slowdown.slow_ns.clone()];
        let (log, report) =
            self.log(Plan { until: Until::Time(slowdown.slow_ns.end), periods, ..Plan::default() })?;

        // A run that takes another course may be slow at other times.
        let is_same = report.findings.first()?.details().part() == Some(slowdown);
        if is_same { Some(log) } else { None }
    }

    fn sites(&self, nodes: &[NodeId], periods_ns: [Range<u64>; 2], actions: Actions) -> Sites {
        // The stacks on the node of a process are the simulator's, and its runs are long.
        let hosts = &self.report.findings.hosts;
        let nodes = Vec::from_iter(nodes.iter().copied().filter(|node| !hosts.programs.contains(node)));
        if nodes.is_empty() || hosts.runtimes.is_empty() && !hosts.programs.is_empty() {
            return Sites::default();
        }
        sites_in_periods(self.run, self.report, nodes, periods_ns, actions)
    }

    /// The view after everything up to this virtual time, without a cause.
    pub fn at(&self, time_ns: u64) -> Option<View> {
        self.view(self.tasks(Until::Time(time_ns))?, None)
    }

    /// The lines of the program at which tasks wait at this virtual time. If some wait for a timer, only theirs.
    pub fn awaits_at(&self, time_ns: u64) -> Vec<String> {
        let Some((tasks, _)) = self.tasks(Until::Time(time_ns)) else { return Vec::new() };
        let mut waits = Vec::from_iter(tasks.all.values().flat_map(|task| &task.waits));
        if waits.iter().any(|wait| wait.resource == Resource::Timer) {
            waits.retain(|wait| wait.resource == Resource::Timer);
        }

        let own = waits.iter().filter_map(|wait| wait.site.places.iter().find(|it| it.is_of_program));
        Vec::from_iter(OrderedSet::from_iter(own.map(|place| place.text.clone())))
    }

    /// The futures that tasks of our executor have dropped in the middle of I/O before the failure, as sentences.
    ///
    /// `goes_down` says whether a node goes down at a time. A program that ends after an error drops what it was doing, which is no defect.
    pub fn dropped_io(&self, goes_down: &dyn Fn(NodeId, u64) -> bool) -> Vec<String> {
        let mut excerpt = self.excerpt();
        if let Some(log) = self.log_of_drops(goes_down) {
            dropped::tell(&log, &mut excerpt);
        }
        excerpt.into_sentences()
    }

    /// `is_exempt` says whether the drops on a node at a time are left out.
    fn log_of_drops(&self, is_exempt: &dyn Fn(NodeId, u64) -> bool) -> Option<WaitLog> {
        let findings = &self.report.findings;
        let is_repeatable = |first: &&Failure| {
            !matches!(first.category, Category::Hung | Category::Livelock | Category::Nondeterministic)
        };
        let first = findings.first().filter(is_repeatable).filter(|_| findings.hosts.runtimes.is_empty())?;
        let until = Until::Time(first.time_ns);
        let (census, _) =
            self.log(Plan { until, ..Plan::default() }).filter(|(log, _)| !log.dropped.is_empty())?;

        let stacks = Some(census.dropped.iter().map(|dropped| dropped.wait).collect());
        let (mut log, report) = self.log(Plan { until, stacks, ..Plan::default() })?;
        log.dropped.retain(|dropped| !is_exempt(log.tasks[dropped.task].owner.node, dropped.at_ns));
        (report.digest() == self.report.digest()).then_some(log)
    }

    /// Makes the runs of experiments, until their time is over.
    #[expect(clippy::disallowed_methods, reason = "real time decides only how much a report explains")]
    fn experimenter(&self) -> impl Fn(Plan) -> Option<WaitLog> {
        let began = Instant::now();
        move |plan| {
            let log = if began.elapsed() < hung_after() { self.log(plan)?.0 } else { return None };
            log.cut_off_at.is_none().then_some(log)
        }
    }

    /// Without a `limit`, no cause is looked for.
    fn view(&self, tasks: (Tasks, bool), limit: Option<Limit>) -> Option<View> {
        self.view_with(tasks, limit, &|_| Others::default())
    }

    fn view_with(
        &self,
        (tasks, is_same): (Tasks, bool),
        limit: Option<Limit>,
        find_others: &dyn Fn(&Tasks) -> Others,
    ) -> Option<View> {
        let run = self.experimenter();
        let limit = limit.filter(|_| tasks.spinning.is_none() && !tasks.is_cut_off);
        let search = limit.map(|limit| Search { tasks: &tasks, run: &run, limit });
        let others = LazyCell::new(|| find_others(&tasks));
        let Diagnosis { cause, holders, doubt } =
            search.map(|search| search.diagnosis(&|| &others)).unwrap_or_default();

        // Any other cause is complete without them.
        let has_others = matches!(cause, None | Some(Cause::Blocks(_)));
        let others = if has_others { (*others).clone() } else { Others::default() };

        let writer = Writer { tasks: &tasks, cause, holders, others, node_name: self.node_name };
        let others = &writer.others;
        let Some(mut view) = writer.view() else { return others.view() };
        view.lines.extend(doubt.map(|doubt| writer.note_of(doubt)));
        let hosts = &self.report.findings.hosts;
        let unseen = hosts
            .programs
            .iter()
            .filter(|node| !hosts.runtimes.contains(node) && !others.nodes.contains(node));
        let unseen = sim_runtime::words::listed(unseen.map(|node| (self.node_name)(*node)), 5);
        view.lines
            .extend((!unseen.is_empty()).then(|| format!("note: the threads of {unseen} are not shown")));
        view.lines.extend((!is_same).then(|| DIFFERS.to_owned()));
        Some(view)
    }

    /// One run finds the waits that last, and the next takes their stacks. Also returns whether that has the digest of the first.
    fn tasks(&self, until: Until) -> Option<(Tasks, bool)> {
        let (census, _) = self.log(Plan { until, ..Plan::default() })?;
        self.tasks_after(&census, until)
    }

    fn tasks_after(&self, census: &WaitLog, until: Until) -> Option<(Tasks, bool)> {
        let waits = census.tasks.iter().flat_map(|task| task.waits.iter().chain(&task.samples));
        let stacks = Some(waits.map(|wait| wait.number).collect());
        let bounds = Bounds { poll: census.cut_off_at, ..Bounds::default() };
        let (log, report) = self.log(Plan { until, stacks, bounds, ..Plan::default() })?;
        if log.spinning.is_some() || log.cut_off_at.is_some() {
            // That run has no end to compare.
            return Some((Tasks::of(log, until), true));
        }

        let category = |report: &RunReport| report.findings.category();
        let is_same = report.digest() == self.report.digest();
        (category(&report) == category(self.report)).then(|| (Tasks::of(log, until), is_same))
    }

    fn log(&self, mut plan: Plan) -> Option<(WaitLog, RunReport)> {
        let hosts = self.report.findings.hosts.clone();
        // Those of a server in another language are not ours to see, and its runs are long.
        // Beside a program in Rust, the view replaces the executor's list, and so needs the tasks of that list.
        let has_list = self.report.findings.first().is_some_and(|first| first.details().stuck.is_some());
        let replaces_list = has_list && !hosts.rust_programs.is_empty();
        if hosts.runtimes.is_empty() && !hosts.programs.is_empty() && !replaces_list {
            return None;
        }

        let end_ns = self.report.virtual_ns;
        // A brief run has its share of work as its bound.
        let is_brief = self.report.findings.first().is_some_and(sim_runtime::work::is_used_up);
        if plan.experiment.is_none() && !is_brief {
            plan.bounds.time_ns = Some(end_ns.saturating_add(end_ns / PARTS_OF_LATENESS + LATENESS_NS));
        }
        // A run with stacks is slower, and must come as far as the one before it.
        let allowed = hung_after().saturating_mul(if plan.stacks.is_some() { 2 } else { 1 });
        let is_overdue = plan.bounds.is_overdue.clone();
        let oversight = Oversight {
            on_age: &|age| is_overdue.store(age >= allowed, Ordering::Relaxed),
            last_words: &|| self.last_words(),
        };

        let run = self.run;
        let examined = move |context: RunContext| {
            let examination = Examination::new(Plan { hosts, is_brief, ..plan });
            let context = context.with_examination(examination.clone());
            // An experiment drops tasks that no program would.
            let report = catch_unwind(AssertUnwindSafe(|| run(&context))).ok()?;
            Some((examination.into_log(), report))
        };
        as_repeat(|| isolated_under(&oversight, examined))
    }

    /// The failure, for a process that must end because a poll of an examined run does not.
    fn last_words(&self) -> Option<String> {
        let Failure { category, property, evidence, .. } = self.report.findings.first()?;
        let seed = self.report.seed;
        Some(format!(
            "seed {seed}: {category}: {property}: {evidence}\n  note: a run that looks for the waits hangs:"
        ))
    }

    /// The report with the view in its evidence, if it is stuck.
    pub fn amended_report(&self) -> Option<RunReport> {
        let view = self.of_stuck_run()?;
        let mut report = self.report.clone();
        report.findings.first_mut()?.amend(|details| view.applied_to(details));
        Some(report)
    }
}

/// Whether its evidence has the error of tokio's `timeout`. That has passed through the program's panic or error, so only its text is left.
pub fn names_timeout(failure: &Failure) -> bool {
    ELAPSED.iter().any(|words| failure.evidence.contains(words))
}

/// Whether [`Examiner::of_stuck_run`] is about it.
pub fn is_stuck(failure: &Failure) -> bool {
    failure.category == Category::Stuck
        && [NOTHING_CAN_RUN, TIME_LIMIT, ENDLESS_COMMAND, ENDLESS_TEST].contains(&failure.property.as_str())
}

/// The numbers of the polls that have followed the latest wakes of `task` from outside, as that of a timer is. The latest comes first.
fn polls_after_wakes(task: &TaskLog) -> Vec<u64> {
    let wakes =
        task.waits.iter().filter_map(|wait| wait.end).filter(|end| end.is_wake && !end.is_within_poll);
    let polls = wakes.map(|end| if end.polls + 1 == task.polls { task.latest_poll } else { end.next_poll });
    let polls = OrderedSet::from_iter(polls.filter(|poll| *poll <= task.latest_poll));
    Vec::from_iter(polls).into_iter().rev().collect()
}

/// Whether the program has panicked in the line `place`.
fn has_panicked_at(failure: &Failure, place: &Place) -> bool {
    let line = format!("{}:", place.text);
    let panic = failure.details().panic.as_ref();
    // A panic that the run has not caught is known only from the words of Rust's own hook: in the output of a test or a process, or
    // in the message with which the program has passed it on.
    let of_program = panic.map_or(&failure.evidence, |panic| &panic.message);

    panic.is_some_and(|panic| panic.place.starts_with(&line))
        || of_program.contains(&format!("panicked at {line}"))
}

/// `None` unless a timer has just ended a wait of `main` for something else.
fn expired_limit(main: &Task, now_ns: u64, failure: &Failure, names_timeout: bool) -> Option<Limit> {
    let is_woken = |wait: &&Located| wait.wait.end.is_some_and(|end| end.is_wake);
    let timer = main.waits.iter().find(|wait| wait.resource == Resource::Timer && is_woken(wait))?;
    if !timer.site.is_within_timeout() && main.waits.iter().all(|wait| wait.resource == Resource::Timer) {
        return None;
    }

    let is_failure = names_timeout || timer.site.places.iter().any(|place| has_panicked_at(failure, place));

    // A task that was polled within the second half of the wait is busy, or slow. A paused clock jumps only while all tasks are idle.
    let is_paused = now_ns - main.log.polled_ns < TICK_OF_TOKIO_NS;
    Some(Limit {
        deadline: if is_failure { Deadline::Failed } else { Deadline::MayBeExpected },
        rests_since_ns: if is_paused { u64::MAX } else { main.log.polled_ns.midpoint(now_ns) },
    })
}
