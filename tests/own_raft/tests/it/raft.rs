use own_raft::simulation::{Bug, simulation};
use sim_io::Simulation;

#[sim_io::test(seeds = 20, check_determinism)]
fn raft_is_safe() -> Simulation {
    simulation(Bug::None)
}
