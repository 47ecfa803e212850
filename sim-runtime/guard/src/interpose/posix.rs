//! What Linux and macOS have in common.

use std::ffi::{c_char, c_int, c_long, c_void};
use std::ptr::null_mut;

use libc::{clockid_t, pid_t, pthread_attr_t, pthread_t, size_t, sockaddr, socklen_t, timespec, timeval};

use super::{NS_PER_S, Real, ending, fill, ns_of, passing, real_wait, text_at, watched_ns};
use crate::host_call::{Clock, HostCall, Variable};
use crate::watch::{ask, call_thread_hook, has_thread_hook};

passing!(
    socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int,
    HostCall::Socket,
    hooked as SYS_socket
);
passing!(
    connect(fd: c_int, to: *const sockaddr, len: socklen_t) -> c_int,
    HostCall::Socket,
    hooked as SYS_connect
);
passing!(getcwd(buffer: *mut c_char, len: size_t) -> *mut c_char, HostCall::Folder);

type Start = extern "C" fn(*mut c_void) -> *mut c_void;

/// Replaces libc's function of the same name.
///
/// # Safety
/// As of that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn pthread_create(
    thread: *mut pthread_t,
    attributes: *const pthread_attr_t,
    start: Start,
    argument: *mut c_void,
) -> c_int {
    static REAL: Real = Real::new(c"pthread_create");
    ask(|watcher| watcher.passed(HostCall::Thread, b""));
    // SAFETY: the type is that of the C function.
    let real = unsafe {
        REAL.get::<unsafe extern "C" fn(*mut pthread_t, *const pthread_attr_t, Start, *mut c_void) -> c_int>()
    };
    if let Some(parent) = crate::real_threads::PARENT.take() {
        let mut result = 0;
        // SAFETY: the caller keeps the contract of the C function, and waits for its result.
        parent(&mut || result = unsafe { real(thread, attributes, start, argument) });
        return result;
    }
    if !has_thread_hook() {
        // SAFETY: the caller keeps the contract of the C function.
        let result = unsafe { real(thread, attributes, start, argument) };
        #[cfg(target_os = "linux")]
        if result == 0 {
            // SAFETY: it has succeeded.
            unsafe { crate::real_threads::note_start(thread, attributes) };
        }
        return result;
    }
    let hooked = Box::into_raw(Box::new((start, argument)));
    // SAFETY: as above; the new thread takes the box.
    let result = unsafe { real(thread, attributes, start_hooked, hooked.cast()) };
    if result != 0 {
        // SAFETY: there is no new thread.
        drop(unsafe { Box::from_raw(hooked) });
    }
    result
}

/// Calls the hook on a new thread, and then what the thread is for.
extern "C" fn start_hooked(hooked: *mut c_void) -> *mut c_void {
    // SAFETY: it is the box of `pthread_create`, for this thread alone.
    let (start, argument) = *unsafe { Box::from_raw(hooked.cast::<(Start, *mut c_void)>()) };
    call_thread_hook();
    start(argument)
}

/// Replaces libc's function of the same name.
///
/// # Safety
/// As of that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getentropy(buffer: *mut c_void, len: size_t) -> c_int {
    static REAL: Real = Real::new(c"getentropy");
    // Beyond this the real one refuses.
    const MOST: size_t = 256;
    // SAFETY: the contract of the function, which the caller keeps.
    if len <= MOST && unsafe { fill(HostCall::Entropy, buffer, len) } {
        return 0;
    }
    // SAFETY: the type is that of the C function, whose contract the caller keeps.
    unsafe { REAL.get::<unsafe extern "C" fn(*mut c_void, size_t) -> c_int>()(buffer, len) }
}

/// Replaces libc's function of the same name.
///
/// # Safety
/// As of that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getenv(name: *const c_char) -> *mut c_char {
    static REAL: Real = Real::new(c"getenv");
    // SAFETY: the contract of the function: null or a string that ends with a zero.
    let text = unsafe { text_at(name) };
    match text.and_then(|text| ask(|watcher| watcher.variable(text))).flatten() {
        Some(Variable::Unset) => null_mut(),
        // Callers may not write to it, as it may be the environment itself.
        Some(Variable::Set(value)) => value.as_ptr().cast_mut(),
        // SAFETY: the type is that of the C function, whose contract the caller keeps.
        None => unsafe { REAL.get::<unsafe extern "C" fn(*const c_char) -> *mut c_char>()(name) },
    }
}

/// Replaces libc's function of the same name.
///
/// # Safety
/// As of that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn sysconf(name: c_int) -> c_long {
    static REAL: Real = Real::new(c"sysconf");
    if [libc::_SC_NPROCESSORS_ONLN, libc::_SC_NPROCESSORS_CONF].contains(&name)
        && let Some(processors) = ask(|watcher| watcher.processors())
    {
        return processors as c_long;
    }
    // SAFETY: the type is that of the C function.
    unsafe { REAL.get::<unsafe extern "C" fn(c_int) -> c_long>()(name) }
}

/// Replaces libc's function of the same name.
///
/// # Safety
/// As of that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getpid() -> pid_t {
    static REAL: Real = Real::new(c"getpid");
    match ask(|watcher| watcher.process_id()) {
        Some(id) => id as pid_t,
        // SAFETY: the type is that of the C function.
        None => unsafe { REAL.get::<unsafe extern "C" fn() -> pid_t>()() },
    }
}

ending!(_exit(status: c_int));
ending!(_Exit(status: c_int));
ending!(abort());

/// What the watcher's clock of that id shows, in seconds and nanoseconds; nothing without a watcher.
#[inline]
fn watched_clock(id: clockid_t) -> Option<(i64, i64)> {
    let ns = watched_ns(id)?;
    Some(((ns / NS_PER_S) as i64, (ns % NS_PER_S) as i64))
}

/// Replaces libc's function of the same name.
///
/// # Safety
/// As of that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn clock_gettime(id: clockid_t, time: *mut timespec) -> c_int {
    static REAL: Real = Real::new(c"clock_gettime");
    if let Some((tv_sec, tv_nsec)) = watched_clock(id) {
        // SAFETY: the contract of the function: it may be written to.
        unsafe { time.write(timespec { tv_sec, tv_nsec }) };
        return 0;
    }
    // SAFETY: the type is that of the C function, whose contract the caller keeps.
    unsafe { REAL.get::<unsafe extern "C" fn(clockid_t, *mut timespec) -> c_int>()(id, time) }
}

/// Replaces libc's function of the same name.
///
/// # Safety
/// As of that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn gettimeofday(time: *mut timeval, zone: *mut c_void) -> c_int {
    static REAL: Real = Real::new(c"gettimeofday");
    if !time.is_null()
        && let Some((tv_sec, ns)) = watched_clock(libc::CLOCK_REALTIME)
    {
        let tv_usec = (ns / 1_000) as libc::suseconds_t;
        // SAFETY: the contract of the function: what is not null may be written to.
        unsafe { time.write(timeval { tv_sec, tv_usec }) };
        return 0;
    }
    // SAFETY: the type is that of the C function, whose contract the caller keeps.
    unsafe { REAL.get::<unsafe extern "C" fn(*mut timeval, *mut c_void) -> c_int>()(time, zone) }
}

/// Replaces libc's function of the same name.
///
/// # Safety
/// As of that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn nanosleep(duration: *const timespec, left: *mut timespec) -> c_int {
    static REAL: Real = Real::new(c"nanosleep");
    // SAFETY: the type is that of the C function.
    let real = unsafe { REAL.get::<unsafe extern "C" fn(*const timespec, *mut timespec) -> c_int>() };
    // SAFETY: the contract of the function: it may be read, or is null.
    if let Some(ns) = unsafe { duration.as_ref() }.and_then(ns_of) {
        if let Some(part) = real_wait(ns) {
            // SAFETY: both may be null or point to a `timespec`.
            unsafe { real(&raw const part, std::ptr::null_mut()) };
        }
        if ask(|watcher| watcher.block(Clock::Monotonic, ns)) == Some(true) {
            return 0;
        }
    }
    // SAFETY: the caller keeps the contract of the C function.
    let result = unsafe { real(duration, left) };
    #[cfg(target_os = "linux")]
    crate::real_threads::note_sleep();
    result
}

/// Where they are.
pub(super) fn functions() -> [*const (); 14] {
    [
        socket as *const (),
        connect as *const (),
        getenv as *const (),
        getcwd as *const (),
        pthread_create as *const (),
        getentropy as *const (),
        clock_gettime as *const (),
        gettimeofday as *const (),
        sysconf as *const (),
        getpid as *const (),
        nanosleep as *const (),
        _exit as *const (),
        _Exit as *const (),
        abort as *const (),
    ]
}
