//! Time as programs see it: each node reads the one time line through its own clock.
//!
//! ```text
//!   global time ──offset, drift──► Instant (restarts at boot, never jumps) ──► sleep, timeout, interval
//!                              └─► wall time (may jump)
//! ```
//!
//! Invariants: an `Instant` of one incarnation never goes back; with no drift and at the first boot it equals
//! global time since that boot; a clock that drifts beyond its range (584 years) stands at its end, and what
//! waits for a later time waits for ever; a dropped `Sleep` takes its timer out of the queue.
//! Not here: moving the clock (`executor`).

use std::future::Future;
use std::ops::{Add, AddAssign, Sub};
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};
pub use std::time::Duration;

use pin_project_lite::pin_project;

use crate::context;
use crate::device::DeviceApi;
use crate::handle::Handle;
use crate::node::NodeId;
use crate::task::{TaskKey, TaskTable};
use crate::timer::TimerAction;
use crate::timer::TimerKey;
use crate::world::Core;
use crate::yielding::{SPIN_NS, Yield};

/// A node's own clock: rate and offset against global time.
#[derive(Copy, Clone, Debug, Default)]
pub(crate) struct NodeClock {
    /// Global time at the latest boot.
    booted_ns: u64,
    /// How much faster than global time it runs, in parts per million.
    drift_ppm: i32,
    /// Local time that had passed when the drift last changed, and when that was.
    local_base_ns: u64,
    global_base_ns: u64,
    /// How much later than on the default date the run begins.
    pub(crate) start_offset_ns: i64,
    /// What wall time is ahead of global time by.
    wall_offset_ns: i64,
    /// How much of that is due to steps that have not been taken back.
    stepped_ns: i64,
}

const MILLION: u64 = 1_000_000;

impl NodeClock {
    pub(crate) fn boot(&mut self, now_ns: u64) {
        (self.booted_ns, self.global_base_ns, self.local_base_ns) = (now_ns, now_ns, 0);
    }

    /// Wall time at global `now_ns`, in nanoseconds since the Unix epoch.
    pub(crate) fn wall_ns(&self, now_ns: u64) -> u64 {
        let start_ns = START_NS.saturating_add_signed(self.start_offset_ns);
        start_ns.saturating_add(now_ns).saturating_add_signed(self.wall_offset_ns)
    }

    fn set_drift(&mut self, now_ns: u64, drift_ppm: i32) {
        self.local_base_ns = self.local_ns(now_ns);
        (self.global_base_ns, self.drift_ppm) = (now_ns, drift_ppm);
    }

    /// Local nanoseconds since boot at global `now_ns`.
    #[inline(always)]
    pub(crate) fn local_ns(&self, now_ns: u64) -> u64 {
        let passed = now_ns - self.global_base_ns;
        if self.drift_ppm == 0 {
            return self.local_base_ns.saturating_add(passed);
        }
        self.local_base_ns.saturating_add(to_local(passed, self.rate()))
    }

    /// Local nanoseconds in a million global ones; at least 1.
    fn rate(&self) -> u64 {
        MILLION.wrapping_add_signed(self.drift_ppm.into())
    }

    /// The first global time at which `duration_ns` have passed on the clock, from global `now_ns` on.
    #[inline]
    pub(crate) fn after_ns(&self, now_ns: u64, duration_ns: u64) -> u64 {
        if self.drift_ppm == 0 {
            return now_ns.saturating_add(duration_ns);
        }
        self.global_ns(self.local_ns(now_ns).saturating_add(duration_ns))
    }

    /// The first global time at which the clock shows `local_ns`, if it goes on at this rate. The end of the
    /// clock's range never comes.
    #[inline]
    fn global_ns(&self, local_ns: u64) -> u64 {
        if local_ns == u64::MAX {
            return u64::MAX;
        }
        let ahead = local_ns.saturating_sub(self.local_base_ns);
        if self.drift_ppm == 0 {
            return self.global_base_ns.saturating_add(ahead);
        }
        self.global_base_ns.saturating_add(to_global(ahead, self.rate()))
    }
}

/// The time that a clock of this rate shows for `global_ns`, rounded down.
#[inline]
fn to_local(global_ns: u64, rate: u64) -> u64 {
    // A division of 128 bits is a call of 40 instructions. Only runs of more than five hours need it.
    #[cold]
    fn wide(global_ns: u64, rate: u64) -> u64 {
        u64::try_from(u128::from(global_ns) * u128::from(rate) / u128::from(MILLION)).unwrap_or(u64::MAX)
    }

    global_ns.checked_mul(rate).map_or_else(|| wide(global_ns, rate), |scaled| scaled / MILLION)
}

/// The time in which a clock of this rate advances by `local_ns`, rounded up.
#[inline(never)]
fn to_global(local_ns: u64, rate: u64) -> u64 {
    let scaled = u128::from(local_ns) * u128::from(MILLION);

    u64::try_from(scaled.div_ceil(rate.into())).unwrap_or(u64::MAX)
}

/// A point on the monotonic clock of a node's incarnation: nanoseconds since its boot.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Instant(u64);

impl Instant {
    /// Now, on the caller's node.
    ///
    /// # Panics
    /// Outside a run.
    #[track_caller]
    pub fn now() -> Self {
        context::note_need();
        let now = context::with(|handle| {
            handle.core.note_reading();
            Self(handle.local_ns(handle.owner().node))
        });
        let Some(now) = now else { context::panic_without_world() };
        now
    }

    /// Time since the boot of the node.
    pub fn since_boot(&self) -> Duration {
        Duration::from_nanos(self.0)
    }

    /// Time since `earlier`; zero when that is later.
    pub fn duration_since(&self, earlier: Self) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }

    /// Time since this instant.
    #[track_caller]
    pub fn elapsed(&self) -> Duration {
        Self::now().duration_since(*self)
    }
}

impl Add<Duration> for Instant {
    type Output = Self;
    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(nanos(duration)))
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, duration: Duration) {
        *self = *self + duration;
    }
}

impl Sub<Instant> for Instant {
    type Output = Duration;
    fn sub(self, earlier: Self) -> Duration {
        self.duration_since(earlier)
    }
}

/// Durations beyond 584 years are as good as for ever.
fn nanos(duration: Duration) -> u64 {
    duration.as_secs().saturating_mul(1_000_000_000).saturating_add(u64::from(duration.subsec_nanos()))
}

/// When a run begins, in nanoseconds since the Unix epoch: 2020-01-01.
const START_NS: u64 = 1_577_836_800_000_000_000;

/// Wall time on the caller's node, as a duration since the Unix epoch. By default, a run begins on 2020-01-01.
///
/// # Panics
/// Outside a run.
#[track_caller]
pub fn wall_now() -> Duration {
    let handle = context::current();
    #[cfg(feature = "real")]
    if handle.is_real() {
        return crate::real::wall_now();
    }
    handle.core.note_reading();
    let clock = handle.core.executor.borrow().nodes[handle.owner().node.index()].clock;
    if clock.stepped_ns != 0 {
        handle.count(STEPPED, 1);
    }
    Duration::from_nanos(clock.wall_ns(handle.now_ns()))
}

/// How many waits began on a clock that drifted.
pub const DRIFTING: &str = "waits on a drifting clock";

/// How often a program read a wall clock that [`Handle::step_wall`] had moved.
pub const STEPPED: &str = "wall times read after a step";

crate::declare_counters!(Nodes: DRIFTING, STEPPED);

impl Core {
    /// The clock of the node whose code runs now; a plain one while the nodes are in use.
    pub(crate) fn clock_of_current_node(&self) -> NodeClock {
        match self.executor.try_borrow() {
            Ok(executor) => executor.nodes[self.current.get().owner.node.index()].clock,
            Err(_) => NodeClock::default(),
        }
    }
}

impl Handle {
    #[cold]
    fn count_drifting(&self) {
        self.count(DRIFTING, 1);
    }

    #[inline(always)]
    pub(crate) fn local_ns(&self, node: NodeId) -> u64 {
        self.core.executor.borrow().nodes[node.index()].clock.local_ns(self.now_ns())
    }

    /// From now on the node's clocks run `drift_ppm` parts per million faster than global time. Sleeps in progress end when
    /// the node's clock has reached their deadline, or later if it runs faster now.
    ///
    /// # Panics
    /// At or below -1,000,000: time would stand still.
    pub fn set_drift(&self, node: NodeId, drift_ppm: i32) {
        self.assert_simulated("`Handle::set_drift`");
        assert!(drift_ppm > -1_000_000, "drift of {drift_ppm} ppm: time would stand still");
        self.core.rates_changed.set(true);
        self.core.executor.borrow_mut().nodes[node.index()].clock.set_drift(self.now_ns(), drift_ppm);
    }

    /// The node's wall clock jumps by `by_ns`, as when it is set by hand or by NTP. Its `Instant` does not move.
    pub fn step_wall(&self, node: NodeId, by_ns: i64) {
        self.assert_simulated("`Handle::step_wall`");
        let clock = &mut self.core.executor.borrow_mut().nodes[node.index()].clock;
        clock.wall_offset_ns = clock.wall_offset_ns.saturating_add(by_ns);
        clock.stepped_ns = clock.stepped_ns.saturating_add(by_ns);
    }

    /// Sets what the node's wall clock is ahead of global time by. Its `Instant` does not move.
    pub fn set_wall_offset(&self, node: NodeId, ahead_ns: i64) {
        self.assert_simulated("`Handle::set_wall_offset`");
        self.core.executor.borrow_mut().nodes[node.index()].clock.wall_offset_ns = ahead_ns;
    }
}

#[doc(hidden)]
impl Handle {
    /// How many parts per million faster than global time the node's clocks run.
    pub fn drift_ppm(&self, node: NodeId) -> i32 {
        self.core.executor.borrow().nodes[node.index()].clock.drift_ppm
    }

    /// Sets the wall time at which the run begins on all nodes, as a duration since the Unix epoch.
    pub fn set_start_time(&self, since_epoch: Duration) {
        self.assert_simulated("`Handle::set_start_time`");
        let offset_ns = i64::try_from(since_epoch.as_nanos()).unwrap_or(i64::MAX) - START_NS as i64;
        for node in &mut self.core.executor.borrow_mut().nodes {
            node.clock.start_offset_ns = offset_ns;
        }
    }
}

/// Waits for `duration` on the caller's node clock. A duration of zero lets every other task run that is ready, as
/// [`yield_now`](crate::yield_now) does.
///
/// # Panics
/// When polled first outside a run.
///
/// # Cancel safety
/// Cancel safe: dropping the future removes its timer. A new call waits for the whole duration again.
pub fn sleep(duration: Duration) -> Sleep {
    let state = match nanos(duration) {
        0 => SleepState::Yield(Yield::default()),
        duration_ns => SleepState::After(duration_ns),
    };
    Sleep { state }
}

/// Waits until `deadline` on the caller's node clock.
///
/// # Cancel safety
/// Cancel safe: dropping the future removes its timer.
pub fn sleep_until(deadline: Instant) -> Sleep {
    Sleep { state: SleepState::Until(deadline) }
}

/// The future of [`sleep`] and [`sleep_until`]. The wait of `sleep` begins at the first poll.
#[derive(Debug)]
#[must_use = "a sleep that is not awaited does not wait"]
pub struct Sleep {
    state: SleepState,
}

// A tag of its own is read in one instruction, and one in a niche in five.
#[derive(Debug)]
#[repr(u8)]
enum SleepState {
    Yield(Yield),
    After(u64),
    Until(Instant),
    /// Until global `deadline_ns`, when the node's clock shows `until`, unless its rate changes.
    Waiting {
        handle: Handle,
        key: TimerKey,
        deadline_ns: u64,
        until: Instant,
        /// The number of the spawn of the task that the timer names; [`NO_TASK`] if it holds a waker.
        born: u64,
    },
    Never {
        handle: Handle,
    },
    Done,
}

impl Sleep {
    /// Whether the time has come and was noticed.
    pub fn is_elapsed(&self) -> bool {
        matches!(self.state, SleepState::Done)
    }

    #[cold]
    fn poll_never(&self, cx: &Context<'_>) -> Poll<()> {
        if let SleepState::Never { handle } = &self.state {
            handle.core.note_wait(cx.waker(), "the end of time");
        }
        Poll::Pending
    }

    #[inline(never)]
    fn begin_after(&mut self, duration_ns: u64, cx: &Context<'_>) -> Poll<()> {
        self.begin(cx, |clock, now_ns| clock.after_ns(now_ns, duration_ns))
    }

    #[inline(never)]
    fn begin_until(&mut self, Instant(local_ns): Instant, cx: &Context<'_>) -> Poll<()> {
        self.begin(cx, |clock, _| clock.global_ns(local_ns))
    }

    /// Sets the timer. `deadline` gets the clock of the node and the global time, and returns a global time.
    #[inline(always)]
    fn begin(&mut self, cx: &Context<'_>, deadline: impl FnOnce(&NodeClock, u64) -> u64) -> Poll<()> {
        let handle = context::current();
        handle.core.follow_real_clock();
        let now_ns = handle.now_ns();
        let mut executor = handle.core.executor.borrow_mut();
        let clock = &executor.nodes[handle.owner().node.index()].clock;
        let is_drifting = clock.drift_ppm != 0;
        let deadline_ns = deadline(clock, now_ns);
        let until = Instant(clock.local_ns(deadline_ns.max(now_ns)));
        if is_drifting {
            handle.count_drifting();
        }

        if deadline_ns <= now_ns {
            self.state = SleepState::Done;
            return Poll::Ready(());
        }
        if deadline_ns == u64::MAX {
            // Beyond the end of time: no timer, so that a run in which nothing else can happen is seen to be stuck.
            drop(executor);
            self.state = SleepState::Never { handle };
            return self.poll_never(cx);
        }

        let task = wait_as_task(&handle.core, &mut executor.tasks, cx.waker());
        let key = task.map(|task| executor.timers.insert(deadline_ns, TimerAction::WakeTask(task)));
        drop(executor);
        let key = key.unwrap_or_else(|| wait_with_waker(&handle.core, deadline_ns, cx.waker()));

        // The state before holds nothing to drop.
        let born = task.map_or(NO_TASK, |task| task.born);
        let waiting = SleepState::Waiting { handle, key, deadline_ns, until, born };
        std::mem::forget(std::mem::replace(&mut self.state, waiting));
        Poll::Pending
    }

    #[inline(never)]
    fn poll_yield(&mut self, cx: &Context<'_>) -> Poll<()> {
        if let SleepState::Yield(turn) = &mut self.state {
            if turn.is_of_spinning_task() {
                return self.begin_after(SPIN_NS, cx);
            }
            ready!(turn.poll(cx));
        }

        self.state = SleepState::Done;
        Poll::Ready(())
    }

    /// The global deadline has come. Whatever was due by now has fired before any task ran.
    #[inline(never)]
    fn end(&mut self, cx: &Context<'_>) -> Poll<()> {
        if let SleepState::Waiting { handle, until, .. } =
            std::mem::replace(&mut self.state, SleepState::Done)
            && handle.core.rates_changed.get()
        {
            return self.end_on_own_clock(&handle, until, cx);
        }
        Poll::Ready(())
    }

    /// The clock may have slowed down meanwhile, and a sleep never ends early on its own clock.
    #[cold]
    fn end_on_own_clock(&mut self, handle: &Handle, until: Instant, cx: &Context<'_>) -> Poll<()> {
        if handle.local_ns(handle.owner().node) >= until.0 {
            return Poll::Ready(());
        }

        self.begin_until(until, cx)
    }
}

impl Future for Sleep {
    type Output = ();

    // Each arm is a jump, so that no register is saved here: 12 instructions instead of 32.
    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        match &mut self.state {
            SleepState::Done => Poll::Ready(()),
            SleepState::Never { .. } => self.poll_never(cx),
            SleepState::Yield(_) => self.poll_yield(cx),
            &mut SleepState::After(duration_ns) => self.begin_after(duration_ns, cx),
            &mut SleepState::Until(deadline) => self.begin_until(deadline, cx),
            SleepState::Waiting { handle, key, deadline_ns, born, .. } if handle.now_ns() < *deadline_ns => {
                poll_early(&handle.core, *key, born, cx.waker())
            }
            SleepState::Waiting { .. } => self.end(cx),
        }
    }
}

const TIMER: &str = "a timer";

/// No task has this number.
const NO_TASK: u64 = u64::MAX;

/// Notes that the current task waits for a timer, and names it. `None` if `waker` is not its own, or the run is observed.
#[inline(always)]
fn wait_as_task(core: &Core, tasks: &mut TaskTable, waker: &Waker) -> Option<TaskKey> {
    let id = core.current.get().task.filter(|_| core.observer.is_none())?;
    let task = tasks.get_mut(id as usize).filter(|task| task.waker.will_wake(waker))?;

    task.waiting = TIMER;
    Some(TaskKey { id, born: task.born })
}

/// Sets a timer that holds a copy of `waker`.
#[inline(never)]
fn wait_with_waker(core: &Core, deadline_ns: u64, waker: &Waker) -> TimerKey {
    let action = TimerAction::Wake(waker.clone());
    let key = core.executor.borrow_mut().timers.insert(deadline_ns, action);

    core.observed(|observer| observer.on_sleep(deadline_ns, core.current.get().task));
    core.note_wait(waker, TIMER);
    key
}

/// A sleep is polled before its time, perhaps by another task than the one that its timer names.
#[inline(never)]
fn poll_early(core: &Core, key: TimerKey, born: &mut u64, waker: &Waker) -> Poll<()> {
    let task = wait_as_task(core, &mut core.executor.borrow_mut().tasks, waker);
    if task.is_some_and(|task| task.born == *born) {
        return Poll::Pending;
    }

    *born = NO_TASK;
    rewake(core, key, waker)
}

/// Has a timer wake `waker`.
#[inline(never)]
fn rewake(core: &Core, key: TimerKey, waker: &Waker) -> Poll<()> {
    let is_known = core.executor.borrow().timers.wakes(key, waker);
    if !is_known {
        let waker = waker.clone();
        let before = core.executor.borrow_mut().timers.rewake(key, waker);
        drop(before);
    }

    core.note_wait(waker, TIMER);
    Poll::Pending
}

impl Drop for Sleep {
    #[inline]
    fn drop(&mut self) {
        if let SleepState::Waiting { handle, key, .. } = &self.state {
            handle.cancel(*key);
        }
    }
}

/// The time was up before the future was done.
#[derive(Copy, Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the deadline has passed")]
pub struct Elapsed;

impl From<Elapsed> for std::io::Error {
    fn from(elapsed: Elapsed) -> Self {
        Self::new(std::io::ErrorKind::TimedOut, elapsed)
    }
}

pin_project! {
    /// The future of [`timeout`].
    #[derive(Debug)]
    #[must_use = "a future does nothing unless it is awaited"]
    pub struct Timeout<F> {
        #[pin]
        future: F,
        #[pin]
        sleep: Sleep,
    }
}

/// Gives `future` the time `duration` to finish. If both are due at one moment, the future wins.
///
/// # Errors
/// [`Elapsed`] when the time is up; the future is dropped with the `Timeout`.
///
/// # Cancel safety
/// Cancel safe if `future` is. When the time is up, `future` is cancelled too, unless it was passed by `&mut`.
pub fn timeout<F: Future>(duration: Duration, future: F) -> Timeout<F> {
    Timeout { future, sleep: Sleep { state: SleepState::After(nanos(duration)) } }
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        if let Poll::Ready(value) = this.future.poll(cx) {
            return Poll::Ready(Ok(value));
        }
        this.sleep.poll(cx).map(|()| Err(Elapsed))
    }
}

/// Ticks every `period`, at once for the first time. A tick that is late does not delay the later ones; ticks
/// that were missed altogether come at once, one after the other.
///
/// # Panics
/// If `period` is zero, or outside a run.
#[track_caller]
pub fn interval(period: Duration) -> Interval {
    assert!(!period.is_zero(), "an interval of zero would tick for ever in one instant");
    Interval { period, next: Instant::now() }
}

/// See [`interval`].
#[derive(Debug)]
pub struct Interval {
    period: Duration,
    next: Instant,
}

impl Interval {
    /// Waits for the next tick and returns when it was due.
    ///
    /// # Cancel safety
    /// Cancel safe: a dropped call has used up no tick.
    pub async fn tick(&mut self) -> Instant {
        let due = self.next;
        sleep_until(due).await;
        self.next += self.period;
        due
    }
}
