//! Real threads that a test has started, and that may do work for its simulation.
//!
//! The process lists its latest threads, each with the one that has started it. Once a thread is *observed*, its sleeps and wakes are
//! noted, and it goes on a little later after each wake. Otherwise it could answer before the code that has woken it waits, and so leave
//! no sign. It can also be *held* where it has waited or slept.
//!
//! Only Linux lists threads, and only those that can be joined, as all of std can.
//!
//! Invariant: the functions for `interpose` make no system call on a thread that is not observed, since that may be a simulated one.

#[cfg(all(interposed, target_os = "linux"))]
mod idle;
#[cfg(all(interposed, target_os = "linux"))]
mod stacks;

use std::backtrace::Backtrace;
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use crate::watch::unwatched;

const MOST_LISTED: usize = 1024;
const MOST_OBSERVED: usize = 128;

/// A thread, by the id of its clock for CPU time. Unlike a `pthread_t`, that can still be used after its end.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct RealThread(i32);

/// The latest starts of threads.
struct Starts {
    /// The ids of the starter and of the new thread, in the upper and the lower half.
    ring: [AtomicU64; MOST_LISTED],
    count: AtomicUsize,
}

/// Each run can start threads, which should not displace those of the test.
static WITHIN_RUNS: Starts = Starts::new();
static OUTSIDE_RUNS: Starts = Starts::new();

thread_local! {
    static IS_UNLISTED: Cell<bool> = const { Cell::new(false) };
    pub(crate) static PARENT: Cell<Option<Parent>> = const { Cell::new(None) };
}

impl Starts {
    const fn new() -> Self {
        Self { ring: [const { AtomicU64::new(0) }; _], count: AtomicUsize::new(0) }
    }

    #[cfg(all(interposed, target_os = "linux"))]
    fn add(&self, starter: RealThread, started: RealThread) {
        let both = u64::from(starter.0.cast_unsigned()) << 32 | u64::from(started.0.cast_unsigned());
        self.ring[self.count.fetch_add(1, Relaxed) % MOST_LISTED].store(both, Relaxed);
    }

    fn started_by(&self, starter: RealThread) -> impl Iterator<Item = RealThread> {
        let all = self.ring.iter().take(self.count.load(Relaxed)).map(|both| both.load(Relaxed));
        all.filter(move |both| (both >> 32) as i32 == starter.0).map(|both| RealThread(both as i32))
    }
}

/// Calls `start`, which starts a thread of the simulator itself.
pub fn unlisted<R>(start: impl FnOnce() -> R) -> R {
    IS_UNLISTED.set(true);
    let result = start();
    IS_UNLISTED.set(false);
    result
}

/// Calls its argument on another thread, and returns when that has.
pub type Parent = fn(&mut dyn FnMut());

/// The same as [`unlisted`], but the thread of `parent` makes the call of `pthread_create`. The new thread inherits the seccomp filter of
/// that one. What std passes on, such as the capture of a test's output, still comes from the caller.
pub fn unlisted_from<R>(parent: Option<Parent>, start: impl FnOnce() -> R) -> R {
    PARENT.set(parent);
    let result = unlisted(start);
    PARENT.set(None);
    result
}

struct Observed {
    id: AtomicI32,
    /// It was woken, and has not waited for another wake since.
    is_at_work: AtomicBool,
}

static OBSERVED: [Observed; MOST_OBSERVED] =
    [const { Observed { id: AtomicI32::new(0), is_at_work: AtomicBool::new(false) } }; _];
static EVER_OBSERVED: AtomicUsize = AtomicUsize::new(0);
static SLEEPS: AtomicU64 = AtomicU64::new(0);

static IS_HOLDING: AtomicBool = AtomicBool::new(false);
/// How many callers are within [`without_hold`].
static EXEMPTIONS: AtomicUsize = AtomicUsize::new(0);

impl RealThread {
    /// Those that the calling thread has started. They may have ended.
    pub fn started_by_caller() -> Vec<Self> {
        let Some(caller) = system::calling_thread() else { return Vec::new() };
        Vec::from_iter(caller.started().chain(WITHIN_RUNS.started_by(caller)))
    }

    /// Those that it has started outside all runs. They may have ended.
    pub fn started(self) -> impl Iterator<Item = Self> {
        OUTSIDE_RUNS.started_by(self)
    }

    /// Whether it has not ended.
    pub fn lives(self) -> bool {
        system::lives(self)
    }

    /// Whether it has ended, or waits for another thread without a time limit. Then more time does not make it do anything.
    pub fn is_idle(self) -> bool {
        system::awaits_other_thread(self) || !self.lives()
    }

    /// The first 15 bytes of its name, or else of that of its starter.
    pub fn name(self) -> String {
        self.read("comm").trim_end().to_owned()
    }

    /// The stack of the call that has started it, unless that was within a run or on the main thread.
    pub fn start(self) -> Option<Arc<Backtrace>> {
        system::start_of(self)
    }

    /// Whether it lives, and has only the seccomp filters of the main thread.
    pub fn lacks_own_filter(self) -> bool {
        let filters = |status: &str| {
            status.lines().find(|line| line.starts_with("Seccomp_filters:")).map(str::to_owned)
        };
        let of_main = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        filters(&self.read("status")) == filters(&of_main) && self.lives()
    }

    /// One of its files in `/proc`. It is empty if that cannot be read.
    fn read(self, file: &str) -> String {
        // The id of a clock has the complement of the thread's id above its three bits of flags.
        let id = !(self.0 >> 3);
        std::fs::read_to_string(format!("/proc/self/task/{id}/{file}")).unwrap_or_default()
    }

    /// From now on it is observed.
    pub fn observe(self) {
        if self.observed().is_none() {
            let observed = &OBSERVED[EVER_OBSERVED.fetch_add(1, Relaxed) % OBSERVED.len()];
            observed.is_at_work.store(false, Relaxed);
            observed.id.store(self.0, Relaxed);
        }
    }

    fn observed(self) -> Option<&'static Observed> {
        OBSERVED.iter().find(|observed| observed.id.load(Relaxed) == self.0)
    }
}

/// What has ended [`await_work`].
#[derive(Copy, Clone, PartialEq, Eq)]
pub enum EndOfWait {
    /// The caller has got what it waited for.
    Done,
    /// No thread is at work.
    Rest,
    /// One still is, after three seconds.
    Timeout,
}

/// Calls `wait` while an observed thread is busy with that for which it was woken. `wait` takes at most the given time, and returns
/// whether it is done.
pub fn await_work(wait: &dyn Fn(Duration) -> bool) -> EndOfWait {
    const PART: Duration = Duration::from_millis(10);
    const MOST_PARTS: u32 = 300;

    let lives = |observed: &Observed| unwatched(|| RealThread(observed.id.load(Relaxed)).lives());
    for _ in 0..MOST_PARTS {
        if !OBSERVED.iter().any(|observed| observed.is_at_work.load(Relaxed) && lives(observed)) {
            return EndOfWait::Rest;
        }
        if wait(PART) {
            return EndOfWait::Done;
        }
    }

    // Its work may have no end, and should not delay the next caller too.
    OBSERVED.iter().for_each(|observed| observed.is_at_work.store(false, Relaxed));
    EndOfWait::Timeout
}

/// Waits until no observed thread is at work.
pub fn await_rest() -> EndOfWait {
    await_work(&|time| {
        pause(time);
        false
    })
}

/// Holds all observed threads while `code` runs, for at most five seconds. Only one caller may do so at a time.
pub fn with_hold<R>(code: impl FnOnce() -> R) -> R {
    IS_HOLDING.store(true, Relaxed);
    // Those that are about to go on.
    pause(Duration::from_millis(2));
    let result = code();
    IS_HOLDING.store(false, Relaxed);
    result
}

/// Lets them go on during `wait`, since one may hold a lock that the caller needs.
pub fn without_hold<R>(wait: impl FnOnce() -> R) -> R {
    EXEMPTIONS.fetch_add(1, Relaxed);
    let result = wait();
    EXEMPTIONS.fetch_sub(1, Relaxed);
    result
}

/// How often observed threads have gone on by themselves, after a sleep or a timeout.
pub fn sleeps() -> u64 {
    SLEEPS.load(Relaxed)
}

/// Lets real time pass, also within a simulation.
#[expect(clippy::disallowed_methods, reason = "real threads need real time")]
pub fn pause(duration: Duration) {
    unwatched(|| std::thread::sleep(duration));
}

#[cfg(all(interposed, target_os = "linux"))]
pub(crate) use self::system::{around_wait, note_sleep, note_start};

#[cfg(all(interposed, target_os = "linux"))]
#[allow(unsafe_code, reason = "it asks libc about threads")]
mod system {
    use std::ffi::{c_int, c_long};

    use libc::{pthread_attr_t, pthread_t};

    pub(super) use super::idle::awaits_other_thread;
    pub(super) use super::stacks::of as start_of;
    use super::*;
    use crate::watch::{has_process_clock, if_watched};

    /// Far longer than a task takes from the wake of a thread to its own wait.
    const DELAY: libc::timespec = libc::timespec { tv_sec: 0, tv_nsec: 500_000 };
    const DELAYS_OF_HOLD: u32 = 10_000;

    unsafe extern "C" {
        fn pthread_attr_getdetachstate(attributes: *const pthread_attr_t, state: *mut c_int) -> c_int;
    }

    pub(super) fn lives(thread: RealThread) -> bool {
        // SAFETY: the result may be null, and Linux checks the id.
        unsafe { libc::clock_getres(thread.0, std::ptr::null_mut()) == 0 }
    }

    /// # Safety
    /// `thread` has neither been joined nor ended as a detached one.
    unsafe fn real_thread(thread: pthread_t) -> Option<RealThread> {
        let mut id = 0;
        // SAFETY: says the caller.
        (unsafe { libc::pthread_getcpuclockid(thread, &raw mut id) } == 0).then_some(RealThread(id))
    }

    /// `None` in a simulated process, which inherits the lists, but whose threads have other ids.
    pub(super) fn calling_thread() -> Option<RealThread> {
        if has_process_clock() {
            return None;
        }
        // SAFETY: the calling thread lives.
        unsafe { real_thread(libc::pthread_self()) }
    }

    /// # Safety
    /// These are the arguments of a `pthread_create` that has just succeeded.
    pub(crate) unsafe fn note_start(thread: *const pthread_t, attributes: *const pthread_attr_t) {
        // Without attributes it is a thread of C code, which often detaches itself.
        if attributes.is_null() || IS_UNLISTED.get() {
            return;
        }
        let Some(starter) = calling_thread() else { return };
        let mut state = libc::PTHREAD_CREATE_DETACHED;
        // SAFETY: says the caller, whose own caller cannot have joined the thread yet.
        let started = unsafe {
            pthread_attr_getdetachstate(attributes, &raw mut state);
            (state == libc::PTHREAD_CREATE_JOINABLE).then(|| real_thread(*thread)).flatten()
        };

        let Some(started) = started else { return };
        if if_watched(|| WITHIN_RUNS.add(starter, started)).is_some() {
            return;
        }
        OUTSIDE_RUNS.add(starter, started);
        // Only a test is told where its thread has started, and libtest runs none on the main thread.
        if std::thread::current().name() != Some("main") {
            stacks::note(started);
        }
    }

    fn caller() -> Option<&'static Observed> {
        if EVER_OBSERVED.load(Relaxed) == 0 {
            return None;
        }
        calling_thread()?.observed()
    }

    fn delay() {
        // SAFETY: it waits for no descriptors. Unlike a sleep, it is not intercepted, and so not counted.
        unsafe { libc::ppoll(std::ptr::null_mut(), 0, &DELAY, std::ptr::null()) };
    }

    fn await_end_of_hold() {
        let mut delays = 0;
        while IS_HOLDING.load(Relaxed) && EXEMPTIONS.load(Relaxed) == 0 {
            delay();
            delays += 1;
            if delays == DELAYS_OF_HOLD {
                IS_HOLDING.store(false, Relaxed);
            }
        }
    }

    /// The calling thread has slept.
    pub(crate) fn note_sleep() {
        if caller().is_some() {
            await_end_of_hold();
            SLEEPS.fetch_add(1, Relaxed);
        }
    }

    /// Calls `wait`, which waits on a futex, and keeps its result and `errno`.
    pub(crate) fn around_wait(wait: impl FnOnce() -> c_long) -> c_long {
        caller().inspect(|observed| observed.is_at_work.store(false, Relaxed));
        let result = wait();

        // It may have become observed meanwhile.
        let Some(observed) = caller() else { return result };
        // SAFETY: every thread has its `errno`.
        let errno = unsafe { *libc::__errno_location() };
        if result == -1 && errno == libc::ETIMEDOUT {
            note_sleep();
        } else {
            observed.is_at_work.store(true, Relaxed);
            delay();
            await_end_of_hold();
        }
        // SAFETY: as above.
        unsafe { *libc::__errno_location() = errno };
        result
    }
}

#[cfg(not(all(interposed, target_os = "linux")))]
mod system {
    use super::{Arc, Backtrace, RealThread};

    pub(super) fn calling_thread() -> Option<RealThread> {
        None
    }

    pub(super) fn start_of(_: RealThread) -> Option<Arc<Backtrace>> {
        None
    }

    pub(super) fn lives(_: RealThread) -> bool {
        false
    }

    pub(super) fn awaits_other_thread(_: RealThread) -> bool {
        false
    }
}
