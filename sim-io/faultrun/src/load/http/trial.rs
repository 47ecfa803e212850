//! Tries the requests of one candidate without faults, and keeps the rules that hold.
//!
//! ```text
//!   list ──► three creates ──► the read and the list show them ──► an update ──► a delete
//! ```
//!
//! Each view is read before each write, so that a cache shows as a delay.

use std::rc::Rc;
use std::slice;
use std::time::Duration;

use sim_runtime::check::Reason;

use super::call::Call;
use super::ids::Origin;
use super::item::{Anomaly, Item, State};
use super::listing::Listing;
use super::session::Session;
use super::store::{Store, Suspect, origin};
use super::waiting::Waiting;
use super::{history, scope};
use crate::model::http::gaps::{Defect, Gap, Topic};
use crate::model::http::plan::{Change, Collection, IdSource, View};
use crate::model::http::request::{ID, Request, text_of};
use crate::model::http::{Candidate, IdHint, Paging};

/// A write may take this long to become visible. Caches and batches often have a minute.
const LONGEST_LAG: Duration = Duration::from_secs(70);
/// The least wait, in an application whose idle time is expensive.
const USUAL_LAG: Duration = Duration::from_secs(2);

/// Why a rule is not used, as in "a create gets status 422".
pub(super) struct Rejection {
    pub(super) reason: String,
    pub(super) calls: Vec<Rc<Call>>,
    /// Set if the server is plainly at fault.
    pub(super) defect: Option<Box<Defect>>,
}

/// Why an update or a delete is not used.
enum Unusable {
    /// The client cannot send it, or cannot tell its outcome.
    Unclear(String),
    /// It is accepted, and does not do what it should. Either the request or the server is wrong.
    WrongEffect(&'static str),
}

pub(super) struct Trial<'a> {
    pub(super) store: Store<'a>,
    candidate: Candidate,
    /// The rules that are left out.
    pub(super) gaps: Vec<Gap>,
    /// An item that the last reads have missed, although they have found an older one.
    lost: Option<Suspect>,
    /// The first read, list, update or delete that the server has refused.
    refused: Option<Rc<Call>>,
}

fn rejection(reason: impl ToString, calls: impl IntoIterator<Item = Rc<Call>>) -> Rejection {
    Rejection { reason: reason.to_string(), calls: calls.into_iter().collect(), defect: None }
}

impl<'a> Trial<'a> {
    pub(super) async fn run(session: &Rc<Session<'a>>, candidate: Candidate) -> Result<Self, Rejection> {
        let view =
            |request: &Option<Request>| request.clone().map(|request| View { request, ..View::default() });
        let collection = Collection {
            name: candidate.name.clone(),
            key: candidate.key.clone(),
            parents: candidate.parents.clone(),
            read: view(&candidate.read),
            list: view(&candidate.list),
            paging: candidate.paging.clone(),
            is_declared: candidate.is_declared,
            ..Collection::default()
        };
        let mut trial = Self {
            store: Store::new(session, collection),
            candidate,
            gaps: Vec::new(),
            refused: None,
            lost: None,
        };
        trial.check_placeholders()?;
        _ = trial.store.listing(Some(&[])).await;
        trial.try_creates().await?;
        trial.try_views().await?;
        let items = trial.items();
        trial.store.set_witness(items[0].clone());
        let (updates, deletes) =
            (trial.candidate.updates.clone(), Vec::from_iter(trial.candidate.delete.clone()));
        trial.store.collection.update = trial.try_change(&items[1], &updates, State::Updated).await;
        trial.store.collection.delete = trial.try_change(&items[2], &deletes, State::Absent).await;
        trial.store.items.borrow_mut().truncate(1);
        match trial.refused.take().filter(|_| trial.candidate.is_declared) {
            Some(call) => Err(rejection(call.sentence(), [items[0].writes[0].call.clone(), call])),
            None => Ok(trial),
        }
    }

    fn items(&self) -> Vec<Item> {
        self.store.items.borrow().clone()
    }

    fn check_placeholders(&self) -> Result<(), Rejection> {
        let (session, no_text) = (&self.store.session, "their bodies have no free text for a marker");
        let create = self.candidate.creates.first().ok_or_else(|| rejection(no_text, None))?;
        let values = session.values.borrow();
        if !self.candidate.parents.iter().all(|key| values.contains_key(key)) {
            return Err(rejection("their parents were not created", None));
        }
        let path = Request::get(&create.path)
            .filled(&values)
            .filled(&Item::new(session.context).values(State::Created));
        match path.placeholders().first().filter(|_| !self.candidate.is_declared) {
            Some(name) => {
                Err(rejection(format!("`{name}` has no value; a request of `setup` can `save` one"), None))
            }
            None => Ok(()),
        }
    }

    /// Finds a body that is accepted three times.
    async fn try_creates(&mut self) -> Result<(), Rejection> {
        let mut refused = None;
        'bodies: for request in &self.candidate.creates {
            self.store.collection.create.request = request.clone();
            self.store.items.borrow_mut().clear();
            for _ in 0..3 {
                let call = self.store.create(0).await.writes.remove(0).call;
                if !call.is_accepted() {
                    let is_final = call.has_no_effect() || matches!(call.status(), None | Some(401 | 405));
                    refused.get_or_insert(call);
                    if is_final { break 'bodies } else { continue 'bodies }
                }
            }
            let (items, collection) = (self.items(), &mut self.store.collection);
            let (before, last) = (&items[1].writes[0].call, &items[2].writes[0].call);
            collection.create.receipt = last.answer().and_then(|answer| answer.receipt(&items[2].marker));
            (collection.latency, collection.reached) = (last.latency, &before.reached & &last.reached);
            return Ok(());
        }
        let result = refused.as_ref().map(|call| call.result()).unwrap_or_default();
        Err(rejection(format!("a create gets {result}"), refused))
    }

    fn waiting_after(&self, call: &Call, is_needed: bool) -> Waiting<'a> {
        let least = if is_needed || call.status() == Some(202) { LONGEST_LAG } else { USUAL_LAG };
        Waiting::new(self.store.session.context, least, LONGEST_LAG)
    }

    /// Keeps the views that show all three items.
    async fn try_views(&mut self) -> Result<(), Rejection> {
        let create = self.items().remove(0).writes.remove(0).call;
        let waiting = self.waiting_after(&create, self.candidate.is_declared);
        let [mut read, mut list] =
            [&self.candidate.read, &self.candidate.list].map(|it| it.as_ref().map(|_| None));
        // Each holds the call that has last failed, and is `None` once the view works.
        let mut lag = Duration::ZERO;
        loop {
            let before = (read.is_some(), list.is_some());
            if read.is_some() {
                read = self.try_read().await.err();
            }
            if list.is_some() {
                list = self.try_list().await.err();
            }
            if before != (read.is_some(), list.is_some()) {
                self.store.collection.lag = lag;
            }
            if read.is_none() && list.is_none() || !waiting.pause().await {
                break;
            }
            lag = waiting.elapsed();
        }
        self.refused =
            [&read, &list].into_iter().flatten().flatten().find(|call| !call.is_accepted()).cloned();
        let collection = &mut self.store.collection;
        for (view, failed, rule) in
            [(&mut collection.read, &read, "read"), (&mut collection.list, &list, "list")]
        {
            if view.take_if(|_| failed.is_some()).is_some() {
                let name = format!("{rule} of {}", scope::short_name(&self.candidate.name));
                self.gaps.push(Gap::new(Topic::Rule, name, "it does not tell created items from others"));
            }
        }
        if collection.read.is_none() && collection.list.is_none() {
            let calls = [Some(create), read.flatten(), list.flatten()].into_iter().flatten();
            let defect = self.lost.take().map(|suspect| history::defect(&self.store, &[suspect]).into());
            return Err(Rejection {
                defect,
                ..rejection("no read or list tells created items from others", calls)
            });
        }
        if collection.read.as_ref().is_none_or(|view| !view.request.has(ID)) {
            self.use_ids(self.id_guesses().into_iter().next().unwrap_or_default());
        }
        self.learn_listed_ids().await;
        Ok(())
    }

    /// The sources that give the items distinct ids, in groups that give the same ones.
    fn id_guesses(&self) -> Vec<Vec<IdSource>> {
        let items = self.items();
        let origins = Vec::from_iter(items.iter().filter_map(|it| origin(&it.writes[0].call, &it.marker)));
        let mut groups: Vec<(Vec<String>, Vec<IdSource>)> = Vec::new();
        for source in origins[0].guesses(&self.candidate.id) {
            let ids =
                Vec::from_iter(origins.iter().filter_map(|origin| origin.id(&source)).map(|id| text_of(&id)));
            match groups.iter_mut().find(|(other, _)| *other == ids) {
                Some((_, sources)) => sources.push(source),
                None if ids.len() == items.len() && ids[0] != ids[1] => groups.push((ids, vec![source])),
                None => {}
            }
        }
        // A marker would also stand in for the id of an answer that has lost its own.
        groups
            .iter_mut()
            .filter(|(_, all)| all.len() > 1)
            .for_each(|(_, all)| all.retain(|it| *it != IdSource::Marker));
        groups.into_iter().map(|(_, sources)| sources).collect()
    }

    fn use_ids(&mut self, sources: Vec<IdSource>) {
        for item in self.store.items.borrow_mut().iter_mut() {
            item.ids =
                origin(&item.writes[0].call, &item.marker).map(|it| it.ids(&sources)).unwrap_or_default();
        }
        self.store.collection.ids = sources;
    }

    async fn try_read(&mut self) -> Result<(), Option<Rc<Call>>> {
        let needs_id = self.candidate.read.as_ref().is_some_and(|read| read.has(ID));
        let mut failed = None;
        self.lost = None;
        for sources in if needs_id { self.id_guesses() } else { vec![Vec::new()] } {
            self.use_ids(sources);
            match self.try_read_with_ids().await {
                Ok(()) => return Ok(()),
                Err(call) => failed = failed.or(call),
            }
        }
        Err(failed)
    }

    async fn try_read_with_ids(&mut self) -> Result<(), Option<Rc<Call>>> {
        let mut shows_value = true;
        for (older_items, item) in self.items().into_iter().enumerate() {
            let sighting = self.store.read(&item).await?.ok_or(None)?;
            if sighting.state != Some(State::Created) {
                if older_items > 0 && sighting.call.status() == Some(404) && self.store.must_show(&item) {
                    self.lost =
                        Some(Suspect { item, anomaly: Anomaly::Lost, shown_by: sighting.call.clone() });
                }
                return Err(Some(sighting.call));
            }
            shows_value &=
                sighting.call.success().is_some_and(|it| it.text.contains(&item.value(State::Created)));
        }
        self.store.collection.read.iter_mut().for_each(|view| view.shows_value = shows_value);
        // A search or a wiki repeats the marker of an item that does not exist.
        let mut absent = Item::new(self.store.session.context);
        if self.items().iter().all(|item| item.ids.iter().any(|id| text_of(id).contains(&item.marker))) {
            absent.ids.push(absent.marker.as_str().into());
        }
        match self.store.read(&absent).await? {
            Some(sighting) if sighting.state > Some(State::Absent) => Err(Some(sighting.call)),
            _ => Ok(()),
        }
    }

    async fn try_list(&mut self) -> Result<(), Option<Rc<Call>>> {
        let items = self.items();
        let to_the_end = self.store.listing(None).await;
        if to_the_end.is_err() {
            self.store.collection.paging = Paging::None;
        }
        let (listing, collection) = (to_the_end?.ok_or(None)?, &mut self.store.collection);
        let sightings =
            Vec::from_iter(items.iter().map(|item| listing.sighting(item, collection, &View::default())));
        if sightings.iter().any(|sighting| sighting.state != Some(State::Created)) {
            return Err(Some(sightings[0].call.clone()));
        }
        let has_value = |item: &Item| listing.texts().any(|text| text.contains(&item.value(State::Created)));
        collection.list.iter_mut().for_each(|view| view.shows_value = items.iter().all(has_value));
        collection.mentions =
            Some(sightings[0].mentions).filter(|count| sightings.iter().all(|it| it.mentions == *count));
        Ok(())
    }

    async fn learn_listed_ids(&mut self) {
        let items = self.items();
        let Ok(Some(listing)) = self.store.listing(Some(&items)).await else { return };
        let hint = if let IdHint::At(_) = self.candidate.id { &IdHint::Anywhere } else { &self.candidate.id };
        let element = listing.element_of(&items[0]).unwrap_or_default();
        let mut sources = Origin { json: &element, location: None, marker: &items[0].marker }.guesses(hint);
        sources.retain(|source| items.iter().all(|item| gives_id(source, &listing, item)));
        self.store.collection.listed_ids = sources;
    }

    async fn try_change(&mut self, item: &Item, requests: &[Request], effect: State) -> Option<Change> {
        let mut reason = None;
        for request in requests {
            match self.try_write(item, request, effect).await {
                Ok(change) => return Some(change),
                Err(why) => _ = reason.get_or_insert(why),
            }
        }

        let rule = if effect == State::Updated { "update" } else { "delete" };
        let name = format!("{rule} of {}", scope::short_name(&self.candidate.name));
        let gap = match reason? {
            Unusable::Unclear(cause) => Gap::new(Topic::Rule, name, cause),
            Unusable::WrongEffect(cause) => Gap::new(Topic::Rule, name, cause)
                .required_if(self.candidate.is_declared, Reason::Inconclusive),
        };
        self.gaps.push(gap);
        None
    }

    async fn try_write(&mut self, item: &Item, request: &Request, effect: State) -> Result<Change, Unusable> {
        if item.ids.is_empty() && request.has(ID) {
            return Err(Unusable::Unclear("the answer to a create has no id".to_owned()));
        }
        let call = Rc::new(self.store.session.send(request, &item.values(effect)).await);
        let Some(answer) = call.answer().filter(|_| call.is_accepted()) else {
            self.refused.get_or_insert(call.clone());
            return Err(Unusable::Unclear(format!("it gets {}", call.result())));
        };
        let states = self.states_after(item, &call, effect).await;
        let (collection, receipt) = (&mut self.store.collection, answer.receipt(&item.marker));
        if !states.contains(&Some(Some(effect))) {
            return Err(Unusable::WrongEffect("no read or list shows its effect"));
        } else if effect == State::Updated
            && states.iter().flatten().any(|state| *state <= Some(State::Absent))
        {
            return Err(Unusable::WrongEffect("the item is not found after it"));
        } else if effect == State::Absent && receipt.is_none() && collection.read.is_some() {
            return Err(Unusable::Unclear("its answer does not say whether it has succeeded".to_owned()));
        }
        for (view, state) in [&mut collection.read, &mut collection.list].into_iter().zip(states) {
            if let Some(View { shows_update, shows_delete, .. }) = view {
                *(if effect == State::Updated { shows_update } else { shows_delete }) =
                    state == Some(Some(effect));
            }
        }
        let witness = self.items().remove(0);
        if !self.store.shows(&witness, State::Created).await {
            return Err(Unusable::WrongEffect("it changes other items"));
        }
        Ok(Change { request: request.clone(), receipt })
    }

    /// What the read and the list show of `item`, when both show the `effect` of `call` or the time is over.
    async fn states_after(&mut self, item: &Item, call: &Call, effect: State) -> [Option<Option<State>>; 2] {
        let (waiting, mut lag, mut before) = (self.waiting_after(call, false), Duration::ZERO, None);
        loop {
            let read = self.store.read(item).await.ok().flatten();
            let listed = self.store.listed(slice::from_ref(item)).await.ok().and_then(|mut all| all.pop()?);
            let collection = &mut self.store.collection;
            // A list of versions has an item once more after each write.
            collection.mentions.take_if(|usual| listed.as_ref().is_some_and(|it| it.mentions >= 2 * *usual));
            let states = [read, listed].map(|sighting| sighting.map(|it| it.state));
            if before.replace(states) != Some(states) {
                collection.lag = collection.lag.max(lag);
            }
            if states.iter().flatten().all(|state| *state == Some(effect)) || !waiting.pause().await {
                return states;
            }
            lag = waiting.elapsed();
        }
    }
}

fn gives_id(source: &IdSource, listing: &Listing, item: &Item) -> bool {
    let element = listing.element_of(item).unwrap_or_default();
    Origin { json: &element, location: None, marker: &item.marker }
        .id(source)
        .is_some_and(|id| item.has_id(&id))
}
