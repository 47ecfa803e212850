//! Many runs of one simulated program: campaigns, shrinking, guided search, checks of determinism, tests.
//!
//! ```text
//!   Scenario ──seed──► Timeline ──new thread──► one run (crate `sim-runtime`) ──► RunReport ──► Summary
//!                         ▲                                                          │
//!                         └───────────────── shrink, explore ◄───────────────────────┘
//! ```
//!
//! To test a program with sockets and files, start with the guide in the crate `sim-io`, which re-exports what is
//! needed from here.
//!
//! | module | contents |
//! |---|---|
//! | `known` | failures that fail no campaign |
//! | [`scenario`] | timelines, and the trait for programs that run them |
//! | `variables` | the environment variables of tests and commands |
//! | `interruption` | how long runs are awaited after a signal |
//! | `overrun` | how long runs are awaited after a time limit |
//! | [`isolation`] | a new thread for each run |
//! | `fork_gate` | no run is under way while the process forks |
//! | [`alone`] | tests in processes of their own |
//! | `confined` | lets the threads of runs inherit a seccomp filter |
//! | `unconfined` | the thread of a confined test that starts processes |
//! | `nested` | tests that run under `faultrun test` |
//! | `workers` | threads that make runs, and their watchdog |
//! | [`campaign`] | many seeds on many threads |
//! | `conclusion` | whether runs are a pass |
//! | [`exercised`] | report of what many runs covered |
//! | `traffic` | runs with a storm of messages |
//! | `refused` | a test's warning about refused system calls |
//! | `surviving_statics` | its warning about statics that a restart has not reset |
//! | [`summary`] | a failure as Markdown |
//! | `page` | recognizes our HTML pages |
//! | `printed` | the one run of a test whose output is shown |
//! | `empty_budget` | failures that today's tokio cannot produce |
//! | [`testing`] | engine of the attribute [`macro@test`] |
//! | `fail_points` | the fail points that a failed test needs, and those that never fired |
//! | `unusual` | which unusual behaviour of tokio a failed test needs, and where that can happen |
//! | `hang` | which task of a stuck run waits at which line, and why |
//! | `callers` | the functions of the program that have made a record |
//! | `survived` | warns of panics of tasks in runs that pass |
//! | [`shrink`] | reduction of a failing timeline |
//! | `certainty` | the step of a run after which its failure is certain |
//! | [`explore`] | guided search |
//! | [`determinism`] | `check_determinism`, and a list of common causes |
//! | `target` | platform properties that can change a run |
//!
//! Not here: anything that happens within a run.

#![allow(missing_docs, reason = "most public items are only for our other crates")]

pub mod known;
pub mod scenario;
pub mod variables;
pub mod interruption;
pub mod overrun;
pub mod isolation;
mod fork_gate;
pub mod alone;
pub mod confined;
pub mod unconfined;
pub mod nested;
mod workers;
pub mod campaign;
pub mod conclusion;
pub mod traffic;
pub mod exercised;
pub mod refused;
pub mod surviving_statics;
pub mod summary;
pub mod page;
pub mod printed;
pub mod empty_budget;
pub mod testing;
mod fail_points;
mod unusual;
pub mod hang;
pub mod callers;
mod survived;
pub mod should_panic;
pub mod shrink;
pub mod certainty;
pub mod explore;
pub mod determinism;
mod target;

pub use determinism::check_determinism;
pub use scenario::{Scenario, Timeline};
/// A test of a program under many seeds.
///
/// | function | what the test does |
/// |---|---|
/// | `fn` that returns a [`Scenario`], such as a `Simulation` | runs the scenario with each seed |
/// | `async fn` | runs its future with each seed, outside all simulated nodes. A panic or an `Err` is a failure |
/// | `fn` that returns nothing | calls the function once. It runs its simulations itself |
///
/// | argument | meaning |
/// |---|---|
/// | `seeds = N` | number of seeds (100) |
/// | `check_determinism = N` | checks the first N seeds (3 without `= N`) with [`check_determinism`](crate::check_determinism()), and up to N more that reach something new |
/// | `accept = "CAUSE"` | ignores a [known cause](determinism::KnownCause) of differences; may be repeated |
///
/// A failure is reported with its seed and the command that repeats it. `SIM_SEED` sets one seed, and `SIM_SEEDS` their number or
/// their range.
///
/// ```
/// use std::time::Duration;
///
/// #[sim_runner::test(seeds = 20, check_determinism)]
/// async fn a_sleep_takes_as_long_as_it_says() {
///     let begun = sim_runtime::time::Instant::now();
///     sim_runtime::time::sleep(Duration::from_millis(5)).await;
///     assert_eq!(begun.elapsed(), Duration::from_millis(5));
/// }
/// ```
pub use sim_macros::test;
pub use target::target;
