//! The integration tests of this crate, as one executable.

mod paxos;
mod searching;
