//! Waits for a descriptor and for the stop of a traced thread at once.
//!
//! Linux reports a stop only by `waitpid` and SIGCHLD, which it sends to the tracing thread. The handler sets the timeout of that
//! thread's `ppoll` to zero, so a signal just before the call ends it, too. Signals for two threads can merge, so a caller also
//! looks for stops after each timeout.
#![allow(unsafe_code, reason = "signals are C's")]

use std::ffi::{c_int, c_void};
use std::mem::{transmute, zeroed};
use std::os::fd::{AsRawFd, BorrowedFd};
use std::ptr::null;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::SeqCst};
use std::time::Duration;

use super::signal_mask;

thread_local! {
    static IS_SIGNALLED: AtomicBool = const { AtomicBool::new(false) };
    /// A `timespec`.
    static TIMEOUT: [AtomicI64; 2] = const { [AtomicI64::new(0), AtomicI64::new(0)] };
}

/// The handler that the test had installed.
static PREVIOUS: OnceLock<libc::sighandler_t> = OnceLock::new();

type Handler = extern "C" fn(c_int, *mut libc::siginfo_t, *mut c_void);

extern "C" fn on_signal(signal: c_int, info: *mut libc::siginfo_t, context: *mut c_void) {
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
    // SAFETY: zeros are an empty action, and the handler only uses atomics.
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
