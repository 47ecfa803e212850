//! Repeats the trial of the pilot run at the end of a seed: each kind of write must work again, at each replica.
//!
//! ```text
//!   an old item is updated and deleted ──► a new item at each replica ──► further new items, while that is cheap
//! ```
//!
//! Invariant: it follows the final read, and concerns only collections whose items were right. Its writes are not in the history.

use std::rc::Rc;

use sim_runtime::check::Reason;
use sim_runtime::details::Details;

use super::history;
use crate::checks::awaiting::{await_as, end_as_awaited};
use crate::checks::scope;
use crate::client::advice;
use crate::client::call::Call;
use crate::context::waiting::Waiting;
use crate::context::world::{note, since};
use crate::items::cycles::{Cycles, Trouble};
use crate::items::item::{Item, State};
use crate::items::store::Store;
use crate::learn::expiry::is_missing;
use crate::learn::replicas::Mirror;
use crate::plan::gaps::NO_FRESH_INSTALLATION;
use crate::plan::learned::NewCreate;

/// The cycles with new items at the main server, if they cost little. Some defects strike only now and then.
const CHEAP_CYCLES: usize = 2;

/// Reports to the check of `store`, unless all is well. `budget` says whether further cycles are affordable.
pub(crate) async fn run(store: &Store<'_>, mirrors: &[Mirror<'_>], budget: &Waiting<'_>) {
    let collection = &store.collection;
    let has_other_requests = [collection.new_create, collection.new_changes]
        .iter()
        .any(|answer| matches!(answer, NewCreate::Refused | NewCreate::Dropped));
    if store.refusal.borrow().is_some() || store.session.is_upgraded() && has_other_requests {
        return;
    }

    let mut result = attempt(store, mirrors, budget).await;
    if matches!(result, Err((_, Trouble::Throttled(_)))) && !collection.has_quota {
        store.session.outlast_rate_limit().await;
        result = Cycles::new(vec![store], store.session.context.patience())
            .run(None, false)
            .await
            .map_err(|it| (store, it));
    }
    if let Err((at, trouble)) = result {
        report(at, trouble).await;
    }
}

/// The error has the server at which the writes were sent.
async fn attempt<'a, 'b>(
    store: &'b Store<'a>,
    mirrors: &'b [Mirror<'a>],
    budget: &Waiting<'_>,
) -> Result<(), (&'b Store<'a>, Trouble)> {
    let patience = store.session.context.patience();
    let mut cycles = Cycles::new(vec![store], patience);
    let old = old_item(store);
    let is_old = old.is_some();

    match cycles.run(old, store.has_relapsed.get()).await {
        // An application may lock old items. If it refuses new ones too, it is broken.
        Err(Trouble::Refused(_, call)) if is_old => {
            cycles.run(None, false).await.map_err(|trouble| (store, trouble))?;

            // A quota may count all writes, but it does not answer with a conflict.
            if !store.collection.has_quota || matches!(call.status(), Some(409 | 423)) {
                let text = format!(
                    "an item from before the end of the faults cannot be changed: {}",
                    outcome(&call)
                );
                let why = advice::given_up(&text, &call, advice::for_call(&call, store.session.has_login()));
                scope::check_of_data(&store.collection).undecided(Reason::Refused, why);
            }
        }
        result => result.map_err(|trouble| (store, trouble))?,
    }

    for _ in 0..CHEAP_CYCLES {
        if budget.is_cheap() && store.collection.lag.is_zero() && !store.session.was_throttled.get() {
            cycles.run(None, false).await.map_err(|trouble| (store, trouble))?;
        }
    }

    let mut leftovers = cycles.leftovers;
    for Mirror { store: replica, .. } in mirrors.iter().filter(|mirror| mirror.takes_writes) {
        let mut cycles = Cycles::new(vec![replica, store], patience);
        cycles.leftovers = leftovers;
        cycles.run(None, replica.has_relapsed.get()).await.map_err(|trouble| (replica, trouble))?;
        leftovers = cycles.leftovers;
    }
    Ok(())
}

/// The oldest item that may be changed, unless it may expire meanwhile. The first one of all may have children, which can lock it.
fn old_item(store: &Store<'_>) -> Option<Item> {
    let collection = &store.collection;
    let has_changes = collection.update.is_some() || collection.delete.is_some();

    // No item is older than the run, and a cycle has two writes.
    let oldest_age = since(0) + store.session.context.patience() * 2;
    let may_expire = collection.retention.expires && collection.retention.kept_for < oldest_age;
    if !has_changes || may_expire {
        return None;
    }

    let plan = store.session.context.plan();
    let is_parent = plan.collections().any(|other| other.parents.contains(&collection.key));
    let first = store.witness.clone().filter(|item| !is_parent && item.is_acknowledged(State::Created));

    let has_id = |item: &Item| !item.ids.is_empty() || collection.ids.is_empty();
    first.into_iter().chain(store.changeable()).find(has_id)
}

fn outcome(call: &Call) -> String {
    format!("{} {}", call.request(), result(call))
}

fn result(call: &Call) -> String {
    if call.is_accepted() {
        "is accepted, but has no effect".to_owned()
    } else {
        format!("gets {}", call.result())
    }
}

async fn report(store: &Store<'_>, trouble: Trouble) {
    let Store { session, collection, .. } = store;
    let check = scope::check_of_data(collection);
    let may_differ = session.is_upgraded() && collection.new_changes == NewCreate::Unknown;

    let may_have_expired =
        collection.retention.expires && collection.retention.kept_for <= collection.lag * 2;

    match trouble {
        Trouble::Throttled(_) if collection.has_quota => {}
        Trouble::Throttled(call) => check.undecided(Reason::RateLimited, session.why_refused(&call)),
        Trouble::Breach(suspect) if may_have_expired && is_missing(&suspect) => {
            note(&format!("a new item of {} was missing, but such items expire", collection.name));
        }
        Trouble::Breach(suspect) if suspect.is_doubtful => {
            check.undecided(Reason::Inconclusive, history::doubt(&suspect))
        }
        Trouble::Breach(suspect) => history::report_late(store, &suspect),
        Trouble::Refused(_, call) if may_differ => {
            let text = format!("after the upgrade, {}", outcome(&call));
            check.undecided(Reason::Inconclusive, advice::given_up(&text, &call, NO_FRESH_INSTALLATION));
        }
        // It has just accepted an item, so this may be a quota that the pilot run has not reached.
        Trouble::Refused(template, call)
            if template == collection.create.request.to_string() && !call.is_accepted() =>
        {
            let may_be_full = store.items.borrow().len() + CHEAP_CYCLES >= collection.capacity;
            let reason =
                if may_be_full || collection.has_quota { Reason::Incomplete } else { Reason::Refused };
            check.undecided(reason, session.why_refused(&call));
        }
        Trouble::Failing(template, call) | Trouble::Refused(template, call) => {
            end_as_stuck(store, &template, &call).await
        }
    }
}

async fn end_as_stuck(store: &Store<'_>, template: &str, call: &Rc<Call>) {
    let session = &store.session;
    let sentence =
        format!("{} at {} {}; that worked without faults", call.request(), session.name(), result(call));
    let cause = format!("{} {}", scope::with_plain_keys(template), result(call));

    await_as(
        session,
        &scope::name_of_data(&store.collection.name),
        cause,
        Details::new(sentence).notes([call.note()]),
    );
    end_as_awaited(session.context).await;
}
