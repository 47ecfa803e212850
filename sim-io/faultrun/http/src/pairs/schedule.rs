//! The order in which the pairs get their attempts, if the budget of a seed does not suffice for all.
//!
//! ```text
//!   first seed    the likeliest pairs of the first collection ──► each pair once ──► each pair again ──► ...
//!   later seeds   all attempts of one pair ──► all of the next ──► ...      (each seed goes on where the last has ended)
//! ```

use std::collections::BTreeMap;

use super::contest::Contest;
use super::moves::Role;
use crate::context::Context;
use crate::plan::pairs::Pairs;

/// Two requests of one kind mostly meet if they begin together, so later seeds give them only this part of the attempts.
const SHARE_OF_ALIKE: u32 = 4;
/// In a later seed, one attempt may cost about this part of the budget. A create can be a hundred times as dear as a read.
const SHARE_OF_ATTEMPT: u64 = 200;
/// Learning a pair costs as much as two attempts, so one attempt alone would be poor value for a likely pair.
const OPENING_TRIES: u32 = 3;
/// The opening may cost this part of the budget.
const SHARE_OF_OPENING: u64 = 8;

pub(super) async fn try_all(context: &Context, contests: &mut [Contest<'_, '_>], plan: &Pairs) {
    let end_of_budget = context.effort() + plan.calls;
    if plan.skipped.is_none() && plan.only.is_none() {
        opening(context, contests, plan).await;
    }

    match plan.skipped.filter(|_| plan.only.is_none()) {
        None => in_turns(context, contests, plan, end_of_budget).await,
        Some(skipped) => one_by_one(context, contests, plan, skipped, end_of_budget).await,
    }
}

/// Tries two writes of one item of the first collection, since most races are between those.
async fn opening(context: &Context, contests: &mut [Contest<'_, '_>], plan: &Pairs) {
    let end_of_share = context.effort() + plan.calls / SHARE_OF_OPENING;
    let main = contests.first().map(Contest::collection);

    for contest in contests.iter_mut().filter(|contest| Some(contest.collection()) == main) {
        let [second, first] = contest.roles();
        let is_likely = first == second || first == Role::Update;
        let tries = if is_likely { OPENING_TRIES.min(plan.tries) } else { 0 };

        while contest.may_try(tries) && contest.races.is_empty() && context.effort() < end_of_share {
            contest.try_once().await;
        }
    }
}

/// The collection that has cost least so far has the next turn, so that a dear one does not use up the budget of all.
async fn in_turns(context: &Context, contests: &mut [Contest<'_, '_>], plan: &Pairs, end_of_budget: u64) {
    let mut costs = BTreeMap::<&str, u64>::new();

    while context.effort() < end_of_budget {
        let is_owed = |contest: &Contest<'_, '_>| plan.only.is_some() && contest.lacks_verdicts(plan.tries);
        let open = contests.iter_mut().filter(|contest| contest.may_try(plan.tries) || is_owed(contest));
        let rank = |contest: &&mut Contest<'_, '_>| (costs.get(contest.collection()).copied(), contest.tries);
        let Some(next) = open.min_by_key(rank) else { return };

        let before = context.effort();
        let known_races = next.races.len();
        next.try_once().await;

        // Confirming a race is dear, and a collection with one race is the most likely to have another.
        let cost = if next.races.len() > known_races { 0 } else { context.effort() - before };
        *costs.entry(next.collection()).or_default() += cost;

        if next.races.iter().any(|race| Some(&race.shape) == plan.only.as_ref()) {
            return;
        }
    }
}

async fn one_by_one(
    context: &Context,
    contests: &mut [Contest<'_, '_>],
    plan: &Pairs,
    skipped: u64,
    end_of_budget: u64,
) {
    let tries_of = |contest: &Contest<'_, '_>| match contest.has_alike_requests() {
        true => plan.tries.div_ceil(SHARE_OF_ALIKE),
        false => plan.tries,
    };
    contests.sort_by_key(|contest| (!contest.has_alike_requests(), contest.roles()));
    contests.rotate_left(place_after(&Vec::from_iter(contests.iter().map(tries_of)), skipped));

    for contest in contests {
        let tries = tries_of(contest);
        let end_of_share = context.effort() + plan.calls / SHARE_OF_ATTEMPT * u64::from(tries);

        while contest.may_try(tries) && context.effort() < end_of_share.min(end_of_budget) {
            contest.try_once().await;
        }
    }
}

/// The index of the pair that has the next attempt. After the last pair comes the first again.
fn place_after(tries: &[u32], skipped: u64) -> usize {
    let all: u64 = tries.iter().copied().map(u64::from).sum();
    let skipped = skipped % all.max(1);

    let mut passed = 0;
    let is_current = |own: &u32| {
        passed += u64::from(*own);
        passed > skipped
    };
    tries.iter().position(is_current).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_goes_on_with_the_pair_that_the_earlier_ones_have_not_finished() {
        let places = [0, 5, 6, 29, 30, 35, 36].map(|skipped| place_after(&[6, 24, 6], skipped));
        assert_eq!(places, [0, 0, 1, 1, 2, 2, 0]);
        assert_eq!(place_after(&[], 7), 0);
    }
}
