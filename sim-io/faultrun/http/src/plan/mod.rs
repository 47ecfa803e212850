//! The HTTP client as data: what the file declares (`settings`), what a document suggests (`candidates`), what runs without faults
//! have confirmed (`learned`) and what they have not (`gaps`), the templates of requests (`request`), the fields of items (`fields`),
//! and logins (`access`).

mod words;
pub mod request;
pub(crate) mod members;
pub mod fields;
pub(crate) mod paths;
pub mod access;
pub(crate) mod identity;
mod candidates;
mod settings;
pub mod shape;
pub mod learned;
pub mod hosts;
pub mod connection;
pub(crate) mod markers;
pub mod pairs;
pub mod gaps;
pub mod writes;

pub use access::Login;
pub use candidates::{Api, Candidate, IdHint, Lookup, Operation, Paging, Source};
pub use settings::{Document, Http, ProjectDocument, Server};
pub(crate) use words::noun;
pub use words::{has_word, is_secret, may_harm, words_of};
