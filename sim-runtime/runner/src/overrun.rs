//! When a run has overrun the `--time` of its command by so much that it is [abandoned](crate::interruption).
//!
//! Invariant: no run is abandoned before the time is over, or while it is not far slower than all that is known of other runs.
//! Not here: starting no further run, and what the user is told (crate `sim-cli`).

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Seeds with long outages cost several times as much as others, and a failing seed runs twice.
const FAR_SLOWER: u32 = 10;
/// A busy machine can stall a quick run for seconds.
const LEAST_PATIENCE: Duration = Duration::from_secs(10);
/// A long search meets rare slow seeds, and can afford one part in so many for them.
const PARTS_OF_LIMIT: u32 = 10;
/// Until a run has ended, only the limit tells what the user expects. A run may overrun it so many times.
const FIRST_OVERRUNS: u32 = 3;
/// The bound of that, since a job in CI has little time beyond a long limit.
const LONGEST_FIRST_OVERRUN: Duration = Duration::from_secs(600);

static LIMIT: Mutex<Option<Limit>> = Mutex::new(None);

#[derive(Copy, Clone)]
pub(crate) struct Limit {
    time: Duration,
    /// The longest pilot run or estimate of a seed, with a core of its own.
    expected: Duration,
    end_process: fn(Duration) -> !,
}

fn limit() -> MutexGuard<'static, Option<Limit>> {
    LIMIT.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Limits the runs of this process until it is dropped.
#[must_use]
#[derive(Debug)]
pub struct TimeLimit(());

impl TimeLimit {
    /// The caller of an [isolated](crate::isolation::isolated) run cannot abandon it, and calls `end_process` with its age.
    pub fn begin(time: Duration, end_process: fn(Duration) -> !) -> Self {
        *limit() = Some(Limit { time, expected: Duration::ZERO, end_process });
        Self(())
    }
}

impl Drop for TimeLimit {
    fn drop(&mut self) {
        *limit() = None;
    }
}

/// Notes that an ordinary run can take this long.
pub fn expect(time: Duration) {
    if let Some(limit) = &mut *limit() {
        limit.expected = limit.expected.max(time);
    }
}

impl Limit {
    /// The limit of runs on so many workers, if there is one.
    pub(crate) fn of(jobs: usize) -> Option<Self> {
        let limit = (*limit())?;
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Some(Self { expected: limit.expected.saturating_mul(jobs.div_ceil(cores) as u32), ..limit })
    }

    /// The age at which a run is abandoned, after `elapsed` of a search whose finished runs took up to `longest`.
    pub(crate) fn patience(&self, elapsed: Duration, longest: Option<Duration>) -> Duration {
        if elapsed < self.time {
            return Duration::MAX;
        }

        let first_overrun =
            self.time.saturating_mul(FIRST_OVERRUNS).clamp(LEAST_PATIENCE, LONGEST_FIRST_OVERRUN);
        let by_limit = match longest {
            Some(_) => LEAST_PATIENCE.max(self.time / PARTS_OF_LIMIT),
            None => self.time.saturating_add(first_overrun),
        };
        let by_other_runs = self.expected.max(longest.unwrap_or_default()).saturating_mul(FAR_SLOWER);
        by_limit.max(by_other_runs)
    }

    /// Looks at an isolated run of this `age`.
    pub(crate) fn end_process_if_overdue(&self, age: Duration) {
        if age >= self.patience(age, None) {
            (self.end_process)(age);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patience_grows_with_the_limit_and_with_the_time_of_other_runs() {
        let seconds = Duration::from_secs;
        for (time, expected, longest, patience) in [
            (1, 0, None, 11),
            (60, 0, None, 240),
            (18_000, 0, None, 18_600),
            (1, 30, None, 300),
            (1, 0, Some(0), 10),
            (60, 1, Some(20), 200),
            (18_000, 1, Some(20), 1_800),
        ] {
            let limit =
                Limit { time: seconds(time), expected: seconds(expected), end_process: |_| unreachable!() };
            assert_eq!(limit.patience(seconds(time), longest.map(seconds)), seconds(patience));
            assert_eq!(limit.patience(seconds(time - 1), longest.map(seconds)), Duration::MAX);
        }
    }
}
