//! Tries the requests of one candidate without faults, and keeps the rules that hold.
//!
//! ```text
//!   list ──► three items (`creates`) ──► the read and the list show them (`views`) ──► an update and a delete (`changes`)
//! ```
//!
//! Each view is read before each write, so that a cache shows as a delay.

use std::rc::Rc;

use super::assembly::{assemble, untried};
use super::rules::{Rejection, rejection};
use super::views::ViewsFound;
use super::{changes, contradictions, creates, views};
use crate::client::session::Session;
use crate::items::item::{Item, State};
use crate::items::store::Store;
use crate::plan::Candidate;
use crate::plan::gaps::Gap;
use crate::plan::request::Request;

pub(crate) struct Trial<'a> {
    pub(crate) store: Store<'a>,
    /// The rules that are left out.
    pub(crate) gaps: Vec<Gap>,
}

impl<'a> Trial<'a> {
    /// Gives up if a create costs more than `most_cost` system calls.
    pub(crate) async fn run(
        session: &Rc<Session<'a>>,
        candidate: Candidate,
        most_cost: u64,
    ) -> Result<Self, Rejection> {
        check_placeholders(session, &candidate)?;

        let (mut store, views) = visible_items(session, &candidate, most_cost).await?;
        let mut gaps = views.learned.add_to(&mut store);
        store.items.replace(views.items);

        let changes = changes::learn(&store, &views.samples).await;
        gaps.extend(changes.learned.add_to(&mut store));
        gaps.extend(
            views
                .failed_read
                .as_ref()
                .and_then(|call| contradictions::missed_by_read(&store.collection, call)),
        );

        let refused_view =
            [views.failed_read, views.failed_list].into_iter().flatten().find(|call| !call.is_accepted());
        if let Some(call) = refused_view.or(changes.refused).filter(|_| candidate.is_declared) {
            return Err(rejection(call.sentence(), [changes.witness.writes[0].call.clone(), call]));
        }

        store.items.replace(vec![changes.witness.clone()]);
        store.set_witness(changes.witness);
        Ok(Self { store, gaps })
    }
}

/// Finds a create whose items a view shows. The error is that of the bodies of the document, since the others are only guesses.
async fn visible_items<'a>(
    session: &Rc<Session<'a>>,
    candidate: &Candidate,
    most_cost: u64,
) -> Result<(Store<'a>, ViewsFound), Rejection> {
    let empty = Store::new(session, untried(candidate));
    let listing = empty.listing(Some(&[])).await.ok().flatten();

    let try_bodies = async |bodies: &[Request]| {
        let created = creates::learn(&empty, bodies, most_cost).await.map_err(|setback| (setback, None))?;
        let mut store = empty.at(session);
        assemble(&mut store.collection, created.facts);
        store.items.replace(created.items);

        views::learn(&store)
            .await
            .map(|views| (store, views))
            .map_err(|setback| (setback, Some(created.body)))
    };

    let (first, accepted_body) = match try_bodies(&candidate.creates).await {
        Ok(found) => return Ok(found),
        Err(error) => error,
    };
    if first.is_final || candidate.is_declared {
        return Err(first.rejection);
    }

    // An optional field of the fullest body may hide the item.
    if accepted_body == Some(0)
        && let Ok(found) = try_bodies(&candidate.creates[1..]).await
    {
        return Ok(found);
    }

    let Some(listing) = listing else { return Err(first.rejection) };
    try_bodies(&creates::like_listed(&empty, &listing).await).await.map_err(|_| first.rejection)
}

fn check_placeholders(session: &Session<'_>, candidate: &Candidate) -> Result<(), Rejection> {
    let no_text = "their bodies have no free text for a marker";
    let create = candidate.creates.first().ok_or_else(|| rejection(no_text, None))?;
    let values = session.values.borrow();
    if !candidate.parents.iter().all(|key| values.contains_key(key)) {
        return Err(rejection("their parents were not created", None));
    }
    let path =
        Request::get(&create.path).filled(&values).filled(&Item::new(session.context).values(State::Created));
    match path.placeholders().first().filter(|_| !candidate.is_declared) {
        Some(name) => {
            Err(rejection(format!("`{name}` has no value; a request of `setup` can `save` one"), None))
        }
        None => Ok(()),
    }
}
