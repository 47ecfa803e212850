//! Waits for a process of a run, keeps its output, and decides when it is taken not to end.

use std::cell::Cell;
use std::time::Duration;

use faultrun_common::status;
use sim_io::Category;
use sim_io::time::timeout;
use sim_process::tokio_tasks::{Test, TokioWatch};
use sim_process::{Process, ProcessError, SpinWatch, without_colours};
use sim_runtime::details::Details;
use sim_runtime::rng::hash_name;
use sim_runtime::verdict::ENDLESS_COMMAND;
use sim_runtime::{Handle, NodeId};
use sim_world::circumstances::Current;
use sim_world::holds::Holds;

use super::suite::Suite;
use super::unjudged::SharedTranscript;
use super::verdict::Verdict;

pub(super) const NODE: NodeId = NodeId(1);

/// Limits of virtual time; holds extend the first. `go test` gives up after ten minutes, and prints its goroutines.
const LONGEST_SILENCE: Duration = Duration::from_secs(11 * 60);
pub(super) const LONGEST_RUN: Duration = Duration::from_secs(2 * 3_600);
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// Tests that keep working beyond the longest silence can take months.
const CHECK_LONG_TESTS_EVERY: Duration = Duration::from_secs(60);

/// Minutes of virtual time take as long in real time if a task keeps yielding, or wakes up each millisecond. So tests with tokio also
/// have a limit of work, which is lower once Rust's harness would call them slow. Beyond it, time is skipped, since they may be waiting
/// for a timer.
const TIMES_USUAL_WORK: u64 = 20;
/// The limit of time counts only beyond this, so that a test which always takes long can end.
const TIMES_USUAL_WORK_IF_SILENT: u64 = 2;
const FURTHER_WORK: u64 = 50_000;
const FURTHER_WORK_IF_SLOW: u64 = 5_000;
/// The work beyond that limit that ends a loop which makes no calls, and so skips no time.
const LAST_WORK: u64 = 50_000;
const SLOW_AFTER: Duration = Duration::from_secs(60);

pub(super) const KEPT_LINES: usize = 100_000;
const KEPT_CHARS: usize = 400;

/// Why a process is given up.
pub(super) enum Unfinished {
    Stuck(Box<Stuck>),
    /// Tests have used up their work, and no other does any.
    OutOfWork,
}

/// A process does not end.
pub(super) struct Stuck {
    pub(super) verdict: Verdict,
    /// If no test has ended for a long time: the reason in the words for one test.
    pub(super) of_tests: Option<String>,
    /// The reason for tests of Rust without tokio. `None` for a spin.
    pub(super) of_any_tests: Option<String>,
    /// Whether every thread waits without a timeout.
    pub(super) is_deadlock: bool,
}

/// The tests of a process with tokio.
pub(super) struct Watched<'a> {
    pub(super) watch: &'a TokioWatch,
    pub(super) suite: &'a Suite,
    /// The hash of the name of a test that has failed in the timeline of this run.
    pub(super) suspect: Option<u64>,
}

impl Watched<'_> {
    fn running(&self) -> impl Iterator<Item = Test> {
        self.watch.report().tests.into_iter().filter(|test| test.is_running)
    }

    /// `None` unless it is known for all tests that still run.
    fn usual_work(&self) -> Option<u64> {
        self.running().map(|test| self.suite.usual_work(&test)).min()?
    }

    /// Whether nothing but the time speaks against the tests that still run, which have done so much `work` in silence.
    fn may_take_long(&self, work: u64) -> bool {
        self.running().any(|test| match self.suite.usual_work(&test) {
            Some(usual) => work < usual.saturating_mul(TIMES_USUAL_WORK_IF_SILENT),
            None => !self.suite.busy.is_hanging(&test) && self.suspect != Some(hash_name(&test.name)),
        })
    }

    /// Why the tests that still run are taken not to end. The latest line that was no reminder came at `news`. Skips time if
    /// they are too busy to wait for. While they `keep_working`, no silence is too long.
    fn why_endless(&self, news: Moment, now: Moment, keep_working: bool) -> Option<String> {
        let silence = (now.time - news.time).saturating_sub(now.paused - news.paused);
        let further = if silence >= SLOW_AFTER { FURTHER_WORK_IF_SLOW } else { FURTHER_WORK };
        let work = now.work - news.work;
        let excess = work.checked_sub(further).and_then(|beyond_reserve| {
            beyond_reserve.checked_sub(self.usual_work()?.saturating_mul(TIMES_USUAL_WORK))
        });
        self.watch.skip_time(excess.is_some());

        let why = if silence >= LONGEST_SILENCE && !keep_working {
            format!("it still runs after {} minutes of virtual time", LONGEST_SILENCE.as_secs() / 60)
        } else if excess.is_some_and(|excess| excess >= LAST_WORK) {
            format!("it still runs after {TIMES_USUAL_WORK} times the work that all tests usually do")
        } else {
            return None;
        };
        self.running().next().map(|_| why)
    }
}

/// How far a run has come.
#[derive(Copy, Clone)]
struct Moment {
    time: Duration,
    /// See [`TokioWatch::work`].
    work: u64,
    /// The sum of its holds and delays.
    paused: Duration,
}

impl Moment {
    fn now(world: &Handle, watch: &TokioWatch) -> Self {
        let held: Duration = Holds::of(world).all.borrow().iter().map(|hold| hold.lasts).sum();
        let delayed: Duration = Current::of(world).delays.borrow().iter().map(|delay| delay.lasts).sum();
        Self { time: Duration::from_nanos(world.now_ns()), work: watch.work(), paused: held + delayed }
    }
}

pub(super) async fn wait_for(
    process: &mut Process,
    output: &Output,
    tests: &Watched<'_>,
) -> Result<Result<(), ProcessError>, Unfinished> {
    let mut spins = SpinWatch::begin(NODE);
    let mut news = None;
    let mut latest_work = Moment::now(&Handle::current(), tests.watch);
    let mut interval = CHECK_EVERY;
    loop {
        if let Ok(ended) = timeout(interval, &mut *process).await {
            // Observers see its last lines when this step ends.
            sim_runtime::yield_now().await;
            return Ok(ended);
        }

        let now = Moment::now(&Handle::current(), tests.watch);
        let has_news = output.has_news.take();
        let news = *news.insert(news.filter(|_| !has_news).unwrap_or(now));
        if now.work != latest_work.work {
            latest_work = now;
        } else if tests.running().any(|test| test.work_left == 0) {
            return Err(Unfinished::OutOfWork);
        }

        let is_working = now.time - latest_work.time < LONGEST_SILENCE;
        let is_silent = now.time - news.time >= LONGEST_SILENCE;
        let is_late = is_silent || output.counted_time() >= LONGEST_RUN / 4;
        let keep_working = is_late && is_working && tests.may_take_long(now.work - news.work);
        if keep_working {
            output.excused.update(|excused| excused + interval);
        }
        interval = if keep_working && is_silent { CHECK_LONG_TESTS_EVERY } else { CHECK_EVERY };

        if let Some(stuck) = of_endless_run(output, tests, [news, now], keep_working, &mut spins) {
            return Err(Unfinished::Stuck(Box::new(stuck)));
        }
    }
}

/// `None` while the command may still end.
fn of_endless_run(
    output: &Output,
    tests: &Watched<'_>,
    [news, now]: [Moment; 2],
    keep_working: bool,
    spins: &mut SpinWatch,
) -> Option<Stuck> {
    let world = Handle::current();
    let is_silent = now.time - output.last_line_at.get() >= LONGEST_SILENCE + now.paused;
    let of_tests = tests.why_endless(news, now, keep_working);

    let is_deadlock = sim_process::is_deadlocked(NODE);
    let (shape, why, of_tests) = if is_deadlock {
        let why = "it is in a deadlock, in which every thread waits without a timeout";
        ("deadlock", why.to_owned(), Some("nothing can wake it".to_owned()))
    } else if of_tests.is_some() || is_silent && tests.running().next().is_none() {
        let why =
            format!("it has printed no line for {} minutes of virtual time", LONGEST_SILENCE.as_secs() / 60);
        ("time limit", why, of_tests)
    } else if output.counted_time() >= LONGEST_RUN {
        (
            "time limit",
            format!("it still runs after {} hours of virtual time", LONGEST_RUN.as_secs() / 3_600),
            None,
        )
    } else {
        let mut verdict = of_endless_spin(spins.look(now.paused, output.last_line_at.get())?);
        verdict.details = verdict
            .details
            .notes(tests.running().map(|test| format!("the test `{}` has not ended", test.name)));
        return Some(Stuck { verdict, of_tests: None, of_any_tests: None, is_deadlock });
    };
    let details = Details::new(format!("the command does not end: {why}"))
        .notes(status::last_lines(&world, NODE))
        .notes(status::refused_calls(&world));
    let verdict =
        Verdict { category: Category::Stuck, property: ENDLESS_COMMAND, shape: shape.to_owned(), details };
    let of_any_tests = of_tests.clone().or(Some(why));
    Some(Stuck { verdict, of_tests, of_any_tests, is_deadlock })
}

/// The verdict is `hung`, since the user's limit for hangs decides when the run ends.
fn of_endless_spin(length: Duration) -> Verdict {
    let sentence = format!(
        "the command does not end: a thread has spun for {} s of virtual time, and still waits",
        length.as_secs()
    );
    let details = Details::new(sentence)
        .notes(status::last_lines(&Handle::current(), NODE))
        .advice(["if it only needs more time, raise `--hung-after-s`".to_owned()]);
    Verdict { category: Category::Hung, property: "end", shape: "spin".to_owned(), details }
}

#[derive(Default)]
pub(super) struct Output {
    pub(super) transcript: SharedTranscript,
    last_line_at: Cell<Duration>,
    /// Whether a line has come since the latest check, other than those with which nextest reminds of a slow test.
    has_news: Cell<bool>,
    /// The time for which tests have kept working, and have had only their limit of work.
    excused: Cell<Duration>,
}

impl Output {
    /// The time that counts towards [`LONGEST_RUN`].
    pub(super) fn counted_time(&self) -> Duration {
        Duration::from_nanos(Handle::current().now_ns()).saturating_sub(self.excused.get())
    }

    /// Silence counts from now on.
    pub(super) fn end_silence(&self) {
        if let Some(world) = Handle::try_current() {
            self.last_line_at.set(Duration::from_nanos(world.now_ns()));
        }
    }

    /// Returns whether it has kept the line.
    pub(super) fn add(&self, line: &str) -> bool {
        self.end_silence();
        let plain = plain_line(line);
        let is_slow = plain.as_ref().is_some_and(|plain| plain.trim_start().starts_with("SLOW ["));
        self.has_news.update(|has_news| has_news || !is_slow);

        let lines = &mut self.transcript.lock().lines;
        if lines.len() == KEPT_LINES {
            lines.pop_front();
        }
        let is_kept = plain.is_some();
        lines.extend(plain);
        is_kept
    }
}

/// As the readers of failures expect it. `None` if it is blank.
pub(super) fn plain_line(line: &str) -> Option<String> {
    let plain: String = without_colours(line).trim_end().chars().take(KEPT_CHARS).collect();
    (!plain.is_empty()).then_some(plain)
}
