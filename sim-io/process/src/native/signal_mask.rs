//! Unblocks the signals that the simulator depends on. A process inherits its mask from whoever starts it.
#![allow(unsafe_code, reason = "signals are C's")]

use std::ffi::c_int;
use std::mem::zeroed;
use std::ptr::null_mut;

/// Unblocks `signal` in the calling thread. Allocates nothing.
pub(super) fn unblock(signal: c_int) {
    unblock_all(&[signal]);
}

/// The same for several signals, in one system call.
pub(super) fn unblock_all(signals: &[c_int]) {
    // SAFETY: zeros are an empty set.
    unsafe {
        let mut set = zeroed();
        for signal in signals {
            libc::sigaddset(&raw mut set, *signal);
        }
        libc::pthread_sigmask(libc::SIG_UNBLOCK, &raw const set, null_mut());
    }
}
