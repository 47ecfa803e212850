//! The functions of `clock.rs` for a build without tokio: there are no tasks, and time changes nothing.

use std::task::Context;
use std::time::Duration;

pub(crate) use crate::park::block_on;

pub(crate) const HAS_TIME: bool = false;

pub(crate) fn has_tasks() -> bool {
    false
}

pub(crate) fn parks() -> u64 {
    0
}

pub(crate) fn idle_since() -> Option<u64> {
    Some(0)
}

pub(crate) fn within_runtime(code: impl FnOnce() + Send) -> impl FnOnce() + Send {
    code
}

pub(crate) struct Stopwatch;

impl Stopwatch {
    pub(crate) fn start() -> Self {
        Self
    }

    pub(crate) fn has_ticked(&self) -> bool {
        false
    }
}

pub(crate) async fn run_tasks() {}

pub(crate) async fn sleep(time: Duration, _: &mut dyn FnMut(&mut Context<'_>) -> bool) -> Duration {
    time
}
