//! Turns an OpenAPI or Swagger document into requests.
//!
//! | module | contents |
//! |---|---|
//! | `files` | the documents in the folder of a project |
//! | `text` | JSON or YAML as a value |
//! | `document` | its operations and schemas, alike for versions 2 and 3 |
//! | `patterns`, `scalars`, `bodies` | bodies from schemas and examples |
//! | `access` | its sign-ups and logins |
//! | `lists` | the lists that may have parents |
//! | `pairing` | which operations belong to one collection |
//! | `login` | a draft of the login |
//!
//! Documents are often invalid or untrue, so they are read leniently, and the result is only a guess that the pilot run tests.
//! Invariant: any text takes at most a few seconds. `text` limits its size, and `Document::spend` the work on it.

mod files;
mod text;
mod document;
mod patterns;
mod scalars;
mod bodies;
mod access;
mod lists;
mod pairing;
mod login;
#[cfg(test)]
mod tests;

use serde_json::Value;

use crate::plan::Api;
use document::Document;
pub use files::in_project;
pub(crate) use scalars::text_for_pattern;

/// The largest public documents have about 12 MiB.
pub const MAX_BYTES: usize = 16 << 20;

/// The error says what is wrong, as in "it has no `paths`".
pub fn read(text: &str) -> Result<Api, String> {
    pairing::api(&Document::new(&text::parse(text)?)?)
}

/// The value of `login` that the document suggests.
pub fn login(text: &str) -> Option<Value> {
    login::draft(&Document::new(&text::parse(text).ok()?).ok()?)
}

/// Whether `text` is meant to be a document, though it may be broken.
pub fn resembles_document(text: &str) -> bool {
    let has_version = |key: &str| {
        let is_version = |rest: &str| rest.trim_start_matches([' ', ':', '"', '\'']).starts_with(['2', '3']);
        text.match_indices(key).any(|(at, _)| is_version(&text[at + key.len()..]))
    };
    !text.trim_start().starts_with('<')
        && ["openapi\"", "swagger\"", "openapi:", "swagger:"].into_iter().any(has_version)
}
