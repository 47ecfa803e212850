//! Runs a whole campaign of the client in process, against any handler of requests. `campaigns.rs` has a small example.
//!
//! | module | contents | in faultrun |
//! |---|---|---|
//! | `message` | requests and responses | |
//! | `database` | tables, and the log of their changes | the user's database |
//! | `server` | an HTTP server on simulated sockets | the user's service |
//! | `testbed` | the state and the time limits of one run | `load/http/testbed.rs`, `judge/deadlines.rs` |
//! | `load` | the steps of the client | `load/http`, `load/tally.rs` |
//! | `run` | the world of one run, and its faults | `setup/simulation.rs` |
//! | `campaign` | the runs, and their exit status | `setup/settling.rs` |
//!
//! Every run begins with empty storage. The only faults are kills and an upgrade.

mod message;
mod database;
mod server;
mod testbed;
mod load;
mod run;
mod campaign;

pub(crate) use campaign::{Campaign, Ended};
pub(crate) use database::{Columns, FakeDatabase, NULL, Record};
pub(crate) use load::ACKNOWLEDGED;
pub(crate) use message::{Request, Response};
pub(crate) use server::Process;
pub(crate) use testbed::Faults;
