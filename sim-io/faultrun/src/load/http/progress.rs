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

use super::call::Call;
use super::final_reads::SETTLE;
use super::item::{Item, Sighting, State};
use super::learning::PROGRESS;
use super::record::Record;
use super::scope;
use super::store::{Reading, Store};
use super::waiting::Waiting;
use crate::model::http::has_word;
use crate::model::http::plan::Progress;
use crate::services::state::since;

pub(crate) const PROPERTY: &str = "background work";
/// The pilot run looks at so many items. One of them may be stuck, which seeds then report.
const SAMPLES: usize = 5;
/// A seed with pairs fills the collection so many times.
const BATCHES: u32 = 4;
/// A job that picks up forgotten items may run only now and then.
const LONGEST_WAIT: Duration = Duration::from_secs(3_600);

/// Notes the field that has left its first value in the items of the pilot run, if there is one.
pub(super) async fn learn(store: &mut Store<'_>) {
    store.collection.progress = settled_field(store).await;

    let newest_ns = store.items.borrow().last().map(|item| item.writes[0].call.sent_ns);
    store.collection.progress_within = newest_ns.map(since).unwrap_or_default();
}

async fn settled_field(store: &Store<'_>) -> Option<Progress> {
    let items = Vec::from_iter(store.items.borrow().iter().rev().take(SAMPLES).cloned());
    let first_of = |item: &Item| in_record(&Record::new(item.writes[0].call.success()?.json().clone()));
    let progress = first_of(items.first()?)?;
    if items.len() < SAMPLES || items.iter().any(|item| first_of(item).as_ref() != Some(&progress)) {
        return None;
    }

    let mut unsettled = 0;
    for item in &items {
        let now = in_sighting(&store.look_at(item).await.ok()??, &progress.field);
        unsettled += usize::from(now.is_none_or(|now| now == progress));
        if unsettled > 1 {
            return None;
        }
    }
    Some(progress)
}

/// The outermost text with a name such as `status`.
fn in_record(record: &Record) -> Option<Progress> {
    let named =
        record.leaves().iter().filter(|leaf| leaf.value.is_string() && has_word(&leaf.name, PROGRESS));
    let leaf = named.min_by_key(|leaf| leaf.place.0.matches('/').count())?;

    Some(Progress { field: leaf.name.clone(), first: leaf.value.as_str()?.to_owned() })
}

fn in_sighting(sighting: &Sighting, field: &str) -> Option<Progress> {
    in_record(sighting.records.first()?).filter(|progress| progress.field == field)
}

/// Creates items without faults, and judges them. Servers cancel work whose client has gone, so the client leaves during some creates.
/// And a job can overtake the request that has queued it, most easily if another request has just woken the worker.
pub(super) async fn try_creates(store: &Store<'_>) {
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
pub(super) async fn judge(store: &Store<'_>) -> bool {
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
