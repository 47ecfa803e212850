//! Runs unmodified tokio code under many seeds: with virtual time, a simulated network and disk, and other orders of its tasks.
//!
//! tokio and the crates that use it run as published, without `[patch]`, special features or `--cfg`.
//!
//! # Example
//!
//! This client relies on the order of two tasks. Seed 1 has tokio's own order, and later seeds have others:
//!
//! ```
//! # if cfg!(not(all(target_os = "linux", target_env = "gnu"))) { return; }
//! use std::sync::{Arc, OnceLock};
//!
//! use sim_tokio::{Scenario, Simulation, on_tokio_task};
//!
//! async fn client() {
//!     let setting = Arc::new(OnceLock::new());
//!     let writer = setting.clone();
//!     tokio::spawn(async move { writer.set(7) });
//!
//!     let reader = tokio::spawn(async move { setting.get().copied() });
//!     assert_eq!(reader.await.unwrap(), Some(7));
//! }
//!
//! let simulation = Simulation::new("start").workloads(1, |_| on_tokio_task(client()));
//! let fails = |seed| simulation.run_seed(seed).findings.first().is_some();
//! assert!(!fails(1));
//! assert!((2..=20).any(fails));
//! ```
//!
//! In a test, it is enough to write [`#[sim_tokio::test]`](macro@test) in place of `#[tokio::test]`.
//!
//! # Nodes
//!
//! | function | the node is | choose it for |
//! |---|---|---|
//! | [`on_tokio_task`] | a runtime within the simulator | speed, and state that is shared with the test |
//! | [`on_tokio`] | a runtime in a process | races of threads, signals, child processes, and statics that a kill resets |
//! | [`process()`] | any function in a process | a program that builds its own runtime |
//! | [`exec`] | an executable | a server in any language |
//!
//! One cluster can have all of them. The [manual](guide) shows how to test a service, and [`stores`] tests a log or a database at every crash.

// For contributors, the private and hidden modules:
//
// | module | contents |
// |---|---|
// | `attribute` | chooses the kind of node for the body of a test, and runs its seeds |
// | `executed` | whether the program of `exec` has tokio |
// | `native` | task nodes, and the order of tokio's tasks; all unsafe code |
// | `other_systems` | the same interface where nodes cannot run |

#[doc(hidden)]
pub mod attribute;
mod executed;
#[cfg_attr(not(nodes), path = "other_systems.rs")]
mod native;
pub mod stores;

use std::cell::Cell;
use std::future::Future;
use std::path::Path;
use std::process::Command;
use std::rc::Rc;

pub use sim_io::*;
/// A test under many seeds. It takes the place of `#[tokio::test]`, and also does all that
/// [`sim_runner::test`](macro@sim_runner::test) does.
///
/// ```
/// #[sim_tokio::test(seeds = 500)]
/// async fn a_task_answers() {
///     assert_eq!(tokio::spawn(async { 7 }).await.unwrap(), 7);
/// }
/// ```
///
/// It accepts tokio's arguments `flavor`, `worker_threads`, `start_paused` and `crate`, and `start_date = "2026-06-01"`. The body
/// runs as with [`on_tokio_task`], with a copy of its workspace. If it has threads, the seed can switch between them at each
/// atomic operation. If it turns out to need a process, the test says so, and starts again as with [`on_tokio`].
///
/// The test fails at any call that would change a real file or reach a real server. Its own code can write to [`std::env::temp_dir`], which is
/// a new folder, and to cargo's build folder. [`allow_path`] and [`allow_server`] name further places.
///
/// Where nodes cannot run, as on macOS and Windows, the body runs once as under `#[tokio::test]`, and says so. A test that means nothing
/// without a simulation is ignored there. `SIM_TOKIO=native` asks for that single run on Linux too.
pub use sim_macros::sim_tokio_test as test;
pub use sim_process::{
    Container, Image, ImageError, Process, ProcessError, hold_threads, kill_process, process,
};

// It registers the reader of stacks.
use sim_debug as _;
use sim_io::simulation::Outcome;
use tokio::runtime::Builder;

/// Runs the future `main` as the program of a node, in a process with a tokio runtime.
///
/// The runtime is single-threaded, apart from `spawn_blocking`, and the seed orders its tasks. For a program that creates its own
/// runtime, for example with `#[tokio::main]`, use [`process`].
pub fn on_tokio<F>(main: F) -> Process
where
    F: Future<Output: Outcome> + 'static,
{
    process(move || {
        let mut output = None;
        native::run_in_process(Builder::new_current_thread, Box::pin(async { output = Some(main.await) }));
        output.expect("the future has ended")
    })
}

/// Runs the future `main` as a *task node*: on a tokio runtime within the simulator, without a process.
///
/// Sockets, timers, host names, files and `spawn_blocking` are simulated as under [`on_tokio`], but many times faster. The node shares
/// the memory of the test, so it can use an `Arc` of an invariant, or [`Run::shared`](simulation::Run::shared). It also shares all
/// statics with other nodes and seeds, and a kill runs its destructors.
///
/// Its threads take turns where they wait, and die with it. If the node starts a program, handles a signal, maps a file to write it, or
/// uses a global pool of threads, the run ends as `undecided`, and says so.
///
/// Only the code within `main` has the node's files and sockets. Its arguments are made outside the node, and its output is dropped there.
/// Under [`#[sim_tokio::test]`](macro@test), a change of the real machine there fails the test.
///
/// # Cancel safety
/// Not cancel safe: dropping the future drops `main` and all its tasks, and closes their sockets and files.
pub async fn on_tokio_task<F>(main: F) -> F::Output
where
    F: Future<Output: 'static> + 'static,
{
    let output = Rc::new(Cell::new(None));
    let slot = output.clone();
    let main = Box::pin(async move { slot.set(Some(main.await)) });

    native::run_in_task(Builder::new_current_thread, None, native::IN_TURNS, main).await;
    output.take().expect("the future has ended")
}

/// Runs an executable as the program of a node. It can be written in any language; see [`sim_process::exec`].
///
/// The seed does not order the tasks of its tokio, so a pass warns if it has one. [`on_tokio`] has that order.
///
/// # Cancel safety
/// The future is not cancel safe: see [`Process`].
pub fn exec(command: &mut Command) -> Process {
    executed::note_tokio_of(command);
    sim_process::exec(command)
}

/// Lets the tasks of the calling node run in tokio's own order from now on, in every seed. The seed then also leaves their budgets,
/// wakers, blocking jobs and threads alone.
///
/// Call it at the start of a test, or of the main future of a node, that may rely on that order. Outside a simulation it does nothing.
pub fn keep_task_order() {
    native::keep_order();
}

/// Lets the test change the real file or folder `path` and everything below it, or connect to a Unix socket there.
///
/// That holds for the code of the test itself, with its scripts, invariants, threads and programs. It never holds for a node or its closure.
/// Without [`#[sim_tokio::test]`](macro@test), only a thread that was started within a run needs it.
///
/// ```no_run
/// sim_tokio::allow_path("reports");
/// std::fs::create_dir_all("reports").unwrap();
/// ```
///
/// # Panics
/// Within a node, and so in the body of an `async fn` test.
#[track_caller]
pub fn allow_path(path: impl AsRef<Path>) {
    native::confinement::allow_path(path.as_ref());
}

/// Lets the test reach a real server by TCP or UDP, or listen at its port. It holds for the same code as [`allow_path`].
///
/// ```no_run
/// sim_tokio::allow_server("127.0.0.1:5432");
/// std::net::TcpStream::connect("127.0.0.1:5432").unwrap();
/// ```
///
/// # Panics
/// Within a node, and if `address` cannot be resolved.
#[track_caller]
pub fn allow_server(address: impl std::net::ToSocketAddrs) {
    native::confinement::allow_server(address);
}
