//! The requests of a run during its faults.

use std::time::Duration;

use sim_io::probe::point;
use sim_runtime::rng::Stream;
use sim_runtime::{Handle, Owner};

use super::pages::Pages;
use crate::client::call::difference;
use crate::context::world::{ACKNOWLEDGED, CALLED, since};
use crate::items::item::{Item, State};
use crate::items::ledger::Ledger;
use crate::items::store::Store;
use crate::learn::capacity::FURTHER_ITEMS;
use crate::plan::request::ID;

#[derive(Copy, Clone, PartialEq, Eq)]
pub enum Operation {
    Page,
    Read,
    Write(State),
}

const MIX: [(Operation, usize); 5] = [
    (Operation::Write(State::Created), 9),
    (Operation::Write(State::Updated), 3),
    (Operation::Write(State::Absent), 2),
    (Operation::Read, 2),
    (Operation::Page, 4),
];

impl Operation {
    /// The next operation of a worker that has had so many `failures` in a row.
    pub fn draw(failures: u32, stream: &mut Stream) -> Self {
        // Each write with an unknown outcome takes the place of an item.
        if failures % 4 > 1 {
            return Self::Read;
        }
        *stream.pick(&MIX.map(|(operation, share)| vec![operation; share]).concat())
    }
}

/// Updates an item and deletes another, if the faults could otherwise find none: an upgrade comes early in a run, and a worker that
/// waits for the effect of each create makes few writes.
pub(crate) async fn before_faults(store: &Store<'_>) {
    let Store { session, collection, .. } = store;
    let context = session.context;
    let has_slow_creates = collection.create.receipt.is_none()
        && collection.lag >= Duration::from_secs(1)
        && context.pairs.is_none()
        && context.is_judged();
    let is_needed = has_slow_creates || context.upgrade.is_some();
    if !is_needed || collection.has_quota {
        return;
    }

    for (change, effect) in [(&collection.update, State::Updated), (&collection.delete, State::Absent)] {
        let Some(change) = change.as_ref().filter(|_| !session.was_throttled.get()) else { continue };

        // The other collections still need their first items.
        let ready_at = since(0) + collection.lag * 2 + context.plan().warm_up;
        if context.upgrade.is_none() && ready_at > context.limits.start_timeout {
            return;
        }
        let item = store.create(0).await;

        let has_id = !item.ids.is_empty() || !change.request.has(ID);
        if item.is_acknowledged(State::Created) && has_id {
            store.reserve(&item);
            store.write(0, item, change, effect).await;
        }
    }
}

/// Does `operation`, or else the most similar one that is possible. Returns whether that was a write, and whether it succeeded.
pub(crate) async fn perform(
    pages: &[Pages<'_>],
    stores: &[Store<'_>],
    worker: u64,
    operation: Operation,
    stream: &mut Stream,
) -> (bool, bool) {
    let pages = Vec::from_iter(pages.iter().flat_map(|it| it.chosen.iter().map(|page| (&it.session, page))));
    if !pages.is_empty() && (operation == Operation::Page || stores.is_empty()) {
        let (session, page) = stream.pick(&pages);
        // Otherwise faults aim at writes.
        if stores.is_empty() {
            point(CALLED);
        }
        return (false, difference(page, &session.get(&page.path).await).is_none());
    }
    let store = stream.pick(stores);
    if let Operation::Write(effect) = operation
        && let Some(item) = write(store, worker, effect, stream).await
    {
        let write = item.writes.last().expect("it was written");
        if write.is_acknowledged {
            announce_write(store, stream);
        } else if write.call.is_accepted() {
            store.session.context.shared::<Ledger>().await_planned(item.element(write.effect));
            // The session may have expired in silence.
            if !write.is_job() {
                store.session.log_out();
            }
        }
        // A server that keeps its rate limit does not make a run idle.
        return (!write.call.is_throttled(), write.is_acknowledged);
    }

    // The sooner a write is acknowledged, the more faults it must survive.
    let mut pending = store.pending();
    pending.retain(|item| store.can_find(item));
    if !pending.is_empty() {
        return (false, store.follow_up(stream.pick(&pending)).await.is_some());
    }
    let item = stream.pick(&store.items.borrow()).clone();
    (false, store.look_at(&item).await.is_ok_and(|sighting| sighting.is_some_and(|it| it.state.is_some())))
}

/// Creates an item if none can be changed. `None` if the collection is full, too.
async fn write(store: &Store<'_>, worker: u64, effect: State, stream: &mut Stream) -> Option<Item> {
    let collection = &store.collection;
    let has_room = store.items.borrow().len() + FURTHER_ITEMS <= collection.capacity;
    let change = match effect {
        State::Created => None,
        State::Updated => collection.update.as_ref(),
        State::Absent => collection.delete.as_ref(),
    };
    let mut items = store.changeable();
    items.retain(|item| !item.ids.is_empty() || change.is_some_and(|change| !change.request.has(ID)));
    match change.filter(|_| !items.is_empty()) {
        Some(change) => {
            let item = stream.pick(&items).clone();
            store.reserve(&item);
            Some(store.write(worker, item, change, effect).await)
        }
        None if has_room => Some(store.create(worker).await),
        None => None,
    }
}

/// Lets faults aim at one of the hosts that the write has passed.
fn announce_write(store: &Store<'_>, stream: &mut Stream) {
    let hosts = Vec::from_iter(store.collection.reached.iter().chain([&store.session.server.node]));
    let (world, node) = (Handle::current(), **stream.pick(&hosts));
    if world.is_up(node) && !world.is_paused(node) {
        let owner = Owner { node, incarnation: world.incarnation(node) };
        drop(world.spawn_on(owner, "acknowledged", 0, async { point(ACKNOWLEDGED) }));
    }
}
