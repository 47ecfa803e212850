//! Lets slow tests take turns, so that they do not use up the time of all others.
//!
//! Invariant: the turns follow from counted work and from the seed. Real time has no part in them.
//! Not here: the tests that never end (`busy`).

use std::collections::BTreeMap;

use sim_runtime::rng::{hash_name, mix};

/// The work that any test may do in each seed, in the units of `Test::work_left`. It takes about a quarter of a second.
const LEAST_SHARE: u64 = 250_000;
/// In a suite whose tests are all slow, none starves another. So the share grows with the work of its median test.
const TIMES_MEDIAN: u64 = 8;
/// A default search then gives even the slowest test three seeds besides the first.
const LONGEST_PERIOD: u64 = 32;

/// For each slow one among the tests with this `work`: it runs in one seed of so many.
pub(super) fn periods<K: Ord>(work: BTreeMap<K, u64>) -> BTreeMap<K, u64> {
    let mut sorted = Vec::from_iter(work.values().copied());
    sorted.sort_unstable();
    // The lower one, since of two tests the slow one would otherwise set the share.
    let median = sorted.get(sorted.len().saturating_sub(1) / 2).copied().unwrap_or(0);

    let share = LEAST_SHARE.max(median.saturating_mul(TIMES_MEDIAN));
    let slow = work.into_iter().filter(|(_, work)| *work > share);
    slow.map(|(test, work)| (test, work.div_ceil(share).min(LONGEST_PERIOD))).collect()
}

/// Whether the test `name` runs in the turn with this `number`. It does so once in each `period`, at a place that is drawn: the
/// remainders of a seed also decide whether it has holds and other orders, so a fixed place could keep a test from those.
pub(super) fn is_due(name: &str, period: u64, number: u64) -> bool {
    // A timeline can have any number.
    let period = period.max(1);
    number % period == mix(hash_name(name), number / period) % period
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_is_slow_only_beside_quicker_ones() {
        let of =
            |work: &[u64]| Vec::from_iter(periods(work.iter().map(|it| it * 1_000).enumerate().collect()));

        assert_eq!(of(&[1, 2, 250]), []);
        assert_eq!(of(&[1, 1_000]), [(1, 4)]);
        assert_eq!(of(&[1, 1, 1, 600, 19_000]), [(3, 3), (4, 32)]);
        assert_eq!(of(&[19_000]), []);
        assert_eq!(of(&[2_000, 3_000, 9_000]), []);
    }

    #[test]
    fn a_slow_test_has_one_turn_in_each_period_and_gets_all_kinds_of_seeds() {
        let turns = Vec::from_iter((0..800).filter(|number| is_due("hammer", 8, *number)));

        assert!(turns.iter().map(|number| number / 8).eq(0..100));
        assert!((0..8).all(|kind| turns.iter().any(|number| number % 8 == kind)));
    }
}
