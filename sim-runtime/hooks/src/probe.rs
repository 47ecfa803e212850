//! Points: moments of a program at which a fault may do harm.
//!
//! A fault at a random time rarely hits a critical state. So the program marks such states, and a test lets faults wait for them, with
//! `sim_io::nemesis::Aim::Point`.

use crate::backend::Backend;
pub use crate::names::Moment;

/// Marks that the current node passes `moment`. The point counts as hit if a fault strikes the node within 2 ms.
///
/// Outside a simulation it does nothing.
#[inline]
pub fn point(moment: Moment) {
    if let Some(backend) = Backend::linked() {
        (backend.point)(moment);
    }
}
