//! The order in which the pairs get their attempts, if the budget of a seed does not suffice for all.
//!
//! ```text
//!   first seed    the likeliest pairs of the first collection ──► each pair once ──► each pair again ──► ...
//!   later seeds   all attempts of one pair ──► all of the next ──► ...      (each seed goes on where the last has ended)
//! ```

use std::collections::BTreeMap;

use super::score::Contender;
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

pub(super) async fn try_all<C: Contender>(context: &Context, contests: &mut [C], plan: &Pairs) {
    let end_of_budget = context.effort() + plan.calls;
    if plan.skipped.is_none() && plan.only.is_none() {
        opening(context, contests, plan).await;
    }

    match plan.skipped.filter(|_| plan.only.is_none()) {
        None => in_turns(context, contests, plan, end_of_budget).await,
        Some(skipped) => one_by_one(context, contests, plan, skipped, end_of_budget).await,
    }
}

/// Tries the likely pairs of the first group.
async fn opening<C: Contender>(context: &Context, contests: &mut [C], plan: &Pairs) {
    let end_of_share = context.effort() + plan.calls / SHARE_OF_OPENING;
    let main = contests.first().map(|contest| contest.group().to_owned());

    for contest in contests.iter_mut().filter(|contest| Some(contest.group()) == main.as_deref()) {
        let tries = if contest.is_likely() { OPENING_TRIES.min(plan.tries) } else { 0 };

        while contest.may_try(tries) && contest.score().races.is_empty() && context.effort() < end_of_share {
            contest.try_once(context).await;
        }
    }
}

/// The group that has cost least so far has the next turn, so that a dear one does not use up the budget of all.
async fn in_turns<C: Contender>(context: &Context, contests: &mut [C], plan: &Pairs, end_of_budget: u64) {
    let mut costs = BTreeMap::<String, u64>::new();

    while context.effort() < end_of_budget {
        let is_owed = |contest: &C| plan.only.is_some() && contest.lacks_verdicts(plan.tries);
        let open = contests.iter_mut().filter(|contest| contest.may_try(plan.tries) || is_owed(contest));
        let rank = |contest: &&mut C| (costs.get(contest.group()).copied(), contest.score().tries);
        let Some(next) = open.min_by_key(rank) else { return };

        let before = context.effort();
        let known_races = next.score().races.len();
        next.try_once(context).await;

        // Confirming a race is dear, and a group with one race is the most likely to have another.
        let cost = if next.score().races.len() > known_races { 0 } else { context.effort() - before };
        *costs.entry(next.group().to_owned()).or_default() += cost;

        if next.score().races.iter().any(|race| Some(&race.shape) == plan.only.as_ref()) {
            return;
        }
    }
}

async fn one_by_one<C: Contender>(
    context: &Context,
    contests: &mut [C],
    plan: &Pairs,
    skipped: u64,
    end_of_budget: u64,
) {
    let tries_of = |contest: &C| match contest.has_alike_requests() {
        true => plan.tries.div_ceil(SHARE_OF_ALIKE),
        false => plan.tries,
    };
    contests.rotate_left(place_after(&Vec::from_iter(contests.iter().map(tries_of)), skipped));

    for contest in contests {
        let tries = tries_of(contest);
        let end_of_share = context.effort() + plan.calls / SHARE_OF_ATTEMPT * u64::from(tries);

        while contest.may_try(tries) && context.effort() < end_of_share.min(end_of_budget) {
            contest.try_once(context).await;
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
