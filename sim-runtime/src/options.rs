//! Options of a run.

use crate::ambient::Policy;
use crate::condition::Override;
use crate::schedule::Schedule;

/// How a world is set up, beside its seed.
#[derive(Clone, Debug)]
pub struct Options {
    /// Edits of conditions.
    pub overrides: Vec<Override>,
    /// Which ready task runs next.
    pub schedule: Schedule,
    /// Keep every record, not just the recent ones (for `replay --trace`).
    pub keep_trace: bool,
    /// In how many (node, bucket) of a million wakes are held back for up to 50 µs.
    pub hold_per_million: u32,
    /// In how many (node, bucket) of a million wakes are held back for tens of milliseconds.
    pub long_hold_per_million: u32,
    /// Whether the seed may let [fail points](crate::fail_point!) fire. The default is `false`.
    pub fail_points: bool,
    /// Whether a panic in a task ends the run. Otherwise only the task ends. The panic is a failure then unless the program
    /// receives it as [`JoinError::Panicked`](crate::JoinError::Panicked).
    pub panic_ends_run: bool,
    /// The run ends as `stuck` when its main task has not finished by then.
    pub limit_ns: u64,
    /// One task polled this often without time moving is a livelock.
    pub polls_at_instant: u32,
    /// What code gets that asks the process for the time, random bytes and the like.
    pub ambient: Policy,
    /// So are this many steps of any tasks and timers within 100 ms of virtual time.
    pub steps_in_window: u32,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            overrides: Vec::new(),
            schedule: Schedule::Shuffled,
            keep_trace: false,
            hold_per_million: 50_000,
            long_hold_per_million: 100,
            fail_points: false,
            panic_ends_run: true,
            limit_ns: u64::MAX,
            polls_at_instant: 10_000_000,
            ambient: Policy::default(),
            steps_in_window: 50_000_000,
        }
    }
}
