//! The part of the client in the pilot run: it does, without faults, all that a seed may do, and removes from the plan what fails.
//!
//! ```text
//!   pages ──► a trial of each candidate ──► as many items as in a seed ──► pages ──► all items are read ──► replicas ──► expiry
//! ```

use std::rc::Rc;
use std::time::Duration;

use sim_io::time::sleep;
use sim_runtime::check::Reason;
use sim_runtime::details::Details;

use super::assembly::{Fact, assemble};
use super::capacity::{self, FURTHER_ITEMS, Flaw};
use super::selection::{self, CALLS_OF_OPERATIONS, DECLARE_IT};
use super::{expiry, jobs, operations, replicas};
use crate::checks::{scope, server_errors};
use crate::client::call::difference;
use crate::client::session::Session;
use crate::context::Context;
use crate::items::store::Store;
use crate::items::{fixtures, repeats};
use crate::plan::gaps::{ADD_A_LOGIN, Gap, Topic};
use crate::plan::learned::{COLLECTIONS_PER_RUN, Collection, Plan, Site};
use crate::plan::{Candidate, Http};

/// The bounds of the number of operations in a run.
const OPERATIONS: (u64, u64) = (20, 60);
/// So many further system calls in each idle second would cost a seed half a CPU minute.
const BUSY_CALLS: u64 = 5_000;
/// About so many requests precede the faults.
const EARLY_REQUESTS: u32 = 16;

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
            let is_required =
                !site.candidates.is_empty() && !site.has_private_document || !http.pages.is_empty();
            plan.gaps
                .push(gap.after(&*call).help(ADD_A_LOGIN).major().required_if(is_required, Reason::Refused));
            *site = Site::new(site.server.clone(), site.is_main);
        }
        stores.push(selection::run(session, site, plan).await?);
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
        operations::settle(&mut site.sources, &site.collections);
    }
    for store in &mut kept {
        plan.gaps.extend(replicas::learn(store, sessions).await.add_to(store));
    }
    for site in sites.iter_mut().filter(|site| !site.sources.is_empty() && context.upgrade.is_none()) {
        match context.find_database(site.server.node).await {
            Ok(name) => site.sources.database = Some(name),
            Err(why) => {
                plan.gaps.push(Gap { help: why.help, ..Gap::new(Topic::Rule, scope::ROWS, why.text) })
            }
        }
    }
    plan.sites = sites;
    plan.gaps.extend(unusable_document(plan, &offered));
    require_main_children(plan, &offered);

    let request_time = context.study().change(|it| it.request_time / it.requests.max(1));
    let lags: Duration = plan.collections().map(|collection| collection.lag * 2).sum();
    plan.warm_up = request_time * EARLY_REQUESTS + lags;

    measure_retention(context, &mut kept, plan).await;
    Ok(())
}

/// `stores` are those of the collections of `plan`.
async fn measure_retention(context: &Context, stores: &mut [Store<'_>], plan: &mut Plan) {
    copy_collections(stores, plan);
    repeats::excuse_seen(context, plan);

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
    let (site, candidates) =
        sites.find(|(site, candidates)| site.collections.is_empty() && !candidates.is_empty())?;

    // These have checks of their own.
    if !plan.defects.is_empty() || candidates.iter().any(|candidate| candidate.is_declared) {
        return None;
    }

    let is_offered = |gap: &&Gap| candidates.iter().any(|candidate| candidate.name == gap.name);
    let example = plan
        .gaps
        .iter()
        .filter(is_offered)
        .min_by_key(|gap| (gap.attempt.is_none(), gap.answer.is_none()))?;
    let cause = format!("no collection of the document works; {}: {}", example.name, example.cause);
    let gap =
        Gap { topic: Topic::Other, name: scope::DATA.to_owned(), cause, error: None, ..example.clone() };
    Some(
        gap.help(example.help.as_deref().unwrap_or(DECLARE_IT))
            .major()
            .required_if(!site.has_private_document, Reason::Refused),
    )
}

/// Makes a pass need a collection if only its parents work, and they offer fewer changes or none. They merely hold the main item.
fn require_main_children(plan: &mut Plan, offered: &[Vec<Candidate>]) {
    let Some((site, candidates)) = plan.sites.first().zip(offered.first()) else { return };
    let changes = |it: &Candidate| usize::from(!it.updates.is_empty()) + usize::from(it.delete.is_some());
    let is_main = |child: &&Candidate| {
        let is_holder =
            |it: &Collection| child.parents.contains(&it.key) && changes(&it.offered) < changes(child).max(1);
        !site.has_private_document && !site.collections.is_empty() && site.collections.iter().all(is_holder)
    };

    for child in candidates.iter().filter(is_main) {
        for gap in plan.gaps.iter_mut().filter(|gap| gap.topic == Topic::Collection && gap.name == child.name)
        {
            gap.undecided.get_or_insert(Reason::Refused);
        }
    }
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
        let gap = Gap::new(Topic::Page, &page.path, cause).after(&call);
        let gap = gap.required_if(is_required, Reason::Inconclusive);

        // A page that has not yet worked in this run may have the ids of another first start in its path.
        plan.gaps.push(if has_items { server_errors::or_steady(session, gap, &call).await } else { gap });
    }
    doubt
}

async fn idle_calls(context: &Context) -> u64 {
    let before = context.work();
    sleep(Duration::from_secs(1)).await;
    context.work().saturating_sub(before)
}
