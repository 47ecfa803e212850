//! Every edit that faultrun makes to the seed of a simulation, in their order.

use std::sync::Arc;
use std::time::Duration;

use sim_io::simulation::Draws;
use sim_io::{FaultKind, NodeId, PlanConfig};

use super::{client_pauses, early_answers, early_kill, losses};
use crate::model::cluster::{FirstStarts, Test};
use crate::model::faults::Fault;
use crate::model::pace::Pace;
use crate::model::parameters::FreshStart;
use crate::model::prepared::Prepared;
use crate::model::{Simulation, SimulationConfig};

/// One seed in eight. With `initdb`, these seeds cost about as much as all others together.
const FRESH_PER_MILLION: u32 = 125_000;
/// The others leave the unsynced data of the first start to later faults.
const INTERRUPTED_PER_MILLION: u32 = 750_000;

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
            if !cluster.test.load.has_client() {
                favour_restarts(&cluster.test, draws, &mut config.faults);
            }
            first_start(cluster, draws, config);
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

/// Chooses whether a seed uses the saved first starts. Its other faults move behind a first start that it makes.
fn first_start(cluster: &Prepared, draws: &Draws, config: &mut SimulationConfig) {
    let times: Vec<_> = cluster.saved_starts.times.clone().into_iter().collect();
    let is_mixed = cluster.test.first_starts != Some(FirstStarts::Saved);
    if times.is_empty() || !is_mixed || !draws.chance("fresh start", FRESH_PER_MILLION) {
        return;
    }
    let (mut stream, enabled) = (draws.stream("first start"), cluster.test.faults.plan().kinds);
    let outages: Vec<_> = [FaultKind::Kill, FaultKind::PowerOff]
        .into_iter()
        .filter(|kind| enabled.contains_key(kind))
        .collect();
    let until_healthy = |(node, time): &(NodeId, Duration)| {
        let check = cluster.host(*node).and_then(|host| cluster.service_of(host).health.as_ref());
        *time + check.map_or(Duration::ZERO, |check| check.poll.min(*time))
    };
    let mut delay_ms = times.iter().map(until_healthy).max().unwrap_or_default().as_millis() as u64;
    config.parameters.fresh_start = Some(FreshStart::Fresh);
    if !outages.is_empty() && stream.chance(INTERRUPTED_PER_MILLION) {
        let (node, time) = *stream.pick(&times);
        let (at_us, kind) = (stream.range(1, time.as_micros() as u64), *stream.pick(&outages));
        if cluster
            .host(node)
            .is_some_and(|host| cluster.test.faults.strikes(&Fault::Kind(kind), host.service))
        {
            config.parameters.fresh_start =
                Some(FreshStart::Interrupted { node, at_us, loses_power: kind == FaultKind::PowerOff });
            delay_ms += at_us.div_ceil(1_000);
        }
    }
    if config.work_from_ms > 0 {
        config.work_from_ms += delay_ms;
    }
    config.faults.first_ms += delay_ms;
    config.faults.heal_at_ms += delay_ms;
}
