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
//!
//! Invariant: nothing is expected of two requests that the application has not done in series, in the same run.

mod moves;
mod attempt;
mod snapshot;
mod contest;
mod race;

use std::collections::BTreeMap;
use std::rc::Rc;

use sim_runtime::Handle;
use sim_runtime::check::{CheckHandle, Reason};

use super::call::Call;
use super::final_reads::settling;
use super::session::Session;
use super::store::Store;
use super::{progress, replicas};
use crate::load::Context;
use crate::model::parameters::Pairs;
use crate::services::state::effort_of_run;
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

    let mut contests = Vec::new();
    for target in &targets {
        contests.extend(moves::pairs_of(target).into_iter().map(|pair| Contest::new(target, pair)));
    }
    if let Some(kind) = &plan.only {
        contests.retain(|contest| race::is_of_pair(kind, contest.name()));
    }
    // The budget may end before all have had their first try, so later seeds begin elsewhere.
    let turn = context.run.parameters().choices.as_ref().map_or(0, |choices| choices.turn as usize);
    let first = (turn * contests.len() * 3 / 8) % contests.len().max(1);
    contests.rotate_left(first);

    try_all(&mut contests, plan).await;
    let has_races = contests.iter().any(|contest| !contest.races.is_empty());
    report(context, contests, plan);

    for store in stores.iter().filter(|_| plan.only.is_none()) {
        progress::try_lost_clients(store).await;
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

/// The collection that has cost least so far has the next turn, so that a dear one does not use up the budget of all.
async fn try_all(contests: &mut [Contest<'_, '_>], plan: &Pairs) {
    let end_of_budget = effort_of_run() + plan.calls;
    let mut costs = BTreeMap::<&str, u64>::new();

    while effort_of_run() < end_of_budget {
        let open = contests.iter_mut().filter(|contest| contest.may_try(plan.tries));
        let rank = |contest: &&mut Contest<'_, '_>| (costs.get(contest.collection()).copied(), contest.tries);
        let Some(next) = open.min_by_key(rank) else { return };

        let before = effort_of_run();
        next.try_once().await;
        *costs.entry(next.collection()).or_default() += effort_of_run() - before;

        if next.races.iter().any(|race| Some(&race.shape) == plan.only.as_ref()) {
            return;
        }
    }
}

fn report(context: &Context, contests: Vec<Contest<'_, '_>>, plan: &Pairs) {
    let judged: u64 = contests.iter().map(|contest| contest.judged).sum();
    for contest in &contests {
        contest.note_gaps();
    }
    match judged {
        0 => check().not_applicable("no pair of requests has worked one after the other"),
        _ => check().held(judged, "pair"),
    }

    let mut races: Vec<Race> = contests.into_iter().flat_map(|contest| contest.races).collect();
    races.sort_by_key(|race| (Some(&race.shape) != plan.only.as_ref(), !race.has_wrong_data));
    for race in races {
        race.report(context, plan);
    }
}
