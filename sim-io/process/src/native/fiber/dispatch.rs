//! Decides who answers a system call that was trapped.
//!
//! A call that the guard does not watch is the simulator's own, as when it reads symbols for a report. Linux runs those.

use std::ffi::c_long;
use std::mem::zeroed;
use std::rc::Rc;

use sim_guard::watch::if_watched;

use super::switch::{Registers, real_call};
use super::{BORN, Fiber, housekeeping, system_call, with_current};

/// Leaves `errno` as it was. An error is its negated number.
///
/// # Safety
/// The call is valid, and `registers` are those of its caller.
pub(super) unsafe fn answer(number: c_long, arguments: [u64; 6], registers: &Registers) -> i64 {
    // SAFETY: says the caller. `errno` is the thread's own.
    unsafe {
        let errno = *libc::__errno_location();
        let result = dispatch(number, arguments, registers);
        *libc::__errno_location() = errno;
        result
    }
}

/// # Safety
/// As for [`answer`].
unsafe fn dispatch(number: c_long, arguments: [u64; 6], registers: &Registers) -> i64 {
    // SAFETY: says the caller.
    unsafe {
        if let Some(request) = thread_request(number, arguments) {
            return start_thread(&request, registers);
        }
        if number == libc::SYS_exit {
            with_current(|fiber, kernel| {
                kernel.end();
                fiber.has_ended.set(true);
            });
            Fiber::suspend();
        }

        housekeeping::answer(number, arguments)
            .or_else(|| system_call(number, arguments))
            .unwrap_or_else(|| real_call(number, &arguments))
    }
}

/// The arguments of a call with which glibc starts a thread.
///
/// # Safety
/// The call is valid.
unsafe fn thread_request(number: c_long, arguments: [u64; 6]) -> Option<libc::clone_args> {
    const NEEDED: u64 =
        (libc::CLONE_THREAD | libc::CLONE_SETTLS | libc::CLONE_PARENT_SETTID | libc::CLONE_CHILD_CLEARTID)
            as u64;
    const FIRST_VERSION_BYTES: usize = 64;

    // SAFETY: the structure consists of integers.
    let mut request: libc::clone_args = unsafe { zeroed() };
    match number {
        // SAFETY: each version of the structure begins with the first.
        libc::SYS_clone3 => unsafe {
            (&raw mut request).cast::<u8>().copy_from(arguments[0] as *const u8, FIRST_VERSION_BYTES);
        },
        libc::SYS_clone => {
            [request.flags, request.stack, request.parent_tid, request.child_tid, request.tls, _] = arguments;
            if cfg!(target_arch = "aarch64") {
                std::mem::swap(&mut request.child_tid, &mut request.tls);
            }
        }
        _ => return None,
    }
    (request.flags & NEEDED == NEEDED).then_some(request)
}

/// # Safety
/// As for [`Fiber::cloned`].
unsafe fn start_thread(request: &libc::clone_args, registers: &Registers) -> i64 {
    let id = Fiber::new_id();
    // SAFETY: says the caller.
    let make = || unsafe { Fiber::cloned(request, registers, id) };

    match with_current(|_, kernel| if_watched(|| kernel.start_thread(&make))) {
        None => BORN.set(Rc::into_raw(make())),
        Some(Some(true)) => {}
        Some(_) => return -i64::from(libc::EAGAIN),
    }
    id.into()
}
