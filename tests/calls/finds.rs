//! The assertion of the packages in this folder.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use sim_calls::Search;

/// Asserts that `search` reports a failure of each of the `kinds`. A test has only one such search, since its worker skips earlier ones.
pub fn finds(search: Search, kinds: &[&str]) {
    // What it finds must not depend on the load of the machine.
    let search = search.time_limit(Duration::from_secs(3_600));
    let Err(report) = catch_unwind(AssertUnwindSafe(|| search.run())) else { panic!("the search passes") };
    let report = report.downcast::<String>().expect("a report is text");
    for kind in kinds {
        let is_heading = |line: &str| line.starts_with("seed ") && line.contains(kind);
        assert!(report.lines().any(is_heading), "no failure is of the kind `{kind}`");
    }
}
