//! Intercepts libc calls of simulated code: clock, entropy, threads, files, variables, processors.
//!
//! std and most crates call libc for these. This crate defines functions of the same names, so that the linker binds every
//! caller in the executable to them:
//!
//! ```text
//!   Instant::now ──► clock_gettime (ours) ──a watcher on this thread?──no──► libc's, found by `dlsym(RTLD_NEXT)`
//!                                                      └──yes──► Watcher::clock_ns
//! ```
//!
//! | module | contents |
//! |---|---|
//! | [`host_call`] | kinds of host calls |
//! | [`watch`] | the watcher of a thread, which answers its calls |
//! | [`interrupt`] | backtrace of a thread that hangs |
//! | `statics` | the lines that change statics |
//! | `real_threads` | the threads that a test has started beside its simulation |
//! | [`support`] | supported platforms |
//! | `interpose` | the functions that replace libc's |
//! | `windows` | hash keys and random bytes on Windows |
//!
//! Invariants: without a watcher on the calling thread the real function answers, with its own result and `errno`; calls of
//! the watcher itself are not watched; nothing is allocated for a call.
//!
//! Not intercepted: raw system calls (rustix, getrandom 0.2 and earlier where they make them), vDSO reads without libc, calls
//! from shared libraries that bind to libc first (on macOS all of them do), processor instructions (`rdtsc`, `rdrand`), and
//! facts that the process already has (thread ids, addresses).
//!
//! The functions are compiled with the feature `interpose`, in executables, on Linux with glibc and on macOS. On macOS they
//! were never run ([`GuardSupport`]). Elsewhere `IS_ACTIVE` is false, and [`watched()`] only calls its argument. On Windows, the
//! feature intercepts hash keys and random bytes all the same.
//!
//! `unsafe` is in `watch` (a borrow kept in a thread-local slot for the length of a call), in `interpose` and `real_threads`
//! (calls of C), in `windows` (the import table), and in `interrupt` and `statics` (signals); each use says why it holds.

pub mod host_call;
pub mod watch;
pub mod interrupt;
pub mod statics;
pub mod real_threads;
pub mod support;
#[cfg(interposed)]
mod interpose;
#[cfg(redirected)]
mod windows;

pub use host_call::{Clock, HostCall, Variable};
#[cfg(interposed)]
pub use interpose::{Real, c_name};
pub use interrupt::ThreadSlot;
pub use support::GuardSupport;
pub use watch::exempt;
pub use watch::{ReadClock, Watcher, set_process_clock, set_thread_hook, unwatched, watched};

/// Whether host calls are intercepted: with the feature `interpose`, on a supported platform.
pub(crate) const IS_ACTIVE: bool = cfg!(interposed);

/// Whether hash keys and random bytes are intercepted: where `IS_ACTIVE` holds, and on Windows.
pub const ANSWERS_ENTROPY: bool = IS_ACTIVE || cfg!(redirected);

/// Has the functions linked in. Without a caller the linker would leave them out with the files that they are in.
pub fn link() {
    #[cfg(interposed)]
    interpose::link();
}
