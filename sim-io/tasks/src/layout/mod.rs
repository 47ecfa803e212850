//! What we assume of tokio's private code and data. Both drivers take it from here.
//!
//! | assumption | stated in | check |
//! |---|---|---|
//! | `task::raw::{poll, schedule, shutdown}` exist | `symbols.rs` | their symbols are looked up |
//! | each type of task has a constant table of them, and of the offsets of its fields | `tables.rs` | a table counts only if all its words fit |
//! | a task begins with a header, which points to that table | `header.rs` | [`Header::read`] |
//! | each of the three functions takes a pointer to the header, and one reference with it | | the self-test counts the references of a task |
//! | a task may be polled in place of another one of the same scheduler | | the self-test reverses three tasks |
//! | the symbol of a job's `poll` names `BlockingTask` and the type of its closure | `symbols.rs` | none: any other job counts as one of tokio itself |
//! | a boxed future follows the id of its task | `tables.rs` | its table must be among the constants; otherwise the task has no name |
//! | a runtime contains its clock | `clock.rs` | none: a clock that is not found counts as running |
//!
//! The self-test needs to call tokio, so it is `native/self_test.rs` in crate `sim-tokio`. If a check fails, tasks keep tokio's order, and
//! the report says so.

mod symbols;
mod tables;
pub mod header;
pub mod clock;

pub use self::header::Header;
pub use self::symbols::Symbols;
pub use self::tables::{TABLE_WORDS, Tables, TaskTable, WakerKind, WakerTable, Word};

/// The bytes of a word.
pub const WORD: u64 = 8;

/// After so many polls, a runtime looks at its timers, its sockets, the tasks that have yielded, and the main future. A `LocalSet` yields
/// after as many.
pub const EVENT_INTERVAL: u64 = 61;
