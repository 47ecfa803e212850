//! What the runs without faults know about the writes whose races are judged by the rows of a database.

use serde::{Deserialize, Serialize};

use super::request::Request;

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Sources {
    /// The pages at which the search for forms begins. A site that seems to have no forms has none.
    pub entrances: Vec<String>,
    /// The writes of the document that belong to no checked collection. Each comes after those that create what it needs.
    pub operations: Vec<Operation>,
    /// The name of the site's database, as in `PostgreSQL at db`. The pilot run sets it if there are sources, and it can be read.
    pub database: Option<String>,
}

impl Sources {
    pub(crate) fn is_empty(&self) -> bool {
        self.entrances.is_empty() && self.operations.is_empty()
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Operation {
    /// As in `POST /coupons/{id}/redeem`.
    pub name: String,
    /// Alternatives, the best first.
    pub requests: Vec<Request>,
}
