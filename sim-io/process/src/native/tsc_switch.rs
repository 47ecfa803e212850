//! Traps the time stamp counter in the simulator's thread too, while it answers the calls of a program.
//!
//! Linux writes a control register at each switch between a thread that traps the counter and one that does not. In a virtual
//! machine that is a quarter of the cost of a call.
//!
//! Invariant: no thread or process is started meanwhile, since it would inherit the trap. Code that reads the real clock, as some
//! allocators do, faults once; the handler ends the trap, and the instruction runs again.
#![allow(unsafe_code, reason = "signals are C's")]

use std::ffi::{c_int, c_void};
use std::mem::{transmute, zeroed};
use std::ptr::null;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use rustix::process::{TimeStampCounterReadability, set_time_stamp_counter_readability};

use super::{signal_mask, tsc};

thread_local! {
    static IS_TRAPPING: AtomicBool = const { AtomicBool::new(false) };
}

/// Usually that of std, which reports stack overflows.
static PREVIOUS: OnceLock<libc::sighandler_t> = OnceLock::new();

type Handler = extern "C" fn(c_int, *mut libc::siginfo_t, *mut c_void);

/// The calling thread traps the counter until this is dropped.
pub(crate) struct Trapping(());

impl Trapping {
    /// `None` if the test has replaced the handler.
    pub(crate) fn begin() -> Option<Self> {
        (action().sa_sigaction == on_fault as Handler as usize).then(|| {
            IS_TRAPPING.with(|flag| flag.store(true, SeqCst));
            tsc::trap();
            Self(())
        })
    }
}

impl Drop for Trapping {
    fn drop(&mut self) {
        end_trap();
    }
}

/// Returns whether there was one.
fn end_trap() -> bool {
    IS_TRAPPING.with(|flag| {
        if flag.load(SeqCst) {
            let _ = set_time_stamp_counter_readability(TimeStampCounterReadability::Readable);
        }
        flag.swap(false, SeqCst)
    })
}

fn action() -> libc::sigaction {
    // SAFETY: zeros are an empty action, and the call only fills it.
    unsafe {
        let mut action = zeroed();
        libc::sigaction(libc::SIGSEGV, null(), &raw mut action);
        action
    }
}

/// Before the first fork, so that all nodes inherit the same action.
pub(super) fn install_handler() {
    // Linux kills a process that faults while the signal is blocked.
    signal_mask::unblock(libc::SIGSEGV);
    PREVIOUS.get_or_init(|| {
        let old = action();
        if cfg!(target_arch = "x86_64")
            && old.sa_flags & libc::SA_SIGINFO != 0
            && old.sa_sigaction > libc::SIG_IGN
        {
            let new = libc::sigaction { sa_sigaction: on_fault as Handler as usize, ..old };
            // SAFETY: the handler makes one system call, or calls the old one.
            unsafe { libc::sigaction(libc::SIGSEGV, &raw const new, std::ptr::null_mut()) };
        }
        old.sa_sigaction
    });
}

/// A fault with another cause occurs again, and then reaches the previous handler.
#[inline(never)]
extern "C" fn on_fault(signal: c_int, info: *mut libc::siginfo_t, context: *mut c_void) {
    if !end_trap()
        && let Some(&previous) = PREVIOUS.get()
    {
        // SAFETY: it was installed with `SA_SIGINFO`.
        unsafe { transmute::<libc::sighandler_t, Handler>(previous)(signal, info, context) };
    }
}

#[cfg(all(test, target_arch = "x86_64"))]
mod tests {
    use super::*;

    fn is_trapped() -> bool {
        rustix::process::time_stamp_counter_readability() == Ok(TimeStampCounterReadability::RaiseSIGSEGV)
    }

    #[test]
    fn the_trap_ends_with_its_scope_or_at_the_first_reading() {
        install_handler();
        drop(Trapping::begin());
        assert!(!is_trapped());
        let _trapping = Trapping::begin();
        assert!(is_trapped());
        // SAFETY: the instruction only reads.
        assert_ne!(unsafe { std::arch::x86_64::_rdtsc() }, 0);
        assert!(!is_trapped());
    }
}
