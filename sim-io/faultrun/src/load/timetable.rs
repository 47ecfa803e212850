//! When the operations of one client are due.
//!
//! ```text
//!   due       1   2   3   4   5   6   7   8   9   10  11  12
//!   server    ───────┤ down                       ├──────────
//!   sent      1   2   3   4   5       6               789..12
//! ```
//!
//! A server that is down refuses at once, so a client that kept to the plan would use up its operations in outages. It waits ever
//! longer after each operation that is not `ok`, and sends the overdue ones when one succeeds.
//!
//! Invariant: operation n is due at a fixed time after the cluster is ready, and is never sent earlier. So leaving one out moves
//! only those that it has held back.

use std::time::Duration;

use sim_io::simulation::IDLE;
use sim_runtime::Handle;
use sim_runtime::rng::Stream;

/// Clients whose operations are due within this time overlap at the servers.
const OVERLAP: Duration = Duration::from_millis(2);

/// The longest wait after a failure, in gaps between two operations. An outage costs a quarter of the operations that are due in it.
const LONGEST_BACKOFF: u64 = 4;

const IDLE_POLL: Duration = Duration::from_millis(100);

pub(super) struct Timetable {
    /// Later by the time for which the client has been idle.
    ready_ns: u64,
    gap_ns: u64,
    /// An operation is due at most this long after the beginning of its gap.
    spread_ns: u64,
    /// The least time between the last operation and the next; 0 after an `ok`.
    backoff_ns: u64,
    last_sent_ns: u64,
}

impl Timetable {
    pub(super) fn new(ready_ns: u64, gap_ns: u64) -> Self {
        let is_overlapping = Stream::derive(Handle::current().seed(), "operations overlap").chance(500_000);
        let spread_ns = if is_overlapping { gap_ns.min(OVERLAP.as_nanos() as u64) } else { gap_ns };
        Self { ready_ns, gap_ns, spread_ns, backoff_ns: 0, last_sent_ns: 0 }
    }

    /// It makes the first draw from the `stream` of the operation.
    pub(super) fn due_ns(&self, number: u64, stream: &mut Stream) -> u64 {
        self.ready_ns + (number - 1) * self.gap_ns + stream.below(self.spread_ns)
    }

    /// The wait before an operation that is due then.
    pub(super) fn time_until(&self, due_ns: u64) -> Duration {
        Duration::from_nanos(
            due_ns.max(self.last_sent_ns + self.backoff_ns).saturating_sub(Handle::current().now_ns()),
        )
    }

    /// In the idle time of a long outage: a further wait, by which the remaining operations move.
    pub(super) fn idle_pause(&mut self) -> Option<Duration> {
        IDLE.is_active().then(|| {
            self.ready_ns += IDLE_POLL.as_nanos() as u64;
            IDLE_POLL
        })
    }

    pub(super) fn note_sent(&mut self) {
        self.last_sent_ns = Handle::current().now_ns();
    }

    pub(super) fn note_outcome(&mut self, is_ok: bool) {
        // A single failure, such as that of a `cas`, hardly delays the next operation.
        let longer_ns = (self.backoff_ns * 2).clamp(self.gap_ns.div_ceil(2), self.gap_ns * LONGEST_BACKOFF);
        self.backoff_ns = if is_ok { 0 } else { longer_ns };
    }
}
