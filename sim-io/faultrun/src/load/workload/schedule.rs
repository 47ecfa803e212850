//! When a client carries out the operations of the plan.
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

use sim_io::Phase;
use sim_io::simulation::IDLE;
use sim_io::time::sleep;
use sim_runtime::Handle;
use sim_runtime::rng::Stream;

use super::driver::Driver;
use crate::load::Context;
use crate::model::{Node, pace};

/// Clients whose operations are due within this time overlap at the servers.
const OVERLAP: Duration = Duration::from_millis(2);

/// The longest wait after a failure, in gaps between two operations. An outage costs a quarter of the operations that are due in it.
const LONGEST_BACKOFF: u64 = 4;

/// Operations that are overdue when the faults end have so many recovery times. A replica may refuse them for ever.
const RECOVERIES_TO_CATCH_UP: u32 = 2;

const IDLE_POLL: Duration = Duration::from_millis(100);

pub(super) struct Schedule<'a> {
    context: &'a Context,
    me: &'a Node,
    /// Later by the time for which the client has been idle.
    ready_ns: u64,
    gap_ns: u64,
    /// An operation is due at most this long after the beginning of its gap.
    spread_ns: u64,
    /// The least time between the last operation and the next; 0 after an `ok`.
    backoff_ns: u64,
    last_sent_ns: u64,
}

impl<'a> Schedule<'a> {
    pub(super) fn new(context: &'a Context, me: &'a Node) -> Self {
        let test = &context.cluster.test;
        let gap_ns = (pace::duration(test, context.services.recovery()) / test.operations.into())
            .as_nanos()
            .max(1) as u64;
        let is_overlapping = Stream::derive(Handle::current().seed(), "operations overlap").chance(500_000);
        let spread_ns = if is_overlapping { gap_ns.min(OVERLAP.as_nanos() as u64) } else { gap_ns };
        let ready_ns = context.services.ready_ns().expect("the cluster is ready");
        Self { context, me, ready_ns, gap_ns, spread_ns, backoff_ns: 0, last_sent_ns: 0 }
    }

    /// Carries out operations until the faults end or none is left.
    pub(super) async fn follow(&mut self, driver: &mut Driver<'_>) {
        for number in self.remaining() {
            driver.probe_until(sleep(time_until(self.due_ns(driver, number).max(self.earliest_ns())))).await;
            self.wait_while_idle(driver).await;
            if self.me.phase() != Phase::Faults {
                return;
            }
            self.send(driver, number).await;
        }
    }

    /// The remaining operations move behind the idle time of a long outage.
    async fn wait_while_idle(&mut self, driver: &mut Driver<'_>) {
        while IDLE.is_active() {
            driver.idle(sleep(IDLE_POLL)).await;
            self.ready_ns += IDLE_POLL.as_nanos() as u64;
        }
    }

    /// Carries out the operations that were overdue when the faults ended at `healed_ns`.
    pub(super) async fn catch_up(&mut self, healed_ns: u64, driver: &mut Driver<'_>) {
        let (world, context) = (Handle::current(), self.context);
        let end_ns =
            world.now_ns() + (context.services.recovery() * RECOVERIES_TO_CATCH_UP).as_nanos() as u64;
        self.backoff_ns = 0;
        for number in self.remaining() {
            if self.due_ns(driver, number) >= healed_ns || self.earliest_ns().max(world.now_ns()) >= end_ns {
                break;
            }
            let wait = time_until(self.earliest_ns());
            context.allow(wait + context.cluster.test.operation_timeout);
            driver.idle(sleep(wait)).await;
            self.send(driver, number).await;
        }
    }

    fn remaining(&self) -> impl Iterator<Item = u64> + use<> {
        let last = self.context.change_client(self.me.id, |client| client.last_planned);
        self.me.operations().filter(move |number| *number > last)
    }

    fn due_ns(&self, driver: &Driver<'_>, number: u64) -> u64 {
        self.ready_ns + (number - 1) * self.gap_ns + self.offset_ns(&mut driver.slot(number).1)
    }

    /// It is the first draw from the stream of an operation.
    fn offset_ns(&self, stream: &mut Stream) -> u64 {
        stream.below(self.spread_ns)
    }

    fn earliest_ns(&self) -> u64 {
        self.last_sent_ns + self.backoff_ns
    }

    async fn send(&mut self, driver: &mut Driver<'_>, number: u64) {
        let (context, phase, (slot, mut stream)) = (self.context, self.me.phase(), driver.slot(number));
        self.offset_ns(&mut stream);
        let operation = context.state.read(|state| driver.workload.draw(slot, &mut stream, &state.ledger));
        context.change_client(self.me.id, |client| client.last_planned = number);
        self.last_sent_ns = Handle::current().now_ns();
        let is_ok = driver.perform(&operation).await.is_some();
        context.state.change(|state| state.tally.add(&operation, phase, is_ok));
        // A single failure, such as that of a `cas`, hardly delays the next operation.
        let longer_ns = (self.backoff_ns * 2).clamp(self.gap_ns.div_ceil(2), self.gap_ns * LONGEST_BACKOFF);
        self.backoff_ns = if is_ok { 0 } else { longer_ns };
    }
}

fn time_until(time_ns: u64) -> Duration {
    Duration::from_nanos(time_ns.saturating_sub(Handle::current().now_ns()))
}
