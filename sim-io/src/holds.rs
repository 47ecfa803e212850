//! Holds of threads as data: their fault, the conditions that decide them, and those that a run has had.
//!
//! ```text
//!   fault `hold_threads` ──PATTERN──► places with a breakpoint ──PLACE──► how one holds ──HIT──► whether, and for how long
//! ```
//!
//! Invariant: a hit without a hold has no effect on the program, so a timeline that pins all its holds runs as before.
//! Not here: places and breakpoints (the crate `sim-process`), and the search for fewer holds (`simulation/fewer_holds.rs`).

use std::cell::RefCell;
use std::time::Duration;

use sim_runtime::condition::{Condition, Override};

use crate::plan::FaultName;

/// While it is active on a node, threads of that node are held.
pub const HOLD_THREADS: FaultName = FaultName::new("hold_threads");
/// Its parameter: no hold is longer.
pub const LONGEST_US: &str = "longest_us";
/// The counter of holds.
pub const COUNTER: &str = "threads held";

/// By the node.
pub const PATTERN: Condition = Condition::new("hold pattern");
/// By the name of a file and an offset in it, or by a system call.
pub const PLACE: Condition = Condition::new("hold place");
/// By the fault, the place, the process and the number of the hit.
pub const HIT: Condition = Condition::new("hold hit");

/// The value that a condition had.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[allow(missing_docs, reason = "as in `Override`")]
pub struct Decision {
    pub key: u64,
    pub bits: u64,
}

/// One thread, held once.
#[derive(Copy, Clone, Debug)]
#[allow(missing_docs, reason = "the conditions describe the fields")]
pub struct Hold {
    pub pattern: Decision,
    pub place: Decision,
    pub hit: Decision,
    pub lasts: Duration,
}

/// The holds of a run, in the order of their beginnings.
#[derive(Default, Debug)]
pub struct Holds(pub RefCell<Vec<Hold>>);

/// Whether an override selects holds. Such a selection fits only the build for which it was made.
pub(crate) fn is_selection(edit: &Override) -> bool {
    [PATTERN, PLACE, HIT].iter().any(|condition| edit.condition == condition.name())
}
