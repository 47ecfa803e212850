//! Raft as a program under test: the crate `raft-simulation`, and the migration of its files of format 1.

#[doc(hidden)]
pub mod stored;

#[doc(inline)]
pub use raft_simulation::*;
