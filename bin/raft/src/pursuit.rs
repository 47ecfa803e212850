//! The pursuits of the swarm profile: the part of the protocol that the faults of a seed aim at.
//!
//! Not here: their faults (`plans.rs`), and the clusters that fit them (`swarm.rs`).

use sim_io::nemesis::PlanConfig;
use sim_io::simulation::{Draws, Simulation};

use super::parameters::Parameters;
use super::plans;

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Pursuit {
    Leaders,
    Elections,
    Members,
    Leases,
    FormerLeaders,
    LateReplies,
    Snapshots,
}

/// A pursuit, its name, its weight and its faults.
type Row = (Pursuit, &'static str, usize, fn() -> PlanConfig);

/// The pursuit of a seed depends on the order and the weights.
const PURSUITS: [Row; 7] = [
    (Pursuit::Leaders, "leaders", 4, plans::leaders),
    (Pursuit::Elections, "elections", 7, plans::elections),
    (Pursuit::Members, "members", 2, plans::members),
    (Pursuit::Leases, "leases", 1, plans::leases),
    (Pursuit::FormerLeaders, "former leaders", 1, plans::former_leaders),
    (Pursuit::LateReplies, "late replies", 1, plans::late_replies),
    (Pursuit::Snapshots, "snapshots", 1, plans::snapshots),
];

impl Pursuit {
    pub(super) fn add_all(raft: Simulation<Parameters>) -> Simulation<Parameters> {
        PURSUITS
            .into_iter()
            .fold(raft, |raft, (_, name, weight, faults)| raft.pursuit(name, weight, faults()))
    }

    /// The pursuit of a seed, if it has one.
    pub(super) fn of(draws: &Draws) -> Option<Self> {
        let drawn = draws.pursuit()?;
        PURSUITS.iter().find(|(_, name, ..)| *name == drawn).map(|(pursuit, ..)| *pursuit)
    }
}
