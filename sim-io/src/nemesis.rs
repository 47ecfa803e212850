//! Faults, and plans of faults.
//!
//! Each seed has a [`Plan`], which lists faults with their times and targets. [`faults`] has the built-in faults, and [`PlanConfig`]
//! chooses among them. [`PlannedFault`] and [`PlannedCustomFault`] add one to a timeline. A test causes a fault at one of its own steps
//! with [`crate::script`].

pub use sim_world::nemesis::{
    Action, ActiveFault, Aim, Entry, Fault, FaultKind, FaultName, Incident, Links, Plan, PlanConfig,
    PlannedCustomFault, PlannedFault, Target, When, faults, quiet,
};
