//! The command `faultrun`, as a user runs it.
#![expect(clippy::disallowed_methods, reason = "cluster files are real")]

mod project;

mod commands;
mod manual;
mod help;
mod own_settings;
mod programs;
mod released;
mod released_digests;
mod services;
mod workloads;
