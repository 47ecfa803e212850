//! Reads the results of tests from the output of their runner, and from the ends of its processes.

mod counts;
mod early_end;
mod failed_totals;
mod naming;
pub mod pipelines;
pub mod results;
pub mod runners;
mod success;
mod totals;

pub use early_end::{has_stopped_early, has_unplanned_failure};
pub use failed_totals::has_unread_failures;
pub use success::{Success, why_empty};
pub use totals::TestTotals;

/// The name of the check that a test command decides.
pub const CHECK: &str = "tests pass";
