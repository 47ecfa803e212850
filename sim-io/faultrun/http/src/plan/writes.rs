//! What the runs without faults know about the writes whose races are judged by the rows of a database.

use serde::{Deserialize, Serialize};

use super::candidates::{Lookup, Operation};
use super::request::{ID, Request};

/// Of one document, besides the parents of the last. Each costs a seed with pairs a few requests.
pub(crate) const MOST_OPERATIONS: usize = 32;

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Sources {
    /// The pages at which the search for forms begins. A site that seems to have no forms has none.
    pub entrances: Vec<String>,
    /// The writes of the document that belong to no checked collection. After the pilot run, each comes after those that create what it needs.
    pub operations: Vec<Operation>,
    /// For the items that no operation creates.
    pub lookups: Vec<Lookup>,
    /// The name of the site's database, as in `PostgreSQL at db`. The pilot run sets it if there are sources, and it can be read.
    pub database: Option<String>,
}

impl Sources {
    pub(crate) fn is_empty(&self) -> bool {
        self.entrances.is_empty() && self.operations.is_empty()
    }

    /// Whether the seeds with pairs try the operation with this `name`.
    pub(crate) fn races(&self, name: &str) -> bool {
        self.database.is_some() && self.operations.iter().any(|it| it.is_raced && it.name == name)
    }
}

/// `request` with `key` in place of [`ID`].
pub(crate) fn for_item(request: &Request, key: &str) -> Request {
    // `filled` would escape the braces in a path.
    Request { path: request.path.replace(ID, key), ..request.clone() }
        .filled(&[(ID.to_owned(), key.into())].into())
}
