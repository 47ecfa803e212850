//! The part of the client in the pilot run: it does, without faults, all that a seed may do, and removes from the plan what fails.
//!
//! ```text
//!   pages ──► a trial of each candidate ──► as many items as in a seed ──► pages ──► all items are read ──► replicas ──► expiry
//! ```

use std::rc::Rc;
use std::time::Duration;

use futures::future::join_all;
use sim_io::time::sleep;
use sim_runtime::check::Reason;
use sim_runtime::details::Details;

use super::assembly::{Fact, assemble};
use super::capacity::{self, FURTHER_ITEMS, Flaw};
use super::rules::Rejection;
use super::trial::Trial;
use super::{expiry, jobs, replicas};
use crate::checks::{scope, server_errors};
use crate::client::call::difference;
use crate::client::session::Session;
use crate::context::Context;
use crate::items::store::Store;
use crate::items::{fixtures, lookups};
use crate::plan::gaps::{ADD_A_LOGIN, Gap, Topic, needing_login};
use crate::plan::learned::{COLLECTIONS_PER_RUN, MOST_COLLECTIONS, Plan, Site};
use crate::plan::request::Request;
use crate::plan::{Api, Candidate, Http, Lookup};

/// Of one document.
const MOST_TRIALS: usize = 32;
/// So many trials share their waits.
const TRIALS_AT_ONCE: usize = 4;

/// A run has as many operations as cost so many system calls, which take 2 to 10 s, within these bounds.
const CALLS_OF_OPERATIONS: u64 = 30_000;
const OPERATIONS: (u64, u64) = (20, 60);
/// So many further system calls in each idle second would cost a seed half a CPU minute.
const BUSY_CALLS: u64 = 5_000;
/// About so many requests precede the faults.
const EARLY_REQUESTS: u32 = 16;

const DECLARE_IT: &str = "declare requests that work under `data` in `http`";

/// The error says which request of the file does not work.
pub(crate) async fn run(
    context: &Context,
    http: &Http,
    sessions: &[Rc<Session<'_>>],
    plan: &mut Plan,
) -> Result<(), Details> {
    let offered = Vec::from_iter(plan.sites.iter().map(|site| site.candidates.clone()));
    let (mut sites, mut stores) = (std::mem::take(&mut plan.sites), Vec::new());
    for (site, session) in sites.iter_mut().zip(sessions) {
        if let Some(doubt) = confirm_pages(session, site, plan, false).await {
            context.study().change(|lessons| lessons.doubt = Some(doubt));
            if context.has_saved_disks {
                // It will not be used.
                return Ok(());
            }
        }
        if let Err(call) = session.log_in().await {
            // With an error, the pilot run is repeated from empty disks, or no campaign begins.
            if site.account.is_none() || context.has_saved_disks {
                return Err(crate::client::call::refusal("the login", &call));
            }
            let gap =
                Gap::new(Topic::Other, "login", format!("it has worked only once: {}", call.sentence()));
            plan.gaps.push(gap.help(ADD_A_LOGIN).required_if(true, Reason::Refused));
            *site = Site::new(site.server.clone(), site.is_main);
        }
        stores.push(trials(session, site, plan).await?);
    }
    let calls = context.study().change(|it| it.request_calls / u64::from(it.requests.max(1)));
    let affordable = (CALLS_OF_OPERATIONS / calls.max(1)).clamp(OPERATIONS.0, OPERATIONS.1);
    plan.operations = http.operations.map_or(affordable, u64::from);
    let sharing = stores.iter().flatten().count().clamp(1, COLLECTIONS_PER_RUN);
    let mut kept = Vec::new();
    for ((site, session), tried) in sites.iter_mut().zip(sessions).zip(stores) {
        let mut stores = Vec::new();
        for mut store in tried {
            let before = idle_calls(context).await;
            let count = (plan.operations as usize / 2).div_ceil(sharing) + FURTHER_ITEMS;
            plan.gaps.extend(capacity::fill(&store, count).await.add_to(&mut store));
            // Rules and monitors are items, too.
            let is_busy = async || idle_calls(context).await > BUSY_CALLS + 2 * before;
            if http.data.is_empty() && is_busy().await && is_busy().await {
                let cause = "their items keep the application busy";
                plan.gaps.push(Gap::new(Topic::Collection, store.collection.name, cause));
            } else {
                stores.push(store);
            }
        }
        confirm_pages(session, site, plan, true).await;
        for mut store in stores {
            let is_kept = |key: &String| {
                site.collections.iter().any(|other| other.key == *key)
                    || site.lookups.iter().any(|it| it.key == *key)
            };
            match capacity::confirm(&store).await {
                Ok(learned) if store.collection.parents.iter().all(is_kept) => {
                    plan.gaps.extend(learned.add_to(&mut store));
                    if site.is_main {
                        let fixtures = fixtures::learn(&store, &http.setup).await;
                        assemble(&mut store.collection, [Fact::Fixtures(fixtures)]);
                    }
                    site.collections.push(store.collection.clone());
                    kept.push(store);
                }
                Ok(_) => {
                    let cause = "their parents are not checked";
                    plan.gaps.push(Gap::new(Topic::Collection, store.collection.name, cause));
                }
                Err(Flaw::Gap(gap)) => plan.gaps.push(gap),
                Err(Flaw::Defect(defect)) => plan.defects.push(defect),
            }
        }
        site.lookups.retain(|lookup| site.collections.iter().any(|it| it.parents.contains(&lookup.key)));
    }
    for store in &mut kept {
        plan.gaps.extend(replicas::learn(store, sessions).await.add_to(store));
    }
    plan.sites = sites;
    plan.gaps.extend(unusable_document(plan, &offered));

    let request_time = context.study().change(|it| it.request_time / it.requests.max(1));
    let lags: Duration = plan.collections().map(|collection| collection.lag * 2).sum();
    plan.warm_up = request_time * EARLY_REQUESTS + lags;

    measure_retention(context, &mut kept, plan).await;
    Ok(())
}

/// `stores` are those of the collections of `plan`.
async fn measure_retention(context: &Context, stores: &mut [Store<'_>], plan: &mut Plan) {
    copy_collections(stores, plan);

    // If a service fails during this long wait, no request is to blame. Its reads do not count for the pace either.
    let counts = context.study().change(|lessons| {
        lessons.plan = plan.clone();
        lessons.has_ended = true;
        (lessons.requests, lessons.request_calls)
    });
    let retentions = expiry::measure(context, stores).await;
    for (store, mut learned) in stores.iter_mut().zip(retentions) {
        learned.facts.push(jobs::learn(store).await);
        plan.gaps.extend(learned.add_to(store));
    }
    context.study().change(|lessons| (lessons.requests, lessons.request_calls) = counts);

    copy_collections(stores, plan);
}

fn copy_collections(stores: &[Store<'_>], plan: &mut Plan) {
    let collections = plan.sites.iter_mut().flat_map(|site| &mut site.collections);
    for (collection, store) in collections.zip(stores) {
        collection.clone_from(&store.collection);
    }
}

/// The gap for a document none of whose collections works. `offered` has the candidates of each site.
///
/// The document of a further server counts only if no data is checked at all, since applications also use their helpers for data.
fn unusable_document(plan: &Plan, offered: &[Vec<Candidate>]) -> Option<Gap> {
    let has_data = plan.collections().next().is_some();
    let mut sites = plan.sites.iter().zip(offered).take(if has_data { 1 } else { usize::MAX });
    let (_, candidates) =
        sites.find(|(site, candidates)| site.collections.is_empty() && !candidates.is_empty())?;

    // These have checks of their own.
    if !plan.defects.is_empty() || candidates.iter().any(|candidate| candidate.is_declared) {
        return None;
    }

    let is_offered = |gap: &&Gap| candidates.iter().any(|candidate| candidate.name == gap.name);
    let example = plan.gaps.iter().filter(is_offered).min_by_key(|gap| gap.answer.is_none())?;
    let cause = format!("no collection of the document works; {}: {}", example.name, example.cause);
    let gap = Gap::new(Topic::Other, scope::DATA, cause).answer(example.answer.clone());
    Some(gap.help(example.help.as_deref().unwrap_or(DECLARE_IT)).required_if(true, Reason::Refused))
}

/// Removes the pages that answer otherwise than before. Returns such an answer, unless time or chance may explain them all.
async fn confirm_pages(
    session: &Session<'_>,
    site: &mut Site,
    plan: &mut Plan,
    has_items: bool,
) -> Option<String> {
    let mut doubt = None;
    for mut page in std::mem::take(&mut site.pages) {
        let call = session.get(&page.path).await;
        let Some(difference) = difference(&page, &call).filter(|_| !call.is_throttled()) else {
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

        let is_required = session.declares(&page.path) || call.is_outage() && site.pages.is_empty();
        let cause = format!("its answers vary without faults, and it gets {difference}");
        let gap = Gap::new(Topic::Page, &page.path, cause).answer(session.quote(&call));
        let gap = gap.required_if(is_required, Reason::Inconclusive);

        // A page that has not yet worked in this run may have the ids of another first start in its path.
        plan.gaps.push(if has_items { server_errors::or_steady(session, gap, &call).await } else { gap });
    }
    doubt
}

/// Tries the candidates of `site`. It keeps only the lookups that have given a value.
async fn trials<'a>(
    session: &Rc<Session<'a>>,
    site: &mut Site,
    plan: &mut Plan,
) -> Result<Vec<Store<'a>>, Details> {
    let mut candidates = std::mem::take(&mut site.candidates);
    let offered_lookups = std::mem::take(&mut site.lookups);
    let creatable = Vec::from_iter(candidates.iter().map(|candidate| candidate.key.clone()));
    let (mut stores, mut tried) = (Vec::new(), Vec::new());
    let is_brief = session.context.has_only_main;
    let most = if is_brief { COLLECTIONS_PER_RUN } else { MOST_COLLECTIONS };
    loop {
        let room = most.saturating_sub(stores.len()).min(MOST_TRIALS.saturating_sub(tried.len()));
        let is_due = |it: &mut Candidate| {
            it.is_declared
                || room > 0 && it.parents.iter().all(|key| tried.contains(key) || !creatable.contains(key))
        };
        let batch = Vec::from_iter(candidates.extract_if(.., is_due).take(room.clamp(1, TRIALS_AT_ONCE)));
        if batch.is_empty() {
            if is_brief && stores.len() >= most && !candidates.is_empty() {
                session.context.study().change(|lessons| lessons.has_postponed = true);
                return Ok(stores);
            }
            plan.gaps
                .extend(candidates.iter().map(|it| Gap::new(Topic::Collection, &it.name, Api::TOO_MANY)));
            return Ok(stores);
        }
        for candidate in &batch {
            site.lookups.extend(look_up_parents(session, candidate, &offered_lookups).await);
        }
        // The main collections are checked at any cost.
        let trial = |candidate: &Candidate| {
            let is_minor = !candidate.is_declared && stores.len() >= COLLECTIONS_PER_RUN;
            Trial::run(session, candidate.clone(), if is_minor { CALLS_OF_OPERATIONS } else { u64::MAX })
        };
        let results = join_all(batch.iter().map(trial)).await;
        for (Candidate { name, key, is_declared, .. }, result) in batch.into_iter().zip(results) {
            tried.push(key);
            match result {
                Ok(Trial { store, gaps, .. }) => {
                    plan.gaps.extend(gaps);
                    stores.push(store);
                }
                Err(Rejection { defect: Some(defect), .. }) => plan.defects.push(*defect),
                Err(Rejection { reason, calls, .. }) if is_declared => {
                    let details = Details::new(format!("{name} in `data` does not work: {reason}"));
                    return Err(details.notes(calls.iter().map(|call| call.note())));
                }
                Err(Rejection { reason, calls, .. }) => {
                    session
                        .context
                        .study()
                        .change(|it| it.has_failed_creates |= calls.iter().any(|call| call.is_outage()));
                    if let Some(call) = calls.iter().find(|call| server_errors::is_unexplained(session, call))
                    {
                        let once = Gap {
                            error: None,
                            ..server_errors::gap(session, Topic::Collection, &name, call)
                        };
                        plan.gaps.push(server_errors::or_steady(session, once, call).await);
                        continue;
                    }

                    let needs_login = calls.iter().any(|call| session.lacks_login(call));
                    let answer = calls.last().and_then(|call| session.quote(call));
                    let gap = Gap::new(Topic::Collection, name, reason).answer(answer);
                    plan.gaps.push(if needs_login { needing_login(gap) } else { gap.help(DECLARE_IT) });
                }
            }
        }
    }
}

/// Takes the parents of `candidate` that were not created from their lists. Returns the lookups that have given a value.
async fn look_up_parents(session: &Session<'_>, candidate: &Candidate, offered: &[Lookup]) -> Vec<Lookup> {
    let Some(create) = candidate.creates.first() else { return Vec::new() };
    let mut used = Vec::new();
    for lookup in offered.iter().filter(|lookup| candidate.parents.contains(&lookup.key)) {
        if session.values.borrow().contains_key(&lookup.key) {
            continue;
        }

        // A number in a body may be no reference at all, and many tables have a row 1.
        let is_in_body = create.has(&lookup.key) && !Request::get(&create.path).has(&lookup.key);
        let fallback = lookup.fallback.clone().or(is_in_body.then(|| 1.into()));
        let lookup = Lookup { fallback, ..lookup.clone() };
        if lookups::resolve(session, &lookup).await {
            let found = session.values.borrow().get(&lookup.key).cloned();
            used.push(Lookup { found, ..lookup });
        }
    }
    used
}

async fn idle_calls(context: &Context) -> u64 {
    let before = context.work();
    sleep(Duration::from_secs(1)).await;
    context.work().saturating_sub(before)
}
