//! The integration tests of this crate, as one executable.

mod measured;
mod paxos;
mod searching;
