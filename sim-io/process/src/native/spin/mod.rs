//! Finds a thread that waits for another one without a system call, as in a spin lock.
//!
//! ```text
//!   samples of registers ──one repeats──► single steps ──the whole state repeats──► Cycle
//!        (real time)                                                          (no real time)
//! ```
//!
//! No other thread runs, so a thread that returns to the same registers and memory would repeat that cycle for ever. The cycle is
//! the same whenever it is found, and a look that finds none has no effect on the program.
//!
//! | module | contents |
//! |---|---|
//! | `cycle` | the proof of a cycle, and positions in it |
//! | `instruction` | the memory that one instruction accesses |
//! | `place` | a place in a loop that counts its rounds, and so is no cycle |
//!
//! Not here: when a spinning thread goes on (`run::watch`).

mod cycle;
mod instruction;
mod place;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use sim_ordered::OrderedSet;

use super::tracee::{LOOK_EVERY, Tracee};
use crate::abi::{Errno, SigInfo};
use cycle::State;
pub(crate) use cycle::{Cycle, Snapshot};
#[cfg(target_arch = "x86_64")]
pub(super) use instruction::{address_in, steppable};
pub(crate) use place::{place_in_loop, step_through};

const MIN_INTERVAL: Duration = Duration::from_micros(200);
/// A thread also uses the processor to stop and to go on. With less than this, it may have done nothing else.
const MIN_PROGRESS: Duration = Duration::from_micros(60);
const MAX_SAMPLES: usize = 4_096;

/// The longest cycle of the first search, and of any search, in instructions.
const FIRST_STEPS: u32 = 128;
const MAX_STEPS: u32 = 32_768;

/// Ends a look early.
pub(crate) enum Interruption {
    /// The thread is stopped at a fault of its own.
    Fault(Box<SigInfo>),
    Killed,
}

impl From<Errno> for Interruption {
    fn from(_: Errno) -> Self {
        Self::Killed
    }
}

/// Watches one thread between two of its system calls.
#[derive(Default)]
pub(crate) struct Detector {
    /// Hashes.
    samples: OrderedSet<u64>,
    /// The real processor time of the thread before which a sample does not count.
    next_sample: Duration,
    looks: u32,
    searches: u32,
}

impl Detector {
    /// How long the thread should run before the next look. It grows, so that long computations lose little time.
    pub(crate) fn interval(&self) -> Duration {
        (MIN_INTERVAL * (1 + self.looks / 16)).min(LOOK_EVERY)
    }

    /// Stops the running thread, and returns its cycle if it has been found to spin. See [`Tracee::stop_watching`] for `watch`.
    pub(crate) fn look(&mut self, thread: &Tracee, watch: &dyn Fn()) -> Result<Option<Cycle>, Interruption> {
        if let Some(fault) = thread.stop_watching(watch)? {
            return Err(Interruption::Fault(fault.into()));
        }
        self.looks = self.looks.saturating_add(1);
        let task = format!("{}/task/{}", thread.process, thread.id());
        let used = processor_time(&task).unwrap_or(self.next_sample);
        if used < self.next_sample || thread.registers()?.is_in_call() {
            return Ok(None);
        }
        self.next_sample = used + MIN_PROGRESS;
        if self.samples.len() == MAX_SAMPLES {
            self.samples.clear();
        }
        if self.samples.insert(sample(thread)?) {
            return Ok(None);
        }
        let own_time = || processor_time("thread-self").unwrap_or_default();
        let steps = FIRST_STEPS.saturating_mul(4_u32.saturating_pow(self.searches)).min(MAX_STEPS);
        let (before, cycle) = (own_time(), Cycle::find(thread, steps));
        // The thread runs for a multiple of that cost, so searches take a falling share of a long computation.
        let pause = own_time().saturating_sub(before) * self.searches;
        self.next_sample = processor_time(&task).unwrap_or(used) + pause;
        self.searches += 1;
        cycle
    }
}

/// Hashes the registers and the top of the stack, where unoptimised code has its counters.
fn sample(thread: &Tracee) -> Result<u64, Errno> {
    const RED_ZONE_BYTES: u64 = 128;
    let (state, mut hasher) = (State::of(thread)?, DefaultHasher::new());
    let locals = thread.memory().bytes(state.stack_pointer().wrapping_sub(RED_ZONE_BYTES), 1_024).ok();
    (state, locals).hash(&mut hasher);
    Ok(hasher.finish())
}

/// The real processor time of the thread with this folder in `/proc`, if Linux records it.
fn processor_time(task: &str) -> Option<Duration> {
    let path = format!("/proc/{task}/schedstat");
    let text = sim_guard::unwatched(|| std::fs::read_to_string(path)).ok()?;
    text.split(' ').next()?.parse().ok().filter(|ns| *ns > 0).map(Duration::from_nanos)
}
