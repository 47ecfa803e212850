//! Takes single items through their whole life, while no faults occur and no other request is under way.
//!
//! ```text
//!   create ──► every view is right ──► update ──► every view is right ──► delete ──► every view is right
//! ```
//!
//! Invariant: after an error, a number of cycles in a row must have none. So a server cannot pass by chance if it keeps failing
//! some of its requests.
//!
//! Not here: the verdict on a cycle that fails (`retrial` in a seed, `replicas` and `new_version` before).

use std::rc::Rc;
use std::time::Duration;

use sim_io::time::{Instant, sleep};

use super::effects::{self, Until};
use super::item::{Anomaly, Item, State, Suspect, Write};
use super::store::{Store, settling};
use crate::client::call::Call;
use crate::context::waiting::Waiting;
use crate::plan::learned::Change;

/// Each cycle with an error asks for so many more without one. A server that fails a quarter of one kind of request then passes in
/// about one seed of ten. A pool with some dead connections fails a few requests, and then no more.
const CYCLES_PER_ERROR: usize = 8;
const MOST_CYCLES: usize = 32;
/// A write that is refused is sent at least so many times.
const LEAST_ATTEMPTS: u32 = 4;
/// The first wait for the effect of a write whose answer promises nothing.
const SHORTEST_WAIT: Duration = Duration::from_secs(1);

/// Why a cycle has not ended.
pub(crate) enum Trouble {
    /// An acknowledged write has not had its effect.
    Breach(Box<Suspect>),
    /// The server keeps failing this request, always or now and then. The text is its template, as in `PUT /notes/{id}`.
    Failing(String, Rc<Call>),
    /// The server keeps refusing it, or accepts it without an effect.
    Refused(String, Rc<Call>),
    Throttled(Rc<Call>),
}

pub(crate) struct Cycles<'a, 'b> {
    /// The writes go to the first. All must show them.
    stores: Vec<&'b Store<'a>>,
    /// How long errors and refusals may go on.
    patience: Duration,
    errors_since: Option<Waiting<'a>>,
    has_error: bool,
    /// The items that cycles have created and not deleted.
    pub(crate) leftovers: usize,
}

impl<'a, 'b> Cycles<'a, 'b> {
    pub(crate) fn new(stores: Vec<&'b Store<'a>>, patience: Duration) -> Self {
        Self { stores, patience, errors_since: None, has_error: false, leftovers: 0 }
    }

    fn store(&self) -> &'b Store<'a> {
        self.stores[0]
    }

    /// Whether a further item stays within all limits that the pilot run has tried.
    fn has_room(&self) -> bool {
        self.store().items.borrow().len() + self.leftovers < self.store().collection.capacity
    }

    pub(crate) fn may_create(&self) -> bool {
        let collection = &self.store().collection;
        !collection.has_quota && (collection.read.is_some() || self.has_room())
    }

    /// The request that ends a cycle, if a cycle deletes its item.
    pub(crate) fn delete(&self) -> Option<&'b Change> {
        let collection = &self.store().collection;
        let may_delete = collection.update.is_none() || collection.deletes_updated;
        collection.delete.as_ref().filter(|_| may_delete)
    }

    /// Makes a cycle with a new item, or with the `old` one. After an error, or if one `is_suspected`, further cycles follow.
    pub(crate) async fn run(&mut self, mut old: Option<Item>, is_suspected: bool) -> Result<(), Trouble> {
        let mut needed = if is_suspected { CYCLES_PER_ERROR } else { 0 };
        let mut clean = 0;
        while old.is_some() || self.may_create() {
            self.has_error = false;
            self.cycle(old.take()).await?;

            if self.has_error {
                needed = MOST_CYCLES.min(needed + CYCLES_PER_ERROR);
                clean = 0;
            } else {
                clean += 1;
            }
            if clean >= needed {
                break;
            }
        }
        Ok(())
    }

    async fn cycle(&mut self, old: Option<Item>) -> Result<(), Trouble> {
        let collection = &self.store().collection;
        let mut item = match old {
            Some(item) => item,
            None => self.step(None, &collection.create, State::Created).await?,
        };
        if collection.has_ids_only_in_list && item.ids.is_empty() {
            item.ids = self.store().ids_in_list(&item).await;
            if item.ids.is_empty() {
                // The list has just shown the item, so it has failed now.
                self.has_error = true;
                return Ok(());
            }
        }

        if let Some(update) = &collection.update {
            item = self.step(Some(&item), update, State::Updated).await?;
        }

        if let Some(delete) = self.delete() {
            self.step(Some(&item), delete, State::Absent).await?;

            let leaves_list = collection.list.as_ref().is_none_or(|list| list.tombstone.is_none());
            self.leftovers = self.leftovers.saturating_sub(leaves_list.into());
        }
        Ok(())
    }

    /// Sends `change` until it has had its `effect`. Returns the item with that write.
    async fn step(&mut self, before: Option<&Item>, change: &Change, effect: State) -> Result<Item, Trouble> {
        let store = self.store();
        let waiting = Waiting::endless(store.session.context);
        let mut attempts = 0;
        loop {
            let mut item = before.cloned().unwrap_or_else(|| Item::new(store.session.context));
            let Write { is_acknowledged, call, .. } = store.send(&mut item, change, effect).await;
            attempts += 1;
            self.note(&change.request.to_string(), &call).await?;
            self.leftovers += usize::from(effect == State::Created && call.is_accepted());

            // The first attempt may have deleted or renamed it in spite of its error.
            let is_repeated = effect != State::Created && attempts > 1 && !call.is_outage();
            let limit = SHORTEST_WAIT.max(store.collection.lag * 2) * attempts;
            let may_have_effect = call.is_accepted() && store.can_find(&item) || is_repeated;
            if is_acknowledged || may_have_effect && self.appears(&item, effect, limit).await {
                let is_acknowledged = call.is_accepted();
                item.writes.push(Write { effect, is_acknowledged, call });
                self.until_right(&item).await?;
                return Ok(item);
            }

            if !call.is_outage() {
                if attempts >= LEAST_ATTEMPTS && waiting.elapsed() > self.patience {
                    return Err(Trouble::Refused(change.request.to_string(), call));
                }
                store.session.log_out();
                sleep(waiting.elapsed().max(SHORTEST_WAIT)).await;
            }
        }
    }

    /// Counts `call` if it has failed, and pauses then. The error ends the cycles.
    async fn note(&mut self, template: &str, call: &Rc<Call>) -> Result<(), Trouble> {
        if call.is_throttled() {
            return Err(Trouble::Throttled(call.clone()));
        }
        if !call.is_outage() {
            return Ok(());
        }

        self.has_error = true;
        let context = self.store().session.context;
        let waiting = self.errors_since.get_or_insert_with(|| Waiting::endless(context));
        if waiting.elapsed() > self.patience {
            return Err(Trouble::Failing(template.to_owned(), call.clone()));
        }
        sleep(waiting.short_pause()).await;
        Ok(())
    }

    /// Whether any view shows `item` in this `state` within `limit`.
    async fn appears(&self, item: &Item, state: State, limit: Duration) -> bool {
        let store = self.store();
        let waiting = Waiting::new(store.session.context, limit, limit);
        let (views, _) = effects::watch(store, item, Until::OneShows(state), |_| &waiting).await;
        effects::any_shows(&views, state)
    }

    /// Reads `item` at each server until it breaks no rule.
    async fn until_right(&mut self, item: &Item) -> Result<(), Trouble> {
        for store in self.stores.clone() {
            let began = Instant::now();
            let waiting = settling(store);
            loop {
                let (call, suspect) = match store.review_one(item).await {
                    Ok(None) => break,
                    Ok(Some(suspect)) if suspect.anomaly == Anomaly::Unlisted && !self.has_room() => break,
                    Ok(Some(suspect)) => (suspect.shown_by.clone(), Some(suspect)),
                    Err(call) => (call, None),
                };
                let view = if suspect.is_some() {
                    store.collection.views().next()
                } else {
                    store.collection.views().last()
                };
                let template = view.map(|view| view.request.to_string()).unwrap_or_default();
                self.note(&template, &call).await?;
                if call.is_outage() || waiting.pause().await {
                    // The session may have expired in silence.
                    if began.elapsed() > store.collection.lag {
                        store.session.renew_login();
                    }
                    continue;
                }

                // A short `settle` must not turn a known delay into a failure.
                let rest = (store.collection.lag * 2).saturating_sub(began.elapsed());
                if rest.is_zero() {
                    return Err(
                        suspect.map_or(Trouble::Refused(template, call), |it| Trouble::Breach(it.into()))
                    );
                }
                sleep(rest).await;
            }
        }
        Ok(())
    }
}
