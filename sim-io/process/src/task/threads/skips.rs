//! Lets time pass faster while threads compute without a rest, so that a loop which runs until a deadline ends.
//!
//! At their real speed, threads make 2.5 million steps in 50 ms, which takes seconds for each seed. Each skip is twice as long as the one
//! before it, so the steps of such a loop grow only with the logarithm of its duration.
//!
//! A computation that ends by itself looks the same, and a skip can make it miss a timeout. So a failure after a skip counts only with a
//! second run at the real speed (`attribute/threads/speed.rs` in crate `sim-tokio`).

use std::time::Duration;

/// The steps without a rest before the first skip. They take about [`FIRST_SKIP`], and most whole tests have fewer.
const STEPS_AT_REAL_SPEED: u64 = 50_000;
/// A thread whose timer has fired needs far fewer steps to stop the others.
const STEPS_BETWEEN_SKIPS: u64 = 2_000;

const FIRST_SKIP: Duration = Duration::from_millis(1);
/// An endless loop then reaches the limit of work long before that of time.
const LONGEST_SKIP: Duration = Duration::from_secs(10);

/// All threads must wait for so long. A loop with shorter sleeps still needs skips.
const SHORTEST_REST_NS: u64 = 1_000_000;

pub(super) struct Skips {
    /// The step from which the next one is due. It is `u64::MAX` in a run without skips.
    pub(super) due_step: u64,
    next: Duration,
    /// Set while no thread is ready.
    rest_since_ns: Option<u64>,
}

impl Skips {
    pub(super) fn new(is_enabled: bool) -> Self {
        let due_step = if is_enabled { STEPS_AT_REAL_SPEED } else { u64::MAX };
        Self { due_step, next: FIRST_SKIP, rest_since_ns: None }
    }

    /// No thread is ready.
    pub(super) fn begin_rest(&mut self, now_ns: u64) {
        self.rest_since_ns.get_or_insert(now_ns);
    }

    /// A thread may be ready again, after so many `steps` of the run.
    pub(super) fn end_rest(&mut self, now_ns: u64, steps: u64) {
        let has_rested =
            self.rest_since_ns.take().is_some_and(|since_ns| now_ns - since_ns >= SHORTEST_REST_NS);
        if has_rested && self.due_step != u64::MAX {
            self.due_step = steps + STEPS_AT_REAL_SPEED;
            self.next = FIRST_SKIP;
        }
    }

    /// Returns the time to skip. That waits until each ready thread has had a turn since the previous skip, as it would on a real machine.
    pub(super) fn take(&mut self, steps: u64, have_all_run: bool) -> Option<Duration> {
        assert!(steps >= self.due_step, "no skip is due at step {steps}");
        self.due_step = steps + STEPS_BETWEEN_SKIPS;

        let longer = LONGEST_SKIP.min(2 * self.next);
        have_all_run.then(|| std::mem::replace(&mut self.next, longer))
    }
}
