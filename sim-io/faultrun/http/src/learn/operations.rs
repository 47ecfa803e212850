//! Chooses the writes that are left to the rows of a database, once the checked collections are known.
//!
//! Not here: sending them, which only seeds with pairs do (`writes::operations`).

use std::collections::BTreeSet;

use crate::plan::learned::Collection;
use crate::plan::request::{ID, Request, braced_words};
use crate::plan::writes::{MOST_OPERATIONS, Sources, for_item};
use crate::plan::{Candidate, Operation};

/// Keeps the first operations that none of the checked `collections` has, each after the creates that it needs.
pub(super) fn settle(sources: &mut Sources, collections: &[Collection]) {
    let parent = |it: &Collection| Operation {
        requests: vec![it.create.request.clone()],
        is_raced: false,
        ..create_of(&it.offered)
    };
    let mut waiting = std::mem::take(&mut sources.operations);
    waiting.retain(|it| !it.requests.is_empty() && !collections.iter().any(|other| belongs_to(it, other)));
    waiting.extend(collections.iter().map(parent));

    // The reads of an item do not show what its actions do to other rows, such as a second payment.
    for collection in collections.iter().filter(|it| !it.is_declared) {
        waiting.extend(collection.actions.chunks(1).map(|action| change_of(action, &collection.key)));
    }

    while sources.operations.len() < MOST_OPERATIONS
        && let Some(next) = waiting.iter().position(|it| it.is_raced)
    {
        add_after_parents(sources, waiting.remove(next), &mut waiting);
    }

    let keys = BTreeSet::from_iter(sources.operations.iter().flat_map(Operation::keys));
    sources.lookups.retain(|lookup| keys.contains(&lookup.key));
}

fn add_after_parents(sources: &mut Sources, operation: Operation, waiting: &mut Vec<Operation>) {
    for key in operation.keys() {
        if let Some(parent) = waiting.iter().position(|it| it.key() == Some(&key)) {
            add_after_parents(sources, waiting.remove(parent), waiting);
        }
    }

    // A create may also be the update of its items.
    let is_raced = operation.is_raced && sources.operations.iter().all(|it| it.name != operation.name);
    if is_raced || operation.item.is_some() {
        sources.operations.push(Operation { is_raced, ..operation });
    }
}

pub(super) fn create_of(candidate: &Candidate) -> Operation {
    let variants = candidate.as_own.iter().filter_map(|it| it.creates.first());
    Operation {
        name: candidate.name.clone(),
        requests: candidate.creates.iter().chain(variants).cloned().collect(),
        item: Some((candidate.key.clone(), candidate.id.clone())),
        is_raced: true,
    }
}

/// The writes of a `candidate` whose items are not checked.
pub(super) fn all_of(candidate: &Candidate) -> Vec<Operation> {
    let changes = candidate.updates.chunk_by(|one, other| one.method == other.method);
    let changes = changes.chain(candidate.actions.chunks(1)).chain(candidate.delete.as_slice().chunks(1));
    [create_of(candidate)].into_iter().chain(changes.map(|it| change_of(it, &candidate.key))).collect()
}

/// `requests` are alternatives for one write to the item with this `key`.
fn change_of(requests: &[Request], key: &str) -> Operation {
    Operation {
        name: name_of(&requests[0]),
        requests: requests.iter().map(|request| for_item(request, key)).collect(),
        item: None,
        is_raced: true,
    }
}

/// The requests under `data` have other placeholders than those of the document.
fn belongs_to(operation: &Operation, collection: &Collection) -> bool {
    let changes = [&collection.create].into_iter().chain(&collection.update).chain(&collection.delete);
    let mut used = changes.map(|change| &change.request).chain(&collection.actions);
    used.any(|request| name_of(request) == name_of(&operation.requests[0]))
}

/// `request` without its query, and with [`ID`] for each placeholder.
fn name_of(request: &Request) -> String {
    let path = request.path.split('?').next().unwrap_or_default();
    let path = braced_words(path).fold(path.to_owned(), |path, (_, word)| path.replace(word, ID));
    format!("{} {path}", request.method.name())
}
