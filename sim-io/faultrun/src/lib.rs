//! Tests a cluster of real servers under kills, power losses, pauses and partitions, from one file.
//!
//! The manual begins with a tutorial: `sim-io/docs/start/cluster.md`.
//!
//! # Modules
//!
//! Each imports only those above it.
//!
//! | module | contents |
//! |---|---|
//! | `model` | a cluster, its load and its faults, as data |
//! | `file` | reads a cluster file |
//! | `services` | starts, checks and restarts the services of a run |
//! | `load` | uses them: HTTP requests, tests, a workload, a program, or test templates |
//! | `faults` | the faults of faultrun's own, and what a seed contains |
//! | `judge` | the course of a run, and its time limits |
//! | `setup` | the runs that precede a campaign, and the cluster as a [`sim_io::Simulation`] |
//! | `images` | gets images into the cache |
//! | `commands` | the command line |
//!
//! Not here: a test command without a cluster (crate `faultrun-test`), and the code that it shares with clusters (`faultrun-common`).

mod model;
mod file;
mod services;
mod load;
mod faults;
mod judge;
mod setup;
mod images;
mod commands;

// It registers the reader of stacks.
use sim_debug as _;

#[doc(hidden)]
pub use commands::app;
pub use commands::main;
