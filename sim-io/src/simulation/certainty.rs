//! Adds to a story when its failure became certain.
//!
//! Not here: the search (`sim_runner::certainty`), the words and the plot (`crate::story`).

use sim_runner::certainty::{self, Certainty, Settings};
use sim_runtime::NodeId;
use sim_runtime::verdict::RunReport;

use super::{Core, CoreTimeline, Parameters, Simulation, SimulationTimeline, erase_timeline};
use crate::story::Story;

impl<P: Parameters> Simulation<P> {
    /// [`Simulation::tell`], with the moment after which nearly all reruns of the run fail in the same way. The explanation then
    /// has the program's lines at that moment, and its page plots the share of failing reruns.
    ///
    /// This takes some hundred runs, or fewer if they are long. The result depends only on the timeline.
    pub fn tell_with_certainty(&self, timeline: &SimulationTimeline<P>) -> (RunReport, Story) {
        let timeline = erase_timeline(timeline);
        let (report, story) = self.core.tell(&timeline);
        (report, story.with_certainty(self.core.certainty(&timeline, &|| false)))
    }
}

impl Core {
    /// Searches until `must_stop` holds. `None` if the run passes, or cannot be repeated at will.
    pub fn certainty(&self, timeline: &CoreTimeline, must_stop: &dyn Fn() -> bool) -> Option<Certainty> {
        let is_server = &|node: NodeId| (1..=timeline.config.processes).contains(&node.0);
        certainty::find(self, timeline, Settings { is_costly: self.is_costly, is_server, must_stop })
    }

    /// See [`Simulation::with_costly_runs`].
    pub fn has_costly_runs(&self) -> bool {
        self.is_costly
    }
}
