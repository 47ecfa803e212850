//! The configuration of a run: everything in a timeline but its seed, faults and overrides.
//!
//! | module | contents |
//! |---|---|
//! | `simulation` | [`SimulationConfig`], for parameters of any type |
//! | `parameters` | the same without that type, and the conversions |
//!
//! Not here: how a seed varies it (`crate::draw`).

mod simulation;
mod parameters;

pub(crate) use parameters::with_config;
pub use parameters::{AnyParameters, CoreConfig, CoreTimeline, erase_timeline, typed_timeline};
pub use simulation::{Clock, LastingFault, Parameters, SimulationConfig, SimulationTimeline};
