use oracles::sim_io::{self, Simulation};
use own_raft::simulation::{Bug, simulation};

#[sim_io::test(seeds = 20, check_determinism)]
fn raft_is_safe() -> Simulation {
    simulation(Bug::None)
}
