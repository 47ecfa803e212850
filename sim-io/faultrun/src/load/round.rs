//! A load in a focused seed. Its plan stands still during a round, while it makes further attempts at growing intervals.
//!
//! ```text
//!   round      ───────┤ fault              ├┤ check ├────────
//!   planned    1   2   3                             4   5
//!   attempts            a a  a    a         aaa a  ok
//! ```
//!
//! The first attempts after a fault meet a server that is still starting.
//!
//! Not here: beginning and ending the rounds (`faults::conductor`).

use std::future::pending;
use std::time::Duration;

use sim_io::select;
use sim_io::time::sleep;
use sim_runtime::Handle;
use sim_runtime::rng::{Stream, mix};

use super::Context;
use crate::services::state::since;

/// About the time of a request.
const FIRST_PAUSE: Duration = Duration::from_millis(4);

/// The step of the current round, with the time at which it began.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Step {
    Fault(u64),
    /// Until an attempt succeeds.
    Check(u64),
    /// Until the services listen again.
    Served,
}

#[derive(Default)]
pub(crate) struct Progress {
    pub(crate) step: Option<Step>,
    /// For how long the earlier rounds have stopped the plan.
    pub(crate) stopped_ns: u64,
    /// Whether the load makes attempts.
    pub(crate) is_checked: bool,
    /// The values that checks wait for.
    pub(super) written: Vec<(Step, serde_json::Value)>,
}

impl Context {
    /// In a focused seed: when the operations begin, and the time between two of one client.
    pub(crate) fn times_of_rounds(&self) -> Option<(u64, u64)> {
        let lasts_ns = u64::from(self.run.parameters().rounds?.lasts_ms) * 1_000_000;
        Some((self.services.ready_ns()?, (lasts_ns / self.run.config().operations.max(1)).max(1)))
    }

    /// Returns `None` when `time_left` is over. That gets the delay of the plan, and `None` means for ever.
    /// Returns a step when an attempt is due, which this client takes turns at with so many `rivals`, itself included.
    pub(super) async fn next_attempt(
        &self,
        rivals: u64,
        key: u64,
        time_left: impl Fn(u64) -> Option<Duration>,
    ) -> Option<Step> {
        let (world, step_now) = (Handle::current(), || self.state.read(|state| state.round.step));
        let wait = async |time: Option<Duration>| match time {
            Some(time) => sleep(time).await,
            None => pending().await,
        };
        if self.run.parameters().rounds.is_none() {
            wait(time_left(0)).await;
            return None;
        }
        loop {
            let mut stream = Stream::derive(mix(mix(world.seed(), key), world.now_ns()), "attempt");
            let (step, percent) = (step_now(), (stream.range(25, 100) * rivals) as u32);
            let time = match step {
                None => time_left(self.state.read(|state| state.round.stopped_ns)),
                Some(Step::Fault(from_ns)) => {
                    Some(since(from_ns).max(self.services.recovery() / 8).max(FIRST_PAUSE) * percent / 100)
                }
                Some(Step::Check(from_ns)) => Some(since(from_ns).max(FIRST_PAUSE) * percent / 100),
                Some(Step::Served) => None,
            };
            select! {
                () = self.state.until(|state| state.round.step != step) => {},
                () = wait(time) => return step,
            }
        }
    }

    /// An attempt that began in `step` has succeeded.
    pub(super) fn note_served(&self, step: Step) {
        if matches!(step, Step::Check(_)) && self.state.read(|state| state.round.step) == Some(step) {
            self.state.change(|state| state.round.step = Some(Step::Served));
        }
    }
}
