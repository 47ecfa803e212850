//! The requests of a run during its faults.

use std::time::Duration;

use sim_io::Phase;
use sim_io::probe::point;
use sim_io::time::sleep;
use sim_runtime::rng::{Stream, mix};
use sim_runtime::{Handle, Owner, select};

use super::capacity::FURTHER_ITEMS;
use super::item::{Item, State, Write};
use super::store::Store;
use super::{Client, pages};
use crate::load::timetable::Timetable;
use crate::load::{ACKNOWLEDGED, CALLED};
use crate::model::Node;
use crate::model::http::request::ID;
use crate::model::parameters::Requests;

/// The tasks that make requests at the same time.
pub(super) const WORKERS: u64 = 2;

#[derive(Copy, Clone, PartialEq, Eq)]
enum Operation {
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

/// Gives an upgrade an updated and a deleted item to migrate. It comes early in a run, when few other writes have been made.
pub(super) async fn before_upgrade(store: &Store<'_>) {
    let Store { session, collection, .. } = store;
    if !session.context.cluster.has_deploys() || collection.has_quota {
        return;
    }

    for (change, effect) in [(&collection.update, State::Updated), (&collection.delete, State::Absent)] {
        let Some(change) = change.as_ref().filter(|_| !session.was_throttled.get()) else { continue };
        let item = store.create(0).await;

        let has_id = !item.ids.is_empty() || !change.request.has(ID);
        if item.is_acknowledged(State::Created) && has_id {
            store.reserve(&item);
            store.write(0, item, change, effect).await;
        }
    }
}

/// Carries out the operations of one worker, until the faults end.
pub(super) async fn work(client: &Client<'_>, me: &Node, requests: Requests, worker: u64) {
    let times = (requests.from_ms * 1_000_000, requests.gap_us * 1_000);
    let (from_ns, gap_ns) = client.context.times_of_rounds().unwrap_or(times);
    let mut timetable = Timetable::new(from_ns, gap_ns * WORKERS);
    client.context.state.change_quietly(|state| state.round.is_checked = true);
    let mix_of_operations = MIX.map(|(operation, share)| vec![operation; share]).concat();
    let mut failures = 0;
    for number in me.operations().filter(|number| number % WORKERS == worker) {
        let mut stream = Stream::derive(mix(Handle::current().seed(), number), "request");
        let due_ns = timetable.due_ns(number.div_ceil(WORKERS), &mut stream);
        wait(client, worker, |delay_ns| Some(timetable.time_until(due_ns + delay_ns))).await;
        let idle = async {
            while let Some(pause) = timetable.idle_pause() {
                sleep(pause).await;
            }
        };
        select! {
            () = idle => {},
            () = me.until(Phase::Recovery) => {},
        }
        if me.phase() != Phase::Faults {
            return;
        }
        // Each write with an unknown outcome takes the place of an item.
        let operation = if failures % 4 > 1 { Operation::Read } else { *stream.pick(&mix_of_operations) };
        timetable.note_sent();
        let (is_write, is_ok) = perform(client, worker, operation, &mut stream).await;
        client.context.state.change(|state| state.tally.add("request", is_write, Phase::Faults, is_ok));
        timetable.note_outcome(is_ok);
        failures = if is_ok { 0 } else { failures + 1 };
    }
    wait(client, worker, |_| None).await;
}

/// Makes the attempts of rounds meanwhile. They are reads, since a collection has room for few items.
async fn wait(client: &Client<'_>, worker: u64, time_left: impl Fn(u64) -> Option<Duration>) {
    let (context, world) = (client.context, Handle::current());
    loop {
        let due = select! {
            due = context.next_attempt(WORKERS, worker, &time_left) => due,
            () = context.run.until(Phase::Recovery) => None,
        };
        let Some(step) = due else { return };
        let mut stream = Stream::derive(mix(world.seed(), world.now_ns()), "attempted request");
        if perform(client, worker, Operation::Read, &mut stream).await.1 {
            context.note_served(step);
        }
    }
}

/// Does `operation`, or else the most similar one that is possible. Returns whether that was a write, and whether it succeeded.
async fn perform(
    client: &Client<'_>,
    worker: u64,
    operation: Operation,
    stream: &mut Stream,
) -> (bool, bool) {
    let pages =
        Vec::from_iter(client.pages.iter().flat_map(|it| it.chosen.iter().map(|page| (&it.session, page))));
    if !pages.is_empty() && (operation == Operation::Page || client.stores.is_empty()) {
        let (session, page) = stream.pick(&pages);
        // Otherwise faults aim at writes.
        if client.stores.is_empty() {
            point(CALLED);
        }
        return (false, pages::difference(page, &session.get(&page.path).await).is_none());
    }
    let store = stream.pick(&client.stores);
    if let Operation::Write(effect) = operation
        && let Some(item) = write(store, worker, effect, stream).await
    {
        let Write { is_acknowledged, call, .. } = item.writes.last().expect("it was written");
        if *is_acknowledged {
            announce_write(store, stream);
        } else if call.is_accepted() {
            store.session.log_out();
        }
        // A server that keeps its rate limit does not make a run idle.
        return (!call.is_throttled(), *is_acknowledged);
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
