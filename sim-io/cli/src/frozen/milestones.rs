//! Behaviour digests at several moments of a run, so that two runs can be compared without their traces.

use sim_io::simulation::{Parameters, Simulation, SimulationTimeline, erase_timeline};
use sim_runtime::verdict::RunReport;

pub use crate::files::milestones::Milestones;

/// Runs a timeline and records its milestones.
pub fn survey<P: Parameters>(
    simulation: &Simulation<P>,
    timeline: &SimulationTimeline<P>,
) -> (RunReport, Milestones) {
    let survey = crate::files::milestones::survey(simulation.core(), &erase_timeline(timeline));
    (survey.report, survey.milestones)
}
