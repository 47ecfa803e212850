//! The probabilities of holds. Each is a function of the bits of a condition.

use std::time::Duration;

use sim_runtime::rng::{hash_name, mix};

use crate::machine::Thread;
use crate::machine::holds::{Interpreter, Place, Position};
use crate::machine::timing::Switches;
use crate::native::code::{Package, SiteKind};

/// A probability of 1.
pub(super) const ALWAYS: u64 = 1 << 24;

/// A package up to this size can have a breakpoint at each site. In a larger one their number grows with the root of its size.
const SMALL_BYTES: u64 = 4_096;
/// A place gets fewer holds after so many hits, if those cost nothing.
const FREQUENT_HITS: u64 = 16;

pub(in crate::run) fn pick<T: Copy>(bits: u64, name: &str, choices: &[T]) -> T {
    choices[(mix(bits, hash_name(name)) % choices.len() as u64) as usize]
}

pub(super) fn happens(bits: u64, probability: u64) -> bool {
    bits % ALWAYS < probability
}

/// No one way of holding finds all races, so each run draws its own.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Style {
    /// Long holds at few hits, as the points of change in PCT: one thread waits until the others have done all that they can.
    Sparse,
    /// Holds at most hits. Their lengths differ so widely that they act as the random priorities of POS.
    Priorities,
    /// A place holds every thread alike, which keeps all writers of a variable from a reader, as the constraints of RFF do. Threads
    /// that start others are spared, so that those set out together.
    ByPlace,
    /// The reverse: a thread that has started others goes on first, and they overtake it at some later point.
    SlowParents,
    /// A random walk: each thread begins at its own time, and advances at its own pace by holds of similar length. In the other styles one
    /// long hold outlasts many others, so two threads are rarely both in the middle of their work.
    Paced,
}

/// The settings of one node in one run.
#[derive(Copy, Clone)]
pub(super) struct Pattern(pub(super) u64);

impl Pattern {
    fn style(self) -> Style {
        if mix(self.0, hash_name("paced")).is_multiple_of(5) {
            return Style::Paced;
        }
        pick(self.0, "style", &[Style::Sparse, Style::Priorities, Style::ByPlace, Style::SlowParents])
    }

    /// Whether `thread`, in a process that runs the Rust code of a test, is held only where threads share something. The other runs
    /// also find races on plain loads and stores, which an optimised build has for some atomics, and those in C.
    pub(super) fn is_aimed(self, thread: &Thread) -> bool {
        let one_unaimed_in = match thread.process.launch.timing.switches {
            Switches::None => return false,
            Switches::Always => 2,
            Switches::AsFreedom => 8,
        };
        let is_fork_of_test = thread.process.space().image.executable.is_none();
        is_fork_of_test && !mix(self.0, hash_name("aimed")).is_multiple_of(one_unaimed_in)
    }

    /// One shared site in so many gets a breakpoint, and one hit in so many a hold. Most races need one long hold while the other thread
    /// passes many sites unhindered. A few sites that always hold give the most such tries for the fewest hits.
    fn aim(self) -> (u64, u64) {
        pick(self.0, "aim", &[(1, 16), (2, 4), (4, 2), (4, 4), (8, 1), (8, 2), (16, 1), (16, 2)])
    }

    pub(super) fn density_of_shared(self) -> u64 {
        ALWAYS / self.aim().0
    }

    /// The probability of a hold in a run that is aimed. Threads switch at their calls in any case.
    pub(super) fn probability_when_aimed(self, position: Position) -> u64 {
        match position {
            Position::Site(_) => ALWAYS / self.aim().1,
            Position::Start | Position::Exit | Position::Call(_) | Position::Reading | Position::Job => 0,
        }
    }

    /// Its length, from the bits of its hit. Lengths differ so widely that one hold can outlast many of another thread.
    pub(super) fn length_when_aimed(self, hit: u64) -> Duration {
        Duration::from_nanos(1 << (mix(hit, 1) % 12))
    }

    /// The probability that a site of a package with so many bytes gets a breakpoint.
    pub(super) fn density(self, package: Package, bytes: u64) -> u64 {
        let most = ALWAYS * SMALL_BYTES.isqrt() / bytes.max(SMALL_BYTES).isqrt();
        match (package, self.style()) {
            (Package::Python, _) => ALWAYS / pick(self.0, "bytecodes", &[24, 48]),
            (Package::Standard, _) => most * pick(self.0, "standard", &[0, 0, 1, 4]) / 256,
            (Package::Other(_), Style::Paced) => most,
            (Package::Other(name), Style::ByPlace) => {
                most / pick(mix(self.0, name), "density", &[2, 4, 4, 8])
            }
            (Package::Other(name), _) => most / pick(mix(self.0, name), "density", &[1, 1, 2, 8]),
        }
    }

    /// A factor for that density. Holds only at calls find most races between locked sections, and holds only at writes most data
    /// races, with far fewer orders to try.
    pub(super) fn weight(self, kind: SiteKind) -> u64 {
        let [calls, writes, reads] =
            pick(self.0, "kinds", &[[2, 0, 0], [2, 0, 0], [0, 2, 0], [2, 2, 0], [1, 1, 1], [1, 1, 1]]);
        match kind {
            SiteKind::Call(_) | SiteKind::Atomic => calls,
            SiteKind::Write => writes,
            SiteKind::Read => reads,
        }
    }

    /// Whether a new thread of an interpreter is followed. If all were, the first tests of a suite would have all holds.
    pub(super) fn follows(self, thread: u64) -> bool {
        mix(self.0, thread).is_multiple_of(pick(self.0, "follows", &[1, 1, 3, 12]))
    }

    pub(super) fn density_of_bytecodes(self) -> u64 {
        ALWAYS / pick(self.0, "bytecodes", &[1, 2, 4])
    }

    /// The probability of a hold at the latest hit of a place, whose condition has `bits`.
    pub(super) fn probability(self, position: Position, place: &Place, bits: u64, is_parent: bool) -> u64 {
        let usual = match self.style() {
            Style::Sparse => ALWAYS / pick(self.0, "rate", &[3, 6, 12, 24]),
            Style::Priorities => ALWAYS / pick(self.0, "rate", &[1, 1, 2]),
            Style::ByPlace => ALWAYS * u64::from(!is_parent),
            Style::SlowParents => ALWAYS / pick(self.0, "rate", &[2, 4, 8]),
            // Otherwise loops would have nearly all steps.
            Style::Paced => ALWAYS / place.hits.clamp(1, FREQUENT_HITS),
        };
        match (position, self.style()) {
            _ if place.interpreter == Some(Interpreter::Python) => {
                ALWAYS / pick(self.0, "switches", &[4, 10, 32])
            }
            (Position::Site(_), _) => usual,
            (Position::Exit, _) => ALWAYS * 3 / 4,
            (Position::Start, Style::Priorities | Style::SlowParents | Style::Paced) => ALWAYS,
            (Position::Start, _) => usual,
            (Position::Call(_), _) if happens(bits, pick(self.0, "calls", &[0, ALWAYS / 8, ALWAYS / 2])) => {
                usual / (1 + place.hits / FREQUENT_HITS).min(32)
            }
            (Position::Call(_) | Position::Reading | Position::Job, _) => 0,
        }
    }

    /// The same for a bytecode in a function of the focus. Such a function has few hits.
    pub(super) fn probability_in_python_function(self) -> u64 {
        ALWAYS / pick(self.0, "switches", &[1, 3, 8])
    }

    /// The length of a hold, from the bits of its place and its hit, and the id of its thread.
    pub(super) fn length(
        self,
        position: Position,
        interpreter: Option<Interpreter>,
        [place, hit, thread]: [u64; 3],
        is_parent: bool,
    ) -> Duration {
        // Another thread demands CPython's lock when it has waited for 5 ms.
        if interpreter == Some(Interpreter::Python) && !happens(mix(hit, 4), ALWAYS / 16) {
            return Duration::from_micros(5_500 + mix(hit, 2) % 2_000);
        }
        // Go's scheduler needs some 100 µs to move a goroutine.
        let longest_ms: u64 = pick(self.0, "longest", &[2, 16, 16, 16, 32, 32, 64, 200]);
        let bits = if self.style() == Style::ByPlace { place } else { hit };
        let halvings = match self.style() {
            // The other threads have several holds before them.
            _ if position == Position::Exit => return Duration::from_millis(2 * longest_ms),
            Style::Sparse => mix(bits, 1) % 4,
            Style::Priorities | Style::ByPlace => mix(bits, 1) % 14,
            Style::SlowParents if is_parent => 1,
            // The parent then finds them in the middle of their work.
            Style::SlowParents if position != Position::Start && happens(mix(hit, 3), ALWAYS / 2) => 0,
            Style::SlowParents => 4 + mix(bits, 1) % 8,
            Style::Paced if position == Position::Start => mix(bits, 1) % 5,
            Style::Paced => 3 + mix(self.0, thread) % 3 + mix(bits, 1) % 3,
        };
        let most_ns = (longest_ms * 1_000_000) >> halvings;
        Duration::from_nanos(most_ns - mix(bits, 2) % (most_ns / 2))
    }
}

/// The hits after which a site rests. Turns are shorter while the run `is_costly`.
pub(super) fn hits_per_turn(place: u64, is_costly: bool) -> u64 {
    pick(place, "turn", if is_costly { &[1, 1, 1, 2, 4] } else { &[2, 4, 8, 16, 32] })
}
