//! Repeats the kill of the pilot run in some seeds, if the cluster has not recovered from it.
//!
//! The pilot kills all hosts as soon as they are ready, and gives no verdict. The faults of a seed begin later, when the workload
//! has stored something. So a campaign could pass although its pilot has met a bug.

use sim_io::FaultKind;
use sim_io::nemesis::faults::Kill;
use sim_io::nemesis::{PlannedFault, Target, When};
use sim_io::simulation::SimulationTimeline;

use crate::model::Parameters;
use crate::model::cluster::Cluster;

/// Seeds 1, 17, 33 and so on. They probably all fail alike, and the others must be left for other bugs.
const SEEDS_PER_KILL: u64 = 16;

/// Replaces the faults of such a seed: later ones could cure the cluster, or hide the cause.
pub(crate) fn draw(cluster: &Cluster, timeline: &mut SimulationTimeline<Parameters>) {
    let hosts = cluster.targets_of(FaultKind::Kill);
    if timeline.seed % SEEDS_PER_KILL != 1 || hosts.is_empty() {
        return;
    }
    timeline.config.parameters.has_early_faults = true;
    timeline.plan.faults.clear();
    timeline.plan.kinds = [FaultKind::Kill].into();
    timeline.overrides.clear();
    let (what, lasts_us) =
        (Kill { target: Target::Nodes(hosts) }.into(), timeline.config.faults.lasts_min_us);
    // It waits until the cluster is ready.
    PlannedFault { id: 0, when: When::At { at_ns: 0 }, what, lasts_us }.add_to(timeline);
}
