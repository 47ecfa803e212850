//! The items of one collection in one run: writes them, and reads them back.
//!
//! Not here: which of them break a rule (`review`).

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::slice;
use std::time::Duration;

use serde_json::Value;
use sim_io::checks::Invocation;
use sim_io::probe::point;
use sim_io::time::sleep;

use super::fields::Matcher;
use super::ids::Origin;
use super::item::{Item, Sighting, State, Write};
use super::learning::Sample;
use super::ledger::Ledger;
use super::listing::Listing;
use super::record::Record;
use super::{repeats, tombstones};
use crate::client::call::Call;
use crate::client::session::Session;
use crate::context::waiting::Waiting;
use crate::context::world::CALLED;
use crate::plan::Paging;
use crate::plan::learned::{Change, Collection, NewList, View};
use crate::plan::request::{ID, MARKER};

pub(crate) struct Store<'a> {
    pub(crate) session: Rc<Session<'a>>,
    pub(crate) collection: Collection,
    /// Those whose creates have ended, and may have taken effect.
    pub(crate) items: RefCell<Vec<Item>>,
    /// An item that is never changed. It is the parent in the requests of other collections.
    pub(crate) witness: Option<Item>,
    /// The request that has kept it from accepting an item, after the faults or in the pilot run.
    pub(crate) refusal: RefCell<Option<Rc<Call>>>,
    /// Whether a final read has met an error of the server, although that had recovered.
    pub(crate) has_relapsed: Cell<bool>,
}

/// The error is a request whose answer says nothing about the items.
pub(crate) type Reading<T> = Result<T, Rc<Call>>;

pub(crate) fn origin<'a>(call: &'a Call, marker: &'a str) -> Option<Origin<'a>> {
    let answer = call.answer().filter(|_| call.is_accepted())?;
    Some(Origin { json: answer.json(), location: answer.header("location"), marker })
}

impl<'a> Store<'a> {
    pub(crate) fn new(session: &Rc<Session<'a>>, collection: Collection) -> Self {
        Self {
            session: session.clone(),
            collection,
            items: RefCell::default(),
            witness: None,
            refusal: RefCell::default(),
            has_relapsed: Cell::new(false),
        }
    }

    /// A copy whose requests go to the replica of `session`.
    pub(crate) fn at(&self, session: &Rc<Session<'a>>) -> Self {
        let values = self.session.values.borrow().clone();
        for (name, value) in values {
            session.values.borrow_mut().entry(name).or_insert(value);
        }
        Self {
            items: self.items.clone(),
            witness: self.witness.clone(),
            ..Self::new(session, self.collection.clone())
        }
    }

    /// The acknowledged items that a write may still change.
    pub(crate) fn changeable(&self) -> Vec<Item> {
        let items = self.items.borrow();
        // If an item is lost, another one can get its id, and must not be changed in its place.
        let all_ids = Vec::from_iter(items.iter().flat_map(|item| &item.ids));
        let has_own_id = |item: &Item| all_ids.iter().filter(|id| item.ids.contains(id)).count() <= 1;

        let is_free =
            |item: &&Item| item.is_acknowledged(State::Created) && !item.is_reserved && has_own_id(item);
        items.iter().filter(is_free).cloned().collect()
    }

    /// The `records` of `item`, after the write that leads to `state`.
    pub(crate) fn sample(&self, item: &Item, state: State, records: Vec<Rc<Record>>) -> Sample {
        Sample { values: item.values_with(state, &self.session.values.borrow()), records }
    }

    fn matcher<'b>(&self, item: &'b Item, view: &'b View) -> Matcher<'b> {
        Matcher::new(item, view, &self.session.values.borrow(), self.session.is_upgraded())
    }

    pub(crate) fn set_witness(&mut self, item: Item) {
        self.reserve(&item);
        let id = item.ids.first().map(|id| (self.collection.key.clone(), id.clone()));
        self.session.values.borrow_mut().extend(id);
        self.witness = Some(item);
    }

    pub(crate) fn reserve(&self, item: &Item) {
        self.items
            .borrow_mut()
            .iter_mut()
            .filter(|it| it.marker == item.marker)
            .for_each(|it| it.is_reserved = true);
    }

    /// `process` is the number of the caller in the history.
    pub(crate) async fn create(&self, process: u64) -> Item {
        self.write(process, Item::new(self.session.context), &self.collection.create, State::Created).await
    }

    /// Returns the item with this write.
    pub(crate) async fn write(&self, process: u64, mut item: Item, change: &Change, effect: State) -> Item {
        let (context, element) = (self.session.context, item.element(effect));
        let invocation = Invocation::begin(process, "add", &element);
        point(CALLED);
        let mut write = self.send(&mut item, change, effect).await;
        if !write.is_acknowledged && write.call.is_accepted() && context.is_judged() && self.can_find(&item) {
            sleep(self.collection.lag).await;
            write.is_acknowledged = self.has_effect(&item, effect).await == Some(true);
        }
        let Write { call, is_acknowledged, .. } = write.clone();
        item.writes.push(write);

        if call.has_no_effect() {
            invocation.fail(&call.result());
            return item;
        }
        // Also after 4xx: a proxy that repeats a request passes on the answer to the second.
        if is_acknowledged {
            invocation.ok(&element);
            context.shared::<Ledger>().add(element);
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

    /// Sends a write, which counts as acknowledged if its answer promises that. A create gives `item` its ids.
    pub(crate) async fn send(&self, item: &mut Item, change: &Change, effect: State) -> Write {
        let is_renamed = self.collection.update_renames && item.write(State::Updated).is_some();
        let values = if is_renamed { item.renamed().values(effect) } else { item.values(effect) };
        let call = Rc::new(self.session.send(&change.request, &values).await);

        if effect == State::Created && self.collection.has_ids_only_in_list && call.is_accepted() {
            sleep(self.collection.lag).await;
            item.ids = self.ids_in_list(item).await;
        } else if effect == State::Created {
            item.ids = origin(&call, &item.marker).map(|it| self.ids_in_answer(it)).unwrap_or_default();
        }

        let receipt = call.answer().and_then(|answer| answer.receipt(&item.marker));
        let is_promised = call.is_accepted() && receipt.is_some() && receipt == change.receipt;
        Write { effect, is_acknowledged: is_promised && self.can_find(item), call }
    }

    fn ids_in_answer(&self, answer: Origin<'_>) -> Vec<Value> {
        // A new version may put the item into an envelope.
        let envelope = answer.json.as_object().filter(|_| self.session.is_upgraded());
        let contents = envelope
            .into_iter()
            .flat_map(|members| members.values())
            .filter(|it| it.is_object() || it.is_array());

        let mut ids = [answer.json]
            .into_iter()
            .chain(contents)
            .map(|json| Origin { json, ..answer }.ids(&self.collection.ids));
        ids.find(|ids| !ids.is_empty()).unwrap_or_default()
    }

    pub(crate) async fn ids_in_list(&self, item: &Item) -> Vec<Value> {
        let listed = self.listed(slice::from_ref(item)).await.unwrap_or_default();
        listed.into_iter().flatten().flat_map(|sighting| sighting.ids).collect()
    }

    /// Whether `item` has an id, or the read needs none.
    pub(crate) fn can_find(&self, item: &Item) -> bool {
        !item.ids.is_empty() || self.collection.read.as_ref().is_none_or(|read| !read.request.has(ID))
    }

    /// Whether a write of `item` has had its `effect`. `None` if the answers do not tell.
    async fn has_effect(&self, item: &Item, effect: State) -> Option<bool> {
        if effect != State::Absent {
            return Some(self.look_at(item).await.ok()??.state? == effect);
        }

        // A server without its database lacks all items, so it must show the witness at the same time.
        let witness = self.witness.as_ref()?;
        let shows_delete = |view: &Option<View>| view.as_ref().is_some_and(|view| view.shows_delete);
        if shows_delete(&self.collection.read) {
            let is_absent = async |item| Some(self.read(item).await.ok()??.state? == State::Absent);
            if !is_absent(item).await? {
                return Some(false);
            }
            // The server may have finished its start between the first two reads.
            return if is_absent(witness).await? { None } else { is_absent(item).await };
        }

        let listing = self.listing(Some(&[item.clone(), witness.clone()])).await.ok()??;
        let is_whole = self.collection.read.is_none() || self.must_have_all(&listing);
        let is_listed = |item| self.sighting_in(&listing, item).is_some_and(|it| it.is_present());
        (shows_delete(&self.collection.list) && is_whole && is_listed(witness)).then(|| !is_listed(item))
    }

    /// The items with a pending write. The pilot run has none, since it waits for each effect itself.
    pub(crate) fn pending(&self) -> Vec<Item> {
        let is_pending = |item: &&Item| self.session.context.is_judged() && item.pending_write().is_some();
        self.items.borrow().iter().filter(is_pending).cloned().collect()
    }

    /// Looks for the effect of the pending write of `item`, which acknowledges it. `None` if the answers do not tell.
    pub(crate) async fn follow_up(&self, item: &Item) -> Option<bool> {
        let effect = item.pending_write()?.effect;
        let has_effect = self.has_effect(item, effect).await?;
        if has_effect {
            self.acknowledge(item, effect, &[]);
        }
        Some(has_effect)
    }

    /// Acknowledges the create or the update whose effect any read happens to show. One absence does not prove a delete.
    fn notice(&self, item: &Item, sighting: Option<&Sighting>) {
        if let Some(Sighting { state: Some(state @ (State::Created | State::Updated)), ids, .. }) = sighting {
            self.acknowledge(item, *state, ids);
        }
    }

    fn acknowledge(&self, item: &Item, effect: State, listed_ids: &[Value]) {
        let context = self.session.context;
        let is_meant = |known: &Item| {
            known.marker == item.marker && known.pending_write().is_some_and(|write| write.effect == effect)
        };
        let index = self.items.borrow().iter().position(is_meant);
        let Some(index) = index.filter(|_| context.is_judged()) else { return };

        let known = &mut self.items.borrow_mut()[index];
        // The answer to the create may have had only the number of a job.
        if effect == State::Created && !listed_ids.is_empty() {
            known.ids = listed_ids.to_vec();
        }
        if self.can_find(known)
            && let Some(write) = known.writes.last_mut()
        {
            write.is_acknowledged = true;
            context.shared::<Ledger>().add_late(&item.element(effect));
        }
    }

    /// `item`, with the acknowledgement that reads have given its pending write since it was copied.
    pub(crate) fn refreshed(&self, item: &Item) -> Item {
        let items = self.items.borrow();
        let acknowledged = item.pending_write().and_then(|pending| {
            let is_same = |write: &Write| write.is_acknowledged && Rc::ptr_eq(&write.call, &pending.call);
            items.iter().find(|known| known.writes.last().is_some_and(is_same))
        });
        acknowledged.unwrap_or(item).clone()
    }

    /// Whether the answer to its create has promised that `item` exists, and a read asks for just that item.
    pub(crate) fn must_show(&self, item: &Item) -> bool {
        let receipt = item.writes[0].call.answer().and_then(|answer| answer.receipt(&item.marker));
        let is_promised = receipt.is_some() && receipt == self.collection.create.receipt;

        let asks_for_it = |read: &View| match read.request.has(ID) {
            true => !item.ids.is_empty(),
            false => read.request.has(MARKER),
        };
        is_promised && self.collection.read.as_ref().is_some_and(asks_for_it)
    }

    /// Whether the read, or else the list, has `item` in this `state`.
    pub(crate) async fn shows(&self, item: &Item, state: State) -> bool {
        self.look_at(item).await.is_ok_and(|sighting| sighting.is_some_and(|it| it.state == Some(state)))
    }

    pub(crate) async fn look_at(&self, item: &Item) -> Reading<Option<Sighting>> {
        match self.read(item).await? {
            None => Ok(self.listed(slice::from_ref(item)).await?.pop().flatten()),
            read => Ok(read),
        }
    }

    /// `None` without a read, or without the id for it.
    pub(crate) async fn read(&self, item: &Item) -> Reading<Option<Sighting>> {
        let is_absent = |sighting: &Sighting| sighting.state == Some(State::Absent);
        let sighting = self.read_by_ids(item).await?;
        if !self.collection.update_renames || !sighting.as_ref().is_some_and(is_absent) {
            return Ok(sighting);
        }

        // The old name is read first, so that a rename between the two reads cannot hide the item.
        let renamed = self.read_by_ids(&item.renamed()).await?;
        Ok(renamed.filter(|it| !is_absent(it) || item.is_acknowledged(State::Updated)).or(sighting))
    }

    async fn read_by_ids(&self, item: &Item) -> Reading<Option<Sighting>> {
        let (Some(view), mut best) = (&self.collection.read, None::<Sighting>) else { return Ok(None) };
        let ids = if view.request.has(ID) { item.ids.clone() } else { vec![().into()] };
        for id in ids {
            let mut values = item.values(State::Created);
            values.insert(ID.to_owned(), id);
            let call = Rc::new(self.session.send(&view.request, &values).await);
            // Without a login, status 401 says that the item is an account that does not exist.
            let is_refused = call.status() == Some(401) && self.session.has_login();
            if call.has_no_effect() || call.is_throttled() || is_refused {
                return Err(call);
            }

            let matcher = self.matcher(item, view);
            let answer = call.success().filter(|answer| answer.status != 202);
            let record = answer.map(|answer| Rc::new(Record::new(answer.json().clone())));
            let records = Vec::from_iter(record.filter(|record| matcher.is_in(record)));
            let sighting = Sighting {
                state: (!call.is_outage()).then(|| matcher.state(&records)),
                mentions: 0,
                repeats: Default::default(),
                ids: Vec::new(),
                mismatches: matcher.mismatches(&records),
                records,
                call,
            };
            best = best
                .into_iter()
                .chain([tombstones::applied(view, sighting, self.session.is_upgraded())])
                .max_by_key(|it| it.state);
        }
        self.notice(item, best.as_ref());
        Ok(best)
    }

    fn paging(&self) -> &Paging {
        match &self.collection.new_list {
            NewList::Complete(paging) if self.session.is_upgraded() => paging,
            _ => &self.collection.paging,
        }
    }

    /// The list up to the `wanted` items, or else to its end.
    pub(crate) async fn listing(&self, wanted: Option<&[Item]>) -> Reading<Option<Listing>> {
        let Some(view) = &self.collection.list else { return Ok(None) };
        let wanted = wanted.map(|items| Vec::from_iter(items.iter().map(|item| self.matcher(item, view))));

        let listing = Listing::read(&self.session, &view.request, self.paging(), wanted.as_deref()).await?;
        for item in self.pending() {
            self.notice(&item, self.sighting_in(&listing, &item).as_ref());
        }
        Ok(Some(listing))
    }

    /// For each item; `None` without a list.
    pub(crate) async fn listed(&self, items: &[Item]) -> Reading<Vec<Option<Sighting>>> {
        let listing = self.listing(Some(items)).await?;
        Ok(items.iter().map(|item| self.sighting_in(listing.as_ref()?, item)).collect())
    }

    pub(crate) fn sighting_in(&self, listing: &Listing, item: &Item) -> Option<Sighting> {
        let view = self.collection.list.as_ref()?;
        let sighting = listing.sighting(item, &self.matcher(item, view), &self.collection);
        repeats::note(self.session.context, &self.collection, &sighting);
        Some(tombstones::applied(view, sighting, self.session.is_upgraded()))
    }

    /// Whether no limit can keep an item out of `listing`.
    pub(crate) fn must_have_all(&self, listing: &Listing) -> bool {
        let collection = &self.collection;
        let has_new_limit = self.session.is_upgraded() && collection.new_list == NewList::Limited;
        let is_complete = collection.list.as_ref().is_some_and(|list| list.is_complete);

        is_complete && !has_new_limit && !listing.may_be_full(collection)
    }
}

/// An item that breaks a rule is read for at least this long. A cache may be stale, or a replica behind.
pub(crate) const SETTLE: Duration = Duration::from_secs(60);

/// The wait for an item that breaks a rule to become right.
pub(crate) fn settling<'a>(store: &Store<'a>) -> Waiting<'a> {
    let context = store.session.context;
    let (least, most) = match context.limits.settle {
        Some(settle) => (settle, settle),
        None if store.collection.lag.is_zero() => (SETTLE, context.patience()),
        None => (context.patience().max(store.collection.lag * 2), Duration::ZERO),
    };
    Waiting::new(context, least, most)
}
