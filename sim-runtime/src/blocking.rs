//! Virtual time that passes during a poll.
//!
//! ```text
//!   std::thread::sleep, recv_timeout, wait_timeout ──guard──► time moves to the end of the wait
//!   a loop that reads a clock ──10,000 readings in a poll──► each further reading takes time
//! ```
//!
//! Time stands still during a poll, so code that blocks, or that reads a clock until it shows a later time, would never
//! end. Nothing else runs meanwhile, on any node: a blocking call in async code stops the whole simulated world, as it
//! stops everything on a single-threaded executor. What was due fires afterwards, in order.
//!
//! Invariants: time never goes back; a poll that neither blocks nor spins takes no time.
//! Not here: the libc functions that block (`sim-guard`), time between polls (`executor`).

use std::cell::{Cell, RefCell};

use sim_guard::Clock;
use sim_ordered::OrderedSet;

use crate::node::Owner;
use crate::world::Core;

/// Readings of a clock that take no time, in each poll. A program that makes more in one poll works for a while in reality,
/// too.
const FREE_READINGS: u64 = 10_000;

/// How long each further reading takes. This doubles after every 100,000, so that a loop of an hour ends within a second.
const READING_NS: u64 = 1_000;
const DOUBLES_AFTER: u64 = 100_000;

/// Time ends here, after 146 years. A wait until later is one without end.
const END_NS: u64 = 1 << 62;

/// How many calls blocked in a poll, for the coverage table.
pub(crate) const BLOCKED: &str = "calls that blocked the executor";

/// What the world knows of blocking code.
#[derive(Debug, Default)]
pub(crate) struct Blocking {
    /// Readings of clocks in this poll.
    readings: Cell<u64>,
    /// Time has moved during a poll, and the executor has not seen it yet.
    moved: Cell<bool>,
    /// Those that have started real threads.
    pub(crate) starters_of_threads: RefCell<OrderedSet<Owner>>,
}

impl Blocking {
    #[inline]
    pub(crate) fn begin_poll(&self) {
        self.readings.set(0);
    }

    /// Whether time has moved since the last call.
    pub(crate) fn take_moved(&self) -> bool {
        self.moved.take()
    }
}

impl Core {
    /// To be called whenever a program reads a clock, before it is read.
    #[inline]
    pub(crate) fn note_reading(&self) {
        if self.follow_real_clock() {
            return;
        }
        let readings = self.blocking.readings.get() + 1;
        self.blocking.readings.set(readings);
        if readings > FREE_READINGS {
            self.spin(readings - FREE_READINGS);
        }
    }

    #[cold]
    fn spin(&self, readings: u64) {
        let takes_ns = READING_NS << (readings / DOUBLES_AFTER).min(32);
        self.pass_until(self.now_ns.get().saturating_add(takes_ns));
    }

    /// A call blocks for `duration_ns` on a clock of the current node. False if no time passes for it.
    pub(crate) fn block_for(&self, clock: Clock, duration_ns: u64) -> bool {
        let now_ns = self.now_ns.get();
        let until_ns = match clock {
            Clock::Monotonic => self.clock_of_current_node().after_ns(now_ns, duration_ns),
            Clock::Wall => now_ns.saturating_add(duration_ns),
        };
        let has_passed = self.pass_until(until_ns);
        if has_passed && let Ok(mut counters) = self.counters.try_borrow_mut() {
            counters.add(BLOCKED, 1);
        }
        has_passed
    }

    /// Moves time during a poll. Fails where the simulation itself is at work, and beyond the end of time.
    pub(crate) fn pass_until(&self, until_ns: u64) -> bool {
        if until_ns > END_NS || self.observing.get() {
            return false;
        }
        let Ok(mut executor) = self.executor.try_borrow_mut() else { return false };
        if until_ns > self.now_ns.get() {
            self.now_ns.set(until_ns);
            executor.timers.advance(until_ns);
            self.blocking.moved.set(true);
            self.attention.set(true);
        }
        true
    }
}
