//! The loops in which threads of node processes wait without a system call.
//!
//! ```text
//!   run ──a thread would be hung──► place in its loop ──► noted for the seed ──► the run starts again, with a breakpoint there
//! ```
//!
//! Invariant: a run uses the loops that its world was given when it was built, and no others. Those come from earlier runs of the
//! same seed in the same simulation, or from its timeline file.
//!
//! Not here: finding a loop, and holding a thread in it (the crate `sim-process`).

use std::sync::{Arc, Mutex, MutexGuard};

use serde::{Deserialize, Serialize};

use crate::Handle;
use crate::verdict::RunReport;

/// The property of the failure that ends a run which has found a loop.
pub(crate) const FOUND: &str = "a thread waits in a loop";

/// A place that each round of a loop passes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WaitingLoop {
    /// The file name of the executable. It is empty for a function of a test.
    pub program: String,
    /// The address of an instruction, which is the same in each run.
    pub address: u64,
}

/// The loops that the runs of one simulation have found. Its clones share them.
#[derive(Clone, Default)]
pub struct FoundLoops(Arc<Mutex<Vec<(u64, WaitingLoop)>>>);

impl FoundLoops {
    /// Returns the loops with their seeds, in the order in which they were found.
    fn all(&self) -> MutexGuard<'_, Vec<(u64, WaitingLoop)>> {
        self.0.lock().expect("nothing panics under this lock")
    }

    /// Notes a loop for all later runs of `seed`.
    pub fn add(&self, seed: u64, found: WaitingLoop) {
        let mut all = self.all();
        let entry = (seed, found);
        if !all.contains(&entry) {
            all.push(entry);
        }
    }

    /// Returns the loops that the next run of `seed` uses.
    pub fn of_seed(&self, seed: u64) -> Vec<WaitingLoop> {
        self.all().iter().filter(|(other, _)| *other == seed).map(|(_, found)| found.clone()).collect()
    }

    /// Calls `run` until it finds no new loop for `seed`. It ends, since a seed has few.
    pub fn until_known<R>(&self, seed: u64, mut run: impl FnMut() -> R) -> R {
        loop {
            let before = self.of_seed(seed).len();
            let result = run();
            if self.of_seed(seed).len() == before {
                return result;
            }
        }
    }
}

/// The loops of one run, and where it notes a new one.
pub(crate) struct LoopsOfRun {
    used: Vec<WaitingLoop>,
    found: FoundLoops,
}

#[doc(hidden)]
impl Handle {
    /// Gives this run the loops that `found` has for its seed. Only the first call has an effect.
    pub fn use_waiting_loops(&self, found: &FoundLoops) {
        let of_run = || LoopsOfRun { used: found.of_seed(self.seed()), found: found.clone() };
        self.core.waiting_loops.get_or_init(of_run);
    }

    /// Returns the loops in which this run holds threads. It is `None` if nobody would repeat the run with a new one.
    pub fn waiting_loops(&self) -> Option<&[WaitingLoop]> {
        self.core.waiting_loops.get().map(|loops| loops.used.as_slice())
    }

    pub(crate) fn note_waiting_loop(&self, found: WaitingLoop) {
        if let Some(loops) = self.core.waiting_loops.get() {
            loops.found.add(self.seed(), found);
        }
    }
}

/// Whether the run has ended early, and has to be run again.
pub fn has_found(report: &RunReport) -> bool {
    report.findings.failures.iter().any(|failure| failure.property == FOUND)
}

/// Calls `run` until the `report` of its result has found no loop. It is for callers that know the simulation only as a scenario.
pub fn until_none_is_found<R>(mut run: impl FnMut() -> R, report: impl Fn(&R) -> Option<&RunReport>) -> R {
    loop {
        let result = run();
        if !report(&result).is_some_and(has_found) {
            return result;
        }
    }
}
