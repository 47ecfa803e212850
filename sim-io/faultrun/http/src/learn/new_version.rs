//! The part of the client in a first start of the new version. It learns which requests of the plan that version has.
//!
//! Invariant: only a fresh installation can excuse an answer after an upgrade. An upgraded one cannot, since a server that has lost
//! its data answers like one that has dropped a feature.

use std::rc::Rc;
use std::time::Duration;

use sim_runtime::details::Details;

use super::assembly::{Fact, assemble, assuming};
use super::rules::LONGEST_LAG;
use super::{capacity, stability};
use crate::client::call::Call;
use crate::client::session::Session;
use crate::client::setup;
use crate::context::waiting::Waiting;
use crate::context::world::open_ports;
use crate::discover::document;
use crate::discover::exploration::when_started;
use crate::discover::forms::roles::is_installer;
use crate::items::cycles::{Cycles, Trouble};
use crate::items::effects::{self, Until};
use crate::items::item::{Item, Sighting, State};
use crate::items::store::Store;
use crate::items::{fixtures, learning, lookups};
use crate::plan::learned::{NewCreate, NewList, NewPage, NewPort, Page, Plan, Site, View};
use crate::plan::{Api, Candidate, Document, Http, Paging, has_word};

/// A fresh installation has no faults, so a write that is refused for this long always is.
const PATIENCE: Duration = Duration::from_secs(2);

/// A page whose path has one of these words stands in for an application that does not serve.
const OUT_OF_SERVICE: &str = "maintenance error offline unavailable upgrade migrate migration";

/// The error is a request of `setup` that does not work.
pub(crate) async fn run(http: &Http, sessions: &[Rc<Session<'_>>], plan: &mut Plan) -> Result<(), Details> {
    let Some((main, others)) = sessions.split_first() else { return Ok(()) };
    setup::run(main, http).await?;
    others.iter().for_each(|session| session.values.borrow_mut().clone_from(&main.values.borrow()));

    for (site, session) in plan.sites.iter_mut().zip(sessions) {
        if let Some(first) = site.pages.first() {
            when_started(session, &first.path).await;
        }
        let is_open = open_ports(site.server.node).contains(&site.server.port);
        site.new_port = if is_open { NewPort::Open } else { NewPort::Closed };

        setup::sign_up(session, site).await;
        for lookup in &site.lookups {
            lookups::resolve(session, lookup).await;
        }
        let as_before = site.collections.clone();
        let mut api = None;
        for index in 0..site.collections.len() {
            let mut store = Store::new(session, site.collections[index].clone());
            let new_create = try_create(&mut store, http, site, &mut api).await;
            let mut facts = vec![Fact::NewCreate(new_create)];
            if new_create == NewCreate::Accepted {
                facts.extend(try_items(&store, http, site, &mut api).await);
            }
            assemble(&mut site.collections[index], facts);
        }

        // An application without items can show other pages, and an upgraded one has some.
        let calls = try_pages(session, &mut site.pages).await;
        if !serves(&site.pages, &calls) {
            site.pages.iter_mut().for_each(|page| page.new_answer = NewPage::Unknown);
            site.collections = as_before;
        }
    }
    Ok(())
}

/// Whether the `calls` for these `pages` show a working application. One that waits for its installer lacks everything.
fn serves(pages: &[Page], calls: &[Call]) -> bool {
    let is_dropped = |page: &Page| matches!(page.new_answer, NewPage::Dropped | NewPage::Unknown);
    let has_new_installer =
        pages.iter().zip(calls).any(|(page, call)| is_dropped(page) && is_installer(call));
    let lacks_all = !pages.is_empty() && pages.iter().all(is_dropped);

    !has_new_installer && !lacks_all
}

/// Returns the call for each page.
async fn try_pages(session: &Session<'_>, pages: &mut [Page]) -> Vec<Call> {
    let mut calls = Vec::new();
    for page in pages.iter() {
        calls.push(session.get(&page.path).await);
    }

    let landing = |call: &Call| Some(call.success()?.appearance().landing);
    let is_redirected = |call: &Call| call.success().is_some_and(|answer| answer.path != call.shown.path);
    for (page, call) in pages.iter_mut().zip(&calls) {
        let arrives_there = |other: &&Call| landing(other) == landing(call);
        let redirects = calls.iter().filter(arrives_there).filter(|other| is_redirected(other)).count();
        page.new_answer = classify(session, page, call, redirects > 1);
    }
    calls
}

/// `is_catch_all` says that other pages are redirected to the same target.
fn classify(session: &Session<'_>, page: &Page, call: &Call, is_catch_all: bool) -> NewPage {
    let Some(answer) = call.answer().filter(|_| !call.is_outage() && !call.is_throttled()) else {
        return NewPage::Unknown;
    };
    let now = answer.appearance();
    if page.usual.difference(&now).is_none() {
        return NewPage::Kept;
    }
    if !now.is_success() {
        return NewPage::Dropped;
    }

    let shows_trouble = now.reports_error != Some(false) || now.shape.has_complaint();
    if shows_trouble || is_installer(call) || has_word(&now.landing, OUT_OF_SERVICE) {
        return NewPage::Unknown;
    }

    let is_replaced = is_catch_all || session.lacks_login(call) || now.media_type != page.usual.media_type;
    if is_replaced { NewPage::Dropped } else { NewPage::Moved(now) }
}

/// `site` has the results for the parents of the collection.
async fn try_create(store: &mut Store<'_>, http: &Http, site: &Site, api: &mut Option<Api>) -> NewCreate {
    let parents = site.collections.iter().filter(|other| store.collection.parents.contains(&other.key));
    match parents.map(|parent| parent.new_create).find(|create| *create != NewCreate::Accepted) {
        Some(NewCreate::Dropped) => return NewCreate::Dropped,
        Some(_) => return NewCreate::Unknown,
        None => {}
    }

    if !store.collection.parents.iter().all(|key| store.session.values.borrow().contains_key(key)) {
        return NewCreate::Unknown;
    }

    let item = store.create(0).await;
    let call = item.writes[0].call.clone();
    if call.is_accepted() {
        store.set_witness(item);
        return NewCreate::Accepted;
    }

    let described = newly_described(store, http, site, api).await;
    let is_still_offered = described.is_some_and(|new| new.creates == store.collection.offered.creates);
    if is_still_offered || !objects_to_form(&call) {
        NewCreate::Unknown
    } else if call.is_unknown_to_server() {
        NewCreate::Dropped
    } else {
        NewCreate::Refused
    }
}

/// Whether the server says that it has no such request, or wants it in another form. A conflict or a ban is no change of its API.
fn objects_to_form(call: &Call) -> bool {
    let wants_other_form = matches!(call.status(), Some(400 | 415 | 422 | 428)) || call.flaw.is_some();
    !call.is_preliminary && !call.is_outage() && (wants_other_form || call.is_unknown_to_server())
}

/// The collection in the document of the new version. A document that the file names is the same for both versions, so it says nothing.
async fn newly_described<'a>(
    store: &Store<'_>,
    http: &Http,
    site: &Site,
    api: &'a mut Option<Api>,
) -> Option<&'a Candidate> {
    if store.collection.is_declared || matches!(http.document, Some(Document::OfFile(_))) {
        return None;
    }
    described(store, http, site, api).await
}

async fn described<'a>(
    store: &Store<'_>,
    http: &Http,
    site: &Site,
    api: &'a mut Option<Api>,
) -> Option<&'a Candidate> {
    if api.is_none() {
        *api = document::find(&store.session, http, site, &mut Plan::default()).await.ok();
    }
    api.as_ref()?.candidates.iter().find(|candidate| candidate.name == store.collection.name)
}

/// Learns the fields, the list and the changes of a collection that has its first item. `api` keeps the document of the new version.
async fn try_items(store: &Store<'_>, http: &Http, site: &Site, api: &mut Option<Api>) -> Vec<Fact> {
    let Some(witness) = &store.witness else { return Vec::new() };
    let mut facts = Vec::from(try_fields(store, witness).await);
    let store = &assuming(store, facts.clone());
    facts.push(Fact::Fixtures(fixtures::learn_new_version(store).await));

    let result = Cycles::new(vec![store], PATIENCE).run(None, false).await;
    let changes = match result {
        Ok(()) => NewCreate::Accepted,
        Err(Trouble::Refused(_, call)) if objects_to_form(&call) => {
            let old = &store.collection.offered;
            let described = newly_described(store, http, site, api).await;
            let is_still_offered =
                described.is_some_and(|new| new.updates == old.updates && new.delete == old.delete);
            if is_still_offered { NewCreate::Unknown } else { NewCreate::Refused }
        }
        Err(_) => NewCreate::Unknown,
    };
    facts.push(Fact::NewChanges(changes));

    if store.collection.list.as_ref().is_some_and(|list| list.is_complete) {
        facts.push(Fact::NewList(try_list(store, http, site, api).await));
    }
    facts
}

async fn try_fields(store: &Store<'_>, item: &Item) -> [Fact; 2] {
    let waiting = Waiting::new(store.session.context, store.collection.lag * 2, LONGEST_LAG);
    let ([read, listed], _) = effects::watch(store, item, Until::AllShow(State::Created), |_| &waiting).await;

    let as_shown = |view: &Option<View>, sighting: Option<Sighting>| {
        let mut view = view.clone()?;
        if let Some(Sighting { records, .. }) = sighting.filter(Sighting::is_present) {
            learning::learn_new_version(&mut view.fields, &store.sample(item, State::Created, records));
        }
        Some(view)
    };
    [Fact::Read(as_shown(&store.collection.read, read)), Fact::List(as_shown(&store.collection.list, listed))]
}

/// Fills the collection as a seed would, and finds a way to read all of its list.
async fn try_list(store: &Store<'_>, http: &Http, site: &Site, api: &mut Option<Api>) -> NewList {
    let full = store.at(&store.session);
    _ = capacity::fill(&full, store.collection.capacity).await;
    sim_io::time::sleep(store.collection.lag * 2).await;

    let Some(missing) = missing_in_list(&full).await else { return NewList::Unknown };
    if !missing.contains(&true) {
        return NewList::Complete(full.collection.paging);
    }

    let described = described(store, http, site, api).await;
    for paging in described.map(|it| it.paging.clone()).into_iter().chain([Paging::Guess]) {
        let full = assuming(&full, [Fact::Paging(paging)]);
        if missing_in_list(&full).await.is_some_and(|missing| !missing.contains(&true)) {
            return NewList::Complete(full.collection.paging);
        }
    }

    let shown = missing.iter().filter(|is_missing| !**is_missing).count();
    let is_limit = shown >= capacity::LEAST_CAPACITY && stability::depends_on_age(&missing);
    if is_limit { NewList::Limited } else { NewList::Unknown }
}

/// For each item, whether the list lacks it.
async fn missing_in_list(store: &Store<'_>) -> Option<Vec<bool>> {
    let listing = store.listing(None).await.ok()??;
    let is_missing = |item: &Item| !store.sighting_in(&listing, item).is_some_and(|it| it.is_present());

    Some(store.items.borrow().iter().map(is_missing).collect())
}
