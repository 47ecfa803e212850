//! Keeps one ready thread from running for some milliseconds, as a busy machine does. So a short sleep of another thread is no barrier.
//!
//! A thread is late only while the sleep or the timeout of another is about to end. At any other time, that would add nothing to the
//! orders that the schedule makes, and a test without short timers keeps its runs.
//!
//! Invariant: a run has at most one delay, so no chain of threads and no loop loses more than [`LONGEST_NS`].

use std::pin::Pin;
use std::task::{Context, Waker};
use std::time::Duration;

use sim_runtime::rng::{hash_name, mix};
use sim_runtime::time::{Sleep, sleep};

/// A program with a margin of 16 ms must pass, although tokio rounds its timers up by a millisecond.
const LONGEST_NS: u64 = 15_000_000;

/// A seed takes one occasion in so many, or none. A short test has one or two, and one with a ticker has hundreds.
/// The number of the seed chooses, so that a short search has early delays. Seeds 1, 9, 17 and so on have no switches, and no delay.
const RARITIES: [Option<u64>; 8] = [Some(16), None, None, Some(1), Some(64), Some(2), Some(1), Some(4)];

/// The delay of a run.
#[derive(Copy, Clone, Debug)]
pub struct Delay {
    /// The step after which the thread would have run.
    pub step: u64,
    /// As in a [`Stand`](super::Stand).
    pub thread: usize,
    /// It is never 0.
    pub duration_ns: u64,
}

enum Phase {
    /// The delay is still to come, at one occasion in so many.
    Before {
        one_in: u64,
    },
    During {
        thread: usize,
        timer: Sleep,
    },
    /// Also in a run without a delay.
    After,
}

pub(super) struct Lateness {
    phase: Phase,
    /// Each draw replaces them.
    bits: u64,
    /// The threads that are within a call with a timeout, and the time at which that ends.
    deadlines: Vec<(usize, u64)>,
}

impl Lateness {
    /// `number` is that of the run's seed, and `seed` is a hash of it.
    pub(super) fn new(number: u64, seed: u64, is_enabled: bool) -> Self {
        let bits = mix(seed, hash_name("lateness"));
        let rarity = RARITIES[(number % RARITIES.len() as u64) as usize].filter(|_| is_enabled);
        let phase = rarity.map_or(Phase::After, |one_in| Phase::Before { one_in });
        Self { phase, bits, deadlines: Vec::new() }
    }

    pub(super) fn wants_deadlines(&self) -> bool {
        matches!(self.phase, Phase::Before { .. })
    }

    pub(super) fn add_deadline(&mut self, thread: usize, deadline_ns: u64) {
        self.deadlines.push((thread, deadline_ns));
    }

    pub(super) fn remove_deadline(&mut self, thread: usize) {
        self.deadlines.retain(|(other, _)| *other != thread);
    }

    /// `thread` is about to run. Returns the duration of its delay, if that begins now.
    pub(super) fn draw(&mut self, thread: usize, now_ns: u64) -> Option<u64> {
        let Phase::Before { one_in } = self.phase else { return None };
        let of_others = self.deadlines.iter().filter(|(other, at_ns)| *other != thread && *at_ns > now_ns);
        let left_ns = of_others.map(|(_, at_ns)| at_ns - now_ns).min().filter(|ns| *ns <= LONGEST_NS)?;

        self.bits = mix(self.bits, 0);
        if !self.bits.is_multiple_of(one_in) {
            return None;
        }

        // A thread that goes on right at the deadline races with the code that handles the timeout.
        let duration_ns = if mix(self.bits, 1).is_multiple_of(3) { left_ns } else { LONGEST_NS };
        self.phase = Phase::During { thread, timer: sleep(Duration::from_nanos(duration_ns)) };
        Some(duration_ns)
    }

    /// Whether `thread` must not run yet. Its `waker` is then called when it may.
    pub(super) fn holds(&mut self, thread: usize, waker: impl FnOnce() -> Waker) -> bool {
        let Phase::During { thread: late, timer } = &mut self.phase else { return false };
        if *late != thread {
            return false;
        }

        let is_over = Pin::new(timer).poll(&mut Context::from_waker(&waker())).is_ready();
        if is_over {
            self.end();
        }
        !is_over
    }

    /// No thread is late from now on.
    pub(super) fn end(&mut self) {
        self.phase = Phase::After;
    }
}
