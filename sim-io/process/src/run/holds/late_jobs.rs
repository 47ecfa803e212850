//! Holds a thread of tokio's blocking pool before a job, so that later work overtakes that job.
//!
//! A write of `tokio::fs::File` and a detached `spawn_blocking` are such jobs. A run with late jobs has no other holds: those would
//! outlast them, and races that need an early job were found half as often when runs had both.
//!
//! Invariant: a job is late only while other threads run, which takes next to no time. So these holds need no budget.

use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use futures::FutureExt;
use sim_runtime::Handle;
use sim_runtime::rng::mix;
use sim_runtime::time::sleep;
use sim_world::circumstances::Current;
use sim_world::holds::{HIT, Hold, PLACE};

use super::budget::SHORTEST;
use super::pattern::{ALWAYS, happens, pick};
use super::{Due, any_window, decide};
use crate::machine::{Machine, Thread};
use crate::tokio_tasks::{Lag, Operation};

/// Follows the keys of `Position::Start` and `Position::Exit`.
const PLACE_KEY: u64 = u64::MAX - 2;

pub(in crate::run) struct LateJob {
    pub(super) hold: Hold,
    lag: Lag,
}

/// Whether the holds of the present run are those of late jobs.
pub(super) fn is_set() -> bool {
    Current::of(&Handle::current()).given.borrow().has_late_jobs
}

/// The question of `thread` is about to be answered. With a result, it begins a job next.
pub(in crate::run) fn draw(machine: &Machine, thread: &Thread) -> Option<Due> {
    let job = thread.process.launch.tokio.as_ref()?.take_job(thread.id())?;
    if !is_set() {
        return None;
    }

    let window = any_window(machine, thread)?;
    let place = decide(PLACE, PLACE_KEY)?;
    let hit = decide(HIT, mix(PLACE_KEY, job))?;

    // A job that is not late races with the one that it is to overtake.
    let probability = ALWAYS / pick(window.pattern.value, "late jobs", &[1, 1, 2]);
    if !happens(hit.value, probability) {
        return None;
    }

    let focused_keys = Some([place.key, hit.key]);
    let hold = Hold { pattern: window.pattern, place, hit, lasts: SHORTEST, site: None, focused_keys };
    Some(Due::LateJob(LateJob { hold, lag: lag(hit.value) }))
}

/// Small counts are the likeliest, since a test usually looks at a result soon. A job comes with about four calls.
fn lag(bits: u64) -> Lag {
    let operation = pick(bits, "operation", &[Operation::Job, Operation::Call]);
    let most = match operation {
        Operation::Job => pick(bits, "jobs", &[4, 8, 16, 64]),
        Operation::Call => pick(bits, "calls", &[16, 32, 64, 256]),
    };
    Lag { operation, count: 1 + mix(bits, 2) % most }
}

impl LateJob {
    /// Ends after the lag, or when the other threads of the test are at rest. They may be waiting for this job.
    pub(super) async fn wait(self, thread: &Thread) {
        let watch = thread.process.launch.tokio.as_ref().expect("it has announced the job");
        watch.hold_job(thread.id(), self.lag, thread.waker.clone());

        let world = Handle::current();
        let is_late = || watch.busy_until_ns(thread.id()).is_some();
        while let Some(until_ns) = watch.busy_until_ns(thread.id())
            && let Some(left_ns) = until_ns.checked_sub(world.now_ns())
        {
            // Time passes only when no thread can run.
            let mut rest = sleep(Duration::from_nanos(left_ns) + self.hold.lasts);
            poll_fn(|cx| if is_late() { rest.poll_unpin(cx) } else { Poll::Ready(()) }).await;
        }
        watch.release_job(thread.id());
    }
}
