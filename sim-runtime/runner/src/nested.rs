//! Tests with the attribute that run under `faultrun test`, and so within a simulation.
//!
//! Nodes cannot run within a node. So the body of a tokio test runs as a plain test there, whose tasks faultrun orders. A test that needs
//! a simulation of its own is left out, and faultrun counts it as skipped.
//!
//! Not here: a plain test that starts nodes. The node tells faultrun, which then disregards the result of that test.

use std::panic::resume_unwind;

use crate::should_panic;

/// The way to the simulation around this process. An executable that can run nodes registers it.
pub struct Outer {
    /// Whether `faultrun test` runs this process.
    pub is_present: fn() -> bool,
    /// Tells it the name of a test that does not run.
    pub note_left_out: fn(&str),
}

inventory::collect!(Outer);

/// `None` unless `faultrun test` runs this process.
pub fn outer() -> Option<&'static Outer> {
    inventory::iter::<Outer>.into_iter().find(|outer| (outer.is_present)())
}

impl Outer {
    /// Ends the test with this `path` so that its harness reports no failure. The harness cannot skip a test that has begun.
    pub fn leave_out(&self, path: &str) {
        (self.note_left_out)(path);
        if let Some(expected) = should_panic::expected() {
            resume_unwind(Box::new(expected));
        }
    }
}
