//! The HTTP client of faultrun. It learns an application without faults, uses it during faults, and judges its answers afterwards.
//!
//! This crate is private to faultrun: any item may change in any release. Its manual is `sim-io/docs/reference/http.md`.
//!
//! Each module imports only those above it.
//!
//! | module | contents |
//! |---|---|
//! | `plan` | the settings, and all that is learned, as data |
//! | `openapi` | turns the document of an API into requests |
//! | `context` | what the client needs from the cluster that it tests |
//! | `client` | the requests to one server, with its login |
//! | `checks` | the names of the checks, and what they leave out |
//! | `items` | the items of a collection, and their rules |
//! | `discover` | the first start finds what could be requested |
//! | `learn` | the pilot run keeps what works without faults |
//! | `judge` | a seed with faults |
//! | `writes` | the forms and operations that change the rows of a database |
//! | `pairs` | a seed that sends two requests at once |
//! | `run` | the steps of the client in one run |
//!
//! Invariant: no answer during the faults is a failure. It can only acknowledge a write.
#![doc(hidden)]

pub mod plan;
pub mod openapi;
pub mod context;
mod client;
pub mod checks;
mod items;
mod discover;
mod learn;
pub mod judge;
mod writes;
pub mod pairs;
mod run;

pub use run::Client;
