//! The clocks of a node, and timers on them.
//!
//! ```text
//!   Timer::set ──► queue of its clock ──the time comes──► callback ──Timer::take_expirations──► queue
//! ```
//!
//! As in Linux, a periodic timer is queued again only when its expirations are taken, so a short interval costs nothing.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::task::{Context, Waker};
use std::time::Duration;

use futures::FutureExt;
use sim_ordered::OrderedMap;
use sim_runtime::time::{Instant, Sleep, sleep, wall_now};

/// The monotonic time at which a node's program starts: a machine is never 0 s old.
const UPTIME_AT_START: Duration = Duration::from_secs(1_000);

#[derive(Clone)]
pub(crate) enum Clock {
    Monotonic,
    Wall,
    Cpu(Rc<CpuTime>),
}

impl Clock {
    pub(crate) fn now(&self) -> Duration {
        match self {
            Self::Monotonic => UPTIME_AT_START + Instant::now().since_boot(),
            Self::Wall => wall_now(),
            Self::Cpu(time) => time.used(),
        }
    }
}

/// The virtual CPU time of a thread or a process.
#[derive(Default)]
pub(crate) struct CpuTime {
    used: Cell<Duration>,
    timers: Queue,
}

impl CpuTime {
    pub(crate) fn used(&self) -> Duration {
        self.used.get()
    }

    pub(crate) fn add(&self, time: Duration) {
        self.used.set(self.used() + time);
        self.timers.expire(|| self.used());
    }

    pub(crate) fn has_timers(&self) -> bool {
        self.timers.first().is_some()
    }
}

/// The timers of one clock, by their time and number.
#[derive(Default)]
struct Queue(RefCell<OrderedMap<(Duration, u64), Weak<Timer>>>);

impl Queue {
    fn first(&self) -> Option<Duration> {
        self.0.borrow().first_key_value().map(|((time, _), _)| *time)
    }

    fn expire(&self, now: impl Fn() -> Duration) {
        while self.first().is_some_and(|time| time <= now()) {
            let timer = self.0.borrow_mut().pop_first().and_then(|(_, timer)| timer.upgrade());
            timer.into_iter().for_each(|timer| (timer.on_expiry)());
        }
    }
}

/// The timers of a program on the monotonic and the wall clock. Its scheduler runs them, so they never lag behind its threads.
#[derive(Default)]
pub(crate) struct TimerQueues {
    monotonic: Queue,
    wall: Queue,
    created: Cell<u64>,
    /// Set while the scheduler is idle.
    scheduler: Cell<Option<Waker>>,
    sleep: Cell<Option<Sleep>>,
}

impl TimerQueues {
    fn queues(&self) -> [(&Queue, Clock); 2] {
        [(&self.monotonic, Clock::Monotonic), (&self.wall, Clock::Wall)]
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queues().iter().all(|(queue, _)| queue.first().is_none())
    }

    /// Runs the callbacks that are due.
    pub(crate) fn expire(&self) {
        self.scheduler.take();
        self.queues().iter().for_each(|(queue, clock)| queue.expire(|| clock.now()));
    }

    /// Wakes `scheduler` when the next timer is due.
    pub(crate) fn wait(&self, scheduler: &Waker) {
        let left = self.queues().map(|(queue, clock)| Some(queue.first()?.saturating_sub(clock.now())));
        let mut next = left.into_iter().flatten().min().map(sleep);
        if next.as_mut().is_some_and(|next| next.poll_unpin(&mut Context::from_waker(scheduler)).is_ready()) {
            scheduler.wake_by_ref();
        }
        self.sleep.set(next);
        self.scheduler.set(Some(scheduler.clone()));
    }
}

/// As `struct itimerspec`: a zero `value` means disarmed, and a zero `interval` once.
#[derive(Copy, Clone, Default)]
pub(crate) struct Setting {
    pub(crate) value: Duration,
    pub(crate) interval: Duration,
}

pub(crate) struct Timer {
    queues: Rc<TimerQueues>,
    number: u64,
    pub(crate) clock: Clock,
    is_absolute: Cell<bool>,
    /// The first expiration that has not been taken.
    next: Cell<Option<Duration>>,
    interval: Cell<Duration>,
    on_expiry: Box<dyn Fn()>,
}

impl Timer {
    pub(crate) fn new(queues: &Rc<TimerQueues>, clock: Clock, on_expiry: impl Fn() + 'static) -> Rc<Self> {
        Rc::new(Self {
            queues: queues.clone(),
            number: queues.created.replace(queues.created.get() + 1),
            clock,
            is_absolute: Cell::default(),
            next: Cell::default(),
            interval: Cell::default(),
            on_expiry: Box::new(on_expiry),
        })
    }

    /// The time until the next expiration, and the interval.
    pub(crate) fn get(&self) -> Setting {
        let value = self.expirations().1.map(|next| next.saturating_sub(self.base().now()));
        Setting { value: value.unwrap_or_default(), interval: self.interval.get() }
    }

    /// Returns the previous setting. Expirations that were not taken are lost.
    pub(crate) fn set(self: &Rc<Self>, setting: Setting, is_absolute: bool) -> Setting {
        let previous = self.get();
        self.disarm();
        self.is_absolute.set(is_absolute);
        self.interval.set(setting.interval);
        if !setting.value.is_zero() {
            self.arm(if is_absolute { setting.value } else { self.base().now() + setting.value });
            self.queue().expire(|| self.base().now());
        }
        previous
    }

    pub(crate) fn has_expired(&self) -> bool {
        self.expirations().0 > 0
    }

    /// The number of expirations since the last call.
    pub(crate) fn take_expirations(self: &Rc<Self>) -> u64 {
        let (count, next) = self.expirations();
        self.disarm();
        next.into_iter().for_each(|next| self.arm(next));
        count
    }

    /// The number of past expirations, and the time of the next.
    fn expirations(&self) -> (u64, Option<Duration>) {
        let Some(next) = self.next.get() else { return (0, None) };
        let (now, interval) = (self.base().now(), self.interval.get());
        // A step of the wall clock does not undo an expiration.
        if next > now && self.queue().0.borrow().contains_key(&(next, self.number)) {
            return (0, Some(next));
        }
        let Some(missed) = now.saturating_sub(next).as_nanos().checked_div(interval.as_nanos()) else {
            return (1, None);
        };
        (
            1 + missed as u64,
            Some(next + Duration::from_nanos((missed * interval.as_nanos()) as u64) + interval),
        )
    }

    /// A relative timer ignores the steps of the wall clock.
    fn base(&self) -> &Clock {
        match &self.clock {
            Clock::Wall if !self.is_absolute.get() => &Clock::Monotonic,
            clock => clock,
        }
    }

    fn queue(&self) -> &Queue {
        match self.base() {
            Clock::Monotonic => &self.queues.monotonic,
            Clock::Wall => &self.queues.wall,
            Clock::Cpu(time) => &time.timers,
        }
    }

    fn arm(self: &Rc<Self>, time: Duration) {
        self.next.set(Some(time));
        self.queue().0.borrow_mut().insert((time, self.number), Rc::downgrade(self));
        self.queues.scheduler.take().into_iter().for_each(Waker::wake);
    }

    fn disarm(&self) {
        if let Some(time) = self.next.take() {
            self.queue().0.borrow_mut().remove(&(time, self.number));
        }
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        self.disarm();
    }
}
