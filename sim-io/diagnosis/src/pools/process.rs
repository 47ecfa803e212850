//! What the simulations of one process know of each other's threads. Statics belong to the process, so the pool that one of them has
//! started is dead for all.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use sim_ordered::OrderedSet;
use sim_runner::isolation::awaiting_other_runs;

/// Only a run that hangs keeps a failing one waiting for so long, and that has a verdict of its own.
const LONGEST_WAIT: Duration = Duration::from_secs(20);

static STATE: Mutex<State> = Mutex::new(State { finders: OrderedSet::new(), next_finder: 0, suspects: 0 });
static FINDER_HAS_ENDED: Condvar = Condvar::new();

struct State {
    finders: OrderedSet<u64>,
    next_finder: u64,
    /// How many [`Suspicion`]s are raised.
    suspects: usize,
}

fn state() -> MutexGuard<'static, State> {
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Marks a run that starts a thread at a new site, and is not judged yet. Other runs may already be using that thread.
pub(super) struct Finder(u64);

impl Finder {
    pub(super) fn new() -> Self {
        let mut state = state();
        let id = state.next_finder;
        state.next_finder += 1;
        state.finders.insert(id);
        Self(id)
    }

    /// Waits for those that exist now.
    pub(super) fn await_all() {
        let awaited = state().finders.clone();
        if awaited.is_empty() {
            return;
        }
        let is_under_way = |state: &mut State| awaited.iter().any(|id| state.finders.contains(id));
        awaiting_other_runs(|| {
            let waited = FINDER_HAS_ENDED.wait_timeout_while(state(), LONGEST_WAIT, is_under_way);
            // A run that hangs delays only one failure.
            waited.unwrap_or_else(PoisonError::into_inner).0.finders.retain(|id| !awaited.contains(id));
        });
    }
}

impl Drop for Finder {
    fn drop(&mut self) {
        state().finders.remove(&self.0);
        FINDER_HAS_ENDED.notify_all();
    }
}

/// Whether a simulation may have left a dead thread in a static.
#[derive(Default)]
pub(super) struct Suspicion(AtomicBool);

impl Suspicion {
    pub(super) fn raise(&self) {
        let mut state = state();
        state.suspects += usize::from(!self.0.swap(true, Ordering::Relaxed));
    }

    /// Also counts simulations that no longer exist.
    pub(super) fn is_raised_elsewhere(&self) -> bool {
        state().suspects > usize::from(self.0.load(Ordering::Relaxed))
    }
}
