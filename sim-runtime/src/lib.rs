//! Deterministic simulation: one thread runs a whole cluster, and a run depends only on its timeline.
//!
//! To test a program, start with the manual in `sim-io/docs`. This crate has what one run needs. For many runs, see the
//! crate `sim-runner`; for sockets and files, `sim-io`.
//!
//! The manual explains the executor in `sim-io/docs/design/run.md`, and timelines and conditions in `seed.md` beside it.
//!
//! # Example
//!
//! A [`World`] runs async code in virtual time. This task sleeps for ten seconds, which takes no real time:
//!
//! ```
//! use std::time::Duration;
//!
//! use sim_runtime::time::{Instant, sleep};
//! use sim_runtime::{Options, World, spawn};
//!
//! let seed = 1;
//! let elapsed = World::new(seed, Options::default()).run(async {
//!     let start = Instant::now();
//!     let sleeper = spawn(sleep(Duration::from_secs(10)));
//!     sleeper.await.expect("the task does not panic");
//!     start.elapsed()
//! });
//!
//! assert_eq!(elapsed, Some(Duration::from_secs(10)));
//! ```
//!
//! Programs use the free functions ([`spawn`], [`task()`], [`time::sleep`], [`rng()`], [`trace::emit`]). They find the
//! running world through one thread-local slot. Devices and test harnesses hold a [`Handle`].
//!
//! # Modules
//!
//! In the order in which a run uses them:
//!
//! | module | contents |
//! |---|---|
//! | `real` | with the feature `real`: the main loop of a program that runs on the operating system |
//! | [`mod@task`] | `spawn`, `JoinHandle`, task identity |
//! | [`schedule`] | schedulers: how ready tasks are ranked |
//! | [`time`] | `Instant`, `sleep`, `timeout`, `interval`; a clock for each node |
//! | [`mod@rng`] | random streams, hashes |
//! | [`node`] | nodes and their incarnations |
//! | [`ambient`] | simulated answers to libc calls: time, random bytes |
//! | [`sync`] | channels, oneshot, notify, watch, mutex, `select!` |
//! | [`trace`] | trace records and the behaviour digest |
//! | [`event`] | `tracing` events of the program |
//! | [`probe`] | windows and points: moments that faults can aim at |
//! | [`invariant`] | properties that are checked after every step |
//! | [`verdict`] | verdicts and failures |

// For contributors, the private and hidden modules:
//
// | module | contents |
// |---|---|
// | `observer` | observers of a run, and the context that passes them to its world |
// | `world` | the state of a run and its owner |
// | `timer` | timer queue |
// | `condition` | conditions (functions of virtual time) and their overrides |
// | `device` | interface for simulated devices (network, disks) |
// | `export` | events, assertions and panics of code in another process |
// | `assert` | assertions, with a report of those that were never reached |
// | `subscriptions` | events that invariants look for, and whether they occurred |
// | `details` | a failure in parts |
// | `monitor` | steps of a run, for watchdogs on other threads |
// | `frames` | finds the program's own line in a backtrace |
// | `words` | text of reports |
// | `options` | options of a run |
// | `handle` | the handle to a world, for tasks and test harnesses |
// | `context` | the current world of a thread |
// | `executor` | main loop, run queue, limits |
// | `backend` | the choice between the simulated main loop and that of `real` |
// | `yielding` | `yield_now`: lets other tasks run |
// | `tokio_order` | the order of the ready tasks of a tokio runtime |
// | `switches` | the warning of a processor that cannot switch threads between instructions |
// | `freedom` | its other freedoms: budgets, new wakers, late jobs |
// | `reporting_waker` | shows where a future waits |
// | `cancel` | `cancellable`: futures that the seed may drop |
// | `fail_point` | the seed decides where `fail_point!` is true |
// | `decision` | orders of tasks and cancellations as parts of a timeline |
// | `blocking` | virtual time for code that blocks or spins |
// | `continuation` | a run that draws all chance anew after some step |
// | `lifecycle` | boot, kill, power off, pause |
// | `teardown` | end of tasks, of nodes and of the world |
// | `query` | questions of code in another process |
// | `external` | shutdown and hangs of such code |
// | `waiting_loops` | loops in which such code waits without a system call |
// | `guest` | threads that run within a task, as those of a task node do |
// | `hooks` | the calls of the crate `sim-hooks` arrive here |
// | `check` | what a run has judged, and what it could not judge |
// | `notes` | notes and exits that reach a failure as text |
// | `counter` | what the counters of a run mean, and their sections in reports |
// | `stacks` | the stacks of processes that crashed, as notes of a report |
// | `tally` | the counters of a run while it goes on |
// | `refused` | system calls that are not simulated, counted by name |
// | `report` | the report of a run |
// | `panics` | panics of simulated code as failures |
// | `unwinding` | the panics that belong to the unwinding of another |
// | `wait_reasons` | what tasks wait for, for reports of stuck runs |
// | `waits` | where they wait, in a run that repeats a stuck one |
// | `status` | the state of the nodes of a slow run, for the person who waits |
// | `interim` | the failures of a run that has not ended yet |
// | `remark` | facts for the log of a run that are no records |
// | `secrets` | texts that the results of a run must not show |
// | `shell` | the words of printed commands |
// | `process_exit` | report when the process exits during a run |
// | `marks` | the marks that begin advice in a text |
//
// Where each step of a run happens:
//
// | event | code |
// |---|---|
// | A task is chosen | `RunQueue::pop` in `executor/run_queue.rs`; the order comes from a `schedule::Scheduler` |
// | A marked future is dropped | `Watch::poll_watched` in `cancel/watch.rs`; `cancel/fate.rs` chooses it |
// | A task is polled | `World::poll` in `executor/mod.rs` |
// | Time moves | `World::fire` in `executor/mod.rs`, to the next timer; `blocking.rs`, for code that blocks |
// | A device is called | `World::fire` in `executor/mod.rs` calls `device::Device::fire` |
// | A condition is read (latency, loss, ..) | `Conditions::read_key` in `condition.rs` |
// | A program draws a random number | `rng::Stream` |
// | A record is written | `trace::emit`, `Handle::push_record` in `handle.rs` |
// | An invariant looks at records | `World::observe` in `invariant.rs` |

mod options;
#[doc(hidden)]
pub mod observer;
mod world;
mod handle;
mod context;
mod executor;
mod backend;
#[cfg(feature = "real")]
pub mod real;
pub mod task;
mod yielding;
pub mod schedule;
#[doc(hidden)]
pub mod tokio_order;
#[doc(hidden)]
pub mod switches;
#[doc(hidden)]
pub mod freedom;
mod reporting_waker;
mod cancel;
mod fail_point;
#[doc(hidden)]
pub mod decision;
#[doc(hidden)]
pub mod timer;
pub mod time;
mod blocking;
#[doc(hidden)]
pub mod condition;
pub mod rng;
mod continuation;
pub mod node;
mod lifecycle;
mod teardown;
#[doc(hidden)]
pub mod device;
pub mod ambient;
pub mod sync;
mod record;
pub mod trace;
pub mod event;
#[doc(hidden)]
pub mod export;
#[doc(hidden)]
pub mod query;
#[doc(hidden)]
pub mod external;
#[doc(hidden)]
pub mod guest;
mod forked;
#[doc(hidden)]
pub mod work;
pub mod probe;
mod activity;
#[doc(hidden)]
pub mod assert;
mod hooks;
pub mod invariant;
#[doc(hidden)]
pub mod subscriptions;
pub mod verdict;
#[doc(hidden)]
pub mod check;
#[doc(hidden)]
pub mod details;
#[doc(hidden)]
pub mod notes;
#[doc(hidden)]
pub mod counter;
#[doc(hidden)]
pub mod stacks;
#[doc(hidden)]
pub mod waiting_loops;
mod tally;
mod refused;
mod report;
mod panics;
mod unwinding;
mod wait_reasons;
#[doc(hidden)]
pub mod waits;
#[doc(hidden)]
pub mod monitor;
#[doc(hidden)]
pub mod status;
mod interim;
#[doc(hidden)]
pub mod remark;
#[doc(hidden)]
pub mod secrets;
#[doc(hidden)]
pub mod shell;
#[doc(hidden)]
pub mod cargo;
mod process_exit;
#[doc(hidden)]
pub mod frames;
#[doc(hidden)]
pub mod words;
#[doc(hidden)]
pub mod marks;

pub use cancel::cancellable;
#[doc(hidden)]
pub use executor::Occasion;
pub use executor::WAKE_HOLD;
pub use fail_point::disable_fail_points;
pub use handle::Handle;
pub use node::{NodeId, Owner};
pub use options::Options;
pub use rng::{rng, rng_named};
pub use sim_hooks::{
    assert_always, assert_always_greater_than, assert_always_greater_than_or_equal_to,
    assert_always_less_than, assert_always_less_than_or_equal_to, assert_always_or_unreachable,
    assert_reachable, assert_sometimes, assert_sometimes_all, assert_sometimes_each,
    assert_sometimes_greater_than, assert_sometimes_greater_than_or_equal_to, assert_sometimes_less_than,
    assert_sometimes_less_than_or_equal_to, assert_unreachable, fail_point,
};
pub use task::{JoinError, JoinHandle, spawn, task, yield_now};
pub use world::World;
