//! The state of a shrinking that is under way, for another thread.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

use sim_runtime::verdict::RunReport;

use super::Shrunk;

/// Shows how far [`shrink_large_first`](super::shrink_large_first) is, also while a run takes long.
#[derive(Debug)]
pub struct Watch<C, P> {
    pub(super) runs: AtomicU64,
    best: Mutex<Option<(Shrunk<C, P>, RunReport)>>,
    pub(super) first: OnceLock<RunReport>,
}

impl<C, P> Default for Watch<C, P> {
    fn default() -> Self {
        Self { runs: AtomicU64::new(0), best: Mutex::new(None), first: OnceLock::new() }
    }
}

impl<C: Clone, P: Clone> Watch<C, P> {
    /// The smallest timeline so far, and the report of its run; `None` until the first run has failed.
    pub fn best(&self) -> Option<(Shrunk<C, P>, RunReport)> {
        let (best, report) = self.best.lock().unwrap_or_else(PoisonError::into_inner).clone()?;
        Some((Shrunk { tried: self.runs.load(Ordering::Relaxed), ..best }, report))
    }

    /// The report of the run that shrinking began with, once that has ended.
    pub fn first_report(&self) -> Option<&RunReport> {
        self.first.get()
    }

    pub(super) fn show(&self, best: &Shrunk<C, P>, report: RunReport) {
        self.first.get_or_init(|| report.clone());
        *self.best.lock().unwrap_or_else(PoisonError::into_inner) = Some((best.clone(), report));
    }
}
