//! The integration tests of this crate, as one executable.

mod judge;
mod known;
mod raft;
