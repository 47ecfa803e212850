//! What is there on Linux with glibc alone.
//!
//! `openat` and `syscall` are variadic in C. Defined with all arguments they are the same to a caller in the
//! calling conventions of Linux on x86-64 and AArch64, which pass variadic integers as they pass others; an argument
//! that was not given is passed on as it came, and not looked at by the real function either.

use std::ffi::{c_char, c_int, c_long, c_uint, c_void};
use std::slice;

use libc::{clockid_t, cpu_set_t, mode_t, pid_t, size_t, ssize_t, timespec};

use super::{Real, c_name, clock_of, ending, fill, ns_of, passing, real_wait, text_at, watched_ns};
use crate::host_call::HostCall;
use crate::real_threads::{around_wait, note_sleep};
use crate::watch::{ask, call_hook};

/// The result of a function that makes this system call, if the hook for calls answers it.
///
/// # Safety
/// As of the system call.
pub(super) unsafe fn ask_hook(number: c_long, arguments: &[u64]) -> Option<c_int> {
    let hook = call_hook()?;
    let mut registers = [0; 6];
    registers[..arguments.len()].copy_from_slice(arguments);

    // SAFETY: the caller keeps the contract of the system call.
    let result = unsafe { hook(number, registers) }? as c_int;
    if result < 0 {
        // SAFETY: it is the calling thread's own.
        unsafe { *libc::__errno_location() = -result };
    }
    Some(result.max(-1))
}

/// Defines a function that opens a file. The file that limits processors is not found by a caller that gets their number
/// from the watcher: std takes the smaller one.
macro_rules! opening {
    ($function:ident) => {
        /// Replaces libc's function of the same name.
        ///
        /// # Safety
        /// As of that.
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $function(path: *const c_char, flags: c_int, mut rest: ...) -> c_int {
            static REAL: Real = Real::new(c_name(concat!(stringify!($function), "\0")));
            let creates = flags & libc::O_CREAT != 0 || flags & libc::O_TMPFILE == libc::O_TMPFILE;
            // SAFETY: the contract of the function: a mode follows these flags.
            let mode: mode_t = if creates { unsafe { rest.next_arg() } } else { 0 };
            // SAFETY: the contract of the function: a string that ends with a zero.
            let name = unsafe { text_at(path) }.unwrap_or_default();
            if name == PROCESSOR_LIMITS && ask(|watcher| watcher.processors()).is_some() {
                // SAFETY: it is the calling thread's own.
                unsafe { *libc::__errno_location() = libc::ENOENT };
                return -1;
            }
            ask(|watcher| watcher.passed(HostCall::File, name));
            let arguments = [libc::AT_FDCWD as u64, path as u64, flags as u64, mode.into()];
            // SAFETY: the caller keeps the contract of the function, which is that of the system call.
            if let Some(result) = unsafe { ask_hook(libc::SYS_openat, &arguments) } {
                return result;
            }
            // SAFETY: the type is that of the C function, whose contract the caller keeps.
            unsafe {
                REAL.get::<unsafe extern "C" fn(*const c_char, c_int, ...) -> c_int>()(path, flags, mode)
            }
        }
    };
}

/// Where std begins to look for a limit on processors.
const PROCESSOR_LIMITS: &[u8] = b"/proc/self/cgroup";

opening!(open);
opening!(open64);
passing!(openat(dir: c_int, path: *const c_char, flags: c_int, mode: mode_t) -> c_int, HostCall::File, named path, hooked as SYS_openat);
passing!(openat64(dir: c_int, path: *const c_char, flags: c_int, mode: mode_t) -> c_int, HostCall::File, named path, hooked as SYS_openat);

ending!(quick_exit(status: c_int));

/// What std asks for when it needs keys for its hash maps: 16 bytes that may be weak, so as never to wait.
fn is_for_hash_keys(len: size_t, flags: c_uint) -> bool {
    len == 16 && flags & (libc::GRND_INSECURE | libc::GRND_NONBLOCK) != 0
}

/// Replaces libc's function of the same name.
///
/// # Safety
/// As of that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getrandom(buffer: *mut c_void, len: size_t, flags: c_uint) -> ssize_t {
    static REAL: Real = Real::new(c"getrandom");
    let host_call = if is_for_hash_keys(len, flags) { HostCall::HashKeys } else { HostCall::Entropy };
    // SAFETY: the contract of the function, which the caller keeps.
    if unsafe { fill(host_call, buffer, len) } {
        return len as ssize_t;
    }
    // SAFETY: the type is that of the C function, whose contract the caller keeps.
    unsafe { REAL.get::<unsafe extern "C" fn(*mut c_void, size_t, c_uint) -> ssize_t>()(buffer, len, flags) }
}

/// Replaces libc's function of the same name.
///
/// # Safety
/// As of that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn sched_getaffinity(pid: pid_t, len: size_t, set: *mut cpu_set_t) -> c_int {
    static REAL: Real = Real::new(c"sched_getaffinity");
    if pid == 0
        && let Some(processors) = ask(|watcher| watcher.processors())
    {
        // SAFETY: the contract of the function: `len` bytes may be written to.
        let bytes = unsafe {
            set.cast::<u8>().write_bytes(0, len);
            slice::from_raw_parts_mut(set.cast::<u8>(), len)
        };
        for processor in 0..processors.min(8 * len) {
            bytes[processor / 8] |= 1 << (processor % 8);
        }
        return 0;
    }
    // SAFETY: the type is that of the C function, whose contract the caller keeps.
    unsafe { REAL.get::<unsafe extern "C" fn(pid_t, size_t, *mut cpu_set_t) -> c_int>()(pid, len, set) }
}

/// Replaces libc's function of the same name.
///
/// # Safety
/// As of that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn clock_nanosleep(
    id: clockid_t,
    flags: c_int,
    time: *const timespec,
    left: *mut timespec,
) -> c_int {
    type Function = unsafe extern "C" fn(clockid_t, c_int, *const timespec, *mut timespec) -> c_int;
    static REAL: Real = Real::new(c"clock_nanosleep");
    // SAFETY: the type is that of the C function.
    let real = unsafe { REAL.get::<Function>() };
    // SAFETY: the contract of the function: it may be read, or is null.
    let ns = unsafe { time.as_ref() }.and_then(ns_of).and_then(|ns| match flags {
        libc::TIMER_ABSTIME => Some(ns.saturating_sub(watched_ns(id)?)),
        _ => Some(ns),
    });
    if let Some(ns) = ns {
        if let Some(part) = real_wait(ns) {
            // SAFETY: the last argument may be null, the one before points to a `timespec`.
            unsafe { real(libc::CLOCK_MONOTONIC, 0, &raw const part, std::ptr::null_mut()) };
        }
        if ask(|watcher| watcher.block(clock_of(id), ns)) == Some(true) {
            return 0;
        }
    }
    // SAFETY: the caller keeps the contract of the C function.
    let result = unsafe { real(id, flags, time, left) };
    note_sleep();
    result
}

/// What a thread expects that waits for a `Mutex` of std. It waits for no work.
const CONTENDED: u32 = 2;

type Syscall = unsafe extern "C" fn(c_long, c_long, c_long, c_long, c_long, c_long, c_long) -> c_long;

/// Replaces libc's function of the same name, through which std and parking_lot wait for locks, channels and other
/// threads. All other system calls pass by.
///
/// # Safety
/// As of that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn syscall(
    number: c_long,
    a: c_long,
    b: c_long,
    c: c_long,
    d: c_long,
    e: c_long,
    f: c_long,
) -> c_long {
    static REAL: Real = Real::new(c"syscall");
    // SAFETY: the type is that of the C function, with all its arguments.
    let real = unsafe { REAL.get::<Syscall>() };
    if number == libc::SYS_futex {
        // SAFETY: the caller keeps the contract of the system call.
        let result = unsafe { timed_wait(real, a, b as c_int, c, d as *const timespec) };
        if let Some(result) = result {
            return result;
        }
    }
    // SAFETY: the caller keeps the contract of the C function.
    let call = || unsafe { real(number, a, b, c, d, e, f) };
    let is_wait = matches!(b as c_int & libc::FUTEX_CMD_MASK, libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET);
    if number == libc::SYS_futex && is_wait && c as u32 != CONTENDED { around_wait(call) } else { call() }
}

/// `futex` of an operation that waits until a time; nothing for all others. Without a time only another thread can end
/// the wait, so it is a real one.
///
/// # Safety
/// As of the system call, which `real` makes.
unsafe fn timed_wait(
    real: Syscall,
    word: c_long,
    operation: c_int,
    expected: c_long,
    time: *const timespec,
) -> Option<c_long> {
    let id = match operation & libc::FUTEX_CLOCK_REALTIME {
        0 => libc::CLOCK_MONOTONIC,
        _ => libc::CLOCK_REALTIME,
    };
    let is_absolute = match operation & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAIT => false,
        libc::FUTEX_WAIT_BITSET => true,
        _ => return None,
    };
    // SAFETY: the contract of these operations: it may be read, or is null.
    let ns = ns_of(unsafe { time.as_ref() }?)?;
    let ns = if is_absolute { ns.saturating_sub(watched_ns(id)?) } else { ns };
    if let Some(part) = real_wait(ns) {
        let wait = c_long::from(libc::FUTEX_WAIT | operation & libc::FUTEX_PRIVATE_FLAG);
        // SAFETY: the word is the caller's, and the time is a `timespec`.
        let result =
            unsafe { real(libc::SYS_futex, word, wait, expected, (&raw const part) as c_long, 0, 0) };
        // SAFETY: every thread has its `errno`.
        if result != -1 || unsafe { *libc::__errno_location() } != libc::ETIMEDOUT {
            return Some(result);
        }
    }
    if ask(|watcher| watcher.block(clock_of(id), ns)) != Some(true) {
        return None;
    }
    // SAFETY: as above.
    unsafe { *libc::__errno_location() = libc::ETIMEDOUT };
    Some(-1)
}

/// Where they are.
pub(super) fn functions() -> [*const (); 9] {
    [
        open as *const (),
        open64 as *const (),
        openat as *const (),
        openat64 as *const (),
        getrandom as *const (),
        sched_getaffinity as *const (),
        clock_nanosleep as *const (),
        syscall as *const (),
        quick_exit as *const (),
    ]
}
