//! Bounds the real time that breakpoints take, and the virtual time that holds add. System calls pay for more of both, so holds go on
//! throughout a long run.

use std::ops::RangeInclusive;
use std::time::Duration;

use sim_runtime::Handle;
use sim_world::circumstances::Current;

use crate::machine::holds::MachineHolds;
use crate::native::seccomp::SystemCall;

/// In calls: what they can have paid in advance, and what they pay afterwards.
const COST: RangeInclusive<i64> = -1_024..=1_024;
const CALLS_PER_HIT: i64 = 3;

/// Beyond this delay, holds become ever shorter: their sum would exceed the timeouts of a correct test.
const FREE_DELAY_NS: u64 = 400_000_000;
/// With fewer, short holds would use up what is forgiven, and no later hold would be long.
const FIRST_HALVINGS: u64 = 8;
const DELAY_PER_HALVING_NS: u64 = 50_000_000;
const FORGIVEN_PER_CALL_NS: u64 = 200_000;
/// All other threads run until they wait, but no timer expires.
pub(super) const SHORTEST: Duration = Duration::from_nanos(100);

const WAITS: [i64; 4] =
    [libc::SYS_futex, libc::SYS_sched_yield, libc::SYS_nanosleep, libc::SYS_clock_nanosleep];

/// The user's limit, which takes the place of [`FREE_DELAY_NS`].
fn max_delay_ns() -> Option<u64> {
    Current::of(&Handle::current()).given.borrow().max_delay.map(|delay| delay.as_nanos() as u64)
}

/// A lower limit is also refilled more slowly, in proportion.
fn forgiven(usual_ns: u64) -> u64 {
    let scaled = |most_ns| (u128::from(usual_ns) * u128::from(most_ns) / u128::from(FREE_DELAY_NS)) as u64;
    max_delay_ns().map_or(usual_ns, scaled)
}

impl MachineHolds {
    /// Threads that wait for a held one make many calls. If those paid, holds would cause ever more holds.
    pub(super) fn note_call(&self, call: &SystemCall) {
        let world = Handle::current();
        let is_during_hold = world.now_ns() <= self.until_ns.get();
        let is_due_to_hold = is_during_hold && WAITS.contains(&call.number);
        let calls = if is_due_to_hold { 1 } else { -1 };
        self.add_cost(calls);

        // A thread with a ticker would otherwise pay for all holds of a test, which then has no limit on its delay.
        let is_of_test = || Current::of(&world).given.borrow().start.is_some();
        if is_during_hold && !is_due_to_hold && is_of_test() {
            return;
        }
        let per_call_ns = forgiven(FORGIVEN_PER_CALL_NS) as i64;
        self.delay_ns.update(|delay_ns| delay_ns.saturating_add_signed(calls * per_call_ns));
    }

    pub(super) fn note_hit(&self) {
        self.add_cost(CALLS_PER_HIT);
    }

    fn add_cost(&self, calls: i64) {
        self.cost.update(|cost| (cost + calls).clamp(*COST.start(), *COST.end()));
    }

    pub(super) fn is_paid(&self) -> bool {
        self.cost.get() < 0
    }

    pub(super) fn is_costly(&self) -> bool {
        self.cost.get() > COST.end() / 2
    }

    /// The delay that is not forgiven yet. A quarter of the time without holds is forgiven, too.
    fn unforgiven_ns(&self) -> u64 {
        let unheld_ns = Handle::current().now_ns().saturating_sub(self.until_ns.get());
        self.delay_ns.get().saturating_sub(forgiven(unheld_ns / 4))
    }

    pub(in crate::run) fn has_time_for(&self, lasts: Duration) -> bool {
        self.unforgiven_ns() + lasts.as_nanos() as u64 <= max_delay_ns().unwrap_or(FREE_DELAY_NS)
    }

    /// Counts a hold that begins now, and returns how long it may last.
    pub(in crate::run) fn allow(&self, mut lasts: Duration) -> Duration {
        let (now_ns, until_ns) = (Handle::current().now_ns(), self.until_ns.get());
        let delay_ns = self.unforgiven_ns();
        if let Some(most_ns) = max_delay_ns() {
            let left = Duration::from_nanos(most_ns.saturating_sub(delay_ns));
            if lasts > left {
                lasts = (lasts / (1 << FIRST_HALVINGS)).min(left).max(SHORTEST);
            }
        } else if let Some(excess_ns) = delay_ns.checked_sub(FREE_DELAY_NS) {
            let halvings = (FIRST_HALVINGS + excess_ns / DELAY_PER_HALVING_NS).min(20);
            lasts = (lasts / (1 << halvings)).max(SHORTEST);
        }
        self.until_ns.set(until_ns.max(now_ns + lasts.as_nanos() as u64));
        self.delay_ns.set(delay_ns + self.until_ns.get() - until_ns.max(now_ns));
        lasts
    }
}
