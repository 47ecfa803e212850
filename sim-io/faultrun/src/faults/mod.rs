//! The faults of a cluster: those that faultrun defines, the hosts that each may strike, and those of each seed.
//!
//! | module | contents |
//! |---|---|
//! | `choices`, `deck` | what a seed contains: its strategy and its parts |
//! | `seed` | the steps from those choices to a timeline |
//! | `planner`, `weights` | what the planners of all strategies share |
//! | `mixed`, `client_pauses`, `early_answers` | mixed faults |
//! | `rounds`, `focus`, `conductor` | the strategy that strikes one service in rounds |
//! | `pairs` | the strategy without faults, for two requests at once |
//! | `steps` | the strategy that interrupts each step of a write |
//! | `deploy`, `upgrade` | the strategy with an upgrade, and perhaps a rollback |
//! | `first_start`, `holds` | parts that seeds of several strategies have |
//! | `operator`, `losses` | further faults |
//! | `table` | the count of the faults of each service |

mod deck;
mod planner;
mod weights;
mod operator;
mod losses;
mod client_pauses;
mod early_answers;
mod mixed;
mod holds;
mod conductor;
mod focus;
mod rounds;
mod pairs;
mod steps;
mod table;
mod first_start;
pub(crate) mod upgrade;
mod deploy;
mod choices;
mod seed;
#[cfg(test)]
mod manual;

use std::collections::BTreeSet;
use std::sync::Arc;

use sim_io::fs::FSYNC_IN_FLIGHT;
use sim_io::nemesis::Aim;
use sim_io::{FaultKind, PlanConfig};
use sim_process::METADATA_CHANGED;

use crate::load::workload::probes;
use crate::load::{ACKNOWLEDGED, Context, Mode};
use crate::model::Simulation;
use crate::model::cluster::{Cluster, Condition, ServiceId};
use crate::model::faults::Fault;
use crate::model::needs::Needs;
use crate::model::prepared::Prepared;
use crate::services::Services;

pub(crate) use focus::seeds_to_strike_all;
pub(crate) use pairs::opening_seeds;
pub(crate) use seed::Pilots;

pub(crate) fn add(cluster: &Arc<Prepared>, simulation: Simulation, pilots: Arc<dyn Pilots>) -> Simulation {
    let (of_pacing, of_table) = (cluster.clone(), cluster.clone());
    let simulation = simulation
        .faults(plan(cluster))
        .enabled_faults(possible_faults(cluster))
        .paced(move |run| conductor::pacing(Context::new(&of_pacing, Mode::Test, run)))
        .observe(move |run, world| world.attach(table::Table(Services::new(&of_table, run), Vec::new())));
    // The order of the definitions gives the faults of a seed their ids.
    let mut simulation = operator::faults(cluster).into_iter().fold(simulation, Simulation::custom_fault);
    if cluster.has_deploys() {
        let of_sweeps = cluster.clone();
        simulation = (upgrade::faults(cluster).into_iter().fold(simulation, Simulation::custom_fault))
            .observe(move |run, world| {
                upgrade::limit_sweeps(Services::new(&of_sweeps, run), &world.handle())
            });
    }
    if cluster.test.load.workload().is_some() {
        let cluster = cluster.clone();
        simulation =
            simulation.probes(probes::definition(move |run| Context::new(&cluster, Mode::Test, run)));
    }
    let own = losses::faults(cluster)
        .into_iter()
        .chain([client_pauses::definition(), sim_process::hold_threads().weight(0)]);
    seed::draw(cluster, aimed(cluster, own.fold(simulation, Simulation::custom_fault)), pilots)
}

/// The names of the enabled faults that a cluster of this size can have. An only fault stays, so that its absence is no pass.
fn possible_faults(cluster: &Cluster) -> Vec<String> {
    let nodes = cluster.hosts.len() + usize::from(cluster.test.clients);
    let enabled = cluster.test.faults.enabled.iter().filter(|fault| {
        nodes > 2 || cluster.test.faults.enabled.len() == 1 || **fault != Fault::Kind(FaultKind::Bridge)
    });
    enabled.map(|fault| fault.name().to_owned()).collect()
}

/// Tells the simulation which hosts each kind of fault may strike, and which do the same job.
fn aimed(cluster: &Cluster, mut simulation: Simulation) -> Simulation {
    let faults = &cluster.test.faults;
    let hosts = |fits: &dyn Fn(ServiceId) -> bool| -> Vec<_> {
        cluster.hosts.iter().filter(|host| fits(host.service)).map(|host| host.node).collect()
    };
    for kind in FaultKind::ALL {
        let struck = hosts(&|service| faults.strikes(&Fault::Kind(kind), service));
        let spared = hosts(&|service| faults.spares(kind, service));
        if !struck.is_empty() && struck.len() + spared.len() < cluster.hosts.len() {
            simulation = simulation.strike_only(&struck, &[kind]);
        }
        simulation = simulation.spare(&spared, &[kind]);
    }
    if let Some(deployed) = &faults.deployed {
        simulation = simulation.deploy_only(hosts(&|service| deployed.contains(&service)));
    }
    // A job that ends before the faults would waste the seeds that strike only it.
    let lasting = cluster
        .services
        .iter()
        .enumerate()
        .filter(|(id, service)| !service.is_spare && !cluster.awaits(*id, Condition::Completed));
    for family in lasting.map(|(_, service)| service.family()).collect::<BTreeSet<_>>() {
        simulation = simulation.service(&hosts(&|service| cluster.services[service].family() == family));
    }
    simulation
}

fn plan(cluster: &Prepared) -> PlanConfig {
    let mut aims = vec![Aim::Window(FSYNC_IN_FLIGHT), Aim::Point(METADATA_CHANGED)];
    aims.extend(Needs::of(cluster).has_writes.then_some(Aim::Point(ACKNOWLEDGED)));
    PlanConfig { aims, take_turns: true, ..cluster.test.faults.plan() }
}
