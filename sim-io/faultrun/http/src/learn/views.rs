//! Learns whether the read and the list show three new items, under which ids, and with which fields.
//!
//! Not here: answers that no wrong guess explains (`contradictions`).

use std::rc::Rc;
use std::time::Duration;

use sim_runtime::check::Reason;

use super::assembly::{Draft, Fact, Learned, assuming};
use super::contradictions;
use super::rules::{Rejection, Setback, rejection, rule_gap, waiting_after};
use crate::checks::server_errors;
use crate::client::call::Call;
use crate::items::evidence;
use crate::items::ids::{Origin, distinct_guesses};
use crate::items::item::{Anomaly, Item, Sighting, State, Suspect};
use crate::items::learning::{self, Sample};
use crate::items::store::{Store, origin};
use crate::plan::gaps::Gap;
use crate::plan::learned::{IdSource, View};
use crate::plan::request::{ID, Request, text_of};
use crate::plan::{Candidate, IdHint, Paging};

pub(super) struct ViewsFound {
    pub(super) learned: Learned,
    /// The three items, with their ids.
    pub(super) items: Vec<Item>,
    /// What the first view that works has shown of each.
    pub(super) samples: Vec<Sample>,
    /// The last request of a view that does not work.
    pub(super) failed_read: Option<Rc<Call>>,
    pub(super) failed_list: Option<Rc<Call>>,
}

struct ViewSearch<'a, 'b> {
    draft: Draft<'a>,
    candidate: &'b Candidate,
    /// An item that the last reads have missed, although they have found an older one.
    lost: Option<Suspect>,
    /// What the read and the list have shown of the three items.
    samples: Vec<Vec<Sample>>,
}

#[derive(Copy, Clone)]
enum Kind {
    Read,
    List,
}

/// The error has the request that shows why a view does not work, if one could be sent.
type ViewResult = Result<(), Option<Rc<Call>>>;

/// Keeps the views that show all items of `store`.
pub(super) async fn learn(store: &Store<'_>) -> Result<ViewsFound, Setback> {
    let candidate = &*store.collection.offered;
    let mut search = ViewSearch { draft: Draft::new(store), candidate, lost: None, samples: Vec::new() };
    let create = search.items().remove(0).writes.remove(0).call;
    let [failed_read, failed_list] = search.try_views(&create).await;

    if search.samples.is_empty() {
        let defect = search.lost.map(|suspect| evidence::defect(&search.draft.store, &[suspect]).into());
        let is_final =
            defect.is_some() || search.draft.learned.gaps.iter().any(|gap| gap.undecided.is_some());

        let calls = [Some(create), failed_read, failed_list].into_iter().flatten();
        let rejection =
            Rejection { defect, ..rejection("no read or list tells created items from others", calls) };
        return Err(Setback { rejection, is_final });
    }

    if search.draft.store.collection.read.as_ref().is_none_or(|view| !view.request.has(ID)) {
        search.use_ids(search.id_guesses().into_iter().next().unwrap_or_default());
    }
    search.learn_listed_ids().await;

    let Draft { store, mut learned } = search.draft;
    let of_fields = [
        contradictions::discarded_field(&store, &search.samples)
            .or_else(|| contradictions::uneven_field(&store.collection, &search.samples)),
        contradictions::emptied_field(&store.collection, &search.samples),
    ];
    learned.gaps.extend(of_fields.into_iter().flatten().map(|gap| gap.after(&*create)));

    Ok(ViewsFound {
        learned,
        items: store.items.take(),
        samples: search.samples.remove(0),
        failed_read,
        failed_list,
    })
}

impl ViewSearch<'_, '_> {
    fn items(&self) -> Vec<Item> {
        self.draft.store.items.borrow().clone()
    }

    /// A view that knows no field yet, and looks for the marker anywhere.
    fn untried_view(&self, request: Request) -> View {
        let fields = vec![learning::first_key(&self.draft.store.collection.create.request)];
        View { request, fields, ..View::default() }
    }

    /// Repeats the read and the list until both work, or the time after `create` is over. Returns the last call of each that fails.
    async fn try_views(&mut self, create: &Call) -> [Option<Rc<Call>>; 2] {
        let waiting = waiting_after(&self.draft.store, create, self.candidate.is_declared);
        let offered = [&self.candidate.read, &self.candidate.list];
        let [mut read, mut list] = offered.map(|request| if request.is_some() { Err(None) } else { Ok(()) });

        let mut lag = Duration::ZERO;
        loop {
            let before = [read.is_ok(), list.is_ok()];
            if read.is_err() {
                read = self.try_read().await;
            }
            if list.is_err() {
                list = self.try_lists().await;
            }
            let may_lack_id = self.draft.store.collection.create.receipt.is_none();
            if read.is_err() && list.is_ok() && may_lack_id && self.try_read_with_listed_ids().await.is_some()
            {
                read = Ok(());
            }

            let now = [read.is_ok(), list.is_ok()];
            if now != before {
                self.draft.note(Fact::Lag(lag));
            }
            if now == [true; 2] || !waiting.pause().await {
                break;
            }
            lag = waiting.elapsed();
        }

        let mut removals = Vec::new();
        for (result, kind, removal) in
            [(&read, Kind::Read, Fact::Read(None)), (&list, Kind::List, Fact::List(None))]
        {
            if let Err(call) = result {
                let gap = self.view_gap(kind, call.as_deref()).await;
                self.draft.learned.gaps.push(gap);
                removals.push(removal);
            }
        }
        removals.into_iter().for_each(|fact| self.draft.note(fact));

        [read, list].map(|result| result.err().flatten())
    }

    /// The gap for a view that does not work. A wrong guess explains a refusal, but neither an error of the server nor a view that
    /// has only some items.
    async fn view_gap(&mut self, kind: Kind, failed: Option<&Call>) -> Gap {
        let collection = self.draft.store.collection.clone();
        let rule = if let Kind::Read = kind { "read" } else { "list" };
        let gap = |cause: &str| rule_gap(rule, &collection, cause).after(failed);

        if let Some(call) = failed.filter(|call| call.is_server_error()) {
            let gap = gap(&format!("it gets {}", call.result())).required_if(true, Reason::Refused);
            return server_errors::or_steady(&self.draft.store.session, gap, call).await;
        }
        if (1..self.items().len()).contains(&self.count_shown(kind).await) {
            return gap("it has only some of the created items").required_if(true, Reason::Inconclusive);
        }
        if let (Kind::List, Some(call), Some(list)) = (kind, failed, &self.candidate.list)
            && contradictions::is_empty_list(call, list, &collection.create.request)
        {
            return gap("it is empty, although items were created").required_if(true, Reason::Inconclusive);
        }
        if matches!(kind, Kind::Read) && contradictions::has_other_listed_id(&self.draft.store).await {
            let cause = "the list has the item under another id than the answer to its create";
            return gap(cause).required_if(true, Reason::Inconclusive);
        }
        gap("it does not tell created items from others")
    }

    async fn count_shown(&mut self, kind: Kind) -> usize {
        let mut sightings = Vec::new();
        match kind {
            Kind::List => sightings = self.draft.store.listed(&self.items()).await.unwrap_or_default(),
            Kind::Read => {
                self.use_ids(self.id_guesses().into_iter().next().unwrap_or_default());
                for item in self.items() {
                    sightings.push(self.draft.store.read(&item).await.ok().flatten());
                }
            }
        }
        sightings.iter().flatten().filter(|sighting| sighting.is_present()).count()
    }

    fn samples_of(&self, sightings: Vec<Sighting>) -> Vec<Sample> {
        let sample = |(item, sighting): (&Item, Sighting)| {
            self.draft.store.sample(item, State::Created, sighting.records)
        };
        self.items().iter().zip(sightings).map(sample).collect()
    }

    fn id_guesses(&self) -> Vec<Vec<IdSource>> {
        let items = self.items();
        let origins = Vec::from_iter(items.iter().filter_map(|it| origin(&it.writes[0].call, &it.marker)));
        distinct_guesses(&origins, &self.candidate.id)
    }

    fn use_ids(&mut self, sources: Vec<IdSource>) {
        for item in self.draft.store.items.borrow_mut().iter_mut() {
            item.ids =
                origin(&item.writes[0].call, &item.marker).map(|it| it.ids(&sources)).unwrap_or_default();
        }
        self.draft.note(Fact::Ids(sources));
    }

    async fn try_read(&mut self) -> ViewResult {
        let read = self.candidate.read.as_ref().ok_or(None)?;
        let mut failed = None;
        self.lost = None;
        for sources in if read.has(ID) { self.id_guesses() } else { vec![Vec::new()] } {
            self.use_ids(sources);
            match self.try_spellings(read).await {
                Ok(()) => return Ok(()),
                Err(call) => failed = failed.or(call),
            }
        }
        Err(failed)
    }

    /// The answer to a create may name only its job, or nothing. Returns `None` if the ids of the list do not help.
    async fn try_read_with_listed_ids(&mut self) -> Option<()> {
        let read = self.candidate.read.as_ref().filter(|read| read.has(ID))?;
        let mut origins = Vec::new();
        for sample in self.samples.first()? {
            origins.push(Origin { json: &sample.records.first()?.json, location: None, marker: "" });
        }
        let sources = distinct_guesses(&origins, &self.candidate.id).into_iter().next()?;

        let before = self.items();
        for (item, origin) in self.draft.store.items.get_mut().iter_mut().zip(origins) {
            item.ids = origin.ids(&sources);
        }
        if self.try_spellings(read).await.is_err() {
            self.draft.store.items.replace(before);
            return None;
        }

        self.draft.note(Fact::ListedIds(sources));
        self.draft.note(Fact::IdsOnlyInList);
        Some(())
    }

    /// Tries `read` with the present ids, and writes a `/` in them in both ways.
    async fn try_spellings(&mut self, read: &Request) -> ViewResult {
        let has_slash = self.items().iter().flat_map(|item| &item.ids).any(|id| text_of(id).contains('/'));
        let mut failed = None;
        for escapes_slashes in [false].into_iter().chain(has_slash.then_some(true)) {
            let view = self.untried_view(Request { escapes_slashes, ..read.clone() });
            self.draft.note(Fact::Read(Some(view)));
            match self.try_read_with_ids().await {
                Ok(()) => return Ok(()),
                Err(call) => failed = failed.or(call),
            }
        }
        Err(failed)
    }

    async fn try_read_with_ids(&mut self) -> ViewResult {
        let mut sightings = Vec::new();
        for item in self.items() {
            let sighting = self.draft.store.read(&item).await?.ok_or(None)?;
            if sighting.state != Some(State::Created) {
                if !sightings.is_empty()
                    && sighting.call.status() == Some(404)
                    && self.draft.store.must_show(&item)
                {
                    self.lost = Some(Suspect::new(&item, Anomaly::Lost, &sighting.call));
                }
                return Err(Some(sighting.call));
            }
            sightings.push(sighting);
        }

        // A search or a wiki repeats the marker of an item that does not exist.
        let mut absent = Item::new(self.draft.store.session.context);
        if self.items().iter().all(|item| item.ids.iter().any(|id| text_of(id).contains(&item.marker))) {
            absent.ids.push(absent.marker.as_str().into());
        }
        let echo = self.draft.store.read(&absent).await?.filter(Sighting::is_present);

        let reached = sightings.iter().map(|sighting| sighting.call.reached.clone());
        self.draft.note(Fact::ReachedByReads(reached.reduce(|all, next| &all & &next).unwrap_or_default()));

        let samples = self.samples_of(sightings);
        let mut view = self.draft.store.collection.read.clone().ok_or(None)?;
        learning::learn_create(&mut view, &self.draft.store.collection.create.request, &samples);
        if let Some(Sighting { records, call, .. }) = echo
            && !learning::ignore_echoed_keys(
                &mut view,
                &self.draft.store.sample(&absent, State::Created, records),
            )
        {
            return Err(Some(call));
        }

        self.draft.note(Fact::Read(Some(view)));
        self.samples.push(samples);
        Ok(())
    }

    /// The error is that of the list without filters.
    async fn try_lists(&mut self) -> ViewResult {
        let mut failed = None;
        for request in
            [self.candidate.list.clone(), self.candidate.filtered_list.clone()].into_iter().flatten()
        {
            self.draft.note(Fact::List(Some(self.untried_view(request))));
            match self.try_list().await {
                Ok(()) => return Ok(()),
                Err(call) => failed = failed.or(call),
            }
        }
        Err(failed)
    }

    /// Whether the list fails even on its first page, and has filters. Its paging may work with those.
    async fn needs_filters(&self) -> bool {
        let unpaged = assuming(&self.draft.store, [Fact::Paging(Paging::None)]);
        self.candidate.filtered_list.is_some() && unpaged.listing(None).await.is_err()
    }

    async fn try_list(&mut self) -> ViewResult {
        let to_the_end = self.draft.store.listing(None).await;
        if to_the_end.is_err() && !self.needs_filters().await {
            self.draft.note(Fact::Paging(Paging::None));
        }
        let listing = to_the_end?.ok_or(None)?;
        let items = self.items();
        let sightings =
            |store: &Store<'_>| Vec::from_iter(items.iter().filter_map(|it| store.sighting_in(&listing, it)));
        if sightings(&self.draft.store).iter().any(|sighting| sighting.state != Some(State::Created)) {
            return Err(Some(listing.first_call().clone()));
        }

        let samples = self.samples_of(sightings(&self.draft.store));
        let mut view = self.draft.store.collection.list.clone().ok_or(None)?;
        learning::learn_create(&mut view, &self.draft.store.collection.create.request, &samples);
        self.draft.note(Fact::List(Some(View { is_complete: true, ..view })));

        let id_names = if let IdHint::Named(names) = &self.candidate.id { &names[..] } else { &[] };
        let copied = samples.iter().filter(|sample| learning::has_copy(&sample.records, id_names)).count();
        if copied > 0 {
            let which = if copied == samples.len() { "each" } else { "an" };
            let cause = format!("it has {which} item twice, under different ids");
            let gap = rule_gap("list", &self.draft.store.collection, cause).after(&**listing.first_call());
            self.draft.learned.gaps.push(gap.required_if(true, Reason::Inconclusive));
        }
        self.samples.push(samples);

        let mentions = Vec::from_iter(sightings(&self.draft.store).iter().map(|sighting| sighting.mentions));
        let is_constant = mentions.iter().all(|count| *count == mentions[0]);
        self.draft.note(Fact::Mentions(Some(mentions[0]).filter(|count| is_constant && *count > 0)));
        Ok(())
    }

    async fn learn_listed_ids(&mut self) {
        let items = self.items();
        let Ok(listed) = self.draft.store.listed(&items).await else { return };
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
        self.draft.note(Fact::ListedIds(origins[0].guesses(hint).into_iter().filter(gives_ids).collect()));
    }
}
