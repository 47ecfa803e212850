//! Tells the stacks of calls apart, without resolving their symbols.
#![allow(unsafe_code, reason = "std does not give the addresses of a backtrace")]

use std::ffi::{c_int, c_void};

use sim_runtime::rng::mix;

const GO_ON: c_int = 0;

// std links the unwinder, which has these functions.
unsafe extern "C" {
    fn _Unwind_Backtrace(
        visit: unsafe extern "C" fn(*mut c_void, *mut u64) -> c_int,
        hash: *mut u64,
    ) -> c_int;
    fn _Unwind_GetIP(frame: *mut c_void) -> u64;
}

/// Of the return addresses of the calling thread.
pub(crate) fn hash() -> u64 {
    unsafe extern "C" fn visit(frame: *mut c_void, hash: *mut u64) -> c_int {
        // SAFETY: the unwinder passes a valid frame, and the pointer that it was given.
        unsafe { *hash = mix(*hash, _Unwind_GetIP(frame)) };
        GO_ON
    }

    let mut hash = 0;
    // SAFETY: `hash` outlives the call.
    unsafe { _Unwind_Backtrace(visit, &raw mut hash) };
    hash
}
