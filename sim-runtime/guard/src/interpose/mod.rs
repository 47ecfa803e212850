//! The functions that replace libc's.
//!
//! Each has the name and signature of the one that it replaces, so that the linker binds the callers in the
//! executable to it. The real one is the next of that name in search order, asked for once and kept; a raw system call
//! would go past the vDSO and cost a quarter of a microsecond a reading of the clock.
//!
//! | module | what is in it |
//! |---|---|
//! | `posix` | what Linux and macOS have in common |
//! | `linux` | `getrandom`, `syscall`, and what opens files, with glibc |
//! | `macos` | Apple's own clocks and random bytes |
#![allow(unsafe_code, reason = "these functions are C's")]

mod posix;
#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;

use std::ffi::{CStr, c_char, c_void};
use std::hint::black_box;
use std::mem::transmute_copy;
use std::slice;
use std::sync::atomic::{AtomicPtr, Ordering};

use libc::timespec;

use crate::host_call::{Clock, HostCall};
use crate::watch::{ask, process_clock_ns};

/// libc's function of a name, found at first use.
pub struct Real {
    name: &'static CStr,
    address: AtomicPtr<c_void>,
}

impl Real {
    /// Looks for nothing yet.
    pub const fn new(name: &'static CStr) -> Self {
        Self { name, address: AtomicPtr::new(std::ptr::null_mut()) }
    }

    /// As a function of type `F`.
    ///
    /// # Safety
    /// `F` must be the type of a pointer to the C function of that name.
    #[inline]
    pub unsafe fn get<F: Copy>(&self) -> F {
        const { assert!(size_of::<F>() == size_of::<*mut c_void>()) };
        let mut address = self.address.load(Ordering::Relaxed);
        if address.is_null() {
            address = self.find();
        }
        // SAFETY: `F` is a function pointer of that size, says the caller, and the address is that of the function.
        unsafe { transmute_copy::<*mut c_void, F>(&address) }
    }

    #[cold]
    fn find(&self) -> *mut c_void {
        // SAFETY: the name ends with a zero, and `dlsym` has no other demands.
        let address = unsafe { libc::dlsym(libc::RTLD_NEXT, self.name.as_ptr()) };
        if address.is_null() {
            // A libc without it. There is nobody to return an error to: the callers' contracts know none.
            std::process::abort();
        }
        self.address.store(address, Ordering::Relaxed);
        address
    }
}

/// Defines a function that reports the host call to the watcher, with the name in an argument if there is one, and then calls
/// libc's, unless the hook for calls answers.
macro_rules! passing {
    ($function:ident($($arg:ident: $type:ty),*) -> $result:ty, $host_call:expr $(, named $name:ident)? $(, hooked as $number:ident)?) => {
        /// Replaces libc's function of the same name.
        ///
        /// # Safety
        /// As of that.
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $function($($arg: $type),*) -> $result {
            static REAL: $crate::interpose::Real =
                $crate::interpose::Real::new($crate::interpose::c_name(concat!(stringify!($function), "\0")));
            $crate::watch::ask(|watcher| {
                let what: &[u8] = b"";
                $(
                    // SAFETY: the contract of the function: null or a string that ends with a zero.
                    let what = unsafe { $crate::interpose::text_at($name) }.unwrap_or(what);
                )?
                watcher.passed($host_call, what);
            });
            #[cfg(target_os = "linux")]
            let _arguments = [$($arg as u64),*];
            $(
                #[cfg(target_os = "linux")]
                // SAFETY: the caller keeps the contract of the function, which is that of the system call.
                if let Some(result) = unsafe { $crate::interpose::linux::ask_hook(libc::$number, &_arguments) } {
                    return result;
                }
            )?
            // SAFETY: the type is that of the C function, whose contract the caller keeps.
            unsafe { REAL.get::<unsafe extern "C" fn($($type),*) -> $result>()($($arg),*) }
        }
    };
}
use passing;

/// Defines a function that tells the watcher that it ends the process, and then does what libc's does.
macro_rules! ending {
    ($function:ident($($arg:ident: $type:ty)?)) => {
        /// Replaces libc's function of the same name.
        ///
        /// # Safety
        /// As of that.
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $function($($arg: $type)?) -> ! {
            static REAL: $crate::interpose::Real =
                $crate::interpose::Real::new($crate::interpose::c_name(concat!(stringify!($function), "\0")));
            $crate::watch::ask(|watcher| {
                watcher.ends_process(stringify!($function), $crate::interpose::is_in_signal_handler());
            });
            // SAFETY: the type is that of the C function, whose contract the caller keeps.
            unsafe { REAL.get::<unsafe extern "C" fn($($type)?) -> !>()($($arg)?) }
        }
    };
}
use ending;

/// Whether this thread runs on its signal stack, as it does after a stack overflow.
fn is_in_signal_handler() -> bool {
    // SAFETY: a `stack_t` of zeros is valid.
    let mut stack: libc::stack_t = unsafe { std::mem::zeroed() };
    // SAFETY: nothing is changed without a new stack, and the old one may be written to.
    let is_known = unsafe { libc::sigaltstack(std::ptr::null(), &raw mut stack) } == 0;
    is_known && stack.ss_flags & libc::SS_ONSTACK != 0
}

/// How long a blocking call blocks in reality when other threads may end it.
const MOST_REAL_NS: u64 = 1_000_000_000;

/// For how long a call that blocks for `duration_ns` blocks in reality before virtual time passes, if it does.
fn real_wait(duration_ns: u64) -> Option<timespec> {
    ask(|watcher| watcher.has_threads()).filter(|has_threads| *has_threads)?;
    let ns = duration_ns.min(MOST_REAL_NS);
    Some(timespec { tv_sec: (ns / NS_PER_S) as _, tv_nsec: (ns % NS_PER_S) as _ })
}

const NS_PER_S: u64 = 1_000_000_000;

/// In nanoseconds; nothing if it is not a duration.
fn ns_of(time: &timespec) -> Option<u64> {
    let (seconds, ns) = (u64::try_from(time.tv_sec).ok()?, u64::try_from(time.tv_nsec).ok()?);
    (ns < NS_PER_S).then(|| seconds.saturating_mul(NS_PER_S).saturating_add(ns))
}

/// The bytes of a C string.
///
/// # Safety
/// `name` is null, or points to a string that ends with a zero and stays for the time of `'a`.
unsafe fn text_at<'a>(name: *const c_char) -> Option<&'a [u8]> {
    // SAFETY: says the caller.
    (!name.is_null()).then(|| unsafe { CStr::from_ptr(name) }.to_bytes())
}

/// Converts a name that ends with a zero.
pub const fn c_name(name: &'static str) -> &'static CStr {
    match CStr::from_bytes_with_nul(name.as_bytes()) {
        Ok(name) => name,
        Err(_) => panic!("a name ends with its only zero"),
    }
}

/// Has the watcher fill the buffer; false when there is none.
///
/// # Safety
/// `buffer` points to `len` bytes that may be written, as the C functions demand.
unsafe fn fill(host_call: HostCall, buffer: *mut c_void, len: usize) -> bool {
    if len == 0 {
        return false;
    }
    ask(|watcher| {
        // SAFETY: says the caller. The bytes may be uninitialised, so they are set before a slice is made of them.
        let bytes = unsafe {
            buffer.cast::<u8>().write_bytes(0, len);
            slice::from_raw_parts_mut(buffer.cast::<u8>(), len)
        };
        watcher.entropy(host_call, bytes);
    })
    .is_some()
}

fn clock_of(id: libc::clockid_t) -> Clock {
    match id {
        libc::CLOCK_REALTIME => Clock::Wall,
        #[cfg(target_os = "linux")]
        libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => Clock::Wall,
        _ => Clock::Monotonic,
    }
}

/// What the clock of that id shows, in nanoseconds: the watcher's, or that of a process that is simulated as a whole.
/// Nothing without either.
#[inline]
fn watched_ns(id: libc::clockid_t) -> Option<u64> {
    let clock = clock_of(id);
    // A simulated process reads its CPU time and the rarer clocks with a system call.
    let is_common = matches!(id, libc::CLOCK_REALTIME | libc::CLOCK_MONOTONIC);
    #[cfg(target_os = "linux")]
    let is_common = is_common || (libc::CLOCK_MONOTONIC_RAW..=libc::CLOCK_BOOTTIME).contains(&id);
    ask(|watcher| watcher.clock_ns(clock)).or_else(|| if is_common { process_clock_ns(clock) } else { None })
}

/// Refers to every function of the platform, so that the linker takes the files in which they are.
pub(crate) fn link() {
    black_box(posix::functions());
    #[cfg(target_os = "linux")]
    black_box(linux::functions());
    #[cfg(target_os = "macos")]
    black_box(macos::functions());
}
