//! Turns the [choices](crate::model::choices) of a seed into its configuration and its faults.

use std::sync::Arc;
use std::time::Duration;

use sim_io::nemesis::faults::{Kill, PowerOff};
use sim_io::nemesis::{self, Target};
use sim_io::simulation::SimulationTimeline;

use super::{client_pauses, early_answers, first_start, focus, holds, losses, rounds, upgrade};
use crate::model::choices::{Possible, SeedChoices, Strategy};
use crate::model::faults::Fault;
use crate::model::pace::{self, Pace};
use crate::model::parameters::Requests;
use crate::model::prepared::Prepared;
use crate::model::{Parameters, Simulation, SimulationConfig};
use crate::services::devices::use_usual_timers;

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
            let choices = SeedChoices::of(draws.seed(), possible(cluster, &pace()));
            config.parameters.choices = Some(choices);
            config.workloads = cluster.test.clients;
            // Calls that change files take a microsecond each.
            config.faults.behind_point_us = draws.pick("calls behind a point", &[10, 100, 1_000]);
            pace().apply(&cluster.test, draws, config);
            if pace().has_requests {
                draw_requests(cluster, choices, config);
            }
            first_start::draw_config(cluster, choices.first_start, draws, config);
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

            let choices = timeline.config.parameters.choices.expect("they are made with the configuration");
            if let Strategy::Rounds { turn } = choices.strategy {
                rounds::draw(cluster, &pace(), turn, draws, timeline);
            }
            first_start::draw_power_loss(cluster, timeline);
            if choices.has_holds {
                holds::draw(cluster, timeline);
            }
            if let Strategy::Deploy(deploy) = choices.strategy {
                upgrade::draw(cluster, &pace(), deploy, draws, timeline);
            }
        })
}

fn possible(cluster: &Prepared, pace: &Pace) -> Possible {
    Possible {
        rounds: focus::is_possible(cluster, pace),
        upgrade: cluster.has_deploys(),
        rollback: upgrade::has_rollbacks(cluster),
        interrupted_deploy: !upgrade::interruptions(cluster).is_empty(),
        first_start: first_start::is_possible(cluster),
        interrupted_start: !first_start::outages(cluster).is_empty(),
        holds: !holds::hosts(cluster).is_empty(),
        only_holds: cluster.test.faults.enabled.len() == 1,
        repeated_tests: cluster.suite.is_some_and(|suite| suite.is_repeatable),
    }
}

/// When the operations of the HTTP client, or the runs of the tests, are due.
fn draw_requests(cluster: &Prepared, choices: SeedChoices, config: &mut SimulationConfig) {
    let duration = pace::duration(&cluster.test, Duration::from_millis(config.timeout_ms));
    let from_ms = config.faults.heal_at_ms.saturating_sub(duration.as_millis() as u64);
    use_usual_timers(&mut config.network);
    config.operations = match cluster.suite {
        Some(suite) if choices.has_tests_during_faults => suite.rounds,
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
