//! The released API with type parameters, as thin wrappers. Each erases the types and calls code that is compiled once.
//!
//! | module | contents |
//! |---|---|
//! | `program` | a simulation as a function of typed flags |
//! | `arguments` | the public fields of each command's arguments |
//! | `commands`, `simulation_command` | the commands as enums, and `execute` |
//! | `timeline_file`, `milestones` | files and digests for a `Simulation<P>` |
//!
//! Invariant: no other module imports from here.

pub mod program;
mod arguments;
pub mod commands;
pub(crate) mod simulation_command;
pub mod timeline_file;
pub mod milestones;
