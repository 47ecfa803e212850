//! Draws a configuration for each seed, because some bugs show only in some configurations.
//!
//! Most values are near the usual ones, and a few are extreme. In many seeds the faults wait for certain moments (a
//! "pursuit"), and then strike the node that has reached one.
//!
//! Invariant: faults that the simulation does not enable stay disabled.
//! Not here: links, disks and the pace of faults (`surroundings.rs`).

use sim_runtime::schedule::Schedule;

use super::choices::Choices;
use super::draws::Draws;
use super::surroundings::{Surroundings, per_million};
use crate::config::CoreConfig;
use crate::plan::{PlanConfig, Table};

/// Which ready task runs next; the horizon is filled in.
const SCHEDULES: [Schedule; 8] = {
    const FIELD: Schedule = Schedule::Shuffled;
    const fn pct(depth: u32) -> Schedule {
        Schedule::Pct { depth, horizon_ms: 0 }
    }
    [FIELD, FIELD, FIELD, FIELD, FIELD, pct(2), pct(5), Schedule::Fifo]
};

/// The name of a pursuit that the simulation did not name itself.
const SOME_MOMENTS: &str = "some moments";

/// Draws whether the seed has a pursuit, and replaces its faults with those of the pursuit.
pub(super) fn draw_pursuit(choices: &Choices, draws: &mut Draws, config: &mut CoreConfig, table: &mut Table) {
    let Some((name, faults)) = pursuit(choices, draws, &config.faults) else { return };
    draws.set_pursuit(name);
    if faults.is_none() {
        table.disable_custom();
    }
    config.faults = faults;
}

fn pursuit(choices: &Choices, draws: &Draws, usual: &PlanConfig) -> Option<(&'static str, PlanConfig)> {
    if !choices.pursuits.is_empty() {
        if draws.chance("pursuit", 300_000) {
            return None;
        }
        let (name, faults) = draws.stream("which pursuit").pick(&choices.pursuits).clone();
        return Some((
            name,
            PlanConfig { heal_at_ms: usual.heal_at_ms, incidents: usual.incidents.clone(), ..faults },
        ));
    }
    let mut faults = PlanConfig { aimed_per_million: 900_000, ..usual.clone() };
    faults.kinds.retain(|kind, _| kind.takes_away());
    if faults.aims.is_empty() || faults.kinds.is_empty() || !draws.chance("pursuit", 375_000) {
        return None;
    }
    draws.stream("aims of the pursuit").shuffle(&mut faults.aims);
    faults.aims.truncate(draws.pick("number of aims", &[1, 1, 2]));
    Some((SOME_MOMENTS, faults))
}

/// Varies timeout, nodes, links, disks, faults and schedule, and the weights of the custom faults in `table`.
pub(super) fn vary(choices: &Choices, draws: &Draws, config: &mut CoreConfig, table: &mut Table) {
    let usual_timeout_ms = config.timeout_ms;
    if choices.has_timeout {
        // Short ones are the better half: more happens in the same time.
        let percent = draws.pick("timeout", &[30, 30, 30, 60, 60, 60, 120, 240]);
        let percent = draws.stream("timeout within").range(percent, percent * 2);
        config.timeout_ms = (usual_timeout_ms * percent / 100).max(1);
    }
    config.processes = draws.pick("processes", &choices.processes);
    if draws.pursuit().is_some() {
        // The fewer there are, the fewer faults it takes.
        config.processes = config.processes.min(draws.pick("processes in a pursuit", &choices.processes));
    }
    let least = u64::from(config.workloads.min(1));
    config.workloads = draws.stream("workloads").range(least, config.workloads.into()) as u16;
    let swarm = Surroundings { draws, timeout_ms: (config.timeout_ms, usual_timeout_ms) };
    config.network = swarm.network(&config.network);
    config.disk = swarm.disk(&config.disk);
    config.faults = swarm.faults(&config.faults, &config.network, table);
    config.schedule = draws.pick("schedule", &SCHEDULES);
    config.hold_per_million = per_million(draws, "holds", config.hold_per_million, &[0, 1, 1, 4]);
    config.long_hold_per_million =
        per_million(draws, "long holds", config.long_hold_per_million, &[0, 1, 1, 10]);
}
