//! The loops in which threads of node processes wait without a system call, as far as this process has found them.
//!
//! ```text
//!   run ──a thread would be hung──► place in its loop ──► noted for the seed ──► the run starts again, with a breakpoint there
//! ```
//!
//! Invariant: a run uses only the loops of its own seed. Those of other seeds only shorten the real time until it finds its own.
//! Not here: finding a loop, and holding a thread in it (the crate `sim-process`).

use std::sync::{Mutex, MutexGuard};

use serde::{Deserialize, Serialize};

use crate::verdict::RunReport;

/// The property of the failure that ends a run which has found a loop.
pub const FOUND: &str = "a thread waits in a loop";

/// A place that each round of a loop passes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WaitingLoop {
    /// The file name of the executable. It is empty for a function of a test.
    pub program: String,
    /// The address of an instruction, which is the same in each run.
    pub address: u64,
}

/// With their seeds, in the order in which they were found.
fn known() -> MutexGuard<'static, Vec<(u64, WaitingLoop)>> {
    static KNOWN: Mutex<Vec<(u64, WaitingLoop)>> = Mutex::new(Vec::new());
    KNOWN.lock().expect("nothing panics under this lock")
}

/// Notes a loop for all later runs of `seed`.
pub fn add(seed: u64, found: WaitingLoop) {
    let (mut known, entry) = (known(), (seed, found));
    if !known.contains(&entry) {
        known.push(entry);
    }
}

/// The loops that runs of `seed` use.
pub fn of_seed(seed: u64) -> Vec<WaitingLoop> {
    known().iter().filter(|(other, _)| *other == seed).map(|(_, found)| found.clone()).collect()
}

/// Whether any seed has such a loop.
pub fn any(is_wanted: &dyn Fn(&WaitingLoop) -> bool) -> bool {
    known().iter().any(|(_, found)| is_wanted(found))
}

/// Whether the run has ended early, and has to be run again.
pub fn has_found(report: &RunReport) -> bool {
    report.findings.failures.iter().any(|failure| failure.property == FOUND)
}

/// Calls `run` until it finds no new loop for `seed`. It ends, since a seed has few.
pub fn until_known<R>(seed: u64, mut run: impl FnMut() -> R) -> R {
    loop {
        let (before, result) = (of_seed(seed).len(), run());
        if of_seed(seed).len() == before {
            return result;
        }
    }
}
