//! Makes the timeline files of a command, with the flags and inputs of its simulation.

use std::panic::{AssertUnwindSafe, catch_unwind};

use sim_io::simulation::attempts::Lead;
use sim_io::simulation::broken_check::BrokenCheck;
use sim_io::simulation::{Core, CoreTimeline};
use sim_runtime::verdict::{Category, Failure, RunReport};

use super::{CoreFile, WITHHELD};
use crate::background::unless_interrupted;
use crate::files::files_read::Watch;
use crate::files::inputs::Inputs;
use crate::files::milestones::Milestones;
use crate::files::processor::Processor;
use crate::status::Error;

/// What a simulation was built from. It is taken before the first run, since files may change while a command runs.
#[derive(Clone, Debug)]
pub struct Origin {
    /// The flags of the program.
    pub arguments: Vec<String>,
    pub(crate) inputs: Inputs,
    /// Finds the files that a run reads.
    pub watch: Watch,
    pub(crate) processor: Option<Processor>,
    /// The lead in the timeline file that the command was given.
    pub lead: Option<Lead>,
}

impl Origin {
    /// The file for a timeline of `simulation`, without a result.
    pub fn file(&self, simulation: &Core, timeline: CoreTimeline) -> CoreFile {
        CoreFile {
            inputs: self.inputs.clone(),
            processor: self.processor.clone(),
            waiting_loops: simulation.found_loops().of_seed(timeline.seed),
            ..CoreFile::of(simulation.name(), &self.arguments, timeline)
        }
    }

    /// The same with the result of a finished run. Its files were not traced, so it may have read a secret.
    pub(crate) fn file_of_run(
        &self,
        simulation: &Core,
        timeline: CoreTimeline,
        report: &RunReport,
    ) -> CoreFile {
        let mut file = self.file(simulation, timeline).with_report(report, Milestones::default());
        if let Some(expected) = file.expected.as_mut().filter(|_| self.watch.can_trace()) {
            WITHHELD.clone_into(&mut expected.evidence);
        }

        // The run has not kept the results of its tests, so only its property says that a test or a part has failed.
        let stored = file.broken_check.take();
        let derived = file.broken_check();
        file.broken_check = stored;
        if let Some(check) = &mut file.broken_check {
            check.test = derived.test;
            check.has_unknown_part = derived.has_unknown_part;
        }
        file
    }

    /// The same with the result of a further run, or `None` if a signal leaves no time for that. A run that hangs is not repeated,
    /// and one that panics outside its world has no result.
    pub fn file_of_failure(
        &self,
        simulation: &Core,
        timeline: CoreTimeline,
        failure: &Failure,
    ) -> Result<Option<CoreFile>, Error> {
        let (file, simulation, watch) =
            (self.file(simulation, timeline), simulation.clone(), self.watch.clone());
        if failure.category == Category::Hung {
            return Ok(Some(CoreFile { broken_check: Some(BrokenCheck::of_hang()), ..file }));
        }
        unless_interrupted(move || {
            catch_unwind(AssertUnwindSafe(|| file.clone().surveyed(&simulation, &watch))).unwrap_or(file)
        })
    }
}
