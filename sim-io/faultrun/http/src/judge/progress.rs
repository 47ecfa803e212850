//! Items that settle by themselves, as from `pending` to `ready`, must do so after a fault or a lost client too.
//!
//! Invariant: only the value that the answer to a create has is judged. Any other, such as `failed`, may be the right end of a job.

use std::rc::Rc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::join;
use sim_io::Category;
use sim_io::time::{Instant, sleep};
use sim_runtime::Handle;
use sim_runtime::details::Details;

use crate::checks::scope;
use crate::client::call::Call;
use crate::context::waiting::Waiting;
use crate::items::item::{Item, Sighting, State};
use crate::items::store::{Reading, SETTLE, Store};
use crate::learn::jobs::in_sighting;
use crate::plan::learned::Progress;

pub const PROPERTY: &str = "background work";
/// A seed with pairs fills the collection so many times.
const BATCHES: u32 = 4;
/// A job that picks up forgotten items may run only now and then.
const LONGEST_WAIT: Duration = Duration::from_secs(3_600);

/// Creates items without faults, and judges them. Servers cancel work whose client has gone, so the client leaves during some creates.
/// And a job can overtake the request that has queued it, most easily if another request has just woken the worker.
pub(crate) async fn try_creates(store: &Store<'_>) {
    let Store { session, collection, .. } = store;
    let room = collection.capacity.saturating_sub(store.items.borrow().len()) as u32;
    if collection.progress.is_none() || collection.list.is_none() {
        return;
    }

    let batches = if collection.delete.is_some() { BATCHES } else { 1 };
    for batch in 0..batches {
        let before = store.items.borrow().len();
        for number in 1..=if batch == 0 { room } else { room / 2 } {
            let delay = collection.latency * number / room;
            if batch == 0 {
                session.leaves_after.set(number.is_multiple_of(2).then_some(delay));
                store.create(0).await;
            } else {
                join(store.create(0), sleep(delay).then(|()| store.create(0))).await;
            }
            sleep(collection.latency).await;
        }

        let is_stuck = judge(store).await;
        remove_items_from(store, before).await;
        if is_stuck {
            return;
        }
    }
}

/// Deletes the items with this index and later ones, so that the list has room again.
async fn remove_items_from(store: &Store<'_>, first: usize) {
    let Some(delete) = &store.collection.delete else { return };
    let items = store.items.borrow_mut().split_off(first);
    let Ok(listed) = store.listed(&items).await else { return };

    for (mut item, listed) in items.into_iter().zip(listed) {
        if item.ids.is_empty() {
            item.ids = listed.map(|listed| listed.ids).unwrap_or_default();
        }
        if store.can_find(&item) {
            store.send(&mut item, delete, State::Absent).await;
        }
    }
}

/// Reports the items that keep their first value. An item whose create had no answer counts too, if it exists.
/// Returns whether there are any.
pub(crate) async fn judge(store: &Store<'_>) -> bool {
    let Some(progress) = store.collection.progress.as_ref().filter(|_| !store.session.is_upgraded()) else {
        return false;
    };
    let context = store.session.context;
    let least = context.patience().max(SETTLE).max(store.collection.progress_within * 2);
    let began = Instant::now();
    let mut waiting = Waiting::new(context, least, LONGEST_WAIT);

    // An update may have set the field.
    let mut items =
        Vec::from_iter(store.items.borrow().iter().filter(|item| item.writes.len() == 1).cloned());
    let stuck = loop {
        // Other checks judge whether the items can be read.
        let Ok(stuck) = unsettled(store, &items, progress).await else { return false };
        // A queue may be long, and the wait begins again with each item that leaves it.
        if stuck.len() < items.len() {
            waiting = Waiting::new(context, least, LONGEST_WAIT);
        }
        items = stuck.iter().map(|(item, _)| item.clone()).collect();
        if stuck.is_empty() || !waiting.pause().await {
            break stuck;
        }
    };
    let Some((item, view)) = stuck.first() else { return false };

    let shape = format!("{}: `{}` stays {:?}", store.collection.name, progress.field, progress.first);
    let sentence = format!(
        "{shape}; usually it changes by itself. This concerns {} of {} items, {:.0?} after the first look: {}",
        stuck.len(),
        store.items.borrow().len(),
        began.elapsed(),
        item.marker,
    );
    let details =
        Details::new(sentence).on(store.session.server.node).notes([item.writes[0].call.note(), view.note()]);

    scope::check_of_data(&store.collection).reports(PROPERTY);
    Handle::current().fail_with(Category::Invariant, PROPERTY, &shape, details);
    true
}

/// Those of the `items` that have their first value, each with the request that shows it.
async fn unsettled(store: &Store<'_>, items: &[Item], progress: &Progress) -> Reading<Vec<(Item, Rc<Call>)>> {
    let mut found = Vec::new();
    for (item, listed) in items.iter().zip(store.listed(items).await?) {
        let mut item = item.clone();
        let has_settled =
            |sighting: &Sighting| in_sighting(sighting, &progress.field).is_some_and(|now| now != *progress);
        if listed.as_ref().is_some_and(has_settled) {
            continue;
        }
        if item.ids.is_empty() {
            item.ids = listed.as_ref().map(|listed| listed.ids.clone()).unwrap_or_default();
        }

        let sighting = store.read(&item).await?.or(listed);
        let is_first =
            |sighting: &Sighting| in_sighting(sighting, &progress.field).as_ref() == Some(progress);
        found.extend(sighting.filter(is_first).map(|sighting| (item, sighting.call)));
    }
    Ok(found)
}
