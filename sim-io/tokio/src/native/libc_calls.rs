//! Replaces functions of libc, as the guard does, for task nodes.
//!
//! Most are here for speed, since a trapped system call takes microseconds. Those that change files can also be called by a guard that has left its
//! node. Their arguments are registers, whatever their types in C.

use std::ffi::{CStr, CString, c_char, c_int, c_long};

use libc::addrinfo;
use sim_guard::{Real, c_name};
use sim_io::net::ToSocketAddrs;
use sim_process::confinement;
use sim_process::task::{self, FIRST_DESCRIPTOR};

use super::signal_pipe;

/// Defines `real::$name` for each function.
macro_rules! real_functions {
    ($($name:ident)*) => {
        #[allow(non_upper_case_globals, reason = "they are named after the functions")]
        mod real {
            use super::{Real, c_name};
            $(pub(super) static $name: Real = Real::new(c_name(concat!(stringify!($name), "\0")));)*
        }

        /// Before a fork. Otherwise a node process would search for them, or not, depending on what the test has called.
        pub(super) fn find_real_functions() {
            // SAFETY: nothing is called.
            $(std::hint::black_box((unsafe { real::$name.get::<*const ()>() }, $name as *const ()));)*
        }
    };
}

#[cfg(target_arch = "aarch64")]
const HERE: u64 = libc::AT_FDCWD as u64;

/// The call that glibc makes. AArch64 lacks the older calls, so there it is the last one.
macro_rules! call_of_glibc {
    ($number:ident $registers:tt) => {
        (libc::$number, $registers)
    };
    ($older:ident $older_registers:tt $number:ident $registers:tt) => {{
        #[cfg(target_arch = "x86_64")]
        let call = (libc::$older, $older_registers);
        #[cfg(target_arch = "aarch64")]
        let call = (libc::$number, $registers);
        call
    }};
}

/// Defines functions that only make a system call. `$first` runs for every caller. `$outside` answers other callers than task nodes, or
/// returns `None`.
macro_rules! system_calls {
    ($($name:ident($($argument:ident),*) = $($number:ident[$($register:expr),*])|+ $(after $first:expr,)? $(or $outside:expr)?;)*) => {
        real_functions!($($name)* socketpair getaddrinfo exit __cxa_atexit on_exit __register_atfork posix_spawnp posix_spawn_file_actions_init);
        $(
            #[unsafe(no_mangle)]
            #[allow(suspicious_runtime_symbol_definitions, reason = "the arguments are registers")]
            unsafe extern "C" fn $name($($argument: u64),*) -> c_long {
                $($first;)?
                let (number, registers) = call_of_glibc!($($number [$($register),*])+);
                // SAFETY: the caller keeps the contract of the function.
                unsafe {
                    if let Some(result) = answer(number, registers) {
                        return with_errno(result);
                    }
                    $(if let Some(result) = $outside {
                        return result;
                    })?
                    real::$name.get::<unsafe extern "C" fn($($argument: u64),*) -> c_long>()($($argument),*)
                }
            }
        )*
    };
}

// A waker or handle of a node's runtime can be used and dropped anywhere, also after the run. That leads to the last four.
system_calls! {
    unlink(path) = SYS_unlink[path, 0, 0, 0, 0, 0] | SYS_unlinkat[HERE, path, 0, 0, 0, 0];
    unlinkat(folder, path, flags) = SYS_unlinkat[folder, path, flags, 0, 0, 0];
    rmdir(path) = SYS_rmdir[path, 0, 0, 0, 0, 0] | SYS_unlinkat[HERE, path, libc::AT_REMOVEDIR as u64, 0, 0, 0];
    mkdir(path, mode) = SYS_mkdir[path, mode, 0, 0, 0, 0] | SYS_mkdirat[HERE, path, mode, 0, 0, 0];
    rename(old, new) = SYS_rename[old, new, 0, 0, 0, 0] | SYS_renameat2[HERE, old, HERE, new, 0, 0];
    linkat(from, old, to, new, flags) = SYS_linkat[from, old, to, new, flags, 0];
    symlink(target, path) = SYS_symlink[target, path, 0, 0, 0, 0] | SYS_symlinkat[target, HERE, path, 0, 0, 0];
    chmod(path, mode) = SYS_chmod[path, mode, 0, 0, 0, 0] | SYS_fchmodat[HERE, path, mode, 0, 0, 0];
    fchmod(fd, mode) = SYS_fchmod[fd, mode, 0, 0, 0, 0];
    futimens(fd, times) = SYS_utimensat[fd, 0, times, 0, 0, 0];
    chown(path, user, group) = SYS_chown[path, user, group, 0, 0, 0] | SYS_fchownat[HERE, path, user, group, 0, 0];
    truncate(path, len) = SYS_truncate[path, len, 0, 0, 0, 0];
    truncate64(path, len) = SYS_truncate[path, len, 0, 0, 0, 0];
    epoll_wait(fd, events, most, timeout) = SYS_epoll_wait[fd, events, most, timeout, 0, 0] | SYS_epoll_pwait[fd, events, most, timeout, 0, 8];
    sched_yield() = SYS_sched_yield[0, 0, 0, 0, 0, 0];
    epoll_create1(flags) = SYS_epoll_create1[flags, 0, 0, 0, 0, 0];
    eventfd(count, flags) = SYS_eventfd2[count, flags, 0, 0, 0, 0];
    bind(fd, address, len) = SYS_bind[fd, address, len, 0, 0, 0];
    listen(fd, backlog) = SYS_listen[fd, backlog, 0, 0, 0, 0];
    setsockopt(fd, level, name, value, len) = SYS_setsockopt[fd, level, name, value, len, 0];
    getsockopt(fd, level, name, value, len) = SYS_getsockopt[fd, level, name, value, len, 0];
    accept4(fd, address, len, flags) = SYS_accept4[fd, address, len, flags, 0, 0];
    recv(fd, bytes, len, flags) = SYS_recvfrom[fd, bytes, len, flags, 0, 0];
    recvfrom(fd, bytes, len, flags, from, from_len) = SYS_recvfrom[fd, bytes, len, flags, from, from_len];
    send(fd, bytes, len, flags) = SYS_sendto[fd, bytes, len, flags, 0, 0];
    sendto(fd, bytes, len, flags, to, to_len) = SYS_sendto[fd, bytes, len, flags, to, to_len];
    sendmsg(fd, message, flags) = SYS_sendmsg[fd, message, flags, 0, 0, 0];
    writev(fd, parts, count) = SYS_writev[fd, parts, count, 0, 0, 0];
    write(fd, bytes, len) = SYS_write[fd, bytes, len, 0, 0, 0] or wake_task_node(fd, len);
    epoll_ctl(fd, what, other, event) = SYS_epoll_ctl[fd, what, other, event, 0, 0] or is_of_task_node(fd).then_some(0);
    close(fd) = SYS_close[fd, 0, 0, 0, 0, 0] or is_of_task_node(fd).then_some(0);
    fcntl(fd, what, value) = SYS_fcntl[fd, what, value, 0, 0, 0]
        after signal_pipe::note_fcntl(fd as c_int, what as c_int),
        or (is_of_task_node(fd) && what as c_int == libc::F_GETFD).then_some(0);
}

/// Answers a system call unless it is for the real machine. An error is its negated number.
///
/// # Safety
/// As for the real call.
#[inline(always)]
pub(super) unsafe fn answer(number: c_long, arguments: [u64; 6]) -> Option<i64> {
    // SAFETY: the caller keeps the contract of the call.
    unsafe { task::system_call(number, arguments) }.or_else(|| confinement::answer_guard(number, arguments))
}

#[inline(always)]
fn with_errno(result: i64) -> c_long {
    if result >= 0 {
        return result;
    }
    // SAFETY: it is the calling thread's own.
    unsafe { *libc::__errno_location() = -result as c_int };
    -1
}

fn is_of_task_node(descriptor: u64) -> bool {
    descriptor as c_int >= FIRST_DESCRIPTOR
}

fn wake_task_node(descriptor: u64, len: u64) -> Option<c_long> {
    (is_of_task_node(descriptor) && len == 8).then(|| {
        task::signal_event(descriptor as c_int);
        8
    })
}

/// std calls this before it starts a program. glibc would then reject the descriptors of a task node, which are above the limit of open
/// files, and the program would get that error in place of a process.
#[unsafe(no_mangle)]
unsafe extern "C" fn posix_spawn_file_actions_init(actions: u64) -> c_int {
    task::refuse_in_task("starts a program");
    // SAFETY: the argument is a register, and the caller keeps the contract of the function.
    unsafe { real::posix_spawn_file_actions_init.get::<unsafe extern "C" fn(u64) -> c_int>()(actions) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn posix_spawnp(
    id: u64,
    file: u64,
    actions: u64,
    attributes: u64,
    words: u64,
    variables: u64,
) -> c_int {
    type Function = unsafe extern "C" fn(u64, u64, u64, u64, u64, u64) -> c_int;
    let mut error = 0;
    // SAFETY: the arguments are registers, and the caller keeps the contract of the function.
    confinement::start_program(file, &mut || unsafe {
        error = real::posix_spawnp.get::<Function>()(id, file, actions, attributes, words, variables);
        (id as *const c_int).as_ref().filter(|_| error == 0).copied()
    });
    error
}

/// It cannot only end the run: std lets no second thread exit, so the test would never end.
#[unsafe(no_mangle)]
unsafe extern "C" fn exit(status: c_int) -> ! {
    if task::is_inside() {
        sim_guard::unwatched(|| {
            eprintln!(
                "help: a task node cannot exit; return from its future, or use `on_tokio` or `SIM_TOKIO=process`"
            );
            sim_io::runtime::Handle::current().end_process("exit", false)
        });
    }
    // SAFETY: the type is that of the C function.
    unsafe { real::exit.get::<unsafe extern "C" fn(c_int) -> !>()(status) }
}

/// A handler for an exit or a fork would run on a thread of the test, where all calls are real. So the handlers of a task node never run,
/// like those of a killed process. Code coverage has registered its own before.
fn drops_handlers() -> bool {
    task::is_inside()
}

/// `atexit` and the statics of C++ call this.
#[unsafe(no_mangle)]
unsafe extern "C" fn __cxa_atexit(handler: u64, argument: u64, library: u64) -> c_int {
    if drops_handlers() {
        return 0;
    }
    // SAFETY: the arguments are registers, and the caller keeps the contract of the function.
    unsafe {
        real::__cxa_atexit.get::<unsafe extern "C" fn(u64, u64, u64) -> c_int>()(handler, argument, library)
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn on_exit(handler: u64, argument: u64) -> c_int {
    if drops_handlers() {
        return 0;
    }
    // SAFETY: the arguments are registers, and the caller keeps the contract of the function.
    unsafe { real::on_exit.get::<unsafe extern "C" fn(u64, u64) -> c_int>()(handler, argument) }
}

/// `pthread_atfork` calls this. The simulator forks for each node process.
#[unsafe(no_mangle)]
unsafe extern "C" fn __register_atfork(prepare: u64, parent: u64, child: u64, library: u64) -> c_int {
    type Function = unsafe extern "C" fn(u64, u64, u64, u64) -> c_int;
    if drops_handlers() {
        return 0;
    }
    // SAFETY: the arguments are registers, and the caller keeps the contract of the function.
    unsafe { real::__register_atfork.get::<Function>()(prepare, parent, child, library) }
}

/// glibc's own keeps the files that it has read in statics. Here it only gets addresses, for which it reads nothing.
#[unsafe(no_mangle)]
unsafe extern "C" fn getaddrinfo(
    host: *const c_char,
    service: *const c_char,
    hints: *const addrinfo,
    result: *mut *mut addrinfo,
) -> c_int {
    type Function =
        unsafe extern "C" fn(*const c_char, *const c_char, *const addrinfo, *mut *mut addrinfo) -> c_int;
    // SAFETY: the type is that of the C function, whose contract the caller keeps. Zeros are empty hints.
    unsafe {
        let real = real::getaddrinfo.get::<Function>();
        if !task::is_inside() || host.is_null() {
            return real(host, service, hints, result);
        }

        let address = sim_guard::unwatched(|| address_of(CStr::from_ptr(host)));
        let mut hints = hints.as_ref().copied().unwrap_or(std::mem::zeroed());
        hints.ai_flags = hints.ai_flags & !libc::AI_ADDRCONFIG | libc::AI_NUMERICHOST;

        // glibc knows further ways to write an address, such as `127.1`.
        let error = real(address.as_deref().map_or(host, CStr::as_ptr), service, &raw const hints, result);
        if error == libc::EAI_NONAME {
            task::note_unknown_host();
        }
        error
    }
}

fn address_of(host: &CStr) -> Option<CString> {
    let host = host.to_str().ok()?;
    let look_up = |name: &str| (name, 0).to_socket_addrs().ok()?.next();
    let address = look_up(host).or_else(|| look_up(&host.to_ascii_lowercase()))?;
    CString::new(address.ip().to_string()).ok()
}

#[unsafe(no_mangle)]
unsafe extern "C" fn socketpair(family: c_int, kind: c_int, protocol: c_int, pair: *mut [c_int; 2]) -> c_int {
    type Function = unsafe extern "C" fn(c_int, c_int, c_int, *mut [c_int; 2]) -> c_int;
    // SAFETY: the type is that of the C function, whose contract the caller keeps. Nobody else has the new descriptors yet.
    unsafe {
        let result = real::socketpair.get::<Function>()(family, kind, protocol, pair);
        if result == 0 {
            signal_pipe::note_pair(&mut *pair);
        }
        result
    }
}
