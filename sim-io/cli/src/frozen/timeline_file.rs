//! Timeline files: a timeline and its expected result.
//!
//! A file contains everything that the run depends on, so it needs no options. `expected` is missing in files that
//! were not run yet, such as the output of `replay SEED --plan`.

use std::ffi::OsString;
use std::path::Path;

use sim_io::simulation::{Parameters, Simulation, SimulationTimeline};

use super::milestones::survey;
use crate::files::timeline::arguments_of;
pub use crate::files::timeline::{Expected, TimelineFile, program_version};
use crate::seed_or_file::is_json;
pub use crate::status::Unreadable;

impl<P: Parameters> TimelineFile<P> {
    /// A timeline without a result, of `simulation` with these flags.
    pub fn new(simulation: &Simulation<P>, arguments: &[String], timeline: SimulationTimeline<P>) -> Self {
        Self::of(simulation.name(), arguments, timeline)
    }

    /// The same with the result of its run.
    #[must_use]
    pub fn with_outcome(self, simulation: &Simulation<P>) -> Self {
        let (report, milestones) = survey(simulation, &self.timeline());
        self.with_report(&report, milestones)
    }
}

/// The flags of the program in the first timeline file among `args` that has any.
pub fn arguments_among(args: &[OsString]) -> Vec<String> {
    let files = args.iter().map(Path::new).filter(|arg| is_json(arg));
    files.map(arguments_of).find(|saved| !saved.is_empty()).unwrap_or_default()
}
