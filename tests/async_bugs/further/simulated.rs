//! The tests in the simulation.

#[cfg(feature = "first")]
use sim_tokio::cancellable;
use sim_tokio::test;

mod bugs;
