//! Bounds the real time of spins that holds cause.
//!
//! A thread that is held within a lock-free queue makes the others spin. The cycle of a back-off has thousands of instructions in a debug
//! build, and to find it takes half a second. A logger with such a queue caused 82 such spins in a test of one second.

use crate::machine::Thread;
use crate::native::spin::Cycle;

/// In wake-ups. A plain spin lock costs less, also in a debug build.
const COST_OF_LONG_CYCLE: u64 = 1_000;

/// `thread` spins in `cycle`. If that is long, the sites at which threads are held now get no further holds in this process.
pub(in crate::run) fn note(thread: &Thread, cycle: &Cycle) {
    let is_sparing = thread.process.launch.tokio.as_ref().is_some_and(|watch| watch.is_only_for_tests());
    if is_sparing && cycle.cost_in_wake_ups() > COST_OF_LONG_CYCLE {
        let space = thread.process.space();
        let places = &mut *space.holds.places.borrow_mut();
        places.stalling.extend(places.held.iter().copied());
    }
}
