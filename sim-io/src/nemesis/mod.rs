//! Faults, plans of faults, and the task that carries them out.
//!
//! ```text
//!   seed ──► [`Plan`]: faults with times and targets ──► [`run`]: waits, begins each fault, ends it
//! ```
//!
//! | module | contents |
//! |---|---|
//! | [`faults`] | all faults. To add one, edit only this file |
//! | `definition` | what defines a fault, and the types that follow from it |
//! | `planned` | [`PlannedFault`]: a fault with its time and targets |
//! | [`plan`] | a list of faults from a seed, and its simpler variants |
//! | `draws` | draws one fault of a plan |
//! | [`Incident`] | a deployment, an outage of a zone, .., composed of faults |
//! | `driver` | [`run`]: begins and ends faults |
//! | `cluster` | nodes, links and disks as a fault finds them, and effects that several faults share |
//! | `words` | sentences about faults |
//! | `milder`, `merge` | shrinking: milder faults, two faults in one, earlier and briefer faults |
//! | `concrete` | plans with the nodes that were struck, and plans for fewer nodes |
//! | [`active_conditions`] | conditions that matter in a run, and timelines without some of them |
//! | `edit` | changes of a plan from a moment on, for a guided search |
//!
//! Invariants: whatever the nemesis did is undone when [`run`] returns; a plan decides nothing while it runs
//! except which node a role or a window means.

pub mod faults;
mod definition;
mod planned;
pub mod plan;
mod draws;
mod incident;
mod driver;
mod cluster;
mod words;
mod milder;
mod merge;
mod concrete;
pub mod active_conditions;
mod edit;

pub use driver::run;
pub use edit::PlanEdit;
pub use faults::{Fault, FaultKind};
pub use incident::Incident;
pub use plan::{Aim, Plan, PlanConfig};
pub use planned::{Links, PlannedFault, Target, When};
pub(crate) use words::{describe, percent, speed};

#[allow(deprecated)]
pub use crate::deprecated::{fault, kind, lively};
