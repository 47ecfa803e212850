//! Reads the stack of the calling thread, without resolving its symbols.
#![allow(unsafe_code, reason = "std does not give the addresses of a backtrace")]

use std::ffi::{CStr, c_int, c_void};
use std::fs::File;
use std::sync::LazyLock;

use sim_binary::{Elf, Symbol, find};
use sim_runtime::rng::mix;

/// The functions that call an initialiser, in std, `parking_lot` and `once_cell`, as both manglings spell them. None is inlined.
const OF_ONCE: [&CStr; 3] = [c"4Once4call", c"4Once14call_once_slow", c"3imp18initialize_or_wait"];

const GO_ON: c_int = 0;

// std links the unwinder, which has these functions.
unsafe extern "C" {
    fn _Unwind_Backtrace(
        visit: unsafe extern "C" fn(*mut c_void, *mut Callers) -> c_int,
        callers: *mut Callers,
    ) -> c_int;
    fn _Unwind_GetIP(frame: *mut c_void) -> u64;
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
            && OF_ONCE.iter().any(|part| find(symbols.name(symbol), part).is_some())
    };
    Some(symbols.iter().filter(is_caller).map(|symbol| base + symbol.address).collect())
}

/// The frames of a stack.
#[derive(Default)]
#[repr(C)]
pub(crate) struct Callers {
    /// Of their return addresses.
    pub(crate) hash: u64,
    /// Whether one runs the initialiser of a `Once`, on which `OnceLock`, `LazyLock` and `lazy_static` build.
    pub(crate) is_initialising: bool,
}

/// Its first call reads the executable.
pub(crate) fn read() -> Callers {
    unsafe extern "C" fn visit(frame: *mut c_void, callers: *mut Callers) -> c_int {
        // SAFETY: the unwinder passes a valid frame, and the pointer that it was given.
        unsafe {
            (*callers).hash = mix((*callers).hash, _Unwind_GetIP(frame));
            (*callers).is_initialising |= ADDRESSES.contains(&_Unwind_GetRegionStart(frame));
        }
        GO_ON
    }

    sim_guard::unwatched(|| {
        LazyLock::force(&ADDRESSES);
        let mut callers = Callers::default();
        // SAFETY: `callers` outlives the call.
        unsafe { _Unwind_Backtrace(visit, &raw mut callers) };
        callers
    })
}
