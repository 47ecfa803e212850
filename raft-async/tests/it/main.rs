//! The integration tests of this crate, as one executable.

mod cluster;
mod halts;
mod members;
mod retries;
