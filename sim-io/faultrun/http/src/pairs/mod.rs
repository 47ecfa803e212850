//! Sends two requests at once, and judges them by what the application does when they come one after the other.
//!
//! ```text
//!   each pair in both orders ──► all pairs at one offset ──► at the next offset ──► ... ──► the report, wrong data first
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `moves` | the pairs of a collection |
//! | `attempt` | sends a pair for a new item, in series or at once |
//! | `snapshot` | what the views show of that item afterwards |
//! | `offsets` | the time between the two requests |
//! | `serial` | what a pair does in series |
//! | `expectation` | the parts of that which an attempt at once must repeat |
//! | `controls` | new attempts in series, which confirm a difference |
//! | `contest` | compares the outcomes in series and at once, for one pair |
//! | `race` | what is wrong, in words |
//! | `guarantees` | the rules in series that a fix must keep |
//! | `stored` | the kind and the pair of a stored timeline |
//! | `proof` | the number of attempts that a fix must pass |
//! | `reports` | the failures of the run, and their order |
//! | `score` | the attempts and races of a pair, whichever oracle judges it |
//! | `schedule` | the order of the attempts |
//! | `stale_tags` | whether `If-Match` is obeyed in series |
//! | `rows` | the oracle for writes without a read: the rows of the database |
//!
//! Invariant: nothing is expected of two requests that the application has not done in series, in the same run.

mod moves;
mod attempt;
mod snapshot;
mod offsets;
mod serial;
mod expectation;
mod controls;
mod contest;
mod race;
mod guarantees;
mod stored;
pub mod proof;
mod reports;
mod score;
mod schedule;
mod stale_tags;
mod rows;

use std::rc::Rc;

use sim_runtime::check::{Need, Reason, Why};

use crate::client::session::Session;
use crate::context::Context;
use crate::context::world::note;
use crate::items::store::Store;
use crate::judge::progress;
use crate::learn::replicas;
use crate::plan::learned::Collection;
use crate::plan::pairs::{FailedPair, Pairs};
use attempt::{Target, lasting_failure};
use contest::Contest;
pub(crate) use reports::check;
pub use reports::{PROPERTY, conclude};
use score::Contender;

const NO_PAIR: &str = "the pair of the timeline does not work any more";

/// Whether `plan` sends a pair of `collection`.
pub fn uses(plan: &Pairs, collection: &Collection) -> bool {
    let has_pair = |failed: FailedPair| {
        failed.writes.is_empty() && moves::pairs_of(collection).iter().any(|pair| pair.name == failed.name)
    };
    !plan.only_rows && proof::failed_pair(plan).is_none_or(has_pair)
}

/// `stores` have their first items. `sessions` has one for each site of the plan.
pub(super) async fn run<'a>(
    context: &Context,
    stores: &[Store<'a>],
    sessions: &[Rc<Session<'a>>],
    plan: &Pairs,
) {
    let end_of_budget = context.effort() + plan.calls;
    let mut result = try_items(context, stores, sessions, plan).await;

    // Restoring rows would undo the items of the collections, so those come first.
    let calls = end_of_budget.saturating_sub(context.effort());
    let has_rows = match proof::failed_pair(plan) {
        Some(pair) => !pair.writes.is_empty(),
        None => context.plan().has_rows() && !plan.main_collections,
    };
    if has_rows && calls < plan.calls / 2 {
        note("the writes that are judged by rows were left to later seeds, to limit the time of one");
    } else if has_rows {
        let of_rows = rows::run(context, sessions, &Pairs { calls, ..plan.clone() }).await;
        result = if matches!(result, Ok(true)) { result } else { of_rows };
    }

    match result {
        Ok(true) => {}
        _ if plan.only.is_none() => {
            check().not_applicable("no pair of requests has worked one after the other")
        }
        Ok(false) => check().undecided(Reason::Incomplete, NO_PAIR),
        Err(why) => check().undecided(Reason::Incomplete, why),
    }
}

/// Tries the pairs of the collections. Returns whether any was judged, or the request that has prevented that.
async fn try_items<'a>(
    context: &Context,
    stores: &[Store<'a>],
    sessions: &[Rc<Session<'a>>],
    plan: &Pairs,
) -> Result<bool, Why> {
    let mirrors = Vec::from_iter(stores.iter().map(|store| replicas::mirrors(store, sessions)));
    let mut targets = Vec::new();
    for (store, mirrors) in stores.iter().zip(&mirrors) {
        let replica = mirrors.iter().find(|mirror| mirror.takes_writes).map(|mirror| &mirror.store);
        targets.push(Target::new(store, replica));
    }

    // Holds become shorter in the course of a run, and a job that overtakes its request needs a long one. But items that
    // cannot be deleted would leave no room for those of the pairs.
    let begins_with_jobs = |store: &Store<'_>| context.has_holds && store.collection.delete.is_some();
    for store in stores.iter().filter(|store| plan.only.is_none() && begins_with_jobs(store)) {
        progress::try_creates(store).await;
    }

    let mut contests = Vec::new();
    for target in &targets {
        contests
            .extend(moves::pairs_of(target.collection()).into_iter().map(|pair| Contest::new(target, pair)));
    }
    if let Some(failed) = proof::failed_pair(plan) {
        contests.retain(|contest| contest.name() == failed.name);
    }
    if !contests.is_empty() {
        check().need(Need::Requested);
    }

    if plan.skipped.is_some() {
        contests.sort_by_key(|contest| (!contest.has_alike_requests(), contest.roles()));
    }
    schedule::try_all(context, &mut contests, plan).await;
    let has_races = contests.iter().any(|contest| !contest.score().races.is_empty());
    contests.iter().for_each(Contest::note_gaps);

    for target in targets.iter().filter(|_| plan.only.is_none()) {
        stale_tags::try_writes(target).await;
    }

    for store in stores.iter().filter(|_| plan.only.is_none()) {
        if !begins_with_jobs(store) {
            progress::try_creates(store).await;
        }
        if !has_races && let Some(call) = lasting_failure(store).await {
            check().undecided(Reason::Refused, store.session.why_refused(&call));
            break;
        }
    }

    if contests.iter().any(|contest| contest.score().judged > 0) {
        return Ok(true);
    }
    contests.iter().find_map(|contest| contest.why_refused(NO_PAIR)).map_or(Ok(false), Err)
}
