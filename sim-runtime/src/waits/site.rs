//! A number for the current stack. Ten thousand tasks that wait at one line then need one lookup of names and lines.

/// A hash of the return addresses of the frames that are newer than the stack address `floor`. `None` if this system has no cheap way.
#[cfg(all(unix, any(target_arch = "x86_64", target_arch = "aarch64")))]
#[allow(unsafe_code, reason = "std does not give the addresses of a backtrace")]
pub fn of_caller(floor: usize) -> Option<u64> {
    use std::ffi::{c_int, c_void};

    const GO_ON: c_int = 0;
    const STOP: c_int = 5;

    type Visit = unsafe extern "C" fn(*mut c_void, *mut Walk) -> c_int;

    // std links the unwinder, which has these functions on all such systems.
    unsafe extern "C" {
        fn _Unwind_Backtrace(visit: Visit, walk: *mut Walk) -> c_int;
        fn _Unwind_GetIP(frame: *mut c_void) -> usize;
        fn _Unwind_GetCFA(frame: *mut c_void) -> usize;
    }

    #[repr(C)]
    struct Walk {
        floor: usize,
        hash: u64,
    }

    unsafe extern "C" fn visit(frame: *mut c_void, walk: *mut Walk) -> c_int {
        // SAFETY: the unwinder passes a valid frame, and the pointer that it was given.
        let (walk, address, stack) = unsafe { (&mut *walk, _Unwind_GetIP(frame), _Unwind_GetCFA(frame)) };
        walk.hash = crate::rng::mix(walk.hash, address as u64);
        if stack > walk.floor { STOP } else { GO_ON }
    }

    let mut walk = Walk { floor, hash: 0 };
    // SAFETY: `walk` outlives the call.
    unsafe { _Unwind_Backtrace(visit, &raw mut walk) };
    Some(walk.hash).filter(|hash| *hash != 0)
}

#[cfg(not(all(unix, any(target_arch = "x86_64", target_arch = "aarch64"))))]
/// This system has no cheap way.
pub fn of_caller(_floor: usize) -> Option<u64> {
    None
}
