//! Says which seed has which policy, and which points that sees.
//!
//! The seeds go through a list, so a short search has each policy, and the best ones first. `tests/async_bugs/rates` measures a change.

use super::focus::Scope;
use super::holds::{HoldAfterCheck, HoldAtNewSite, Overlap};
use super::policy::Policy;
use super::sampling::{PartialOrder, Priorities, RandomWalk, RoundRobin, WokenFirst};

/// It is odd, since every eighth seed has no switches.
const ROWS: u64 = 17;

/// Most tests that are written for one race have fewer points of the program than the first, while several threads are ready.
pub(super) const SHORT_OPENING: u32 = 40;
const LONG_OPENING: u32 = 200;
/// The rows that have found the races of stress tests most evenly.
const ROWS_AFTER_OPENING: [u64; 4] = [1, 7, 9, 12];

#[derive(Copy, Clone, Debug)]
pub(super) struct Strategy {
    pub(super) policy: Policy,
    pub(super) scope: Scope,
    /// After so many points another strategy follows, or never if it is 0. An *opening* switches at nearly every point, which finds most
    /// races of short tests and few of long ones.
    pub(super) opening_points: u32,
}

impl Strategy {
    /// That of the seed with this `number`. `bits` are random, and choose the rate of its policy.
    ///
    /// Of the first ten seeds, 2, 3, 5, 6, 8 and 10 have switches.
    pub(super) fn of_seed(number: u64, bits: u64) -> Self {
        let sampling = |redraws_conflicts| Policy::PartialOrder(PartialOrder { redraws_conflicts });
        let walk = |one_in| Policy::RandomWalk(RandomWalk::new(one_in));
        let keeps_hold = Policy::HoldAtNewSite(HoldAtNewSite::new(1 << (bits % 2), Overlap::KeepsFirst));
        let one_in = if bits.is_multiple_of(4) { 2 } else { 1 };
        let moves_hold = Policy::HoldAtNewSite(HoldAtNewSite::new(one_in, Overlap::TakesLatest));

        let opening = |policy, scope, opening_points| Self { policy, scope, opening_points };
        let whole = |policy, scope| opening(policy, scope, 0);
        match number % ROWS {
            2 => opening(Policy::RoundRobin(RoundRobin), Scope::LinedUp, SHORT_OPENING),
            6 => opening(moves_hold, Scope::LinedUp, LONG_OPENING),
            14 => opening(moves_hold, Scope::Program, SHORT_OPENING),
            13 => whole(moves_hold, Scope::Program),
            3 => whole(keeps_hold, Scope::LinedUp),
            11 => whole(keeps_hold, Scope::Program),
            10 => whole(Policy::HoldAfterCheck(HoldAfterCheck::new(2 << (bits % 2))), Scope::LinedUp),
            1 => whole(sampling(false), Scope::LinedUp),
            5 => whole(sampling(false), Scope::Program),
            12 => whole(sampling(true), Scope::Program),
            7 => whole(sampling(true), Scope::Everything),
            16 => whole(Policy::WokenFirst(WokenFirst::new(1 << (bits % 2))), Scope::Everything),
            9 | 15 => whole(walk(8 << (bits % 3)), Scope::Program),
            8 => whole(walk(16 << (bits % 4)), Scope::Everything),
            // The length of a run is not known in advance, so these span runs of some dozen to ten thousand points.
            0 | 4 => whole(Policy::Priorities(Priorities::new(8 << (bits % 9))), Scope::Everything),
            ROWS.. => unreachable!("it is a remainder"),
        }
    }

    /// The one that follows an opening.
    pub(super) fn after_opening(bits: u64) -> Self {
        let choices = ROWS_AFTER_OPENING.len() as u64;
        let strategy = Self::of_seed(ROWS_AFTER_OPENING[(bits % choices) as usize], bits / choices);
        assert_eq!(strategy.opening_points, 0, "a run has one opening: {strategy:?}");
        strategy
    }
}
