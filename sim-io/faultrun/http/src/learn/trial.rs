//! Tries the requests of one candidate without faults, and keeps the rules that hold.
//!
//! ```text
//!   list ──► three creates ──► the read and the list show them ──► their fields ──► an update ──► a delete
//! ```
//!
//! Each view is read before each write, so that a cache shows as a delay.
//!
//! Not here: the last two steps (`changes`), and answers that no wrong guess explains (`contradictions`).

use std::rc::Rc;
use std::time::Duration;

use sim_runtime::check::Reason;

use super::rules::{MOST_REPAIRS, rule_gap, waiting_after};
use super::{changes, contradictions, repairs};
use crate::checks::server_errors;
use crate::client::call::Call;
use crate::client::session::Session;
use crate::items::evidence;
use crate::items::ids::{Origin, distinct_guesses};
use crate::items::item::{Anomaly, Item, Sighting, State, Suspect};
use crate::items::learning::{self, Sample};
use crate::items::store::{Store, origin};
use crate::plan::gaps::{Defect, Gap};
use crate::plan::learned::{Collection, IdSource, View};
use crate::plan::request::{ID, Request, text_of};
use crate::plan::{Candidate, IdHint, Paging};

/// Why a rule is not used, as in "a create gets status 422".
pub(crate) struct Rejection {
    pub(crate) reason: String,
    pub(crate) calls: Vec<Rc<Call>>,
    /// Set if the server is plainly at fault.
    pub(crate) defect: Option<Box<Defect>>,
}

pub(crate) struct Trial<'a> {
    pub(crate) store: Store<'a>,
    candidate: Candidate,
    /// The rules that are left out.
    pub(crate) gaps: Vec<Gap>,
    /// An item that the last reads have missed, although they have found an older one.
    lost: Option<Suspect>,
    /// The first read or list that the server has refused.
    refused: Option<Rc<Call>>,
    /// Whether the read has answered that a created item does not exist.
    read_finds_nothing: bool,
    /// What the read and the list have shown of the three items.
    samples: Vec<Vec<Sample>>,
}

#[derive(Copy, Clone)]
enum Kind {
    Read,
    List,
}

fn rejection(reason: impl ToString, calls: impl IntoIterator<Item = Rc<Call>>) -> Rejection {
    Rejection { reason: reason.to_string(), calls: calls.into_iter().collect(), defect: None }
}

impl<'a> Trial<'a> {
    /// Gives up if a create costs more than `most_cost` system calls.
    pub(crate) async fn run(
        session: &Rc<Session<'a>>,
        candidate: Candidate,
        most_cost: u64,
    ) -> Result<Self, Rejection> {
        let offered = Box::new(candidate.clone());
        let mut trial = Self::new(session, candidate.clone());
        trial.check_placeholders()?;
        _ = trial.store.listing(Some(&[])).await;
        let body = trial.try_creates(most_cost).await?;

        if let Err(first) = trial.try_views().await {
            // An optional field of the fullest body may hide the item.
            let plainer = candidate.creates[1..].to_vec();
            let is_server_wrong =
                first.defect.is_some() || trial.gaps.iter().any(|gap| gap.undecided.is_some());
            if body > 0 || plainer.is_empty() || is_server_wrong {
                return Err(first);
            }
            trial = Self::new(session, Candidate { creates: plainer, ..candidate });
            if trial.try_creates(most_cost).await.is_err() || trial.try_views().await.is_err() {
                return Err(first);
            }
        }

        let items = trial.items();
        trial.store.collection.offered = offered;
        trial.store.set_witness(items[0].clone());
        let tried = changes::run(&mut trial.store, &trial.candidate, &items[1], &items[2]).await;
        trial.gaps.extend(tried.gaps);
        trial.gaps.extend(trial.contradicted_read());
        trial.store.items.borrow_mut().truncate(1);

        match trial.refused.take().or(tried.refused).filter(|_| trial.candidate.is_declared) {
            Some(call) => Err(rejection(call.sentence(), [items[0].writes[0].call.clone(), call])),
            None => Ok(trial),
        }
    }

    fn new(session: &Rc<Session<'a>>, candidate: Candidate) -> Self {
        let view =
            |request: &Option<Request>| request.clone().map(|request| View { request, ..View::default() });
        let collection = Collection {
            name: candidate.name.clone(),
            key: candidate.key.clone(),
            parents: candidate.parents.clone(),
            read: view(&candidate.read),
            list: view(&candidate.list),
            paging: candidate.paging.clone(),
            actions: candidate.actions.clone(),
            takes_tags: candidate.takes_tags,
            is_declared: candidate.is_declared,
            ..Collection::default()
        };
        let store = Store::new(session, collection);
        Self {
            store,
            candidate,
            gaps: Vec::new(),
            refused: None,
            lost: None,
            read_finds_nothing: false,
            samples: Vec::new(),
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

    /// Finds a body that is accepted three times. Returns its index among the creates.
    async fn try_creates(&mut self, most_cost: u64) -> Result<usize, Rejection> {
        let mut refused = None;
        'bodies: for (index, mut request) in self.candidate.creates.clone().into_iter().enumerate() {
            for _ in 0..=MOST_REPAIRS {
                let Err(call) = self.try_create(&request, most_cost).await else { return Ok(index) };
                if call.is_accepted() {
                    return Err(rejection("one create costs as much as the other requests of a seed", None));
                }

                // A body that passes the validation and then fails says more than one that does not pass it.
                refused.take_if(|first: &mut Rc<Call>| call.is_server_error() && !first.is_server_error());
                refused.get_or_insert(call.clone());
                if call.has_no_effect() || matches!(call.status(), None | Some(401 | 405)) {
                    break 'bodies;
                }

                match repairs::corrected(&request, &call, &self.candidate.creates)
                    .filter(|_| !self.candidate.is_declared)
                {
                    Some(corrected) => request = corrected,
                    None => break,
                }
            }
        }
        let result = refused.as_ref().map(|call| call.result()).unwrap_or_default();
        Err(rejection(format!("a create gets {result}"), refused))
    }

    /// The error is a create that was refused, or has cost too much.
    async fn try_create(&mut self, request: &Request, most_cost: u64) -> Result<(), Rc<Call>> {
        self.store.collection.create.request = request.clone();
        self.store.items.borrow_mut().clear();
        for _ in 0..3 {
            let call = self.store.create(0).await.writes.remove(0).call;
            if !call.is_accepted() || call.cost > most_cost {
                return Err(call);
            }
        }

        let items = self.items();
        let [before, last] = [1, 2].map(|index| &items[index].writes[0].call);
        let collection = &mut self.store.collection;
        collection.create.receipt = last.answer().and_then(|answer| answer.receipt(&items[2].marker));
        collection.latency = last.latency;
        collection.reached = &before.reached & &last.reached;
        collection.views_mut().for_each(|view| view.fields = vec![learning::first_key(request)]);
        Ok(())
    }

    /// Keeps the views that show all three items.
    async fn try_views(&mut self) -> Result<(), Rejection> {
        let create = self.items().remove(0).writes.remove(0).call;
        let waiting = waiting_after(&self.store, &create, self.candidate.is_declared);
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
                list = self.try_lists().await.err();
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
        self.read_finds_nothing = read.iter().flatten().any(|call| contradictions::finds_nothing(call));
        for (failed, rule) in [(&read, Kind::Read), (&list, Kind::List)] {
            if let Some(call) = failed {
                let gap = self.view_gap(rule, call.as_deref()).await;
                self.gaps.push(gap);
            }
        }
        let collection = &mut self.store.collection;
        collection.read.take_if(|_| read.is_some());
        collection.list.take_if(|_| list.is_some());
        if collection.read.is_none() && collection.list.is_none() {
            let calls = [Some(create), read.flatten(), list.flatten()].into_iter().flatten();
            let defect = self.lost.take().map(|suspect| evidence::defect(&self.store, &[suspect]).into());
            return Err(Rejection {
                defect,
                ..rejection("no read or list tells created items from others", calls)
            });
        }
        if collection.read.as_ref().is_none_or(|view| !view.request.has(ID)) {
            self.use_ids(self.id_guesses().into_iter().next().unwrap_or_default());
        }
        self.learn_listed_ids().await;
        self.gaps.extend(contradictions::discarded_field(&self.store, &self.samples));
        self.gaps.extend(contradictions::emptied_field(&self.store.collection, &self.samples));
        Ok(())
    }

    /// The gap for a view that does not work. A wrong guess explains a refusal, but neither an error of the server nor a view that
    /// has only some items.
    async fn view_gap(&mut self, kind: Kind, failed: Option<&Call>) -> Gap {
        let collection = self.store.collection.clone();
        let gap =
            |cause: &str| rule_gap(if let Kind::Read = kind { "read" } else { "list" }, &collection, cause);

        if let Some(call) = failed.filter(|call| call.is_server_error()) {
            let gap = gap(&format!("it gets {}", call.result())).answer(self.store.session.quote(call));
            let gap = gap.required_if(true, Reason::Refused);
            return server_errors::or_steady(&self.store.session, gap, call).await;
        }
        if (1..self.items().len()).contains(&self.count_shown(kind).await) {
            return gap("it has only some of the created items").required_if(true, Reason::Inconclusive);
        }
        if let (Kind::List, Some(call), Some(list)) = (kind, failed, &self.candidate.list)
            && contradictions::is_empty_list(call, list, &collection.create.request)
        {
            return gap("it is empty, although items were created").required_if(true, Reason::Inconclusive);
        }
        if matches!(kind, Kind::Read) && contradictions::has_other_listed_id(&self.store).await {
            let cause = "the list has the item under another id than the answer to its create";
            return gap(cause).required_if(true, Reason::Inconclusive);
        }
        gap("it does not tell created items from others")
    }

    /// The gap for a read that misses an item, although an update or a delete at the same path finds it.
    fn contradicted_read(&self) -> Option<Gap> {
        let collection = &self.store.collection;
        let read = self.candidate.read.as_ref().filter(|_| self.read_finds_nothing)?;
        let mut changes = collection.update.iter().chain(&collection.delete);

        let cause = "it finds no item, although a write to the same path does";
        let gap = rule_gap("read", collection, cause).required_if(true, Reason::Inconclusive);
        changes.any(|change| change.request.path == read.path).then_some(gap)
    }

    async fn count_shown(&mut self, kind: Kind) -> usize {
        let mut sightings = Vec::new();
        match kind {
            Kind::List => sightings = self.store.listed(&self.items()).await.unwrap_or_default(),
            Kind::Read => {
                self.use_ids(self.id_guesses().into_iter().next().unwrap_or_default());
                for item in self.items() {
                    sightings.push(self.store.read(&item).await.ok().flatten());
                }
            }
        }
        sightings.iter().flatten().filter(|sighting| sighting.is_present()).count()
    }

    fn samples_of(&self, sightings: Vec<Sighting>) -> Vec<Sample> {
        let sample =
            |(item, sighting): (&Item, Sighting)| self.store.sample(item, State::Created, sighting.records);
        self.items().iter().zip(sightings).map(sample).collect()
    }

    fn id_guesses(&self) -> Vec<Vec<IdSource>> {
        let items = self.items();
        let origins = Vec::from_iter(items.iter().filter_map(|it| origin(&it.writes[0].call, &it.marker)));
        distinct_guesses(&origins, &self.candidate.id)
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
            let has_slash =
                self.items().iter().flat_map(|item| &item.ids).any(|id| text_of(id).contains('/'));
            for escapes_slashes in [false].into_iter().chain(has_slash.then_some(true)) {
                self.store
                    .collection
                    .read
                    .iter_mut()
                    .for_each(|it| it.request.escapes_slashes = escapes_slashes);
                match self.try_read_with_ids().await {
                    Ok(()) => return Ok(()),
                    Err(call) => failed = failed.or(call),
                }
            }
        }
        Err(failed)
    }

    async fn try_read_with_ids(&mut self) -> Result<(), Option<Rc<Call>>> {
        let mut sightings = Vec::new();
        for item in self.items() {
            let sighting = self.store.read(&item).await?.ok_or(None)?;
            if sighting.state != Some(State::Created) {
                if !sightings.is_empty() && sighting.call.status() == Some(404) && self.store.must_show(&item)
                {
                    self.lost = Some(Suspect::new(&item, Anomaly::Lost, &sighting.call));
                }
                return Err(Some(sighting.call));
            }
            sightings.push(sighting);
        }

        // A search or a wiki repeats the marker of an item that does not exist.
        let mut absent = Item::new(self.store.session.context);
        if self.items().iter().all(|item| item.ids.iter().any(|id| text_of(id).contains(&item.marker))) {
            absent.ids.push(absent.marker.as_str().into());
        }
        let echo = self.store.read(&absent).await?.filter(Sighting::is_present);

        let reached = sightings.iter().map(|sighting| sighting.call.reached.clone());
        self.store.collection.reached_by_reads = reached.reduce(|all, next| &all & &next).unwrap_or_default();

        let samples = self.samples_of(sightings);
        let mut view = self.store.collection.read.clone().ok_or(None)?;
        learning::learn_create(&mut view, &self.store.collection.create.request, &samples);
        if let Some(Sighting { records, call, .. }) = echo
            && !learning::ignore_echoed_keys(&mut view, &self.store.sample(&absent, State::Created, records))
        {
            return Err(Some(call));
        }

        self.store.collection.read = Some(view);
        self.samples.push(samples);
        Ok(())
    }

    /// The error is that of the list without filters.
    async fn try_lists(&mut self) -> Result<(), Option<Rc<Call>>> {
        let mut failed = None;
        for request in
            [self.candidate.list.clone(), self.candidate.filtered_list.clone()].into_iter().flatten()
        {
            if let Some(list) = &mut self.store.collection.list {
                list.request = request;
            }
            match self.try_list().await {
                Ok(()) => return Ok(()),
                Err(call) => failed = failed.or(call),
            }
        }
        Err(failed)
    }

    async fn try_list(&mut self) -> Result<(), Option<Rc<Call>>> {
        let to_the_end = self.store.listing(None).await;
        if to_the_end.is_err() {
            self.store.collection.paging = Paging::None;
        }
        let listing = to_the_end?.ok_or(None)?;
        let items = self.items();
        let sightings =
            |store: &Store<'_>| Vec::from_iter(items.iter().filter_map(|it| store.sighting_in(&listing, it)));
        if sightings(&self.store).iter().any(|sighting| sighting.state != Some(State::Created)) {
            return Err(Some(listing.first_call().clone()));
        }

        let samples = self.samples_of(sightings(&self.store));
        let Collection { list, create, .. } = &mut self.store.collection;
        if let Some(view) = list {
            learning::learn_create(view, &create.request, &samples);
            view.is_complete = true;
        }
        if samples.iter().all(|sample| learning::has_copy(&sample.records)) {
            let cause = "it has each item twice, under different ids";
            self.gaps.push(
                rule_gap("list", &self.store.collection, cause).required_if(true, Reason::Inconclusive),
            );
        }
        self.samples.push(samples);

        let mentions = Vec::from_iter(sightings(&self.store).iter().map(|sighting| sighting.mentions));
        let is_constant = mentions.iter().all(|count| *count == mentions[0]);
        self.store.collection.mentions = Some(mentions[0]).filter(|count| is_constant && *count > 0);
        Ok(())
    }

    async fn learn_listed_ids(&mut self) {
        let items = self.items();
        let Ok(listed) = self.store.listed(&items).await else { return };
        let first_record = |sighting: Option<Sighting>| sighting?.records.into_iter().next();
        let Some(elements) = listed.into_iter().map(first_record).collect::<Option<Vec<_>>>() else { return };

        let origins = Vec::from_iter(items.iter().zip(&elements).map(|(item, it)| Origin {
            json: &it.json,
            location: None,
            marker: &item.marker,
        }));
        let gives_ids = |source: &IdSource| {
            items
                .iter()
                .zip(&origins)
                .all(|(item, origin)| origin.id(source).is_some_and(|id| item.has_id(&id)))
        };
        let hint = if let IdHint::At(_) = self.candidate.id { &IdHint::Anywhere } else { &self.candidate.id };
        self.store.collection.listed_ids = origins[0].guesses(hint).into_iter().filter(gives_ids).collect();
    }
}
