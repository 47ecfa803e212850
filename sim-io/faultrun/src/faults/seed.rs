//! Every edit that faultrun makes to the seed of a simulation, in their order.

use std::sync::Arc;

use sim_io::simulation::Draws;
use sim_io::{FaultKind, PlanConfig};

use super::{client_pauses, early_answers, early_kill, first_start, losses, rounds};
use crate::model::Simulation;
use crate::model::cluster::Test;
use crate::model::faults::Fault;
use crate::model::pace::Pace;
use crate::model::prepared::Prepared;

pub(super) fn draw(
    cluster: &Arc<Prepared>,
    simulation: Simulation,
    pace: impl Fn() -> Pace + Clone + Send + Sync + 'static,
) -> Simulation {
    let [of_config, of_outages, of_plan] = [(); 3].map(|()| (cluster.clone(), pace.clone()));
    simulation
        .swarm(&[cluster.hosts.len() as u16])
        // Before the plan is drawn.
        .draw(move |draws, config| {
            let (cluster, pace) = &of_config;
            config.workloads = cluster.test.clients;
            // Calls that change files take a microsecond each.
            config.faults.behind_point_us = draws.pick("calls behind a point", &[10, 100, 1_000]);
            pace().apply(&cluster.test, draws, config);
            if pace().has_requests {
                rounds::draw_config(cluster, draws, config);
            } else if !cluster.test.load.has_client() {
                favour_restarts(&cluster.test, draws, &mut config.faults);
            }
            first_start::draw_config(cluster, draws, config);
        })
        .long_outages_of(Arc::new(move || of_outages.1().longest_outage(&of_outages.0.test)))
        // After the plan has been fitted to the hosts that may be struck, so each of these checks its own targets.
        .draw_any_faults(move |draws, timeline| {
            let (cluster, pace) = &of_plan;
            if cluster.test.faults.has(&Fault::PauseClient) {
                client_pauses::draw(draws, timeline);
            }
            losses::draw_absent_peers(cluster, draws, timeline);
            early_answers::draw(cluster, draws, timeline);
            if pace().has_requests {
                rounds::draw_faults(cluster, draws, timeline);
            }
            first_start::draw_power_loss(cluster, timeline);
            if pace().has_stalled {
                early_kill::draw(cluster, timeline);
            }
        })
}

/// Services that nobody uses show most in their restarts, and only then reach the moments at which faults are aimed.
fn favour_restarts(test: &Test, draws: &Draws, faults: &mut PlanConfig) {
    faults.aimed_per_million = faults.aimed_per_million.min(400_000);
    if draws.chance("restarts", 750_000) {
        let outages = faults.kinds.iter().filter(|(kind, _)| !kind.has_own_sequence());
        let (weight, enabled) =
            (outages.map(|(_, weight)| weight).sum::<u32>().div_ceil(2).max(1), test.faults.plan().kinds);
        for kind in
            [FaultKind::Kill, FaultKind::PowerOff].into_iter().filter(|kind| enabled.contains_key(kind))
        {
            *faults.kinds.entry(kind).or_default() += weight;
        }
    }
}
