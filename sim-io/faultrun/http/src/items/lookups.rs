//! Takes the id of a parent from a list, for a collection whose parents the client does not create.

use serde_json::Value;

use super::ids::Origin;
use super::listing::Listing;
use crate::client::session::Session;
use crate::plan::learned::IdSource;
use crate::plan::markers::has_marker;
use crate::plan::{Lookup, Paging};

/// Gives the key of `lookup` a value in `session`, unless it has one. Returns whether it has one afterwards.
pub(crate) async fn resolve(session: &Session<'_>, lookup: &Lookup) -> bool {
    if session.values.borrow().contains_key(&lookup.key) {
        return true;
    }

    let Some(id) = first_id(session, lookup).await.or_else(|| lookup.fallback.clone()) else { return false };
    session.values.borrow_mut().insert(lookup.key.clone(), id);
    true
}

async fn first_id(session: &Session<'_>, lookup: &Lookup) -> Option<Value> {
    let list = lookup.list.filled(&session.values.borrow());
    if !list.placeholders().is_empty() || session.skips(&list.path) {
        return None;
    }
    let listing = Listing::read(session, &list, &Paging::None, Some(&[])).await.ok()?;

    // Our own items are not there in the next run, or may be deleted.
    let element = listing.elements.iter().find(|element| !has_marker(&element.lowercase))?;
    let origin = Origin { json: &element.json, location: None, marker: "" };
    origin
        .guesses(&lookup.id)
        .iter()
        .filter(|it| **it != IdSource::Marker)
        .find_map(|source| origin.id(source))
}
