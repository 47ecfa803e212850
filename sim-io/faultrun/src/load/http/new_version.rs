//! The part of the client in a first start of the new version. It learns which requests of the plan that version has.
//!
//! Invariant: only a fresh installation can excuse an answer after an upgrade. An upgraded one cannot, since a server that has lost
//! its data answers like one that has dropped a feature.

use sim_runtime::details::Details;

use super::call::Call;
use super::exploration::{is_installer, when_started};
use super::session::Session;
use super::store::Store;
use super::{Client, setup};
use crate::model::http::has_word;
use crate::model::http::plan::{NewCreate, NewPage, Page, Plan, Site};

/// A page whose path has one of these words stands in for an application that does not serve.
const OUT_OF_SERVICE: &str = "maintenance error offline unavailable upgrade migrate migration";

/// The error is a request of `setup` that does not work.
pub(super) async fn run(client: &Client<'_>, plan: &mut Plan) -> Result<(), Details> {
    let Some((main, others)) = client.sessions.split_first() else { return Ok(()) };
    setup::run(main, client.http).await?;
    others.iter().for_each(|session| session.values.borrow_mut().clone_from(&main.values.borrow()));

    for (site, session) in plan.sites.iter_mut().zip(&client.sessions) {
        if let Some(first) = site.pages.first() {
            when_started(session, &first.path).await;
        }
        for index in 0..site.collections.len() {
            let mut store = Store::new(session, site.collections[index].clone());
            site.collections[index].new_create = try_create(&mut store, site).await;
        }

        // An application without items can show other pages, and an upgraded one has some.
        try_pages(session, &mut site.pages).await;
    }
    Ok(())
}

async fn try_pages(session: &Session<'_>, pages: &mut [Page]) {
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

    let shows_trouble = now.reports_error != Some(false);
    if shows_trouble || is_installer(call) || has_word(&now.landing, OUT_OF_SERVICE) {
        return NewPage::Unknown;
    }

    let is_replaced = is_catch_all || session.lacks_login(call) || now.media_type != page.usual.media_type;
    if is_replaced { NewPage::Dropped } else { NewPage::Moved(now) }
}

/// `site` has the results for the parents of the collection.
async fn try_create(store: &mut Store<'_>, site: &Site) -> NewCreate {
    let parents = site.collections.iter().filter(|other| store.collection.parents.contains(&other.key));
    match parents.map(|parent| parent.new_create).find(|create| *create != NewCreate::Accepted) {
        Some(NewCreate::Dropped) => return NewCreate::Dropped,
        Some(_) => return NewCreate::Unknown,
        None => {}
    }

    let item = store.create(0).await;
    let call = item.writes[0].call.clone();
    if call.is_accepted() {
        store.set_witness(item);
        NewCreate::Accepted
    } else if call.is_outage() || call.is_throttled() || call.is_preliminary {
        NewCreate::Unknown
    } else if call.is_unknown_to_server() {
        NewCreate::Dropped
    } else {
        NewCreate::Refused
    }
}
