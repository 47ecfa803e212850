//! Isolation of recorded transactions: could a database at a given [`Level`] have given these answers?
//!
//! The method is that of Jepsen's Elle (Kingsbury and Alvaro, VLDB 2020). Each value is written to a key only once, so
//! a read names its writer, and a read of a list also gives the order of the appends. That yields Adya's dependencies
//! between transactions. Each level forbids certain cycles of them.
//!
//! ```
//! use transactions::{Level, MicroOp, Outcome, Transaction, check};
//!
//! // Write skew: each transaction reads an empty list to which the other appends.
//! let skew = |process, read, append| {
//!     let ops = vec![MicroOp::ReadList { key: read, list: vec![] }, MicroOp::Append { key: append, value: 1 }];
//!     Transaction::new(process, Outcome::Ok, 0, 10, ops)
//! };
//! let history = [skew(0, 7, 8), skew(1, 8, 7)];
//!
//! assert!(check(&history, Level::SnapshotIsolation)?.is_valid());
//! let report = check(&history, Level::Serializable)?;
//! assert_eq!(report.anomalies[0].name(), "G2-item");
//! assert_eq!(report.anomalies[0].transactions, [0, 1]);
//! # Ok::<(), transactions::InvalidHistory>(())
//! ```
//!
//! # Levels
//!
//! | level | forbids |
//! |---|---|
//! | `read-uncommitted` | `G0`, `garbage-read`, `duplicate-elements`, `future-read` |
//! | `read-committed` | those, `G1a`, `G1b`, `G1c`, `incompatible-order`, and `internal` for a read that misses an own write |
//! | `snapshot-isolation` | those, `G-single`, `G-nonadjacent`, `lost-update`, `no-version-order`, and `internal` for a read that does not repeat |
//! | `repeatable-read`, `serializable` | those, and `G2-item` |
//! | `strong-session-snapshot-isolation`, `strong-session-serializable` | also cycles with the order of a process, such as `G-single-process` |
//! | `strong-snapshot-isolation`, `strict-serializable` | also cycles with the order in real time, such as `G-single-realtime` |
//!
//! `repeatable-read` is Adya's PL-2.99, which differs from `serializable` only in reads of predicates. Histories have
//! none. The level that PostgreSQL calls REPEATABLE READ is `snapshot-isolation`.
//!
//! # Guarantees
//!
//! - **Sound.** An anomaly is reported only if the history violates the level, whichever of the transactions with
//!   unknown outcome have committed.
//! - **Repeatable.** A report depends only on the history and the level.
//! - **Complete** from `read-committed` on: a history is valid only if an execution at the level explains it.
//! - **Bounded.** Reads do not give the order of the writes to a register, nor that of appends which nobody read. Finding
//!   one is NP-complete, so the search has a limit, at which the report is [undecided](Report::is_undecided).
//!
//! A report has one example of each kind of anomaly. Cycles are searched from the most severe kind on. Each is the
//! shortest of its kind among the transactions that are in no cycle reported before, unless shorter cycles of a more
//! severe kind hide it. The search for a shorter cycle stops after a number of steps proportional to the size of the
//! history. This limit never changes the verdict.
//!
//! Elle's assumptions about the order of writes need no options here, since each follows from a level: `wfr-keys?` from snapshot
//! isolation, `sequential-keys?` from the order of a process, and `linearizable-keys?` from the order in real time.
//!
//! The crate `adya` 0.1.0 has the same purpose. It is not used because its search ends at a wall-clock deadline and its
//! maps have a random order, so a seed would not always give the same report.
//!
//! | module | contents |
//! |---|---|
//! | `history`, `level` | the input |
//! | `check` | entry point |
//! | `key`, `lists`, `registers` | anomalies and dependencies that follow from one key |
//! | `order` | dependencies from processes and real time |
//! | `graph`, `components`, `cycles` | the dependency graph, its strongly connected components, its shortest cycles |
//! | `chains`, `schedule`, `search` | the writes whose order is open, an order of the transactions, the search for one that fits |
//! | `explain`, `report` | sentences, and the result |
//!
//! Not here: reading histories from files.

mod history;
mod level;
mod report;
mod graph;
mod chains;
mod key;
mod lists;
mod registers;
mod order;
mod components;
mod cycles;
mod schedule;
mod search;
mod explain;
mod check;

pub use check::{Settings, check_with_settings};
pub use check::{check, check_with_names};
pub use history::Initial;
pub use history::{InvalidHistory, Key, MicroOp, Names, Outcome, Transaction, Value};
pub use level::{Level, Order, UnknownLevel};
pub use report::{Anomaly, CycleKind, Kind, Report};
