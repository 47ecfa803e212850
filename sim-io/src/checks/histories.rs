//! Models for histories in Jepsen's form, such as sets, counters, queues and transactions. [`history`](crate::checks::history()) checks one.
//!
//! The manual lists their operations in `docs/reference/histories.md`.

pub use ::histories::{Event, Kind, Level, Model, Options};

/// Writes a history as a file for other checkers.
pub mod write {
    pub use ::histories::write::{edn, json};
}
