//! The `--time` of a command, which counts from its start and covers all its work.
//!
//! ```text
//!   start ──time──► no new run ──grace──► runs are abandoned ──grace──► so are those that save or explain ──► report
//! ```
//!
//! Invariant: the limit causes no verdict. Runs are only [abandoned](crate::interruption).
//! Not here: starting no further run, and what the user is told (crate `sim-cli`).

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::{self, ThreadId};
use std::time::{Duration, Instant};

/// Seeds with long outages cost several times as much as others.
const FAR_SLOWER: u32 = 10;
/// A grace period is one part in so many of the time.
const PARTS_OF_TIME: u32 = 20;
/// A busy machine can stall a quick run for seconds.
const SHORTEST_GRACE: Duration = Duration::from_secs(4);
/// A job in CI has little time beyond a long limit.
const LONGEST_GRACE: Duration = Duration::from_secs(60);

static LIMIT: Mutex<Option<Limit>> = Mutex::new(None);

/// A moment at which some work ends. Its value is the number of grace periods after the time.
#[derive(Copy, Clone, Debug)]
pub enum Cutoff {
    /// The search starts no further run.
    Search = 0,
    /// The preparation and the runs of the search are abandoned.
    Runs = 1,
    /// The runs that save or explain a failure are abandoned.
    Saving = 2,
}

impl Cutoff {
    fn after(self, time: Duration) -> Duration {
        let grace = (time / PARTS_OF_TIME).clamp(SHORTEST_GRACE, LONGEST_GRACE);
        time.saturating_add(grace * self as u32)
    }
}

#[derive(Copy, Clone)]
pub(crate) struct Limit {
    began: Instant,
    time: Duration,
    /// The thread of the command. Work on other threads is abandoned as a whole, so that it draws no conclusion from missing runs.
    thread: ThreadId,
    /// The longest pilot run or estimate of a seed, with a core of its own.
    expected: Duration,
    end_process: fn() -> !,
}

fn limit() -> MutexGuard<'static, Option<Limit>> {
    LIMIT.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Limits the command on this thread until it is dropped.
#[must_use]
#[derive(Debug)]
pub struct TimeLimit(());

impl TimeLimit {
    /// The caller of an [isolated](crate::isolation::isolated) run cannot abandon it, and calls `end_process`.
    #[expect(clippy::disallowed_methods, reason = "the limit is about real time")]
    pub fn begin(time: Duration, end_process: fn() -> !) -> Self {
        let thread = thread::current().id();
        *limit() = Some(Limit { began: Instant::now(), time, thread, expected: Duration::ZERO, end_process });
        Self(())
    }
}

impl Drop for TimeLimit {
    fn drop(&mut self) {
        *limit() = None;
    }
}

/// The time until `cutoff`, if the command has a limit.
pub fn time_until(cutoff: Cutoff) -> Option<Duration> {
    limit().map(|limit| limit.time_until(cutoff))
}

/// Whether the command has a limit, and has reached `cutoff`.
pub fn is_past(cutoff: Cutoff) -> bool {
    limit().is_some_and(|limit| limit.is_past(cutoff))
}

/// Notes that an ordinary run can take this long.
pub fn expect(time: Duration) {
    if let Some(limit) = &mut *limit() {
        limit.expected = limit.expected.max(time);
    }
}

impl Limit {
    /// The limit of the runs that this thread starts on so many workers, if there is one.
    pub(crate) fn of(jobs: usize) -> Option<Self> {
        let limit = limit().filter(|limit| limit.thread == thread::current().id())?;
        let cores = thread::available_parallelism().map_or(1, usize::from);
        Some(Self { expected: limit.expected.saturating_mul(jobs.div_ceil(cores) as u32), ..limit })
    }

    fn time_until(&self, cutoff: Cutoff) -> Duration {
        cutoff.after(self.time).saturating_sub(self.began.elapsed())
    }

    pub(crate) fn is_past(&self, cutoff: Cutoff) -> bool {
        self.time_until(cutoff).is_zero()
    }

    /// Whether a run of this `age` might never have ended. The finished runs, if any, took up to `longest`.
    pub(crate) fn is_far_slower(&self, age: Duration, longest: Option<Duration>) -> bool {
        longest.is_none_or(|longest| age >= self.expected.max(longest).saturating_mul(FAR_SLOWER))
    }

    /// Looks at an isolated run.
    pub(crate) fn end_process_if_overdue(&self) {
        if self.is_past(Cutoff::Saving) {
            (self.end_process)();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_grace_grows_with_the_time_up_to_a_bound() {
        for (time, ends) in [(1, [1, 5, 9]), (600, [600, 630, 660]), (18_000, [18_000, 18_060, 18_120])] {
            let cutoffs = [Cutoff::Search, Cutoff::Runs, Cutoff::Saving];
            assert_eq!(cutoffs.map(|cutoff| cutoff.after(Duration::from_secs(time)).as_secs()), ends);
        }
    }
}
