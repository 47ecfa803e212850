//! Waits for a descriptor and for the stop of a traced thread at once.
//!
//! Linux reports a stop only by `waitpid` and SIGCHLD, which it sends to the tracing thread. The handler sets the timeout of that
//! thread's `ppoll` to zero, so a signal just before the call ends it, too. Signals for two threads can merge, so a caller also
//! looks for stops after each timeout.
//!
//! Most calls arrive within microseconds, and [`receive_soon`] takes them without the `ppoll`. Linux refuses a buffer for a call
//! that is not all zeros, also when it restarts the wait after a signal. So the handler ends that wait by a store to the buffer.
#![allow(unsafe_code, reason = "signals are C's")]

use std::cell::UnsafeCell;
use std::ffi::{c_int, c_void};
use std::mem::{transmute, zeroed};
use std::os::fd::{AsRawFd, BorrowedFd};
use std::ptr::null;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::SeqCst, compiler_fence};
use std::time::Duration;

use super::alarm::Alarm;
use super::seccomp::{Listener, SystemCall};
use super::signal_mask;

/// The longest wait of [`receive_soon`]. Each expiry costs about as much as one call.
const SOON: Duration = Duration::from_millis(3);
// SAFETY: it consists of integers.
const EMPTY: libc::seccomp_notif = unsafe { zeroed() };

thread_local! {
    static IS_SIGNALLED: AtomicBool = const { AtomicBool::new(false) };
    /// A `timespec`.
    static TIMEOUT: [AtomicI64; 2] = const { [AtomicI64::new(0), AtomicI64::new(0)] };
    static BUFFER: UnsafeCell<libc::seccomp_notif> = const { UnsafeCell::new(EMPTY) };
    static IS_ALARM_SET: AtomicBool = const { AtomicBool::new(false) };
    static ALARM: Option<Alarm> = Alarm::new();
}

/// The handler that the test had installed.
static PREVIOUS: OnceLock<libc::sighandler_t> = OnceLock::new();

type Handler = extern "C" fn(c_int, *mut libc::siginfo_t, *mut c_void);

#[inline(never)]
extern "C" fn on_signal(signal: c_int, info: *mut libc::siginfo_t, context: *mut c_void) {
    super::fiber::with_real_thread_locals(&|| note_signal(signal, info, context));
}

fn note_signal(signal: c_int, info: *mut libc::siginfo_t, context: *mut c_void) {
    // SAFETY: only Linux reads this field, and there is no reference to the buffer.
    BUFFER.with(|buffer| unsafe { (&raw mut (*buffer.get()).flags).write_volatile(1) });
    // SAFETY: Linux passes a valid structure, and a handler that calls this one passes that or null.
    if unsafe { info.as_ref() }.is_some_and(|info| info.si_code == libc::SI_TIMER) {
        return IS_ALARM_SET.with(|flag| flag.store(false, SeqCst));
    }
    IS_SIGNALLED.with(|flag| flag.store(true, SeqCst));
    TIMEOUT.with(|timeout| timeout.iter().for_each(|part| part.store(0, SeqCst)));
    if let Some(&previous) =
        PREVIOUS.get().filter(|handler| ![libc::SIG_DFL, libc::SIG_IGN].contains(handler))
    {
        // SAFETY: it was installed as a handler. One with a single parameter ignores the other registers.
        unsafe { transmute::<libc::sighandler_t, Handler>(previous)(signal, info, context) };
    }
}

/// Prepares the calling thread for [`poll`].
pub(super) fn install() {
    // SAFETY: zeros are an empty action, and the handler only stores to its thread's variables.
    unsafe {
        PREVIOUS.get_or_init(|| {
            let (mut action, mut old): (libc::sigaction, libc::sigaction) = (zeroed(), zeroed());
            action.sa_sigaction = on_signal as Handler as usize;
            action.sa_flags = libc::SA_SIGINFO | libc::SA_RESTART;
            libc::sigaction(libc::SIGCHLD, &raw const action, &raw mut old);
            old.sa_sigaction
        });
    }
    signal_mask::unblock(libc::SIGCHLD);
}

/// Whether the test has left the handler in place.
fn is_installed() -> bool {
    // SAFETY: zeros are an empty action, and the call only fills it.
    unsafe {
        let mut action: libc::sigaction = zeroed();
        libc::sigaction(libc::SIGCHLD, null(), &raw mut action);
        action.sa_sigaction == on_signal as Handler as usize
    }
}

/// Returns whether the handler will run within [`SOON`].
fn keep_alarm_set() -> bool {
    IS_ALARM_SET.with(|flag| {
        let set = |alarm: &Option<Alarm>| alarm.as_ref().is_some_and(|alarm| alarm.set(SOON));
        let is_set = flag.swap(true, SeqCst) || is_installed() && ALARM.try_with(set) == Ok(true);
        if !is_set {
            flag.store(false, SeqCst);
        }
        is_set
    })
}

/// Waits for a call. It can give up at any time, and does so after [`SOON`] or a signal. Then [`poll`] tells what has happened.
pub(super) fn receive_soon(listener: &Listener) -> Option<SystemCall> {
    let buffer = BUFFER.with(UnsafeCell::get);
    // SAFETY: the buffer is this thread's. A signal from here on leaves its mark in it.
    unsafe { buffer.write_volatile(EMPTY) };
    compiler_fence(SeqCst);
    if IS_SIGNALLED.with(|flag| flag.load(SeqCst)) || !keep_alarm_set() {
        return None;
    }
    // SAFETY: the same.
    unsafe { listener.receive_into(buffer) }
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Polled {
    Readable,
    /// A child may have stopped or ended.
    Signalled,
    Closed,
    TimedOut,
}

pub(super) fn poll(descriptor: BorrowedFd<'_>, duration: Duration) -> Polled {
    let take_signal = || IS_SIGNALLED.with(|flag| flag.swap(false, SeqCst));
    TIMEOUT.with(|timeout| {
        timeout[0].store(duration.as_secs() as i64, SeqCst);
        timeout[1].store(duration.subsec_nanos().into(), SeqCst);
        if take_signal() {
            return Polled::Signalled;
        }
        let mut wait = libc::pollfd { fd: descriptor.as_raw_fd(), events: libc::POLLIN, revents: 0 };
        // SAFETY: the structures are those of the call, and may be written. glibc's function would copy the timeout.
        match unsafe {
            libc::syscall(libc::SYS_ppoll, &raw mut wait, 1_usize, timeout.as_ptr(), null::<u8>(), 0_usize)
        } {
            1 if wait.revents & libc::POLLIN != 0 => Polled::Readable,
            1 if wait.revents & libc::POLLHUP != 0 => Polled::Closed,
            count if take_signal() || count != 0 => Polled::Signalled,
            _ => Polled::TimedOut,
        }
    })
}
