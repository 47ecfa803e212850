//! The probabilities of holds. Each is a function of the bits of a condition.
//!
//! No one setting finds all races, so each window draws its own:
//! - Few places and long holds are PCT's points of change: one thread waits until the others have done all that they can.
//! - Many places and times that differ widely give each access a random priority, as POS does.
//! - A place that holds every thread keeps all writers of a variable from a reader. RFF finds such orders by feedback.

use std::time::Duration;

use sim_runtime::rng::{hash_name, mix};

use crate::machine::holds::{Place, Position};
use crate::native::code::Package;

/// A probability of 1.
pub(super) const ALWAYS: u64 = 1 << 24;

/// A package up to this size can have a breakpoint at each site. In a larger one their number grows with the root of its size.
const SMALL_BYTES: u64 = 4_096;
/// A place gets fewer holds after so many hits, if those cost nothing.
const FREQUENT_HITS: u64 = 16;

pub(super) fn pick<T: Copy>(bits: u64, name: &str, choices: &[T]) -> T {
    choices[(mix(bits, hash_name(name)) % choices.len() as u64) as usize]
}

pub(super) fn happens(bits: u64, probability: u64) -> bool {
    bits % ALWAYS < probability
}

/// The settings of one window.
#[derive(Copy, Clone)]
pub(super) struct Pattern(pub(super) u64);

impl Pattern {
    /// The probability that a site of a package with so many bytes gets a breakpoint.
    pub(super) fn density(self, package: Package, bytes: u64) -> u64 {
        let most = ALWAYS * SMALL_BYTES.isqrt() / bytes.max(SMALL_BYTES / 8).isqrt();
        match package {
            Package::Standard => most * pick(self.0, "standard", &[0, 0, 1, 4]) / 256,
            Package::Other(name) => {
                (most / pick(mix(self.0, name), "density", &[1, 2, 4, 4, 8, 16])).min(ALWAYS)
            }
        }
    }

    pub(super) fn density_of_bytecodes(self) -> u64 {
        ALWAYS / pick(self.0, "bytecodes", &[1, 2, 4])
    }

    /// Whether a place holds each thread, and for the same time. The first thread of a process is spared, so that those which it
    /// starts set out together.
    pub(super) fn is_by_place(self) -> bool {
        pick(self.0, "by place", &[true, false, false])
    }

    /// The probability of a hold at the latest hit of a place, whose condition has `bits`.
    pub(super) fn probability(self, position: Position, place: &Place, bits: u64) -> u64 {
        let own = if self.is_by_place() { ALWAYS } else { ALWAYS / pick(bits, "probability", &[1, 2, 2, 4]) };
        match position {
            Position::Site(_) => own,
            Position::Exit => ALWAYS / 2,
            Position::Start => pick(self.0, "start", &[0, own]),
            Position::Call(_) if happens(bits, pick(self.0, "calls", &[0, ALWAYS / 8, ALWAYS / 2])) => {
                own / (1 + place.hits / FREQUENT_HITS).min(32)
            }
            Position::Call(_) => 0,
        }
    }

    /// The length of a hold, from the bits of its place and its hit.
    pub(super) fn length(self, position: Position, place: u64, hit: u64) -> Duration {
        // Go's scheduler needs some 100 µs to move a goroutine, and CPython 5 ms to demand its lock.
        let longest_us: u64 =
            pick(self.0, "longest", &[1_000, 4_000, 16_000, 16_000, 16_000, 32_000, 64_000, 200_000]);
        let bits = if self.is_by_place() { place } else { hit };
        let most_ns = match position {
            // The other threads have several holds before them.
            Position::Exit => longest_us * 4_000,
            _ => (longest_us * 1_000) >> (mix(bits, 1) % pick(self.0, "spread", &[2, 6, 10, 10])),
        };
        Duration::from_nanos(most_ns - mix(bits, 2) % (most_ns / 2))
    }
}

/// The hits after which a site rests.
pub(super) fn hits_per_turn(place: &Place, bits: u64) -> u64 {
    if place.is_bytecode { 1 } else { pick(bits, "turn", &[1, 2, 4, 8, 16]) }
}
