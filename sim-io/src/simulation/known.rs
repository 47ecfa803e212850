//! Failures that are marked as known.
//!
//! Not here: how patterns match, and how they are counted (`sim_runner::known`).

use sim_runner::known::KnownFailures;
use sim_runtime::verdict::Failure;

use super::{Core, Parameters, Simulation};

impl<P: Parameters> Simulation<P> {
    /// Marks the failures that contain `pattern` as known. They are still counted and shown, but fail no test, campaign, sweep or
    /// search, and end none. A replay of one seed still fails with them.
    ///
    /// `pattern` is plain text: a part of the line that reports the failure, or the name of its kind, which that report proposes.
    /// A run that also has another failure fails with that. A test also fails if known failures end most of its runs early.
    ///
    /// ```
    /// # use sim_io::{Scenario, Simulation};
    /// let simulation = Simulation::new("shop")
    ///     .workloads(1, |_| async { sim_io::assert_always!(false, "each order is charged once") })
    ///     .known_failure("charged once");
    /// let report = simulation.run_seed(1);
    /// assert!(simulation.is_known_failure(report.findings.first().unwrap()));
    /// ```
    ///
    /// # Panics
    /// If `pattern` is blank.
    #[must_use]
    #[track_caller]
    pub fn known_failure(mut self, pattern: &str) -> Self {
        if let Err(expected) = self.core.known.add(pattern) {
            panic!("invalid known failure {pattern:?}: {expected}");
        }
        self
    }
}

#[doc(hidden)]
impl<P: Parameters> Simulation<P> {
    /// Whether a pattern of [`Simulation::known_failure`] matches `failure`. Reports of runs, summaries of campaigns and the findings
    /// of searches contain known failures, too.
    pub fn is_known_failure(&self, failure: &Failure) -> bool {
        self.core.known.contains(failure)
    }
}

impl Core {
    /// The same simulation with a further pattern, which is not blank.
    #[must_use]
    pub fn with_known(mut self, pattern: &str) -> Self {
        self.known.add(pattern).expect("the pattern is not blank");
        self
    }

    /// The patterns of [`Simulation::known_failure`].
    pub fn known(&self) -> &KnownFailures {
        &self.known
    }
}
