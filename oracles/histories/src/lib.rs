//! Checks histories in Jepsen's form: clients invoke operations, and each ends as `ok`, `fail` or `info`.
//!
//! ```text
//!   file ─read─► events ─► operations (paired, split by key) ─► checker of a model ─► valid │ invalid │ undecided
//!                   ├─infer─► the models that they may be of
//!                   └─write─► EDN and JSON for Elle
//! ```
//!
//! ```
//! use histories::{Event, Kind, Model, Options, Verdict, check};
//! use serde_json::json;
//!
//! let events = [
//!     Event::new(0, Kind::Invoke, "add", json!(7)),
//!     Event::new(0, Kind::Ok, "add", json!(7)),
//!     Event::new(1, Kind::Invoke, "read", json!(null)),
//!     Event::new(1, Kind::Ok, "read", json!([])),
//! ];
//! let Ok(Verdict::Invalid(anomaly)) = check(Model::Set, &events, &Options::default()) else { panic!() };
//! assert_eq!(anomaly.name, "lost");
//! ```
//!
//! [`Model`] lists the operations of each model. The order of the events decides; times are only for explanations.
//! A verdict depends on nothing but the events and the options.

#![allow(missing_docs, reason = "most public items are only for our other crates")]

mod event;
mod model;
mod options;
mod operation;
mod value;
mod models;
mod note;
mod verdict;
mod check;
pub mod infer;
pub mod read;
pub mod export;
pub mod write;

pub use check::{Report, blind_spot, report};
pub use check::{calls, check};
pub use event::{Event, Kind};
pub use model::{Model, UnknownModel};
pub use models::linearizable::verdicts_by_key;
pub use note::{Note, NoteKind};
pub use options::Options;
pub use transactions::Level;
pub use verdict::{Anomaly, Malformed, Verdict};
