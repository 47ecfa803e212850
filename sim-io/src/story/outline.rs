//! The outline of a failure: the few events and the one observation that the report of a campaign has room for.
//!
//! Invariant: it needs no run but the one that failed.
//! Not here: the choice of the events (`diagnosis/outline.rs`).

use serde::{Deserialize, Serialize};

/// What led to a failure, as far as its own run shows.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Outline {
    /// In the order of time.
    pub events: Vec<OutlineEvent>,
    /// The observation that connects the failure with a fault or a broken rule, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

/// One line of an [`Outline`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OutlineEvent {
    /// In virtual time.
    pub at_ns: u64,
    /// Who does what.
    pub text: String,
}
