//! Gives a collection as many items as a seed would, without faults, and tells a limit from a loss.
//!
//! | items that are missing | meaning |
//! |---|---|
//! | the oldest | a limit, or expiry, unless newer items have their ids |
//! | others, from a list or after an answer that promises nothing | a limit if they are the newest; otherwise nothing can be told |
//! | others, although they were acknowledged and are read one by one | a defect |

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use sim_io::time::sleep;
use sim_runtime::check::Reason;
use sim_runtime::words::counted;

use super::assembly::{Fact, Learned};
use super::rules::rule_gap;
use super::stability;
use crate::checks::{scope, server_errors};
use crate::client::call::Call;
use crate::context::waiting::Waiting;
use crate::items::evidence;
use crate::items::ids::Origin;
use crate::items::item::{Anomaly, Item, Suspect};
use crate::items::store::{Reading, SETTLE, Store};
use crate::plan::gaps::{Defect, Gap, Topic};
use crate::plan::request::{ID, text_of};

/// The items that a run creates before and after the faults.
pub(crate) const FURTHER_ITEMS: usize = 4;
/// A list or a store must hold at least so many.
pub(crate) const LEAST_CAPACITY: usize = FURTHER_ITEMS + 1;

/// Why seeds cannot use a collection.
pub(crate) enum Flaw {
    Gap(Gap),
    Defect(Defect),
}

/// Creates items until it has `count`, or one is refused. Without faults, each that is accepted must appear.
pub(crate) async fn fill(store: &Store<'_>, count: usize) -> Learned {
    let mut refused: Option<Rc<Call>> = None;
    while refused.is_none() && store.items.borrow().len() < count {
        refused = Some(store.create(0).await.writes.remove(0).call).filter(|call| !call.is_accepted());
    }

    let mut items = store.items.borrow_mut();
    items.retain(|item| item.writes[0].call.is_accepted());
    items.iter_mut().for_each(|item| item.writes[0].is_acknowledged = true);

    let mut learned = Learned { facts: vec![Fact::Capacity(items.len())], gaps: Vec::new() };
    if let Some(call) = refused {
        store.refusal.replace(Some(call.clone()));
        learned.facts.push(Fact::Quota);
        learned.gaps.push(refusal_gap(store, items.len(), &call));
    }
    learned
}

/// A pass needs this gap if the server has failed, which no quota explains.
fn refusal_gap(store: &Store<'_>, capacity: usize, failed: &Call) -> Gap {
    // nginx has status 503 for its rate limit, and status 507 is a quota.
    if !failed.is_server_error() || matches!(failed.status(), Some(503 | 507)) {
        let cause = format!(
            "a further create gets {} even without faults, which is taken for a quota",
            failed.result()
        );
        return limit_gap(store, capacity, cause).after(failed);
    }

    let cause = format!("after some items, a create gets {} even without faults", failed.result());
    let gap = rule_gap("create", &store.collection, cause).after(failed);
    gap.required_if(true, Reason::Refused)
}

/// Reads all items back. Afterwards, the store has only those that were found.
pub(crate) async fn confirm(store: &Store<'_>) -> Result<Learned, Flaw> {
    let items = store.items.borrow().clone();
    let gap = |cause: String, reason| {
        let gap = Gap::new(Topic::Collection, &store.collection.name, cause);
        gap.required_if(store.collection.is_declared, reason)
    };

    let suspects = match settled_suspects(store, &items).await {
        Ok(suspects) => suspects,
        Err(call) if server_errors::is_unexplained(&store.session, &call) => {
            let name = &store.collection.name;
            return Err(Flaw::Gap(server_errors::gap(&store.session, Topic::Collection, name, &call)));
        }
        Err(call) => {
            let gap = gap(format!("a read gets {}", call.result()), scope::reason_of(&call));
            return Err(Flaw::Gap(gap.after(&*call)));
        }
    };
    let losses = defects(store, &items, &suspects);
    let proven = if losses.is_empty() { copies(store, &suspects).await } else { losses };
    if !proven.is_empty() {
        return Err(Flaw::Defect(evidence::defect(store, &proven)));
    }

    let shown_by = |anomaly| suspects.iter().rfind(|it| it.anomaly == anomaly).map(|it| &*it.shown_by);
    let last_miss = shown_by(Anomaly::Lost).or(shown_by(Anomaly::Unreadable));
    if let Some(id) = reused_id(store, &items, &suspects) {
        let cause =
            format!("even without faults, a create gets the id {id} of an earlier item, which is then gone");
        let gap = Gap::new(Topic::Collection, &store.collection.name, cause);
        return Err(Flaw::Gap(gap.after(last_miss).required_if(true, Reason::Inconclusive)));
    }

    let missing = Vec::from_iter(items.iter().map(|item| is_missing(item, &suspects)));
    let capacity = missing.iter().filter(|is_missing| !**is_missing).count();
    let is_limit = stability::depends_on_age(&missing);
    if capacity < LEAST_CAPACITY && capacity == items.len() {
        let gap = gap("only a few items can be created".to_owned(), Reason::Refused);
        return Err(Flaw::Gap(gap.after(store.refusal.borrow().as_deref())));
    } else if capacity < LEAST_CAPACITY || !is_limit {
        let cause = "created items go missing without faults".to_owned();
        let help = "give it a `read` for single items under `data`, or a `list` that has all";
        return Err(Flaw::Gap(gap(cause, Reason::Inconclusive).after(last_miss).help(help)));
    }

    let mut facts = vec![Fact::Capacity(capacity)];
    let mut gaps = Vec::new();
    if capacity < items.len() {
        let cause = format!(
            "it shows only {capacity} of {} items even without faults, which is taken for a limit",
            items.len()
        );
        gaps.push(limit_gap(store, capacity, cause).after(last_miss));
    }

    if let Some(call) = shown_by(Anomaly::Duplicated).filter(|_| store.collection.mentions.is_some()) {
        facts.push(Fact::Mentions(None));
        gaps.push(
            rule_gap("duplicates", &store.collection, "the list repeats items even without faults")
                .after(call),
        );
    }

    store.items.borrow_mut().retain(|item| !is_missing(item, &suspects));
    let mut learned = Learned { facts, gaps };
    learned.extend(stability::unstable_rules(store, &with_unlisted(store, suspects).await));
    Ok(learned)
}

/// An item is a suspect for only one rule, so a field that changes by itself would hide that the list lacks the item.
async fn with_unlisted(store: &Store<'_>, mut suspects: Vec<Suspect>) -> Vec<Suspect> {
    let altered = suspects.iter().filter(|suspect| suspect.anomaly == Anomaly::Altered);
    let items = Vec::from_iter(altered.map(|suspect| suspect.item.clone()));
    if items.is_empty() {
        return suspects;
    }

    for (item, sighting) in items.iter().zip(store.listed(&items).await.unwrap_or_default()) {
        let absence = sighting.filter(|it| !it.is_present());
        suspects.extend(absence.map(|it| Suspect::new(item, Anomaly::Unlisted, &it.call)));
    }
    suspects
}

/// Tells the user that seeds stay within the capacity of the collection.
fn limit_gap(store: &Store<'_>, capacity: usize, cause: String) -> Gap {
    let items = counted(capacity as u64, "item");
    rule_gap(&format!("more than {items}"), &store.collection, cause)
}

/// The id of a missing item under which another one is found. Ids that wrap around remove the oldest items, as a limit does.
fn reused_id(store: &Store<'_>, items: &[Item], suspects: &[Suspect]) -> Option<String> {
    store.collection.read.as_ref().filter(|read| read.request.has(ID))?;

    let (missing, found): (Vec<_>, Vec<_>) = items.iter().partition(|item| is_missing(item, suspects));
    let replaced = missing.iter().find(|item| found.iter().any(|other| other.ids == item.ids))?;
    replaced.ids.first().map(text_of)
}

/// The items that break a rule, when caches and queues have had their time.
async fn settled_suspects(store: &Store<'_>, items: &[Item]) -> Reading<Vec<Suspect>> {
    let context = store.session.context;
    let lag = store.collection.lag;
    sleep(lag).await;

    // A queue takes longer for more items.
    let usual = Waiting::new(context, lag, lag * items.len() as u32);
    let before_failure = Waiting::new(context, context.limits.settle.unwrap_or(SETTLE), Duration::ZERO);
    loop {
        let suspects = store.review(items).await?;
        if suspects.is_empty() {
            return Ok(suspects);
        }
        if usual.pause().await {
            continue;
        }
        let is_grave = !defects(store, items, &suspects).is_empty() || stability::has_holes(items, &suspects);
        if !is_grave || !before_failure.pause().await {
            return Ok(suspects);
        }
        store.session.renew_login();
    }
}

fn is_missing(item: &Item, suspects: &[Suspect]) -> bool {
    let is_absence = |anomaly| matches!(anomaly, Anomaly::Lost | Anomaly::Unreadable);
    suspects.iter().any(|it| it.item.marker == item.marker && is_absence(it.anomaly))
}

/// The items that are lost, or else those that are damaged.
fn defects(store: &Store<'_>, items: &[Item], suspects: &[Suspect]) -> Vec<Suspect> {
    let losses = losses(store, items, suspects);
    if losses.is_empty() { stability::damaged(items, suspects) } else { losses }
}

/// The missing items that no limit explains.
fn losses(store: &Store<'_>, items: &[Item], suspects: &[Suspect]) -> Vec<Suspect> {
    let is_found = |item: &&Item| !is_missing(item, suspects);
    let Some(oldest) = items.iter().find(is_found) else { return Vec::new() };
    let newest = items.iter().rfind(is_found).unwrap_or(oldest);

    let sent_ns = |item: &Item| item.writes[0].call.sent_ns;
    let is_loss = |suspect: &&Suspect| {
        let follows_found = sent_ns(&suspect.item) > sent_ns(oldest);
        let precedes_found = sent_ns(&suspect.item) < sent_ns(newest);
        let is_unexplained = match suspect.anomaly {
            Anomaly::Lost => follows_found,
            // A guess of the id may fit only the first items.
            Anomaly::Unreadable => follows_found && precedes_found,
            _ => false,
        };
        is_unexplained && store.must_show(&suspect.item)
    };
    suspects.iter().filter(is_loss).cloned().collect()
}

/// The items that the list has under several ids. Further mentions alone can be references.
async fn copies(store: &Store<'_>, suspects: &[Suspect]) -> Vec<Suspect> {
    let sources = &store.collection.listed_ids;
    let mut repeated =
        Vec::from_iter(suspects.iter().filter(|it| it.anomaly == Anomaly::Duplicated).cloned());
    if repeated.is_empty() || sources.is_empty() || store.collection.mentions != Some(1) {
        return Vec::new();
    }

    let Ok(Some(listing)) = store.listing(None).await else { return Vec::new() };
    repeated.retain(|Suspect { item, .. }| {
        let id = |json| Origin { json, location: None, marker: &item.marker }.id(&sources[0]);
        let ids = BTreeSet::from_iter(listing.elements_only_of(item).filter_map(id).map(|id| text_of(&id)));
        ids.len() > 1
    });
    repeated
}
