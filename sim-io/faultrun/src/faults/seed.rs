//! Every edit that faultrun makes to the seed of a simulation, in their order.

use std::sync::Arc;
use std::time::Duration;

use sim_io::nemesis::faults::{Kill, PowerOff};
use sim_io::nemesis::{self, Target};
use sim_io::simulation::{Draws, SimulationTimeline};

use super::{client_pauses, early_answers, first_start, holds, losses, rounds, upgrade};
use crate::model::faults::Fault;
use crate::model::pace::{self, Pace};
use crate::model::parameters::Requests;
use crate::model::prepared::Prepared;
use crate::model::{Parameters, Simulation, SimulationConfig};
use crate::services::devices::use_usual_timers;

/// Seeds 1, 4, 7 and so on run no tests during their faults; see `load::tests`.
const SEEDS_PER_UNDISTURBED_TESTS: u64 = 3;

/// The steps of a deploy and the faults at rare moments have ids from here on.
const FIRST_OF_INCIDENTS: u32 = 1_000_000_000;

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
                draw_requests(cluster, draws, config);
            }
            first_start::draw_config(cluster, draws, config);
        })
        .long_outages_of(Arc::new(move || of_outages.1().longest_mixed_outage(&of_outages.0.test)))
        // After the plan has been fitted to the hosts that may be struck, so each of these checks its own targets.
        .draw_any_faults(move |draws, timeline| {
            let (cluster, pace) = &of_plan;
            limit_restarts(&pace(), timeline);
            if cluster.test.faults.has(&Fault::PauseClient) {
                client_pauses::draw(draws, timeline);
            }
            losses::draw_absent_peers(cluster, draws, timeline);
            early_answers::draw(cluster, draws, timeline);
            rounds::draw(cluster, &pace(), draws, timeline);
            first_start::draw_power_loss(cluster, timeline);
            holds::draw(cluster, draws, timeline);
            upgrade::draw(cluster, &pace(), draws, timeline);
        })
}

/// When the operations of the HTTP client, or the runs of the tests, are due.
fn draw_requests(cluster: &Prepared, draws: &Draws, config: &mut SimulationConfig) {
    let duration = pace::duration(&cluster.test, Duration::from_millis(config.timeout_ms));
    let from_ms = config.faults.heal_at_ms.saturating_sub(duration.as_millis() as u64);
    use_usual_timers(&mut config.network);
    config.operations = match cluster.suite {
        Some(suite) if suite.is_repeatable && draws.seed() % SEEDS_PER_UNDISTURBED_TESTS != 1 => suite.rounds,
        Some(_) => return,
        None => cluster.plan.operations,
    };
    let gap_us = (duration.as_micros() as u64 / config.operations).max(1);
    config.parameters.requests = Some(Requests { from_ms, gap_us });
}

/// Leaves out the restarts of a mixed seed that exceed twice the budget of rounds. The last ones stay.
fn limit_restarts(Pace { costs, .. }: &Pace, timeline: &mut SimulationTimeline<Parameters>) {
    let (all, hosts): (u64, _) = (costs.restarts.values().sum(), u64::from(timeline.config.processes));
    let cost = |target: &Target| match target {
        Target::Nodes(nodes) => nodes.iter().filter_map(|node| costs.restarts.get(node)).sum(),
        Target::AllServers => all,
        Target::Hit | Target::Role(_) => all / hosts.max(1),
    };
    let mut left = 2 * costs.budget_of_rounds();
    timeline.plan.faults.reverse();
    timeline.plan.faults.retain(|fault| match &fault.what {
        nemesis::Fault::Kill(Kill { target }) | nemesis::Fault::PowerOff(PowerOff { target })
            if fault.id < FIRST_OF_INCIDENTS =>
        {
            left.checked_sub(cost(target)).map(|rest| left = rest).is_some()
        }
        _ => true,
    });
    timeline.plan.faults.reverse();
}
