//! Tells when a program that should end has spun for too long while other threads keep waking up.
//!
//! A spin alone is cheap: virtual time jumps ahead, and soon reaches the limit of the run. But each wake-up of a polling thread
//! must be simulated, so beside one that limit is minutes or hours of real time away.
//!
//! Invariants: only virtual time and counted work decide; computation and calls that do not wait count for nothing.
//! Not here: finding a spin (`watch`), and a thread that computes without a call (`hang`).

use std::time::Duration;

use sim_runtime::{Handle, NodeId};

use crate::machine::Machine;

/// About as many as the simulator handles in a second of real time.
const WAKE_UPS_PER_SECOND: u64 = 20_000;
/// A program that still prints may have left a spinning thread behind, and get on with its work.
const PATIENCE_WITH_OUTPUT: u64 = 4;
/// A node spins if it does so for one part in so many of the time. A spinning thread may also have to wait for a lock.
const PARTS_OF_TIME: u32 = 4;

/// However dear, a spin is brief until it has lasted one part in so many of the limit for hangs, in virtual time.
const PARTS_OF_LIMIT: u32 = 4;

/// The totals of a node at one moment.
#[derive(Copy, Clone, Debug)]
struct Sample {
    time: Duration,
    spun: Duration,
    work: u64,
}

impl Sample {
    fn of(machine: Option<&Machine>) -> Self {
        let totals = machine.map(|machine| &machine.wait_totals);
        Self {
            time: Duration::from_nanos(Handle::current().now_ns()),
            spun: totals.map_or(Duration::ZERO, |totals| totals.spun.get()),
            work: totals.map_or(0, |totals| totals.work.get()),
        }
    }
}

/// Watches one node. It is not for servers, which may spin for as long as they run.
#[derive(Debug)]
pub struct SpinWatch {
    node: NodeId,
    last: Sample,
    /// The node has spun ever since this sample.
    since: Sample,
}

impl SpinWatch {
    /// Begins to watch `node`.
    pub fn begin(node: NodeId) -> Self {
        let now = Sample::of(Machine::of(node).as_deref());
        Self { node, last: now, since: now }
    }

    /// Returns the length of a spin that has taken too much virtual time and too much work. To be called about once in a virtual
    /// second. Faults have kept threads back for `held` in all.
    pub fn look(&mut self, held: Duration, last_output_at: Duration) -> Option<Duration> {
        let machine = Machine::of(self.node)?;
        let now = Sample::of(Some(&machine));
        let last = std::mem::replace(&mut self.last, now);

        let has_spun = now.spun.saturating_sub(last.spun) >= (now.time - last.time) / PARTS_OF_TIME;
        if !has_spun && !machine.spinners.is_any_waiting() {
            self.since = now;
            return None;
        }

        let limit = machine.processes().first()?.launch.with_program(|program| program.hung_after())??;
        let still_prints = last_output_at > (self.since.time + now.time) / 2;
        let patience = if still_prints { PATIENCE_WITH_OUTPUT } else { 1 };
        let most_work = limit.as_secs().saturating_mul(WAKE_UPS_PER_SECOND * patience);

        let length = now.time - self.since.time;
        let work = now.work.saturating_sub(self.since.work);
        (length.saturating_sub(held) >= limit / PARTS_OF_LIMIT && work >= most_work).then_some(length)
    }
}
