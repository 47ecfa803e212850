//! Turns an OpenAPI or Swagger document into requests.
//!
//! | module | contents |
//! |---|---|
//! | `files` | the documents in the folder of a project |
//! | `text` | JSON or YAML as a value |
//! | `regex` | reads and matches patterns |
//! | `document` | its operations and schemas, alike for versions 2 and 3 |
//! | `formats`, `validity` | whether a value satisfies its schema |
//! | `patterns`, `scalars` | proposals for texts and numbers |
//! | `kinds` | references whose collection a second field names |
//! | `media`, `bodies`, `patches` | bodies for each media type of an operation |
//! | `access` | its sign-ups and logins |
//! | `routes`, `slots`, `groups` | which operations belong to one collection |
//! | `ranking` | which collections matter most |
//! | `lists` | the lists and pages that may name parents |
//! | `requests` | the alternatives for one operation |
//! | `pairing` | the requests of each collection |
//! | `unread` | the writes that belong to no collection |
//! | `assembly` | all requests of a document |
//! | `login` | a draft of the login |
//!
//! Documents are often invalid or untrue, so they are read leniently, and the result is only a guess that the pilot run tests.
//! Invariant: any text takes at most a few seconds. `text` limits its size, and `Document::spend` the work on it.

mod files;
mod text;
mod regex;
mod document;
mod formats;
mod validity;
mod patterns;
mod scalars;
mod routes;
mod lists;
mod kinds;
mod media;
mod bodies;
mod patches;
mod access;
mod slots;
mod groups;
mod ranking;
mod requests;
mod pairing;
mod unread;
mod assembly;
mod login;
#[cfg(test)]
mod tests;

use serde_json::Value;

use crate::plan::Api;
use document::Document;
pub use files::in_project;
pub(crate) use regex::matches_whole;
pub(crate) use scalars::text_for_pattern;
pub use text::{MAX_BYTES, resembles_document};

/// The error says what is wrong, as in "it has no `paths`".
pub fn read(text: &str) -> Result<Api, String> {
    assembly::api(&Document::new(&text::parse(text)?)?)
}

/// The value of `login` that the document suggests.
pub fn login(text: &str) -> Option<Value> {
    login::draft(&Document::new(&text::parse(text).ok()?).ok()?)
}
