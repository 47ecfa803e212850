//! Keeps forks of this process apart from running simulations, which may hold locks that the new process needs.
//!
//! This is a lock with many readers and one writer, from which a watchdog can remove a reader. Otherwise, one task that never
//! yields would stop every later run that starts a node process.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use sim_runtime::monitor::RunMonitor;

/// A run is known by its monitor.
type Run = Arc<RunMonitor>;

struct Gate {
    running: Vec<Run>,
    /// Runs that wait to go on, or to fork.
    waiting: Vec<Run>,
    waiting_forks: usize,
}

static GATE: Mutex<Gate> = Mutex::new(Gate { running: Vec::new(), waiting: Vec::new(), waiting_forks: 0 });
static CHANGED: Condvar = Condvar::new();

thread_local! {
    static CURRENT: RefCell<Option<Running>> = const { RefCell::new(None) };
}

fn gate() -> MutexGuard<'static, Gate> {
    GATE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn remove(runs: &mut Vec<Run>, run: &Run) {
    if let Some(at) = runs.iter().position(|other| Arc::ptr_eq(other, run)) {
        runs.swap_remove(at);
    }
}

fn wait_while(
    mut gate: MutexGuard<'static, Gate>,
    run: &Run,
    is_closed: fn(&mut Gate) -> bool,
) -> MutexGuard<'static, Gate> {
    if is_closed(&mut gate) {
        gate.waiting.push(run.clone());
        gate = CHANGED.wait_while(gate, is_closed).unwrap_or_else(PoisonError::into_inner);
        remove(&mut gate.waiting, run);
    }
    gate
}

/// The process is not forked until this is dropped.
pub(crate) struct Running(Run);

impl Running {
    pub(crate) fn begin(run: Run) -> Self {
        let mut gate = wait_while(gate(), &run, |gate| gate.waiting_forks > 0);
        gate.running.push(run.clone());
        Self(run)
    }

    /// The same for the thread of a watchdog. It must not queue behind a fork, which may wait for a run that hangs.
    pub(crate) fn begin_at_once() -> Self {
        let run = Run::default();
        gate().running.push(run.clone());
        Self(run)
    }

    /// One more for the same run. No fork can be under way, so it need not wait.
    pub(crate) fn another(&self) -> Self {
        gate().running.push(self.0.clone());
        Self(self.0.clone())
    }

    /// The same until this thread ends.
    pub(crate) fn begin_on_this_thread(run: Run) {
        CURRENT.set(Some(Self::begin(run)));
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        release(&self.0);
    }
}

/// Forks no longer wait for `run`.
pub(crate) fn release(run: &Run) {
    let mut gate = gate();
    remove(&mut gate.running, run);
    if gate.waiting_forks > 0 && gate.running.is_empty() {
        CHANGED.notify_all();
    }
}

/// Whether `run` waits for other runs. Then it is not the one that hangs.
pub(crate) fn is_waiting(run: &Run) -> bool {
    gate().waiting.iter().any(|other| Arc::ptr_eq(other, run))
}

/// Calls `wait`, which only waits for something outside of the process. Another run may fork the process meanwhile.
pub fn outside<R>(wait: impl FnOnce() -> R) -> R {
    let run = CURRENT.take().map(|running| running.0.clone());
    let result = wait();
    if let Some(run) = run {
        Running::begin_on_this_thread(run);
    }
    result
}

/// Calls `wait`, which waits for other runs. Those have watchdogs of their own, so the run of this thread does not hang meanwhile.
pub fn awaiting_other_runs<R>(wait: impl FnOnce() -> R) -> R {
    let Some(run) = CURRENT.with_borrow(|running| running.as_ref().map(|running| running.0.clone())) else {
        return wait();
    };

    gate().waiting.push(run.clone());
    let result = outside(|| catch_unwind(AssertUnwindSafe(wait)));
    remove(&mut gate().waiting, &run);
    result.unwrap_or_else(|payload| resume_unwind(payload))
}

/// Calls `fork` while no other simulation runs in this process, so that no lock is held that the new process may need. In the new
/// process `fork` must not return.
pub fn exclusively<R>(fork: impl FnOnce() -> R) -> R {
    let run =
        CURRENT.with_borrow(|running| running.as_ref().map(|running| running.0.clone())).unwrap_or_default();
    outside(|| {
        let mut gate = gate();
        gate.waiting_forks += 1;
        let mut gate = wait_while(gate, &run, |gate| !gate.running.is_empty());
        gate.waiting_forks -= 1;
        // The others go on when the mutex is free.
        CHANGED.notify_all();
        fork()
    })
}
