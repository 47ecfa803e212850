//! Growing pauses between attempts.

use std::time::Duration;

use sim_io::time::{Instant, sleep};

use super::Context;

const FIRST_PAUSE: Duration = Duration::from_millis(250);
/// Beyond its least time, a wait may cost so many system calls, which take about 0.3 s.
const AFFORDABLE_CALLS: u64 = 10_000;

pub(crate) struct Waiting<'a> {
    context: &'a Context,
    began: Instant,
    least: Duration,
    most: Duration,
    calls_before: u64,
}

impl<'a> Waiting<'a> {
    /// It lasts for `least`, and up to `most` while that is cheap.
    pub(crate) fn new(context: &'a Context, least: Duration, most: Duration) -> Self {
        Self { context, began: Instant::now(), least, most, calls_before: context.work() }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// For a wait that the time limits of the run end.
    pub(crate) fn endless(context: &'a Context) -> Self {
        Self::new(context, Duration::MAX, Duration::MAX)
    }

    /// Counts the cost from the beginning of an `earlier` wait.
    pub(crate) fn sharing_budget(self, earlier: &Self) -> Self {
        Self { calls_before: earlier.calls_before, ..self }
    }

    pub(crate) fn is_cheap(&self) -> bool {
        self.context.work() < self.calls_before + AFFORDABLE_CALLS
    }

    /// Five minutes have 20 to 70 of these. Each dead connection of a pool can fail one attempt.
    pub(crate) fn short_pause(&self) -> Duration {
        let pause = self.elapsed() / if self.is_cheap() { 16 } else { 3 };
        pause.min(self.context.patience() / 10).max(FIRST_PAUSE * 2)
    }

    /// Returns false if the time is over.
    pub(crate) async fn pause(&self) -> bool {
        let left = self
            .least
            .max(if self.is_cheap() { self.most } else { Duration::ZERO })
            .saturating_sub(self.elapsed());
        sleep(self.elapsed().max(FIRST_PAUSE).min(left)).await;
        !left.is_zero()
    }
}
