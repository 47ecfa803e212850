//! The items of one collection in one run: writes them, and reads them back.

use std::cell::RefCell;
use std::rc::Rc;
use std::slice;

use sim_io::checks::Invocation;
use sim_io::probe::point;
use sim_io::time::sleep;

use super::call::Call;
use super::ids::Origin;
use super::item::{Anomaly, Item, Sighting, State, Write};
use super::listing::Listing;
use super::session::Session;
use crate::load::CALLED;
use crate::model::http::plan::{Change, Collection, View};
use crate::model::http::request::{ID, MARKER};

pub(super) struct Store<'a> {
    pub(super) session: Rc<Session<'a>>,
    pub(super) collection: Collection,
    /// Those whose creates have ended, and may have taken effect.
    pub(super) items: RefCell<Vec<Item>>,
    /// An item that is never changed. It is the parent in the requests of other collections.
    pub(super) witness: Option<Item>,
    /// The request that has kept it from accepting an item after the faults.
    pub(super) refusal: RefCell<Option<Rc<Call>>>,
}

/// The elements that acknowledged writes have added to the history.
#[derive(Default)]
pub(super) struct Acknowledged(pub(super) RefCell<Vec<String>>);

/// An item that breaks a rule.
#[derive(Clone)]
pub(super) struct Suspect {
    pub(super) item: Item,
    pub(super) anomaly: Anomaly,
    pub(super) shown_by: Rc<Call>,
}

/// The error is a request whose answer says nothing about the items.
pub(super) type Reading<T> = Result<T, Rc<Call>>;

pub(super) fn origin<'a>(call: &'a Call, marker: &'a str) -> Option<Origin<'a>> {
    let answer = call.answer().filter(|_| call.is_accepted())?;
    Some(Origin { json: answer.json(), location: answer.header("location"), marker })
}

impl<'a> Store<'a> {
    pub(super) fn new(session: &Rc<Session<'a>>, collection: Collection) -> Self {
        Self {
            session: session.clone(),
            collection,
            items: RefCell::default(),
            witness: None,
            refusal: RefCell::default(),
        }
    }

    pub(super) fn set_witness(&mut self, item: Item) {
        self.reserve(&item);
        let id = item.ids.first().map(|id| (self.collection.key.clone(), id.clone()));
        self.session.values.borrow_mut().extend(id);
        self.witness = Some(item);
    }

    pub(super) fn reserve(&self, item: &Item) {
        self.items
            .borrow_mut()
            .iter_mut()
            .filter(|it| it.marker == item.marker)
            .for_each(|it| it.is_reserved = true);
    }

    /// `process` is the number of the caller in the history.
    pub(super) async fn create(&self, process: u64) -> Item {
        self.write(process, Item::new(self.session.context), &self.collection.create, State::Created).await
    }

    /// Returns the item with this write.
    pub(super) async fn write(&self, process: u64, mut item: Item, change: &Change, effect: State) -> Item {
        let (context, element) = (self.session.context, item.element(effect));
        let invocation = Invocation::begin(process, "add", &element);
        point(CALLED);
        let call = Rc::new(self.session.send(&change.request, &item.values(effect)).await);
        if effect == State::Created {
            item.ids = origin(&call, &item.marker).map(|it| it.ids(&self.collection.ids)).unwrap_or_default();
        }
        let receipt = call.answer().and_then(|answer| answer.receipt(&item.marker));
        let is_acknowledged = call.is_accepted()
            && (!item.ids.is_empty()
                || self.collection.read.as_ref().is_none_or(|read| !read.request.has(ID)))
            && (receipt.is_some() && receipt == change.receipt
                || context.is_judged && self.confirms(&item, effect).await);
        item.writes.push(Write { effect, is_acknowledged, call: call.clone() });
        if call.has_no_effect() {
            invocation.fail(&call.result());
            return item;
        }
        // Also after 4xx: a proxy that repeats a request passes on the answer to the second.
        if is_acknowledged {
            invocation.ok(&element);
            context.run.shared::<Acknowledged>().0.borrow_mut().push(element);
        } else {
            invocation.info(&call.result());
        }
        let mut items = self.items.borrow_mut();
        match items.iter_mut().find(|other| other.marker == item.marker) {
            Some(known) => known.writes.clone_from(&item.writes),
            None => items.push(item.clone()),
        }
        item
    }

    /// Whether reads show that a write has had its `effect`.
    async fn confirms(&self, item: &Item, effect: State) -> bool {
        sleep(self.collection.lag).await;
        match (effect, &self.witness) {
            // A page without its database lacks all items. One answer must show both.
            (State::Absent, Some(witness)) => {
                let both = [item.clone(), witness.clone()];
                let states = self.listed(&both).await.into_iter().flatten().map(|it| it?.state);
                let list_is_whole = self.collection.read.is_none();
                list_is_whole && states.eq([Some(State::Absent), Some(State::Created)])
            }
            _ => self.shows(item, effect).await,
        }
    }

    /// Whether the answer to its create has promised that `item` exists, and a read asks for just that item.
    pub(super) fn must_show(&self, item: &Item) -> bool {
        let receipt = item.writes[0].call.answer().and_then(|answer| answer.receipt(&item.marker));
        let is_promised = receipt.is_some() && receipt == self.collection.create.receipt;

        let asks_for_it = |read: &View| match read.request.has(ID) {
            true => !item.ids.is_empty(),
            false => read.request.has(MARKER),
        };
        is_promised && self.collection.read.as_ref().is_some_and(asks_for_it)
    }

    /// Whether the read, or else the list, has `item` in this `state`.
    pub(super) async fn shows(&self, item: &Item, state: State) -> bool {
        self.look_at(item).await.is_ok_and(|sighting| sighting.is_some_and(|it| it.state == Some(state)))
    }

    pub(super) async fn look_at(&self, item: &Item) -> Reading<Option<Sighting>> {
        match self.read(item).await? {
            None => Ok(self.listed(slice::from_ref(item)).await?.pop().flatten()),
            read => Ok(read),
        }
    }

    /// `None` without a read, or without the id for it.
    pub(super) async fn read(&self, item: &Item) -> Reading<Option<Sighting>> {
        let (Some(view), mut best) = (&self.collection.read, None::<Sighting>) else { return Ok(None) };
        let ids = if view.request.has(ID) { item.ids.clone() } else { vec![().into()] };
        for id in ids {
            let mut values = item.values(State::Created);
            values.insert(ID.to_owned(), id);
            let call = Rc::new(self.session.send(&view.request, &values).await);
            // Without a login, status 401 says that the item is an account that does not exist.
            let is_refused = call.status() == Some(401) && self.session.has_login();
            let state = match call.answer() {
                _ if call.has_no_effect() || call.is_throttled() || is_refused => return Err(call),
                Some(answer) if answer.is_success() && answer.status != 202 => {
                    Some(item.state_in(&answer.text, view))
                }
                _ => (!call.is_outage()).then_some(State::Absent),
            };
            best = best
                .into_iter()
                .chain([Sighting { state, mentions: 0, ids: Vec::new(), call }])
                .max_by_key(|it| it.state);
        }
        Ok(best)
    }

    pub(super) async fn listing(&self, wanted: Option<&[Item]>) -> Reading<Option<Listing>> {
        let Some(view) = &self.collection.list else { return Ok(None) };
        Listing::read(&self.session, &view.request, &self.collection.paging, wanted).await.map(Some)
    }

    /// For each item; `None` without a list.
    pub(super) async fn listed(&self, items: &[Item]) -> Reading<Vec<Option<Sighting>>> {
        Ok(self.sightings(self.listing(Some(items)).await?, items))
    }

    fn sightings(&self, listing: Option<Listing>, items: &[Item]) -> Vec<Option<Sighting>> {
        let of =
            |item| Some(listing.as_ref()?.sighting(item, &self.collection, self.collection.list.as_ref()?));
        items.iter().map(of).collect()
    }

    /// Those of the `items` that break a rule now.
    pub(super) async fn review(&self, items: &[Item]) -> Reading<Vec<Suspect>> {
        let mut suspects = Vec::new();
        // A copy can be on any page.
        for (item, listed) in items.iter().zip(self.sightings(self.listing(None).await?, items)) {
            let mut item = item.clone();
            if !item.is_acknowledged(State::Created) {
                item.ids = listed.as_ref().map(|listed| listed.ids.clone()).unwrap_or_default();
            }
            let read = self.read(&item).await?;
            let Some((anomaly, shown_by)) = item.judge(&self.collection, read.as_ref(), listed.as_ref())
            else {
                continue;
            };
            if !self.is_excused(&item, anomaly) {
                suspects.push(Suspect { item, anomaly, shown_by });
            }
        }
        Ok(suspects)
    }

    fn is_excused(&self, item: &Item, anomaly: Anomaly) -> bool {
        match anomaly {
            // Children mention their parent.
            Anomaly::Duplicated => self.witness.as_ref().is_some_and(|witness| witness.marker == item.marker),
            // Ids are used again, and a proxy may repeat a delete.
            Anomaly::Lost => self.items.borrow().iter().any(|other| {
                let overlaps = |delete: &Write| {
                    let end_ns = |call: &Call| call.sent_ns + call.latency.as_nanos() as u64;
                    let create = &item.writes[0].call;
                    delete.call.sent_ns < end_ns(create)
                        && (!delete.is_acknowledged || end_ns(&delete.call) > create.sent_ns)
                };
                other.ids.iter().any(|id| item.ids.contains(id))
                    && other.write(State::Absent).is_some_and(overlaps)
            }),
            _ => false,
        }
    }
}
