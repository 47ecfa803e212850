//! Runs unmodified tokio programs as a cluster in a simulation.
//!
//! ```text
//!   Simulation::processes(3, |me| on_tokio(serve(me.id)))     ──► three processes, each with a tokio runtime
//!   Simulation::workloads(2, |me| on_tokio(use_it()))         ──► two more
//! ```
//!
//! tokio and the crates that use it run as published, without `[patch]`, special features or `--cfg`. Each node is a process, and
//! the simulation answers its system calls: see [`sim_process`].
//!
//! The [manual](guide::your_service) shows how to test a service. [`on_tokio`], [`process()`] and [`exec`] create nodes.

use std::future::Future;

pub use sim_io::*;
/// A test of a program under many seeds; see [`sim_runner::test`](macro@sim_runner::test).
pub use sim_macros::sim_tokio_test as test;
pub use sim_process::{
    Container, Image, ImageError, Process, ProcessError, exec, hold_threads, kill_process, process,
};

// It registers the reader of stacks.
use sim_debug as _;
use sim_io::simulation::Outcome;

/// Runs the future `main` as the program of a node, in a process with a tokio runtime.
///
/// The runtime is single-threaded, apart from `spawn_blocking`. For a program that creates its own runtime, for example with
/// `#[tokio::main]`, use [`process`].
pub fn on_tokio<F>(main: F) -> Process
where
    F: Future<Output: Outcome> + 'static,
{
    process(move || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .expect("the simulation has all that a runtime needs");
        runtime.block_on(main)
    })
}
