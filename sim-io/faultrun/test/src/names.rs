//! The names that runs and the report of a search share.

/// The counter of runs with a second thread or process.
pub(crate) const CONCURRENT: &str = "runs with several threads";
/// The counter of runs in which no test is known to have passed.
pub(crate) const NOTHING_PASSED: &str = "runs in which nothing passed";
/// The file in which a project lists its known failures.
pub(crate) const KNOWN_FILE: &str = "faultrun-known.txt";
/// The property of a run whose command does not start.
pub(crate) const START: &str = "start";
/// The property of a test that has used up its work before the search, and that no seed runs. It has no timeline.
pub(crate) const LEFT_OUT: &str = "work limit in the first run";
