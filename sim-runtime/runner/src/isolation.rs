//! A new thread for every run.
//!
//! ```text
//!   caller ──starts──► thread that no run has used ──result──► caller
//!      └── watches the steps of the run: none for too long ──► the process ends with an error
//! ```
//!
//! std keeps the keys of its hash maps in a thread-local, and programs keep caches there. A run on a used thread would
//! inherit both, so that a seed fails after others and passes alone.
//!
//! Invariants: no two runs share a thread; how a run was started makes no difference to it; the process is forked only while no
//! simulation runs in it.
//! Not here: statics, which all runs of a process share ([`crate::determinism`] finds them).

use std::cell::Cell;
use std::io::Write;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use sim_runtime::monitor::RunMonitor;
use sim_runtime::observer::RunContext;
use sim_runtime::words::printable;

use crate::fork_gate::{self, Running};
pub use crate::fork_gate::{awaiting_other_runs, exclusively, outside};
use crate::overrun::{self, Limit};
use crate::{confined, interruption, variables};

/// The stack of a thread that runs a simulation.
pub(crate) const STACK_BYTES: usize = 8 << 20;

/// The seconds of [`set_hung_after`]; 0 before.
static HUNG_AFTER_S: AtomicU64 = AtomicU64::new(0);

/// Sets the limit of all later runs of this process that have none of their own. It takes precedence over `SIM_HUNG_AFTER`.
pub fn set_hung_after(seconds: u64) {
    HUNG_AFTER_S.store(seconds, Ordering::Relaxed);
}

/// How long a run may go without a step, in real time: [`set_hung_after`], `SIM_HUNG_AFTER` in seconds, or 20 s.
///
/// # Panics
/// If the variable is invalid. Tests and commands have checked it before.
pub(crate) fn hung_after() -> Duration {
    match HUNG_AFTER_S.load(Ordering::Relaxed) {
        0 => variables::hung_after().unwrap_or_else(|error| panic!("{error}")),
        seconds => Duration::from_secs(seconds),
    }
}

/// Calls `run` on a new thread and returns its result. The run makes its world in the context that it is given.
///
/// A run that takes no step for 20 s of real time (`SIM_HUNG_AFTER=60`: 60 s) is stuck in a poll. In a campaign this is
/// a verdict; here the caller needs the result, so the process ends with an error. A node process that hangs is
/// always a verdict.
///
/// # Panics
/// If `run` does, with the same payload.
pub fn isolated<R: Send>(run: impl FnOnce(RunContext) -> R + Send) -> R {
    isolated_under(&Oversight { on_age: &|_| {}, last_words: &|| None }, run)
}

/// What the caller of an isolated run does while it waits.
pub(crate) struct Oversight<'a> {
    /// Gets the real time that the run has taken, twice a second.
    pub(crate) on_age: &'a dyn Fn(Duration),
    /// They are printed if the run hangs, since the process then ends.
    pub(crate) last_words: &'a dyn Fn() -> Option<String>,
}

/// The same as [`isolated`].
pub(crate) fn isolated_under<R: Send>(
    oversight: &Oversight<'_>,
    run: impl FnOnce(RunContext) -> R + Send,
) -> R {
    // Before the run: a process that is forked while another thread reads variables can never set any.
    let hung_after = hung_after();
    let limit = Limit::of(1);
    let progress = Arc::new(RunMonitor::with_limit(hung_after));
    // The caller may be a run that repeats itself to judge a failure. Its own watchdog must not count that time.
    awaiting_other_runs(|| {
        on_new_thread(&progress, run, &mut |end| {
            end_process_if_hung(&progress, hung_after, limit.as_ref(), oversight, end)
        })
    })
}

/// The same, where the caller has a watchdog that looks at `progress`.
pub(crate) fn isolated_with<R: Send>(
    progress: &Arc<RunMonitor>,
    run: impl FnOnce(RunContext) -> R + Send,
) -> R {
    on_new_thread(progress, run, &mut |_| {})
}

fn on_new_thread<R: Send>(
    progress: &Arc<RunMonitor>,
    run: impl FnOnce(RunContext) -> R + Send,
    watch: &mut dyn FnMut(&End),
) -> R {
    let mut result = None;
    run_on_new_thread(progress, Box::new(|context| result = Some(run(context))), watch);
    result.expect("the run has returned")
}

/// Not generic, since each caller would compile its own copy of std's threads.
fn run_on_new_thread(
    progress: &Arc<RunMonitor>,
    run: Box<dyn FnOnce(RunContext) + Send + '_>,
    watch: &mut dyn FnMut(&End),
) {
    let is_repeat = is_repeat();
    HAS_BEGUN_RUN.store(true, Ordering::Relaxed);
    // The caller may be a run itself.
    outside(|| {
        let end = &End { has_come: AtomicBool::new(false), caller: thread::current() };
        thread::scope(|scope| {
            // The process is not forked meanwhile: starting a thread takes locks, too, on both sides.
            let starting = Running::begin(progress.clone());
            let being_started = starting.another();
            let work = move || {
                drop(being_started);
                let _running = EndOnDrop(end);
                Running::begin_on_this_thread(progress.clone());
                IS_REPEAT.set(is_repeat);
                IS_OF_RUN.set(true);
                confined::enter();
                run(RunContext::default().with_progress(progress.clone()))
            };
            let builder = thread::Builder::new().name("simulation".to_owned()).stack_size(STACK_BYTES);
            let thread =
                confined::start(|| builder.spawn_scoped(scope, work)).expect("the system can start a thread");
            drop(starting);
            watch(end);
            thread.join().unwrap_or_else(|payload| resume_unwind(payload))
        })
    })
}

/// The end of a run. A channel would wake the caller while it holds a lock, which costs a short run two more context switches.
struct End {
    has_come: AtomicBool,
    caller: Thread,
}

impl End {
    #[expect(clippy::disallowed_methods, reason = "the watchdog counts real time")]
    fn comes_within(&self, limit: Duration) -> bool {
        let began = Instant::now();
        while !self.has_come.load(Ordering::Acquire) {
            let Some(rest) = limit.checked_sub(began.elapsed()) else { return false };
            thread::park_timeout(rest);
        }
        true
    }
}

struct EndOnDrop<'a>(&'a End);

impl Drop for EndOnDrop<'_> {
    fn drop(&mut self) {
        self.0.has_come.store(true, Ordering::Release);
        self.0.caller.unpark();
    }
}

/// Returns when the run has ended.
fn end_process_if_hung(
    progress: &Arc<RunMonitor>,
    hung_after: Duration,
    limit: Option<&Limit>,
    oversight: &Oversight<'_>,
    end: &End,
) {
    // Checks are counted, not seconds: a process that was stopped, as by a debugger, is not hung.
    const EVERY: Duration = Duration::from_millis(500);
    let most = hung_after.as_millis() / EVERY.as_millis();
    let (mut last, mut unchanged) = (0, 0);
    let mut age = Duration::ZERO;
    while !end.comes_within(EVERY) {
        interruption::act_if_overdue();
        age += EVERY;
        (oversight.on_age)(age);
        if let Some(limit) = limit {
            limit.end_process_if_overdue();
        }

        let mark = progress.mark();
        unchanged =
            if mark == last && mark != 0 && !fork_gate::is_waiting(progress) { unchanged + 1 } else { 0 };
        last = mark;
        if unchanged >= most {
            if let Some(words) = (oversight.last_words)() {
                let _ = writeln!(std::io::stderr(), "{}", printable(&words));
            }
            print_hang(progress.seed(), &progress.describe_hang(hung_after));
            std::process::exit(101);
        }
    }
    overrun::expect(age);
}

/// Prints past the capture of the test harness, which would lose the text.
pub(crate) fn print_hang(seed: u64, hang: &str) {
    let _ = writeln!(std::io::stderr(), "error: seed {seed} hangs: {}", printable(hang));
}

static HAS_BEGUN_RUN: AtomicBool = AtomicBool::new(false);

thread_local! {
    static IS_REPEAT: Cell<bool> = const { Cell::new(false) };
    static IS_OF_RUN: Cell<bool> = const { Cell::new(false) };
}

/// Whether any run of this process has begun.
pub fn has_begun_run() -> bool {
    HAS_BEGUN_RUN.load(Ordering::Relaxed)
}

/// Whether this thread was started for a run. It still drops values after the end of its world.
pub fn is_thread_of_run() -> bool {
    IS_OF_RUN.get()
}

/// Calls `start`, whose runs only confirm or explain an earlier one. They do not print its diagnostics again.
pub fn as_repeat<R>(start: impl FnOnce() -> R) -> R {
    let before = IS_REPEAT.replace(true);
    let result = catch_unwind(AssertUnwindSafe(start));
    IS_REPEAT.set(before);
    result.unwrap_or_else(|payload| resume_unwind(payload))
}

/// Whether the run on this thread was started within [`as_repeat`]. Nothing in the run may depend on it.
pub fn is_repeat() -> bool {
    IS_REPEAT.get()
}
