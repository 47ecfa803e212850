//! The tests in the simulation.

use sim_tokio::{cancellable, test};

mod bugs;
