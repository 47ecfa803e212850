//! Progress of a run, for watchdogs on other threads.
//!
//! ```text
//!   executor ──steps──► RunMonitor ◄──mark── watchdog ──no step for too long──► task and stack of the hanging thread
//! ```
//!
//! Not here: what a watchdog does then (campaigns and isolated runs, in crate `sim-runner`).

use std::backtrace::Backtrace;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use sim_guard::ThreadSlot;
use sim_guard::interrupt::Registration;

use crate::context;
use crate::frames::Frames;
use crate::switches::MAY_WAIT_FOR_THREAD;
use crate::wait_reasons::describe;
use crate::world::Core;

/// Steps of the run that is under way; passed to its world by [`RunContext::with_progress`].
///
/// [`RunContext::with_progress`]: crate::observer::RunContext::with_progress
#[derive(Debug)]
pub struct RunMonitor {
    started_by: Option<String>,
    /// 0 while no run is under way, else its steps plus one. Progress within a step counts in the upper half.
    mark: AtomicU64,
    /// The run does work of the simulator's own, which may take any time.
    pub(crate) is_excused: AtomicBool,
    /// Set by the thread when it describes its hang.
    may_wait_for_thread: AtomicBool,
    seed: AtomicU64,
    thread: Arc<ThreadSlot>,
    hung_after: Option<Duration>,
}

impl Default for RunMonitor {
    /// Of runs that the calling thread starts.
    fn default() -> Self {
        Self {
            started_by: thread::current().name().map(str::to_owned),
            mark: AtomicU64::default(),
            is_excused: AtomicBool::default(),
            may_wait_for_thread: AtomicBool::default(),
            seed: AtomicU64::default(),
            thread: Arc::default(),
            hung_after: None,
        }
    }
}

impl RunMonitor {
    /// For a watchdog with this limit of real time. A node process that exceeds it is stopped, and its run ends as `hung`.
    pub fn with_limit(hung_after: Duration) -> Self {
        Self { hung_after: Some(hung_after), ..Self::default() }
    }

    pub(crate) fn hung_after(&self) -> Option<Duration> {
        self.hung_after
    }

    pub(crate) fn note_progress(&self) {
        self.mark.store(self.mark.load(Ordering::Relaxed).wrapping_add(1 << 32), Ordering::Relaxed);
    }

    /// Changes with every step; 0 while no run is under way.
    pub fn mark(&self) -> u64 {
        if self.is_excused.load(Ordering::Relaxed) {
            return self.mark.fetch_add(1 << 32, Ordering::Relaxed).wrapping_add(1 << 32);
        }
        self.mark.load(Ordering::Relaxed)
    }

    /// The seed of the latest run.
    pub fn seed(&self) -> u64 {
        self.seed.load(Ordering::Relaxed)
    }

    /// Describes a run that has taken no step for `waited`: its task, where that is known, and the stack.
    pub fn describe_hang(&self, waited: Duration) -> String {
        self.may_wait_for_thread.store(false, Ordering::Release);
        let seconds = waited.as_secs();
        let stack = self.thread.ask(describe_this_thread).unwrap_or_default();
        format!("no step for {seconds} s of real time: a task never yields{stack}")
    }

    /// Whether the [described](Self::describe_hang) hang may be due to the simulator: a loop waits for a thread that never gets its turn.
    pub fn may_wait_for_thread(&self) -> bool {
        self.may_wait_for_thread.load(Ordering::Acquire)
    }

    /// The name of the thread that started the run: of a test it is the test's.
    pub(crate) fn started_by(&self) -> Option<&str> {
        self.started_by.as_deref()
    }

    #[inline]
    pub(crate) fn set_steps(&self, steps: u64) {
        self.mark.store(steps.wrapping_add(1), Ordering::Relaxed);
    }
}

/// Notes that a run is under way on this thread, until it is dropped.
pub(crate) struct UnderWay {
    progress: Arc<RunMonitor>,
    _registration: Registration,
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        self.progress.mark.store(0, Ordering::Relaxed);
    }
}

impl Core {
    /// Notes that the run begins, or goes on, after `steps`.
    pub(crate) fn under_way(&self, steps: u64) -> Option<UnderWay> {
        let progress = self.progress.clone()?;
        progress.seed.store(self.seed, Ordering::Relaxed);
        progress.set_steps(steps);
        Some(UnderWay { _registration: progress.thread.register(), progress })
    }
}

/// The task that this thread polls, and the frames of its code.
fn describe_this_thread() -> String {
    let task = context::try_current().and_then(|world| {
        let id = world.core.current.get().task?;
        world.core.executor.try_borrow().is_ok().then(|| describe(&world.core, id))
    });
    let task = task.map(|task| format!(": {task}")).unwrap_or_default();

    let text =
        format!("{task}\n{}", Frames::parse(&Backtrace::force_capture().to_string()).within_tokio_task());
    if let Some(world) = context::try_current().filter(|world| world.core.has_threads_in_turns.get()) {
        if let Some(progress) = &world.core.progress {
            progress.may_wait_for_thread.store(true, Ordering::Release);
        }
        return format!("{}\n  note: {MAY_WAIT_FOR_THREAD}", text.trim_end());
    }
    text
}
