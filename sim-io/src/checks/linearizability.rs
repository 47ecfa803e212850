//! Linearizability: is there one order of all operations, consistent with real time, that a single copy of the data could have produced?
//!
//! [`Linearizable`](crate::checks::Linearizable) asks this of a simulation's clients.
//! [`models`] has common objects, and the trait [`Spec`] describes your own.

pub use ::linearizability::{Spec, models};
