//! Says how far a slow run has come, and shows its nodes if it is stuck or a signal interrupts it. Prints the announcements of runs.
//!
//! ```text
//!   during("the pilot run", ..) ──► runs of node processes ──each system call──► view ──► standard error
//! ```
//!
//! Invariant: real time decides when a run is looked at, and nothing in it.
//! Not here: the text about the nodes (crate `sim-process`), and progress over many runs (`progress`).
#![expect(clippy::disallowed_methods, reason = "waiting is about real time")]

use std::cell::Cell;
use std::collections::BTreeSet;
use std::io::{IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use sim_runner::{interruption, isolation, variables};
use sim_runtime::words::{escaped, printable};
use sim_runtime::{Handle, status};

use crate::out::print_news;
use crate::signals::{self, Interception};

/// A run is shown when it has taken this long. Each later pause is twice as long, up to the longest.
const FIRST_AFTER: Duration = Duration::from_secs(5);
const PAUSES: (Duration, Duration) = (Duration::from_millis(1), Duration::from_secs(60));

/// A terminal has one line, which appears after this time and is renewed as often.
const LIVE_EVERY: Duration = Duration::from_secs(1);

/// The work before a search that has no name of its own.
pub(crate) const PREPARING: &str = "preparing the runs";

/// What follows the status after a signal.
#[derive(Copy, Clone, PartialEq, Eq)]
enum OnSignal {
    EndProcess,
    /// The work abandons its runs, and reports what it has finished.
    Report,
}

struct Activity {
    name: String,
    began: Instant,
    on_signal: OnSignal,
    /// The age at which a run is shown.
    first_after: Duration,
    /// The earliest time of the next status, and the pause after that.
    next: (Instant, Duration),
    has_shown_signal: bool,
    /// Whether the user has asked for the nodes of every slow run, and not only of a stuck one.
    shows_nodes: bool,
    /// Whether progress replaces its own line.
    is_live: bool,
}

impl Activity {
    fn in_plain_words(&self) -> &str {
        let described = STEPS.get().and_then(|steps| steps.iter().find(|(name, _)| *name == self.name));
        described.map_or(&self.name, |(_, words)| words)
    }
}

/// The innermost one is the last. While one thread prepares runs, the others wait for it.
static ACTIVITIES: Mutex<Vec<Activity>> = Mutex::new(Vec::new());
static STEPS: OnceLock<&[(&str, &str)]> = OnceLock::new();
static HAS_LIVE_LINE: AtomicBool = AtomicBool::new(false);
static IS_QUIET: AtomicBool = AtomicBool::new(false);
static IS_VERBOSE: AtomicBool = AtomicBool::new(false);

/// A run is stuck if its clock advances by less than the first of these within the second, which is real time. Even the boot of
/// a JVM on a busy machine is faster.
const STUCK: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(60));

#[derive(Copy, Clone)]
struct WatchedRun {
    /// When it was first seen.
    began: Instant,
    /// When it is looked at again.
    due: Instant,
    /// When it was last seen to have advanced, and its virtual time then.
    advanced: (Instant, u64),
}

impl WatchedRun {
    fn new(now: Instant) -> Self {
        Self { began: now, due: now, advanced: (now, 0) }
    }

    fn seen_at(self, now: Instant, virtual_ns: u64) -> Self {
        let has_advanced = Duration::from_nanos(virtual_ns.saturating_sub(self.advanced.1)) >= STUCK.0;
        if has_advanced { Self { advanced: (now, virtual_ns), ..self } } else { self }
    }

    fn is_stuck(&self, now: Instant) -> bool {
        now - self.advanced.0 >= STUCK.1
    }
}

thread_local! {
    /// Each run has a thread of its own.
    static WATCHED: Cell<Option<WatchedRun>> = const { Cell::new(None) };
}

fn activities() -> MutexGuard<'static, Vec<Activity>> {
    ACTIVITIES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// With `--quiet`, nothing is announced, and only a signal shows a status.
pub(crate) fn set_quiet(quiet: bool) {
    IS_QUIET.store(quiet, Ordering::Relaxed);
}

/// Whether the command prints no progress.
pub fn is_quiet() -> bool {
    IS_QUIET.load(Ordering::Relaxed)
}

/// For names that are given to [`during`], says what the command is doing then: `starting the services`.
pub fn describe_steps(steps: &'static [(&str, &str)]) {
    STEPS.get_or_init(|| steps);
}

/// What the command is doing, if it is watched.
pub(crate) fn current_step() -> Option<String> {
    activities().last().map(|activity| activity.in_plain_words().to_owned())
}

/// With `--verbose`, each status has the nodes.
pub(crate) fn set_verbose(verbose: bool) {
    IS_VERBOSE.store(verbose, Ordering::Relaxed);
}

/// Calls `work`, and shows its runs under this `name`. A signal ends the process, after the status.
pub fn during<T>(name: &str, work: impl FnOnce() -> T) -> T {
    let _watch = Watch::begin(name, OnSignal::EndProcess);
    work()
}

/// Gives the present activity, if there is one, this `name` during `work`, which makes no runs.
pub fn renamed<T>(name: &str, work: impl FnOnce() -> T) -> T {
    let rename = |name: String| Some(std::mem::replace(&mut activities().last_mut()?.name, name));

    let former = rename(name.to_owned());
    let result = work();
    former.and_then(rename);
    result
}

/// Names a slow step that goes on beside other runs.
pub fn mention(step: &str) {
    if !is_quiet() {
        print_news(step);
    }
}

/// As [`during`], for the steps before the first seed of a campaign. After a signal, the exit status is that of an interrupted campaign.
pub fn before_seeds<T>(work: impl FnOnce() -> T) -> T {
    signals::set_before_seeds(true);
    let result = during(PREPARING, work);
    signals::set_before_seeds(false);
    result
}

/// As [`during`], for work that has [installed](signals::install) its own handlers.
pub(crate) fn until_interrupted<T>(name: &str, work: impl FnOnce() -> T) -> T {
    let _watch = Watch::begin(name, OnSignal::Report);
    work()
}

/// Whether the innermost activity has taken so long that the user gets news of it.
pub(crate) fn is_slow() -> bool {
    !is_quiet() && activities().last().is_some_and(|last| last.began.elapsed() >= last.first_after)
}

struct Watch {
    _interception: Option<Interception>,
}

impl Watch {
    fn begin(name: &str, on_signal: OnSignal) -> Self {
        let chosen_time = variables::progress_after().ok().flatten();
        let first_after = chosen_time.unwrap_or(FIRST_AFTER);
        let next = (Instant::now(), first_after.max(PAUSES.0) * 2);
        activities().push(Activity {
            name: name.to_owned(),
            began: Instant::now(),
            on_signal,
            first_after,
            next,
            has_shown_signal: false,
            shows_nodes: chosen_time.is_some() || IS_VERBOSE.load(Ordering::Relaxed),
            // Work that reports by itself also has a line of progress.
            is_live: on_signal == OnSignal::EndProcess && std::io::stderr().is_terminal(),
        });
        status::begin_viewing(view);
        // A run may make no system call for a long time.
        interruption::on_overdue(end_if_interrupted);
        Self { _interception: (on_signal == OnSignal::EndProcess).then(Interception::begin) }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        if HAS_LIVE_LINE.swap(false, Ordering::Relaxed) {
            replace_live_line("");
        }
        // The last run has ended before it saw the signal.
        end_if_interrupted();
        let mut activities = activities();
        activities.pop();
        if activities.is_empty() {
            status::end_viewing();
        }
    }
}

fn end_if_interrupted() {
    if status::is_interrupted()
        && activities().last().is_some_and(|last| last.on_signal == OnSignal::EndProcess)
    {
        signals::end_by_intercepted();
    }
}

/// Prints the line of [`Handle::announce`], once for each key.
pub(crate) fn announce(seed: u64, key: &str, line: &dyn Fn() -> String) {
    static KEYS: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let is_silent = is_quiet() || isolation::is_repeat() || status::is_interrupted();
    if !is_silent && KEYS.lock().unwrap_or_else(PoisonError::into_inner).insert(key.to_owned()) {
        let run = activities().last().map_or(format!("seed {seed}"), |activity| activity.name.clone());
        print_news(&format!("{run}: {}", escaped(&line())));
    }
}

fn view(world: &Handle, describe: &dyn Fn() -> String) {
    let now = Instant::now();
    let is_interrupted = status::is_interrupted();
    let run = WATCHED.get().unwrap_or(WatchedRun::new(now));
    if now < run.due && !is_interrupted {
        return;
    }

    let mut activities = activities();
    let Some(activity) = activities.last_mut() else { return };
    let headline = |name: &str, what: &str| {
        let real_s = (now - run.began).as_secs();
        let simulated_s = Duration::from_nanos(world.now_ns()).as_secs_f64();
        format!("{name}: {what} after {real_s} s ({simulated_s:.2} s simulated)")
    };
    if is_interrupted {
        if !std::mem::replace(&mut activity.has_shown_signal, true) {
            print(&format!("{}\n{}", headline(&activity.name, "interrupted"), describe()));
        }
        if activity.on_signal == OnSignal::EndProcess {
            signals::end_by_intercepted();
        }
        return;
    }

    let run = run.seen_at(now, world.now_ns());
    let (next, pause) = activity.next;
    let first_due = run.began + activity.first_after;
    if now >= next.max(first_due) {
        activity.next = (now + pause, (pause * 2).min(PAUSES.1).max(pause));
        let headline = headline(activity.in_plain_words(), "still running");
        if activity.shows_nodes || run.is_stuck(now) {
            print_unless_quiet(&format!("{headline}\n{}", describe()));
        } else if !activity.is_live {
            print_unless_quiet(&headline);
        }
    }

    let mut due = activity.next.0.max(first_due);
    if activity.is_live && !is_quiet() {
        let age = now - activity.began;
        if age >= LIVE_EVERY {
            HAS_LIVE_LINE.store(true, Ordering::Relaxed);
            replace_live_line(&format!("{}: {} s ", activity.in_plain_words(), age.as_secs()));
        }
        due = due.min(now + LIVE_EVERY);
    }
    WATCHED.set(Some(WatchedRun { due, ..run }));
}

/// Wrapping is off meanwhile, since a line that has wrapped could not be replaced.
fn replace_live_line(text: &str) {
    let _ = std::io::stderr().write_all(format!("\r\x1b[2K\x1b[?7l{text}\x1b[?7h").as_bytes());
}

fn print_unless_quiet(text: &str) {
    if !is_quiet() {
        print(text);
    }
}

/// Lines of logs are not wrapped.
fn print(text: &str) {
    let mut stderr = std::io::stderr();
    // A terminal may have a live line, or the echo of Ctrl-C.
    let clear = if stderr.is_terminal() { "\r\x1b[2K" } else { "" };
    let _ = stderr.write_all(format!("{clear}{}\n", printable(text.trim_end())).as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_is_stuck_only_if_its_clock_stands_still() {
        let began = Instant::now();
        let later = began + STUCK.1;
        let run = WatchedRun::new(began).seen_at(began, 5_000_000_000);

        assert!(!run.seen_at(later, 6_000_000_000).is_stuck(later));
        assert!(run.seen_at(later, 5_000_001_000).is_stuck(later));
        assert!(!run.is_stuck(began + STUCK.1 / 2));
    }
}
