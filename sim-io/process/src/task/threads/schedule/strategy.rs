//! Says which seed has which policy, and which points that sees.
//!
//! The seeds go through a list, so a short search has each policy, and the best ones first. `tests/async_bugs/rates` measures a change.

use super::focus::Scope;
use super::holds::{HoldAfterCheck, HoldAtNewSite, Overlap};
use super::policy::Policy;
use super::sampling::{PartialOrder, Priorities, RandomWalk, RoundRobin};

/// It is odd, since every eighth seed has no switches.
const ROWS: u64 = 15;

/// A test that is written for one race has fewer points of the program than this, while several threads are ready.
pub(super) const POINTS_OF_OPENING: u32 = 200;
/// The rows that have found the races of stress tests most evenly.
const ROWS_AFTER_OPENING: [u64; 4] = [1, 4, 5, 12];

#[derive(Copy, Clone, Debug)]
pub(super) struct Strategy {
    pub(super) policy: Policy,
    pub(super) scope: Scope,
    /// It switches at nearly every point, which finds most races of short tests and few of long ones. So another strategy follows it after
    /// [`POINTS_OF_OPENING`].
    pub(super) is_opening: bool,
}

impl Strategy {
    /// That of the seed with this `number`. `bits` are random, and choose the rate of its policy.
    ///
    /// Of the first ten seeds, 2, 3, 5, 6, 8 and 10 have switches.
    pub(super) fn of_seed(number: u64, bits: u64) -> Self {
        let sampling = |redraws_conflicts| Policy::PartialOrder(PartialOrder { redraws_conflicts });
        let holds = |overlap| Policy::HoldAtNewSite(HoldAtNewSite::new(1 << (bits % 2), overlap));
        let opening = |policy, scope| Self { policy, scope, is_opening: true };
        let whole = |policy, scope| Self { policy, scope, is_opening: false };

        match number % ROWS {
            2 => opening(Policy::RoundRobin(RoundRobin), Scope::LinedUp),
            6 => opening(holds(Overlap::TakesLatest), Scope::LinedUp),
            14 => opening(holds(Overlap::TakesLatest), Scope::Program),
            13 => whole(holds(Overlap::TakesLatest), Scope::Program),
            3 => whole(holds(Overlap::KeepsFirst), Scope::LinedUp),
            9 | 11 => whole(holds(Overlap::KeepsFirst), Scope::Program),
            10 => whole(Policy::HoldAfterCheck(HoldAfterCheck::new(2 << (bits % 2))), Scope::LinedUp),
            1 => whole(sampling(false), Scope::LinedUp),
            5 => whole(sampling(false), Scope::Program),
            12 => whole(sampling(true), Scope::Program),
            7 => whole(sampling(true), Scope::Everything),
            4 | 8 => whole(Policy::RandomWalk(RandomWalk::new(16 << (bits % 4))), Scope::Everything),
            // The length of a run is not known in advance, so these span runs of some dozen to ten thousand points.
            0 => whole(Policy::Priorities(Priorities::new(8 << (bits % 9))), Scope::Everything),
            ROWS.. => unreachable!("it is a remainder"),
        }
    }

    /// The one that follows an opening.
    pub(super) fn after_opening(bits: u64) -> Self {
        let choices = ROWS_AFTER_OPENING.len() as u64;
        let strategy = Self::of_seed(ROWS_AFTER_OPENING[(bits % choices) as usize], bits / choices);
        assert!(!strategy.is_opening, "a run has one opening: {strategy:?}");
        strategy
    }
}
