//! Takes the choice of the next task away from tokio. This crate is private to the simulator, and any release may change it.
//!
//! ```text
//!   tokio ──its tables of functions──► a driver ──Event──► Scheduler ──Call──► that driver ──► tokio, or the run
//! ```
//!
//! | driver | runs in | serves |
//! |---|---|---|
//! | `native/order.rs` in crate `sim-tokio` | the process of the tasks | the attribute, `on_tokio` and `on_tokio_task` |
//! | `tokio_tasks` in crate `sim-process` | the simulator, behind a stub in that process | `faultrun test` |
//!
//! | module | contents |
//! |---|---|
//! | [`layout`] | all that we assume of tokio's private code and data |
//! | [`steps`] | numbers the tasks and their polls |
//! | [`scheduler`] | holds ready tasks back until the run chooses one |
//! | [`freedoms`] | spends budgets, replaces wakers, and lets tasks that have yielded compete |
//!
//! Not here: what a run draws, pins and logs (`tokio_order` and `freedom` in crate `sim-runtime`). Those choices are decisions like
//! the run's others, and shrink in the same way.

pub mod layout;
pub mod steps;
pub mod scheduler;
pub mod freedoms;
