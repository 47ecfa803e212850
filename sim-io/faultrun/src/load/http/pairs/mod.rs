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
//! | `contest` | compares the two for one pair |
//! | `race` | what is wrong, in words |
//! | `schedule` | the order of the attempts |
//!
//! Invariant: nothing is expected of two requests that the application has not done in series, in the same run.

mod moves;
mod attempt;
mod snapshot;
mod contest;
mod race;
mod schedule;

use std::rc::Rc;

use sim_runtime::Handle;
use sim_runtime::check::{CheckHandle, Need, Reason};

use super::call::Call;
use super::final_reads::settling;
use super::session::Session;
use super::store::Store;
use super::{progress, replicas};
use crate::load::Context;
use crate::model::parameters::Pairs;
use attempt::Target;
use contest::Contest;
use race::Race;

/// The name of the check, and the property of its failures.
pub(crate) const PROPERTY: &str = "concurrent requests";

pub(super) fn check() -> CheckHandle {
    Handle::current().check(PROPERTY)
}

pub(super) fn declare(world: &Handle) {
    world.check(PROPERTY).scope("two requests at once end as they do one after the other");
}

/// `stores` have their first items. `sessions` has one for each site of the plan.
pub(super) async fn run<'a>(
    context: &Context,
    stores: &[Store<'a>],
    sessions: &[Rc<Session<'a>>],
    plan: &Pairs,
) {
    let mirrors = Vec::from_iter(stores.iter().map(|store| replicas::mirrors(store, sessions)));
    let mut targets = Vec::new();
    for (store, mirrors) in stores.iter().zip(&mirrors) {
        let replica = mirrors.iter().find(|mirror| mirror.takes_writes).map(|mirror| &mirror.store);
        targets.push(Target::new(store, replica).await);
    }

    // Holds become shorter in the course of a run, and a job that overtakes its request needs a long one. But items that
    // cannot be deleted would leave no room for those of the pairs.
    for store in stores.iter().filter(|store| plan.only.is_none() && store.collection.delete.is_some()) {
        progress::try_creates(store).await;
    }

    let mut contests = Vec::new();
    for target in &targets {
        contests.extend(moves::pairs_of(target).into_iter().map(|pair| Contest::new(target, pair)));
    }
    if let Some(kind) = &plan.only {
        contests.retain(|contest| race::is_of_pair(kind, contest.name()));
    }

    schedule::try_all(&mut contests, plan).await;
    let has_races = contests.iter().any(|contest| !contest.races.is_empty());
    report(context, contests, plan);

    for store in stores.iter().filter(|_| plan.only.is_none()) {
        if store.collection.delete.is_none() {
            progress::try_creates(store).await;
        }
        if !has_races && let Some(call) = lasting_failure(store).await {
            check().undecided(Reason::Refused, store.session.why_refused(&call));
            return;
        }
    }
}

/// The read of the first item of `store`, if the server keeps failing it.
async fn lasting_failure(store: &Store<'_>) -> Option<Rc<Call>> {
    let waiting = settling(store);
    loop {
        let call = match store.look_at(store.witness.as_ref()?).await {
            Ok(sighting) => sighting?.call,
            Err(call) => call,
        };
        if !call.is_outage() {
            return None;
        }
        if !waiting.pause().await {
            return Some(call);
        }
    }
}

fn report(context: &Context, contests: Vec<Contest<'_, '_>>, plan: &Pairs) {
    let judged: u64 = contests.iter().map(|contest| contest.judged).sum();
    for contest in &contests {
        contest.note_gaps();
    }
    if !contests.is_empty() {
        check().need(Need::Requested);
    }
    match judged {
        0 if plan.only.is_some() => {
            check().undecided(Reason::Incomplete, "the pair of the timeline does not work any more")
        }
        0 => check().not_applicable("no pair of requests has worked one after the other"),
        _ => check().held(judged, "pair"),
    }

    let mut races: Vec<Race> = contests.into_iter().flat_map(|contest| contest.races).collect();
    races.sort_by_key(|race| (Some(&race.shape) != plan.only.as_ref(), !race.has_wrong_data));
    for race in races {
        race.report(context, plan);
    }
}
