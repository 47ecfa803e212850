//! What the runs without faults know about the writes whose races are judged by the rows of a database.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::candidates::{Candidate, IdHint, Lookup};
use super::learned::Collection;
use super::request::{ID, Request, braced_words};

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

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Operation {
    /// As in `POST /coupons/{id}/redeem`.
    pub name: String,
    /// Alternatives, the best first. Keys stand for the ids of items.
    pub requests: Vec<Request>,
    /// If it creates items: their key, and where its answer has the id.
    pub item: Option<(String, IdHint)>,
    /// Otherwise it only creates an item for other operations.
    pub is_raced: bool,
}

impl Sources {
    pub(crate) fn is_empty(&self) -> bool {
        self.entrances.is_empty() && self.operations.is_empty()
    }

    /// Whether the seeds with pairs try the operation with this `name`.
    pub(crate) fn races(&self, name: &str) -> bool {
        self.database.is_some() && self.operations.iter().any(|it| it.is_raced && it.name == name)
    }

    /// Keeps the first operations that none of the checked `collections` has, each after the creates that it needs.
    pub(crate) fn settle(&mut self, collections: &[Collection]) {
        let parent = |it: &Collection| Operation {
            requests: vec![it.create.request.clone()],
            is_raced: false,
            ..Operation::create_of(&it.offered)
        };
        let mut waiting = std::mem::take(&mut self.operations);
        waiting.retain(|it| !it.requests.is_empty() && !collections.iter().any(|other| it.belongs_to(other)));
        waiting.extend(collections.iter().map(parent));

        while self.operations.len() < MOST_OPERATIONS
            && let Some(next) = waiting.iter().position(|it| it.is_raced)
        {
            self.add_after_parents(waiting.remove(next), &mut waiting);
        }

        let keys = BTreeSet::from_iter(self.operations.iter().flat_map(Operation::keys));
        self.lookups.retain(|lookup| keys.contains(&lookup.key));
    }

    fn add_after_parents(&mut self, operation: Operation, waiting: &mut Vec<Operation>) {
        for key in operation.keys() {
            if let Some(parent) = waiting.iter().position(|it| it.key() == Some(&key)) {
                self.add_after_parents(waiting.remove(parent), waiting);
            }
        }

        // A create may also be the update of its items.
        let is_raced = operation.is_raced && self.operations.iter().all(|it| it.name != operation.name);
        if is_raced || operation.item.is_some() {
            self.operations.push(Operation { is_raced, ..operation });
        }
    }
}

impl Operation {
    pub(crate) fn create_of(candidate: &Candidate) -> Self {
        let variants = candidate.as_own.iter().filter_map(|it| it.creates.first());
        Self {
            name: candidate.name.clone(),
            requests: candidate.creates.iter().chain(variants).cloned().collect(),
            item: Some((candidate.key.clone(), candidate.id.clone())),
            is_raced: true,
        }
    }

    /// The writes of a `candidate` whose items are not checked.
    pub(crate) fn all_of(candidate: &Candidate) -> Vec<Self> {
        let changes = candidate.updates.chunk_by(|one, other| one.method == other.method);
        let changes = changes.chain(candidate.actions.chunks(1)).chain(candidate.delete.as_slice().chunks(1));
        let of_change = |requests: &[Request]| Self {
            name: name_of(&requests[0]),
            requests: requests.iter().map(|request| for_item(request, &candidate.key)).collect(),
            item: None,
            is_raced: true,
        };
        [Self::create_of(candidate)].into_iter().chain(changes.map(of_change)).collect()
    }

    pub(crate) fn key(&self) -> Option<&String> {
        self.item.as_ref().map(|(key, _)| key)
    }

    /// The keys in its requests.
    pub(crate) fn keys(&self) -> BTreeSet<String> {
        self.requests.iter().flat_map(Request::placeholders).filter(|name| name.starts_with("{#")).collect()
    }

    /// The requests under `data` have other placeholders than those of the document.
    fn belongs_to(&self, collection: &Collection) -> bool {
        let changes = [&collection.create].into_iter().chain(&collection.update).chain(&collection.delete);
        let mut used = changes.map(|change| &change.request).chain(&collection.actions);
        used.any(|request| name_of(request) == name_of(&self.requests[0]))
    }
}

/// `request` without its query, and with [`ID`] for each placeholder.
fn name_of(request: &Request) -> String {
    let path = request.path.split('?').next().unwrap_or_default();
    let path = braced_words(path).fold(path.to_owned(), |path, (_, word)| path.replace(word, ID));
    format!("{} {path}", request.method.name())
}

/// `request` with `key` in place of [`ID`].
pub(crate) fn for_item(request: &Request, key: &str) -> Request {
    // `filled` would escape the braces in a path.
    Request { path: request.path.replace(ID, key), ..request.clone() }
        .filled(&[(ID.to_owned(), key.into())].into())
}
