//! A timer that sends SIGCHLD to the simulator's thread, to end a wait that has no timeout of its own.
//!
//! Invariant: it expires once for each time that it is set, so a thread that no longer runs nodes gets at most one more signal.
#![allow(unsafe_code, reason = "timers are C's")]

use std::ffi::c_int;
use std::ptr::null;
use std::time::Duration;

use super::memory::zeroed;
use crate::abi::time::timespec;

pub(super) struct Alarm(c_int);

impl Alarm {
    /// For the calling thread. `None` if Linux allows no further timer.
    pub(super) fn new() -> Option<Self> {
        let (mut event, mut id): (libc::sigevent, c_int) = (zeroed(), 0);
        (event.sigev_notify, event.sigev_signo) = (libc::SIGEV_THREAD_ID, libc::SIGCHLD);
        // SAFETY: the structures are those of the call.
        let result = unsafe {
            event.sigev_notify_thread_id = libc::syscall(libc::SYS_gettid) as c_int;
            libc::syscall(libc::SYS_timer_create, libc::CLOCK_MONOTONIC, &raw const event, &raw mut id)
        };
        (result == 0).then(|| Self(id))
    }

    /// Returns whether it is set.
    pub(super) fn set(&self, after: Duration) -> bool {
        let setting = libc::itimerspec { it_interval: zeroed(), it_value: timespec(after) };
        // SAFETY: the structure is the one of this call.
        unsafe { libc::syscall(libc::SYS_timer_settime, self.0, 0, &raw const setting, null::<u8>()) == 0 }
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        // SAFETY: only an integer.
        unsafe { libc::syscall(libc::SYS_timer_delete, self.0) };
    }
}
