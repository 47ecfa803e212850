//! The part of the client in the pilot run: it tries each candidate without faults, and keeps the rules that hold.

pub(crate) mod assembly;
pub(crate) mod rules;
pub(crate) mod repairs;
mod examples;
mod contradictions;
mod creates;
mod views;
mod verdicts;
mod changes;
pub(crate) mod trial;
pub(crate) mod stability;
pub(crate) mod capacity;
pub(crate) mod expiry;
pub(crate) mod replicas;
pub(crate) mod jobs;
mod operations;
mod selection;
pub(crate) mod rehearsal;
pub(crate) mod new_version;
