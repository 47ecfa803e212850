//! Runs a timeline, and collects what its file records about the run.

use sim_io::simulation::{Core, CoreTimeline};
use sim_runtime::verdict::{Failure, Findings};

use crate::files::files_read::{FilesRead, Watch};
use crate::files::milestones::{Survey, survey};

/// A run, and the files that it has read.
#[derive(Clone)]
pub struct TracedRun {
    pub(super) survey: Survey,
    pub(super) files_read: FilesRead,
}

impl TracedRun {
    /// Runs `timeline`.
    pub fn of(simulation: &Core, timeline: &CoreTimeline, watch: &Watch) -> Self {
        Self::made_by(simulation, timeline, watch, &mut survey)
    }

    /// The same with another function for the run.
    pub(crate) fn made_by(
        simulation: &Core,
        timeline: &CoreTimeline,
        watch: &Watch,
        survey: &mut dyn FnMut(&Core, &CoreTimeline) -> Survey,
    ) -> Self {
        let mut surveyed = None;
        let loops = simulation.found_loops();
        let mut run = || surveyed = Some(loops.until_known(timeline.seed, || survey(simulation, timeline)));
        let files_read = watch.during(&mut run).summary();
        Self { survey: surveyed.expect("the function was called"), files_read }
    }

    /// What the run has found.
    pub fn findings(&self) -> &Findings {
        &self.survey.report.findings
    }

    /// The same run without its other failures, if it has this one.
    pub fn with_only(&self, failure: &Failure) -> Self {
        let mut run = self.clone();
        let failures = &mut run.survey.report.findings.failures;

        let is_same = |other: &Failure| other.fingerprint() == failure.fingerprint();
        if failures.iter().any(is_same) {
            failures.retain(is_same);
        }
        run
    }
}
