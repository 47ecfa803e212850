//! The integration tests of this crate, as one executable.

mod catching_up;
mod cluster;
mod compaction;
mod confirmations;
mod halts;
mod members;
mod outages;
mod retries;
