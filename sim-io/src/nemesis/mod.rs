//! Faults, plans of faults, and the task that carries them out.
//!
//! ```text
//!   seed ──► [`Plan`]: faults with times and targets ──► [`run`]: waits, begins each fault, ends it
//! ```
//!
//! | module | contents |
//! |---|---|
//! | [`faults`] | the built-in faults |
//! | `definition` | what defines a fault, and the types that follow from it |
//! | `planned` | [`PlannedFault`]: a fault with its time and targets |
//! | `custom`, `stored`, `active_custom` | a program's own faults: as data, in a timeline, during a run |
//! | `moment_faults` | custom faults of every simulation that strike one message, caller, write or sync |
//! | `table`, `full_plan` | built-in and custom faults as one table of kinds and one plan, for all modules below |
//! | [`plan`] | a list of faults from a seed, and its simpler variants |
//! | `draws` | draws one fault of a plan |
//! | `rare_moments` | the further faults of some seeds, which are aimed at classes of moments and at broken premises |
//! | [`Incident`] | a deployment, an outage of a zone, .., composed of faults |
//! | `driver` | [`run`]: begins and ends faults |
//! | `deploy` | graceful stops in a rolling deploy |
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
mod custom;
mod stored;
mod active_custom;
mod moment_faults;
mod table;
mod full_plan;
pub mod plan;
mod draws;
mod rare_moments;
mod incident;
mod driver;
mod deploy;
mod cluster;
mod words;
mod milder;
mod merge;
mod concrete;
pub mod active_conditions;
mod edit;

pub use active_custom::ActiveFault;
#[doc(hidden)]
pub use active_custom::{FAULT_QUERY_BYTES, answer_fault_query, query_faults_with};
pub use custom::FaultName;
pub use driver::run;
pub use edit::PlanEdit;
pub use faults::{Fault, FaultKind};
pub use incident::Incident;
pub use plan::{Aim, Plan, PlanConfig};
pub use planned::{Links, PlannedFault, Target, When};
pub use stored::PlannedCustomFault;

pub(crate) use active_custom::{Actions, CustomFaults};
pub(crate) use custom::CustomKind;
pub(crate) use deploy::Deploy;
pub(crate) use driver::{Begun, OutageWatch, run_full};
pub(crate) use edit::FullEdit;
pub(crate) use full_plan::{FullPlan, PlanEntry};
pub(crate) use moment_faults::{CALLER, MOST_CALLERS, MomentFault};
pub(crate) use rare_moments::is_in_share;
pub(crate) use stored::holds_fault;
pub(crate) use table::Table;
pub(crate) use words::{describe, describe_custom, percent, speed};

#[allow(deprecated)]
pub use crate::deprecated::{fault, kind, lively};
