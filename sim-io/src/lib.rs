//! Simulated network and disks with faults, for programs written as ordinary async code.
//!
//! To test a program, start with the [manual](guide).
//!
//! | module | contents |
//! |---|---|
//! | [`guide`] | where the manual is |
//! | `backend` | the choice between simulated and real sockets and files |
//! | `descriptors` | the limit of open files and streams of a process |
//! | [`net`] | UDP and TCP sockets, addresses, links |
//! | [`fs`] | files and folders, and what a crash leaves of them |
//! | [`records`] | trace records of network and disks |
//! | `moments` | the calls of a program at which a fault can strike |
//! | `plan` | faults and fault plans as data |
//! | `frozen` | the released forms of plans and timelines, and their encodings |
//! | `config` | the configuration of a run |
//! | `draw` | what a seed contains: its configuration and its plan |
//! | [`nemesis`] | the task that applies a plan; the public names of faults and plans |
//! | [`story`] | explanation of a run |
//! | [`simulation`] | [`Simulation`]: a program under test with its clients, properties and faults |
//! | [`sweep`] | every single fault at every moment of one run |
//! | [`byzantine`] | processes that lie: behaviours, twins, signatures |
//! | [`checks`] | ready-made checks: unique leaders, at most once, nothing lost, linearizability |
//!
//! What decides what, for a reader of the code:
//!
//! | question | file |
//! |---|---|
//! | How long does a message take, and is it lost? | `net/link.rs` |
//! | When does a stream deliver its bytes? | `net/tcp/transmit.rs` |
//! | How long does an fsync take, and does it fail? | `fs/syncs.rs` |
//! | What does a power loss leave of a write: old, new or torn? | `fs/crash.rs` |
//! | What does a seed contain, and in which order is it drawn? | `draw/mod.rs` |
//! | Which faults does a seed have, when, and on which nodes? | `draw/sequences.rs`, `draw/kind.rs` |
//! | Which faults may rare moments and sweeps add? | `draw/permitted.rs` |
//! | What can a fault wait for, and what can it do? | `plan/entry.rs`, `plan/action.rs` |
//! | Who begins and ends a fault? | `nemesis/driver.rs` |
//! | What does each fault do? | `nemesis/built_in.rs` |
//! | How does a timeline hold a custom fault, a call or a graceful stop? | `frozen/mod.rs` |
//! | How is a failing timeline made smaller? | `simulation/reduce.rs`, `plan/simpler.rs`; the search is `sim_runner::shrink` |
//! | Where is a new kind of fault added? | as a [`CustomFault`]; `plan/table.rs` joins those with the built-in ones |
//!
//! A program and its tests find what they need at the root of this crate. The rest of the simulator is in [`runtime`]
//! (one run: executor, trace, invariants) and [`runner`] (many runs: campaigns, shrinking, checks of determinism).
//!
//! The glossary is in the manual: `docs/reference/glossary.md`.

#![cfg_attr(
    not(feature = "real"),
    allow(clippy::infallible_destructuring_match, reason = "`Backend` has one variant without the feature")
)]

pub mod guide;
mod backend;
mod descriptors;
pub mod net;
pub mod fs;
pub mod records;
#[doc(hidden)]
pub mod moments;
mod plan;
mod frozen;
mod config;
mod draw;
pub mod nemesis;
#[doc(hidden)]
pub mod holds;
#[doc(hidden)]
pub mod circumstances;
#[doc(hidden)]
pub mod thread_log;
pub mod story;
pub mod simulation;
pub mod byzantine;
pub mod checks;

pub use sim_runner as runner;
pub use sim_runtime as runtime;

// For programs.
pub use nemesis::{ActiveFault, FaultName};
#[cfg(feature = "real")]
pub use sim_runtime::real;
pub use sim_runtime::{NodeId, probe, rng, select, spawn, sync, time};
pub use sim_runtime::{assert_always, assert_sometimes};

// For tests.
pub use nemesis::{FaultKind, Incident, PlanConfig};
/// A test of a program under many seeds; see [`sim_runner::test`](macro@sim_runner::test).
pub use sim_macros::sim_io_test as test;
pub use sim_runner::check_determinism;
pub use sim_runner::scenario::Scenario;
pub use sim_runtime::invariant::{Cursor, Invariant, View};
pub use sim_runtime::verdict::{Category, Findings};
#[doc(inline)]
pub use simulation::sweep;
pub use simulation::{CustomFault, Node, Phase, Simulation};
