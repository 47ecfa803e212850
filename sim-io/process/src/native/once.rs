//! Whether the calling thread is within the initialiser of a `Once`, on which `OnceLock`, `LazyLock` and `lazy_static` build.
#![allow(unsafe_code, reason = "std does not give the addresses of a backtrace")]

use std::ffi::{CStr, c_int, c_void};
use std::fs::File;
use std::sync::LazyLock;

use sim_binary::{Elf, Symbol, find};

/// The functions that call an initialiser, in std, `parking_lot` and `once_cell`, as both manglings spell them. None is inlined.
const CALLERS: [&CStr; 3] = [c"4Once4call", c"4Once14call_once_slow", c"3imp18initialize_or_wait"];

const GO_ON: c_int = 0;
const STOP: c_int = 5;

// std links the unwinder, which has these functions.
unsafe extern "C" {
    fn _Unwind_Backtrace(
        visit: unsafe extern "C" fn(*mut c_void, *mut bool) -> c_int,
        is_found: *mut bool,
    ) -> c_int;
    fn _Unwind_GetRegionStart(frame: *mut c_void) -> u64;
}

static ADDRESSES: LazyLock<Vec<u64>> = LazyLock::new(|| find_callers().unwrap_or_default());

#[expect(clippy::disallowed_methods, reason = "the executable is a real file")]
fn find_callers() -> Option<Vec<u64>> {
    let elf = Elf::of(File::open("/proc/self/exe").ok()?)?;
    let symbols = elf.symbols()?;
    // SAFETY: only integers.
    let base = unsafe { libc::getauxval(libc::AT_ENTRY) }.checked_sub(elf.header.entry)?;

    let is_caller = |symbol: &Symbol| {
        symbol.kind() == Symbol::FUNCTION
            && CALLERS.iter().any(|part| find(symbols.name(symbol), part).is_some())
    };
    Some(symbols.iter().filter(is_caller).map(|symbol| base + symbol.address).collect())
}

/// Its first call reads the executable.
pub(crate) fn is_initialising() -> bool {
    unsafe extern "C" fn visit(frame: *mut c_void, is_found: *mut bool) -> c_int {
        // SAFETY: the unwinder passes a valid frame, and the pointer that it was given.
        unsafe {
            *is_found = ADDRESSES.contains(&_Unwind_GetRegionStart(frame));
            if *is_found { STOP } else { GO_ON }
        }
    }

    sim_guard::unwatched(|| {
        LazyLock::force(&ADDRESSES);
        let mut is_found = false;
        // SAFETY: `is_found` outlives the call.
        unsafe { _Unwind_Backtrace(visit, &raw mut is_found) };
        is_found
    })
}
