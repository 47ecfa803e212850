//! What a timeline stores about the pairs of requests of its run.

use serde::{Deserialize, Serialize};

/// The plan of a seed without faults, in which the HTTP client sends pairs of requests.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pairs {
    /// Each pair is sent at once so many times.
    pub tries: u32,
    /// No further attempt begins after so many system calls.
    pub calls: u64,
    /// The pairs stand in one list, each with its attempts. This seed skips so many attempts, and goes on from there. Without a
    /// number, all pairs take turns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped: Option<u64>,
    /// A kind of failure. Only its pair is sent, and only until it occurs.
    pub only: Option<String>,
    /// The most attempts that a run has needed for that failure. Timelines of release 89ce7dbb do not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub showed_within: Option<u32>,
    /// Whether the further collections of a large document are left out, so that they need not have been learned.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub main_collections: bool,
    /// Whether the collections are left out, so that the writes that are judged by rows have the whole budget.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub only_rows: bool,
    /// Selects the order in which the forms of a large site are explored.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub variant: u64,
    /// The pair of that failure. Timelines of release 89ce7dbb name it only within the kind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<FailedPair>,
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// The pair of requests of a stored failure.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailedPair {
    pub name: String,
    /// A fix must keep these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub guarantees: Vec<Guarantee>,
    /// For an action that is sent twice: how many of the item's members it changes in series. For a pair of `writes`: how many
    /// kinds of claims it keeps. A fix must have as many.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effects: Option<usize>,
    /// The names of its two requests, if the rows of a database have judged it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub writes: Vec<String>,
}

/// A rule that a pair of requests obeys in series.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Guarantee {
    NoDuplicate,
    KeepsItems,
    StaysDeleted,
    KeepsUpdates,
    SameInBothOrders,
    KeepsEffect,
    RefusesRepeat,
    ActsOnce,
}
