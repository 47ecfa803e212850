//! The part of the client in the pilot run: it does, without faults, all that a seed may do, and removes from the plan what fails.
//!
//! ```text
//!   pages ──► a trial of each candidate ──► as many items as in a seed ──► pages ──► all items are read
//! ```

use std::rc::Rc;
use std::time::Duration;

use futures::future::join_all;
use sim_io::time::sleep;
use sim_runtime::details::Details;

use super::item::Anomaly;
use super::session::Session;
use super::store::Store;
use super::trial::{Rejection, Trial};
use super::waiting::Waiting;
use super::{Client, pages};
use crate::load::Context;
use crate::model::http::plan::{COLLECTIONS_PER_RUN, Plan, Site};
use crate::model::http::{Api, Candidate};
use crate::services::state::work;

/// Of one document.
const MOST_COLLECTIONS: usize = 8;
const MOST_TRIALS: usize = 32;
/// So many trials share their waits.
const TRIALS_AT_ONCE: usize = 4;

/// A run has as many operations as cost so many system calls, which take 2 to 10 s, within these bounds.
const CALLS_OF_OPERATIONS: u64 = 30_000;
const OPERATIONS: (u64, u64) = (20, 60);
/// The items that a run creates before and after the faults.
pub(super) const FURTHER_ITEMS: usize = 4;
/// A list or a store must hold at least so many.
const LEAST_CAPACITY: usize = FURTHER_ITEMS + 1;
/// So many further system calls in each idle second would cost a seed half a CPU minute.
const BUSY_CALLS: u64 = 5_000;
/// About so many requests precede the faults.
const EARLY_REQUESTS: u32 = 16;

/// The error says which request of the file does not work.
pub(super) async fn run(client: &Client<'_>, plan: &mut Plan) -> Result<(), Details> {
    let (mut sites, mut stores) = (std::mem::take(&mut plan.sites), Vec::new());
    for (site, session) in sites.iter_mut().zip(&client.sessions) {
        if let Some(doubt) = confirm_pages(session, site, plan).await {
            client.context.study().change(|lessons| lessons.doubt = Some(doubt));
            if client.context.cluster.installation.is_some() {
                // It will not be used.
                return Ok(());
            }
        }
        session.log_in().await.map_err(|call| super::refusal("the login", &call))?;
        stores.push(trials(session, std::mem::take(&mut site.candidates), plan).await?);
    }
    let calls = client.context.study().change(|it| it.request_calls / u64::from(it.requests.max(1)));
    let affordable = (CALLS_OF_OPERATIONS / calls.max(1)).clamp(OPERATIONS.0, OPERATIONS.1);
    plan.operations = client.http.operations.map_or(affordable, u64::from);
    let sharing = stores.iter().flatten().count().clamp(1, COLLECTIONS_PER_RUN);
    for ((site, session), tried) in sites.iter_mut().zip(&client.sessions).zip(stores) {
        let mut stores = Vec::new();
        for mut store in tried {
            let before = idle_calls(client.context).await;
            fill(&mut store, (plan.operations as usize / 2).div_ceil(sharing) + FURTHER_ITEMS).await;
            // Rules and monitors are items, too.
            let is_busy = async || idle_calls(client.context).await > BUSY_CALLS + 2 * before;
            if client.http.data.is_empty() && is_busy().await && is_busy().await {
                plan.leave_out(store.collection.name, "their items keep the application busy");
            } else {
                stores.push(store);
            }
        }
        confirm_pages(session, site, plan).await;
        for mut store in stores {
            let is_kept = |key: &String| site.collections.iter().any(|other| other.key == *key);
            match confirm_items(&mut store).await {
                Ok(()) if store.collection.parents.iter().all(is_kept) => {
                    site.collections.push(store.collection)
                }
                Ok(()) => plan.leave_out(store.collection.name, "their parents are not checked"),
                Err(reason) => plan.leave_out(store.collection.name, reason),
            }
        }
    }
    plan.sites = sites;
    let request_time = client.context.study().change(|it| it.request_time / it.requests.max(1));
    let lags: Duration = plan.collections().map(|collection| collection.lag * 2).sum();
    plan.warm_up = request_time * EARLY_REQUESTS + lags;
    Ok(())
}

/// Removes the pages that answer otherwise than before. Returns such an answer, unless time or chance may explain them all.
async fn confirm_pages(session: &Session<'_>, site: &mut Site, plan: &mut Plan) -> Option<String> {
    let mut doubt = None;
    for mut page in std::mem::take(&mut site.pages) {
        let call = session.get(&page.path).await;
        let Some(difference) = pages::difference(&page, &call).filter(|_| !call.is_throttled()) else {
            page.reached.retain(|node| call.reached.contains(node) || call.is_throttled());
            site.pages.push(page);
            continue;
        };
        // A query can hold a token, and a redirect can be random.
        let is_redirected = call.success().is_some_and(|it| it.appearance().landing != page.usual.landing);
        let may_vary =
            page.path != "/" && !session.declares(&page.path) && (page.path.contains('?') || is_redirected);
        if call.is_outage() || !may_vary {
            doubt = Some(format!("GET {} at {} gets {difference}", page.path, session.name()));
        }
        plan.leave_out(
            format!("GET {}", page.path),
            format!("the answers of {} vary without faults", session.name()),
        );
    }
    doubt
}

async fn trials<'a>(
    session: &Rc<Session<'a>>,
    mut candidates: Vec<Candidate>,
    plan: &mut Plan,
) -> Result<Vec<Store<'a>>, Details> {
    let (mut stores, mut tried) = (Vec::new(), Vec::new());
    loop {
        let room = MOST_COLLECTIONS.saturating_sub(stores.len()).min(MOST_TRIALS.saturating_sub(tried.len()));
        let is_due = |it: &mut Candidate| {
            it.is_declared || room > 0 && it.parents.iter().all(|key| tried.contains(key))
        };
        let batch = Vec::from_iter(candidates.extract_if(.., is_due).take(room.clamp(1, TRIALS_AT_ONCE)));
        if batch.is_empty() {
            candidates.iter().for_each(|candidate| plan.leave_out(&candidate.name, Api::TOO_MANY));
            return Ok(stores);
        }
        let results = join_all(batch.iter().map(|candidate| Trial::run(session, candidate.clone()))).await;
        for (Candidate { name, key, is_declared, .. }, result) in batch.into_iter().zip(results) {
            tried.push(key);
            match result {
                Ok(Trial { store, gaps, .. }) => {
                    gaps.into_iter()
                        .for_each(|(rule, why)| plan.leave_out(format!("{rule} for {name}"), why));
                    stores.push(store);
                }
                Err(Rejection { reason, calls }) if is_declared => {
                    let details = Details::new(
                        format!("{name} in `data` does not work: {reason}").replace(" without faults", ""),
                    );
                    return Err(details.notes(calls.iter().map(|call| call.note())));
                }
                Err(Rejection { reason, calls }) => {
                    session
                        .context
                        .study()
                        .change(|it| it.has_failed_creates |= calls.iter().any(|call| call.is_outage()));
                    let needs_login = calls.iter().any(|call| session.lacks_login(call));
                    plan.leave_out(name, if needs_login { super::NEEDS_LOGIN } else { &reason });
                }
            }
        }
    }
}

async fn idle_calls(context: &Context) -> u64 {
    let before = work(context.run.processes());
    sleep(Duration::from_secs(1)).await;
    work(context.run.processes()).saturating_sub(before)
}

/// Creates items until it has `count`, or one is refused. Without faults, each that is accepted must appear.
async fn fill(store: &mut Store<'_>, count: usize) {
    while store.items.borrow().len() < count && store.create(0).await.writes[0].call.is_accepted() {}
    let items = store.items.get_mut();
    items.retain(|item| item.writes[0].call.is_accepted());
    items.iter_mut().for_each(|item| item.writes[0].is_acknowledged = true);
    (store.collection.capacity, store.collection.has_quota) = (items.len(), items.len() < count);
}

/// The error says why the collection is of no use.
async fn confirm_items(store: &mut Store<'_>) -> Result<(), String> {
    let (items, lag) = (store.items.get_mut().clone(), store.collection.lag);
    sleep(lag).await;
    // A queue takes longer for more items.
    let waiting = Waiting::new(store.session.context, lag, lag * items.len() as u32);
    let suspects = loop {
        let suspects = store
            .review(&items)
            .await
            .map_err(|call| format!("a read gets {} without faults", call.result()))?;
        if suspects.is_empty() || !waiting.pause().await {
            break suspects;
        }
    };
    let collection = &mut store.collection;
    collection.mentions.take_if(|_| suspects.iter().any(|it| it.anomaly == Anomaly::Duplicated));
    let is_missing =
        |marker| suspects.iter().any(|it| it.item.marker == marker && it.anomaly != Anomaly::Duplicated);
    let missing = Vec::from_iter(items.into_iter().map(|item| is_missing(item.marker)));
    collection.capacity = missing.iter().filter(|is_missing| !**is_missing).count();
    // A limit keeps the oldest items or the newest.
    let is_limit = missing.chunk_by(|one, other| one == other).count() <= 2;
    match collection.capacity {
        LEAST_CAPACITY.. if is_limit => Ok(()),
        count if count == missing.len() => Err("only a few items can be created".to_owned()),
        _ => Err("created items go missing without faults".to_owned()),
    }
}
