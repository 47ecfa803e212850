//! Decides when the running thread must let the others run, whatever the policy says.
//!
//! Invariant: no ready thread is passed over for ever, neither for one other thread nor for several.

/// After so many points in a row, a thread lets the others run.
pub(super) const LONGEST_TURN: u32 = 10_000;
/// Threads that take turns never have a long one, and would keep a demoted thread waiting. So all get new ranks after so many steps.
/// It is a power of two.
pub(super) const STEPS_OF_RANKS: u64 = 16_384;
/// A thread that uses one address so often in a row waits for another thread to change it.
const REPEATS_OF_SPIN: u32 = 16;

/// Locks spin for about a hundred rounds before they wait. In some seeds, a thread spins for this long before it gives way, so that the
/// code after the spin runs too, while the owner of the lock is held.
pub(super) const LONG_SPIN: u32 = 400;
/// A yield counts as so many rounds of a spin.
pub(super) const ROUNDS_OF_YIELD: u32 = 25;

/// What the running thread has done since another one has run.
#[derive(Default)]
pub(super) struct Turn {
    points: u32,
    /// How many of the latest points were at the address of the point before.
    repeats: u32,
    spins: u32,
}

impl Turn {
    #[inline(always)]
    pub(super) fn count_point(&mut self, is_repeat: bool) {
        self.points += 1;
        self.repeats = if is_repeat { self.repeats + 1 } else { 0 };
    }

    /// Returns the rounds so far.
    pub(super) fn count_spin(&mut self, rounds: u32) -> u32 {
        self.spins += rounds;
        self.spins
    }

    #[inline(always)]
    pub(super) fn is_too_long(&self) -> bool {
        self.points > LONGEST_TURN
    }

    /// Whether the latest point has the address of the one before.
    #[inline(always)]
    pub(super) fn is_repeat(&self) -> bool {
        self.repeats > 0
    }

    /// Whether the latest point is a round of a loop that waits for another thread.
    #[inline(always)]
    pub(super) fn is_spin(&self, writes: bool) -> bool {
        let rereads_after_pause = self.spins > 0 && self.repeats > 0 && !writes;
        rereads_after_pause || self.repeats > REPEATS_OF_SPIN
    }
}
