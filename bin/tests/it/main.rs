//! The integration tests of this crate, as one executable.

mod beliefs;
mod blind;
mod check_history;
mod cli;
mod common;
mod custom_faults;
mod documented;
mod exploring;
mod extending;
mod help;
mod origins;
mod output;
mod own_invariant;
#[cfg(unix)] // Links, and files in /dev.
mod replacing;
mod progress;
mod protocols;
mod released_commands;
mod released_digests;
mod released_files;
mod reports;
mod retries;
mod shrinking;
#[cfg(unix)] // Windows has only Ctrl-C.
mod signals;
mod story;
mod subjects;
mod swarm;
mod terminal;
mod throughput;
mod timelines;
mod waivers;
