//! Where the real time of runs goes. One thread of a run is active at a time, so these are also the shares of the CPU.
//!
//! Invariant: no run reads them.
#![cfg_attr(not(supported), allow(dead_code, reason = "no node runs here"))]

use std::cell::Cell;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use sim_runtime::NodeId;

/// The time of the programs of a node, with that of the simulator for their calls.
pub struct Share {
    /// The node.
    pub node: NodeId,
    /// The last argument of [`begin_part`].
    pub part: &'static str,
    /// In all runs.
    pub time: Duration,
}

thread_local! {
    static PART: Cell<Option<&'static str>> = const { Cell::new(None) };
}

fn all() -> MutexGuard<'static, Vec<Share>> {
    static ALL: Mutex<Vec<Share>> = Mutex::new(Vec::new());
    ALL.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Names what the current run does from now on, and returns the former name. Time without a name is not counted.
pub fn begin_part(name: Option<&'static str>) -> Option<&'static str> {
    PART.replace(name)
}

/// Removes the shares so far.
pub fn take() -> Vec<Share> {
    std::mem::take(&mut all())
}

fn add(node: NodeId, part: &'static str, time: Duration) {
    let mut all = all();
    match all.iter_mut().find(|known| (known.node, known.part) == (node, part)) {
        Some(known) => known.time += time,
        None => all.push(Share { node, part, time }),
    }
}

/// Counts the time of `work` for the current node. The clock is coarse, so its ticks are samples.
#[cfg(supported)]
pub(crate) fn measure<T>(work: impl FnOnce() -> T) -> T {
    use crate::native::footprint::coarse_time;
    let Some(part) = PART.get() else { return work() };
    let (began, result) = (coarse_time(), work());
    let time = coarse_time() - began;
    if !time.is_zero() {
        add(sim_runtime::Handle::current().owner().node, part, time);
    }
    result
}

/// The CPU seconds of this process, and of its descendants that have ended.
pub fn cpu_seconds() -> f64 {
    #[cfg(supported)]
    return crate::native::footprint::cpu_seconds();
    #[cfg(not(supported))]
    0.0
}
