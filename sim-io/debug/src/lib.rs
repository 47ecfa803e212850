//! Stacks, core files and debuggers for the processes of simulated nodes.
//!
//! This crate serves `faultrun` and `sim-tokio`. Its interface is not stable.
//!
//! It sees processes only through `sim_process::inspect`, which compiles on every system and finds no process where node
//! processes cannot run.
#![doc(hidden)]
