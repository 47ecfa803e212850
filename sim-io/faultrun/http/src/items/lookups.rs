//! Takes the id of a parent from a list or from the login, for a collection whose parents the client does not create.

use std::rc::Rc;

use serde_json::Value;

use super::ids::Origin;
use super::listing::Listing;
use super::own_user;
use crate::client::call::Call;
use crate::client::session::Session;
use crate::plan::learned::IdSource;
use crate::plan::markers::has_marker;
use crate::plan::request::Request;
use crate::plan::{IdHint, Lookup, Paging, Source};

/// Gives the key of `lookup` a value in `session`, unless it has one. If it finds none, it returns the request for the list, if any.
pub(crate) async fn resolve(session: &Session<'_>, lookup: &Lookup) -> Option<Rc<Call>> {
    if session.values.borrow().contains_key(&lookup.key) {
        return None;
    }

    let found = match &lookup.source {
        Source::List(list, hint) => from_list(session, list, hint).await,
        Source::Login(identity, pages) => own_user::find(session, *identity, pages).await.ok_or(None),
    };
    match found.or_else(|call| lookup.fallback.clone().ok_or(call)) {
        Ok(id) => {
            session.values.borrow_mut().insert(lookup.key.clone(), id);
            None
        }
        Err(call) => call,
    }
}

async fn from_list(session: &Session<'_>, list: &Request, hint: &IdHint) -> Result<Value, Option<Rc<Call>>> {
    let list = list.filled(&session.values.borrow());
    if !list.placeholders().is_empty() || session.skips(&list.path) {
        return Err(None);
    }

    let listing = Listing::read(session, &list, &Paging::None, Some(&[])).await?;
    first_id(&listing, hint).ok_or_else(|| Some(listing.first_call().clone()))
}

fn first_id(listing: &Listing, hint: &IdHint) -> Option<Value> {
    // Our own items are not there in the next run, or may be deleted.
    let element = listing.elements.iter().find(|element| !has_marker(&element.lowercase))?;
    let origin = Origin { json: &element.json, location: None, marker: "" };
    origin.guesses(hint).iter().filter(|it| **it != IdSource::Marker).find_map(|source| origin.id(source))
}
