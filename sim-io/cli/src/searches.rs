//! Searches on a [`Core`], for programs with commands of their own. A direct call of `sim_runner` would compile each search
//! again in the calling crate.

use std::sync::Arc;

use sim_io::nemesis::Plan;
use sim_io::simulation::{Core, CoreConfig, CoreTimeline};
use sim_runner::explore::{self, Explored};
use sim_runner::shrink::{self, Shrunk};

use crate::files::files_read::Watch;
use crate::files::timeline::CoreFile;

/// See [`explore::explore`].
pub fn explore(
    simulation: &Arc<Core>,
    settings: &explore::Settings,
    on_round: &mut dyn FnMut(&Explored<CoreConfig, Plan>),
) -> Explored<CoreConfig, Plan> {
    explore::explore(simulation, settings, on_round)
}

/// See [`shrink::shrink`].
pub fn shrink(
    simulation: &Core,
    start: CoreTimeline,
    settings: &shrink::Settings,
) -> Option<Shrunk<CoreConfig, Plan>> {
    shrink::shrink(simulation, start, settings, |_| {})
}

/// Runs a timeline that a search has found, and returns the text of its file.
pub fn file_text(simulation: &Core, flags: &[String], timeline: CoreTimeline) -> String {
    CoreFile::of(simulation.name(), flags, timeline).surveyed(simulation, &Watch::default()).to_text()
}
