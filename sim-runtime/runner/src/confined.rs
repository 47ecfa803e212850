//! Lets the threads of runs inherit a seccomp filter that their caller does not have.
//!
//! Not here: the filter (`native/confinement` in crate `sim-process`).

use std::cell::Cell;

use sim_runtime::ambient::real_threads::{Parent, unlisted_from};

/// Returns the thread with the filter, if runs need one. An executable that can run task nodes registers it.
pub struct Confinement(pub fn() -> Option<Parent>);

inventory::collect!(Confinement);

thread_local! {
    static IS_FOR_RUNS: Cell<bool> = const { Cell::new(false) };
}

/// Calls `spawn`, which starts the thread of a run or a worker. That thread first calls [`enter`].
pub(crate) fn start<R>(spawn: impl FnOnce() -> R) -> R {
    // A worker passes its own filter on, so the seeds of a campaign wait for no other thread.
    let confinement = inventory::iter::<Confinement>.into_iter().next().filter(|_| !is_for_runs());
    unlisted_from(confinement.and_then(|Confinement(parent)| parent()), spawn)
}

pub(crate) fn enter() {
    IS_FOR_RUNS.set(true);
}

/// Whether this is the thread of a run, or a worker that starts those.
pub fn is_for_runs() -> bool {
    IS_FOR_RUNS.get()
}
