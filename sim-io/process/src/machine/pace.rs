//! The virtual time that running threads take.
//!
//! Computation takes no time. Invariant: a thread that polls a clock, yields or makes calls in a loop does not stop virtual time.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::task::Waker;
use std::time::Duration;

use sim_runtime::Handle;

use super::Thread;
use super::readings::LARGEST_LEAD;
use crate::abi::{SigInfo, Signal};
use crate::native::spin::Snapshot;

/// This many calls of a program take no time, unless it rests between them.
const FREE_CALLS: u64 = 20_000;
const REST_NS: u64 = 100_000;
/// The time of each further call, and the first delay of a polling thread.
const STEP: Duration = Duration::from_micros(10);
/// Readings of a clock between two delays.
pub(super) const FREE_READINGS: u32 = 256;

/// Polls without a wait that take no time.
const FREE_POLLS: u32 = 16;
/// The next ones pass a millisecond quickly: event loops poll through the last one before a timer, and some wake themselves until
/// another thread has gone on. A longer loop may be working, so its further polls take one step.
const LONG_POLLS: u32 = 12;
const LONG_POLL: Duration = Duration::from_micros(100);
/// An idle loop uses up the free polls and makes no other call. After this many, the thread probably polls before each timer, so
/// the first polls of its later loops pass a millisecond.
const IDLE_LOOPS: u32 = 8;
const IDLE_POLLS: u32 = 4;
const IDLE_POLL: Duration = Duration::from_micros(250);

/// Time that passes triples the cost of a call. So after many polls without a wait, a test with tokio takes the steps of several at once.
/// A loop of `yield_now` and a paused clock each make such a poll in every round.
const UNBATCHED_POLLS: u32 = 4_096;
const POLLS_OF_BATCH: u32 = 32;

/// So many reads in a row at the end of a file are a loop that has missed that end.
const FREE_EMPTY_READS: u32 = 64;
const LONGEST_EMPTY_READ: Duration = Duration::from_millis(10);

/// Counts the calls of a program since it has rested.
#[derive(Default)]
pub(crate) struct CallPace {
    calls: Cell<u64>,
    last_ns: Cell<u64>,
}

impl CallPace {
    /// Counts a call, and returns its delay.
    pub(crate) fn count(&self) -> Option<Duration> {
        let now_ns = Handle::current().now_ns();
        let has_rested = now_ns - self.last_ns.replace(now_ns) > REST_NS;
        self.calls.set(if has_rested { 1 } else { self.calls.get() + 1 });
        (self.calls.get() > FREE_CALLS).then_some(STEP)
    }
}

/// An action by which a thread may be waiting. Its value is the number of readings that it counts as.
#[derive(Copy, Clone)]
#[repr(u32)]
pub(crate) enum Probe {
    /// It has used up the free readings of the vDSO.
    FreeReadings = FREE_READINGS,
    /// It has read a clock by a call or a trap, which costs more real time.
    Reading = 4,
    Yield = 32,
}

/// The polling of a thread since it last blocked.
#[derive(Default)]
pub(crate) struct Polling {
    readings: Cell<u32>,
    elapsed: Cell<Duration>,
    /// Calls such as `epoll_wait`.
    polls: Cell<u32>,
    is_poll_delayed: Cell<bool>,
    /// It has made a call that is neither a poll nor a probe.
    has_worked: Cell<bool>,
    /// The number of idle loops since the thread began, at most [`IDLE_LOOPS`].
    idle_loops: Cell<u32>,
    /// When its last call began, unless that was a probe.
    call_began_ns: Cell<Option<u64>>,
    /// The length of its last call, if that was a sleep below the timer slack.
    pub(crate) short_sleep: Cell<Duration>,
    /// The time for which it was held in spins, if it has spun.
    pub(crate) spun: Cell<Option<Duration>>,
    pub(crate) series: SpinSeries,
    /// Its last calls that have all read nothing at the end of a file. Blocking does not end those.
    empty_reads: Cell<u32>,
}

impl Polling {
    /// Counts `probe`, and returns its delay, which uses up the `lead` of the clocks.
    ///
    /// Delays grow with the wait, so that a long one takes little real time and ends at most 2 % late. They stay at 10 µs a reading
    /// for the first million readings, since the thread may be working.
    pub(crate) fn count(&self, probe: Probe, lead: Duration) -> Option<Duration> {
        self.end_if_blocked();
        self.readings.set(self.readings.get() + probe as u32);
        if self.readings.get() < FREE_READINGS && lead < LARGEST_LEAD {
            return None;
        }
        let elapsed = self.elapsed.get();
        let longest = (elapsed / 4_096).clamp(STEP * FREE_READINGS, Duration::from_secs(1));
        let delay = (elapsed / 64).clamp(STEP, longest).max(lead);
        self.readings.set(0);
        self.elapsed.set(elapsed + delay);
        Some(delay)
    }

    /// The thread makes a call that is no probe. A polling loop may contain such calls, as an event loop does.
    pub(crate) fn note_call(&self, is_poll: bool) {
        self.end_if_blocked();
        self.has_worked.set(self.has_worked.get() || !is_poll);
        self.call_began_ns.set(Some(Handle::current().now_ns()));
        self.spun.take();
    }

    /// Counts a call such as `epoll_wait`, and returns its delay.
    pub(crate) fn count_poll(&self, may_batch: bool) -> Option<Duration> {
        let earlier = self.polls.replace(self.polls.get().saturating_add(1));
        let is_idle = !self.has_worked.get();
        if is_idle && earlier == FREE_POLLS {
            self.idle_loops.set(IDLE_LOOPS.min(self.idle_loops.get() + 1));
        }
        let delay = match earlier {
            1..=IDLE_POLLS if is_idle && self.idle_loops.get() == IDLE_LOOPS => IDLE_POLL,
            _ if earlier.checked_sub(FREE_POLLS)? < LONG_POLLS => LONG_POLL,
            _ if !may_batch || earlier < UNBATCHED_POLLS => STEP,
            _ if earlier.is_multiple_of(POLLS_OF_BATCH) => STEP * POLLS_OF_BATCH,
            _ => return None,
        };
        self.is_poll_delayed.set(true);
        Some(delay)
    }

    /// A call of the thread has returned.
    pub(crate) fn note_result(&self, is_empty_read: bool) {
        self.empty_reads.update(|reads| if is_empty_read { reads.saturating_add(1) } else { 0 });
    }

    /// The delay of the next call, if the thread keeps reading at the end of a file. It grows by a step with each read.
    pub(crate) fn delay_of_empty_reads(&self) -> Option<Duration> {
        let beyond = self.empty_reads.get().checked_sub(FREE_EMPTY_READS)?;
        Some((STEP * (beyond + 1)).min(LONGEST_EMPTY_READ))
    }

    /// The delay of a call is over. That of a poll is no blocking, however late the timers of the seed are.
    pub(crate) fn note_end_of_delay(&self) {
        if self.is_poll_delayed.take() {
            self.call_began_ns.set(Some(Handle::current().now_ns()));
        }
    }

    fn end_if_blocked(&self) {
        if self
            .call_began_ns
            .take()
            .is_some_and(|began_ns| Duration::from_nanos(Handle::current().now_ns() - began_ns) > 2 * STEP)
        {
            self.readings.take();
            self.elapsed.take();
            self.polls.take();
            self.has_worked.take();
        }
    }
}

/// The spins of a thread that follow each other at once, as when it leaves its cycle only to hand a lock to a poller.
#[derive(Default)]
pub(crate) struct SpinSeries {
    spins: Cell<u32>,
    last_held_ns: Cell<u64>,
}

impl SpinSeries {
    /// Counts a new spin, and returns whether the series is long.
    pub(crate) fn count(&self) -> bool {
        /// Finding so many takes about a second of real time.
        const MANY_SPINS: u32 = 64;

        let goes_on = self.goes_on();
        self.spins.update(|spins| if goes_on { spins.saturating_add(1) } else { 1 });
        self.spins.get() > MANY_SPINS
    }

    /// Whether the thread has spun just now.
    pub(crate) fn goes_on(&self) -> bool {
        const LONGEST_GAP_NS: u64 = 10_000_000;
        self.spins.get() > 0 && Handle::current().now_ns() - self.last_held_ns.get() <= LONGEST_GAP_NS
    }

    pub(crate) fn note_held(&self) {
        self.last_held_ns.set(Handle::current().now_ns());
    }
}

/// The totals of a machine from which `run::endless_spin` tells that its threads only wait.
#[derive(Default)]
pub(crate) struct WaitTotals {
    /// The virtual time for which threads have spun, yielded or polled a clock.
    pub(crate) spun: Cell<Duration>,
    /// The simulator's work for wake-ups and for finding spins. The unit is the work for one wake-up.
    pub(crate) work: Cell<u64>,
}

impl WaitTotals {
    pub(crate) fn add_spin(&self, time: Duration) {
        self.spun.update(|spun| spun + time);
    }

    pub(crate) fn add_work(&self, wake_ups: u64) {
        self.work.update(|work| work + wake_ups);
    }
}

/// The threads that spin until memory changes.
#[derive(Default)]
pub(crate) struct Spinners(RefCell<Vec<(Weak<Snapshot>, Waker)>>);

impl Spinners {
    pub(crate) fn is_any_waiting(&self) -> bool {
        self.0.borrow().iter().any(|(snapshot, _)| snapshot.strong_count() > 0)
    }

    pub(crate) fn wait(&self, snapshot: &Rc<Snapshot>, waker: &Waker) {
        let mut spinners = self.0.borrow_mut();
        spinners.retain(|(_, known)| !known.will_wake(waker));
        spinners.push((Rc::downgrade(snapshot), waker.clone()));
    }

    /// To be called whenever a thread or a handler has run.
    pub(crate) fn wake_changed(&self) {
        for (weak, waker) in self.0.take() {
            match weak.upgrade() {
                Some(snapshot) if snapshot.has_changed() => waker.wake(),
                Some(_) => self.0.borrow_mut().push((weak, waker)),
                None => {}
            }
        }
    }
}

impl Thread {
    /// The length of a sleep. Repeated short ones double, which saves a sixth of the calls of a typical Go server.
    pub(crate) fn with_slack(&self, requested: Duration) -> Duration {
        let (slack, last) = (self.scheduling.get().timer_slack, self.polling.short_sleep.take());
        if requested >= slack || self.process.space().image.executable.is_none() {
            return requested.max(slack);
        }
        self.polling.short_sleep.set((2 * last).min(self.process.launch.timing.polling_slack).max(slack));
        self.polling.short_sleep.get()
    }

    /// Advances the CPU clocks of the thread and its process, and enforces `RLIMIT_CPU`.
    pub(crate) fn use_cpu(&self, time: Duration) {
        let process = &self.process;
        let before = process.cpu.used().as_secs();
        self.cpu.add(time);
        process.cpu.add(time);
        let seconds = process.cpu.used().as_secs();
        if seconds > before && seconds >= process.limits.soft(libc::RLIMIT_CPU) {
            let is_hard = process.limits.get(libc::RLIMIT_CPU).is_ok_and(|limit| seconds >= limit.rlim_max);
            process.send_signal(SigInfo::from_kernel(Signal(if is_hard {
                libc::SIGKILL
            } else {
                libc::SIGXCPU
            })));
        }
    }
}
