//! Tests a cluster of real servers under kills, power losses, pauses and partitions, from one file.
//!
//! The manual begins with a tutorial: `sim-io/docs/start/cluster.md`.
//!
//! # Modules
//!
//! | module | contents |
//! |---|---|
//! | `file` | reads a cluster file |
//! | `cluster` | its services, hosts and clients |
//! | `network` | their addresses and names |
//! | `faults`, `workload` | the faults and the workloads that it can name |
//! | `template` | the test templates that its services bring along |
//! | `run` | what happens in one run |
//! | `saved` | keeps the results of the next three in the cache |
//! | `prepare` | commands that run once, before all runs |
//! | `first_start` | expensive first starts, which are made once |
//! | `pace` | the pilot run, which fits the faults to the system |
//! | `parameters` | what a timeline holds besides its faults |
//! | `simulation` | all that as a [`sim_io::Simulation`] |
//! | `images` | gets images into the cache, and the commands for that |
//! | `scaffold` | a section and a client to fill in, for a Compose project |
//! | `cli`, `init`, `exec` | the commands |

mod file;
mod cluster;
mod network;
mod faults;
mod workload;
mod template;
mod run;
mod saved;
mod prepare;
mod first_start;
mod pace;
mod parameters;
mod simulation;
mod images;
mod scaffold;
mod init;
mod exec;
mod cli;

// It registers the reader of stacks.
use sim_debug as _;

#[doc(hidden)]
pub use cli::app;
pub use cli::main;
