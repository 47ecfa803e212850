//! The watcher of a thread, which answers its host calls.
//!
//! The slot is a thread-local of constant initial value without a destructor: reading it takes an instruction or two,
//! and is allowed wherever libc's functions are.
#![allow(unsafe_code, reason = "a borrow is kept in a thread-local slot for the length of a call")]

use std::cell::Cell;
use std::ptr::NonNull;
use std::sync::OnceLock;

use crate::host_call::{Clock, HostCall, Variable};

/// Answers host calls in place of the operating system.
pub trait Watcher {
    /// Fills `buffer` as the system would with random bytes. `host_call` is [`HostCall::HashKeys`] or [`HostCall::Entropy`].
    fn entropy(&self, host_call: HostCall, buffer: &mut [u8]);

    /// What a clock shows, in nanoseconds.
    fn clock_ns(&self, clock: Clock) -> u64;

    /// Another host call is made; the real function answers it afterwards. `what` is the name of a file or variable, if there
    /// is one.
    fn passed(&self, host_call: HostCall, what: &[u8]);

    /// The value of an environment variable; `None` for the value that the process has.
    fn variable(&self, name: &[u8]) -> Option<Variable>;

    /// How many processors the machine has.
    fn processors(&self) -> usize;

    /// The id of the process.
    fn process_id(&self) -> u32;

    /// A call blocks for `duration_ns` on `clock`. True if that time has passed for the program, so that the call
    /// returns; otherwise the real function blocks.
    fn block(&self, clock: Clock, duration_ns: u64) -> bool;

    /// Whether other threads may end a blocking call. Then it blocks in real time first.
    fn has_threads(&self) -> bool;

    /// A function of this name is about to end the process. In a signal handler nothing may be allocated.
    fn ends_process(&self, function: &'static str, is_in_signal_handler: bool);
}

thread_local! {
    static WATCHER: Cell<Option<NonNull<dyn Watcher>>> = const { Cell::new(None) };
}

/// Puts back what the slot held.
struct Restore(Option<NonNull<dyn Watcher>>);

impl Drop for Restore {
    #[inline]
    fn drop(&mut self) {
        WATCHER.set(self.0);
    }
}

/// Has `watcher` answer the host calls of this thread while `f` runs.
#[inline]
pub fn watched<R>(watcher: &(dyn Watcher + '_), f: impl FnOnce() -> R) -> R {
    if !crate::ANSWERS_ENTROPY {
        return f();
    }
    #[cfg(redirected)]
    crate::windows::install();
    // SAFETY: only the lifetime of the trait object is changed, so the layout is the same. The pointer is in the slot
    // for no longer than this call, during which `watcher` is borrowed: `Restore` takes it out when `f` returns and
    // when it unwinds. It is used on this thread only, as the slot is the thread's.
    let pointer =
        unsafe { std::mem::transmute::<NonNull<dyn Watcher + '_>, NonNull<dyn Watcher>>(watcher.into()) };
    let _restore = Restore(WATCHER.replace(Some(pointer)));
    f()
}

/// Calls `f` with the host calls of this thread answered by the operating system.
#[inline]
pub fn unwatched<R>(f: impl FnOnce() -> R) -> R {
    let _restore = Restore(WATCHER.replace(None));
    f()
}

thread_local! {
    static IS_EXEMPT: Cell<bool> = const { Cell::new(false) };
}

/// Calls `f`, in which the simulator itself writes real files or opens real sockets. A confined test allows that.
pub fn exempt<R>(f: impl FnOnce() -> R) -> R {
    struct Reset(bool);
    impl Drop for Reset {
        fn drop(&mut self) {
            IS_EXEMPT.set(self.0);
        }
    }

    let _reset = Reset(IS_EXEMPT.replace(true));
    f()
}

/// Whether this thread is within [`exempt`].
pub fn is_exempt() -> bool {
    IS_EXEMPT.get()
}

/// Has `watcher` answer the host calls of this thread until it ends.
pub fn watch_thread(watcher: &'static dyn Watcher) {
    WATCHER.set(Some(watcher.into()));
}

/// Calls `f` unwatched if the caller is watched, and so is code of a program. Otherwise it returns `None`.
#[inline(always)]
pub fn if_watched<R>(f: impl FnOnce() -> R) -> Option<R> {
    ask(|_| f())
}

/// Shows the time, in nanoseconds.
pub type ReadClock = fn(Clock) -> u64;

static PROCESS_CLOCK: OnceLock<ReadClock> = OnceLock::new();

/// Has `clock` answer wherever this process reads a clock on a thread without a watcher, from now on. For processes that are
/// simulated as a whole. The first call counts.
pub fn set_process_clock(clock: ReadClock) {
    PROCESS_CLOCK.get_or_init(|| clock);
}

#[cfg(all(interposed, target_os = "linux"))]
pub(crate) fn has_process_clock() -> bool {
    PROCESS_CLOCK.get().is_some()
}

static THREAD_HOOK: OnceLock<fn()> = OnceLock::new();

/// Has `hook` called on every thread that this process starts from now on, before anything else runs there. The first call
/// counts.
pub fn set_thread_hook(hook: fn()) {
    THREAD_HOOK.get_or_init(|| hook);
}

#[cfg_attr(not(interposed), expect(dead_code, reason = "nobody asks"))]
pub(crate) fn has_thread_hook() -> bool {
    THREAD_HOOK.get().is_some()
}

#[cfg_attr(not(interposed), expect(dead_code, reason = "nobody asks"))]
pub(crate) fn call_thread_hook() {
    if let Some(hook) = THREAD_HOOK.get() {
        hook();
    }
}

/// Answers a system call, given by its number and arguments, or returns `None`. An error is its negated number.
pub(crate) type CallHook = unsafe fn(std::ffi::c_long, [u64; 6]) -> Option<i64>;

static CALL_HOOK: OnceLock<CallHook> = OnceLock::new();

/// Lets `hook` answer the functions that open files and sockets, in place of libc. The first call counts.
pub fn set_call_hook(hook: CallHook) {
    CALL_HOOK.get_or_init(|| hook);
}

#[cfg(all(interposed, target_os = "linux"))]
pub(crate) fn call_hook() -> Option<CallHook> {
    CALL_HOOK.get().copied()
}

/// What the process's own clock shows, if it has one.
#[inline]
#[cfg_attr(not(interposed), expect(dead_code, reason = "nobody asks"))]
pub(crate) fn process_clock_ns(clock: Clock) -> Option<u64> {
    PROCESS_CLOCK.get().map(|read| read(clock))
}

/// Has the watcher of this thread, if any, answer. It is not watched meanwhile.
#[inline]
pub(crate) fn ask<R>(f: impl FnOnce(&dyn Watcher) -> R) -> Option<R> {
    let pointer = WATCHER.replace(None)?;
    let _restore = Restore(Some(pointer));
    // SAFETY: a pointer in the slot belongs to a call of `watched` on this thread that has not returned, so what it
    // points to is alive and borrowed shared.
    Some(f(unsafe { pointer.as_ref() }))
}
