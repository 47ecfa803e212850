//! The manual's table of causes quotes the guesses of the report.

use sim_runner::determinism::{Cause, CauseKind};

const PAGE: &str = include_str!("../../../../sim-io/docs/guides/nondeterminism.md");

/// The page has a row that begins with the report's guess for `kind`.
#[track_caller]
pub fn assert_lists(kind: CauseKind) {
    let guess = Cause::new(kind).to_string();
    assert!(PAGE.contains(&format!("\n| {guess} |")), "the page has no row for: {guess}");
}
