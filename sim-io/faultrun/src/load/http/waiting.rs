//! Growing pauses between attempts.

use std::time::Duration;

use sim_io::time::{Instant, sleep};

use crate::load::Context;
use crate::services::state::work;

const FIRST_PAUSE: Duration = Duration::from_millis(250);
/// Beyond its least time, a wait may cost so many system calls, which take about 0.3 s.
const AFFORDABLE_CALLS: u64 = 10_000;

pub(super) struct Waiting<'a> {
    context: &'a Context,
    began: Instant,
    least: Duration,
    most: Duration,
    calls_before: u64,
}

impl<'a> Waiting<'a> {
    /// It lasts for `least`, and up to `most` while that is cheap.
    pub(super) fn new(context: &'a Context, least: Duration, most: Duration) -> Self {
        Self { context, began: Instant::now(), least, most, calls_before: work(context.run.processes()) }
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// For a wait that the time limits of the run end.
    pub(super) fn endless(context: &'a Context) -> Self {
        Self::new(context, Duration::MAX, Duration::MAX)
    }

    /// Counts the cost from the beginning of an `earlier` wait.
    pub(super) fn sharing_budget(self, earlier: &Self) -> Self {
        Self { calls_before: earlier.calls_before, ..self }
    }

    pub(super) fn is_cheap(&self) -> bool {
        work(self.context.run.processes()) < self.calls_before + AFFORDABLE_CALLS
    }

    /// Five minutes have 20 to 70 of these. Each dead connection of a pool can fail one attempt.
    pub(super) fn short_pause(&self) -> Duration {
        let pause = self.elapsed() / if self.is_cheap() { 16 } else { 3 };
        pause.min(self.context.patience() / 10).max(FIRST_PAUSE * 2)
    }

    /// Returns false if the time is over.
    pub(super) async fn pause(&self) -> bool {
        let left = self
            .least
            .max(if self.is_cheap() { self.most } else { Duration::ZERO })
            .saturating_sub(self.elapsed());
        sleep(self.elapsed().max(FIRST_PAUSE).min(left)).await;
        !left.is_zero()
    }
}
