//! Intercepts `ProcessPrng`, from which std's hash maps and the crate `getrandom` get their random bytes on Windows.
//!
//! ```text
//!   RandomState::new ──► slot in the import table of the executable ──► process_prng (ours) ──no watcher──► Windows' own
//! ```
//!
//! The slot is overwritten at run time. A function of the same name, as on Linux, would rely on the linker to prefer it to std's
//! import; the layout of the table is the same with every linker.
//! Not intercepted: calls from DLLs, and all other host calls.
#![allow(unsafe_code, reason = "the import table is raw memory")]

use std::ffi::{CStr, c_void};
use std::slice;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Once, OnceLock};

use crate::host_call::HostCall;
use crate::watch::ask;

type ProcessPrng = unsafe extern "system" fn(*mut u8, usize) -> i32;

#[link(name = "kernel32")]
unsafe extern "system" {
    fn GetModuleHandleW(name: *const u16) -> *mut c_void;
    fn VirtualProtect(address: *const c_void, len: usize, protection: u32, before: *mut u32) -> i32;
}

const PAGE_READWRITE: u32 = 4;

/// std asks for this many bytes for the keys of its hash maps.
const HASH_KEYS_BYTES: usize = 16;

static REAL: OnceLock<ProcessPrng> = OnceLock::new();

/// Redirects the calls of this executable. Only the first call has an effect.
#[inline]
pub(crate) fn install() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| slots_of(c"ProcessPrng").into_iter().for_each(redirect));
}

fn redirect(slot: *mut usize) {
    let mut protection = 0;
    // SAFETY: the slot is an aligned word of the executable, in which the loader has put the address of `ProcessPrng`. It is written
    // only while its page is writable, and atomically, since other threads may call through it. `REAL` is set before.
    unsafe {
        REAL.get_or_init(|| slot.cast::<ProcessPrng>().read());
        if VirtualProtect(slot.cast(), size_of::<usize>(), PAGE_READWRITE, &raw mut protection) != 0 {
            AtomicUsize::from_ptr(slot).store(process_prng as ProcessPrng as usize, Ordering::SeqCst);
            VirtualProtect(slot.cast(), size_of::<usize>(), protection, &raw mut protection);
        }
    }
}

/// The slots through which the executable calls an imported function. The offsets are those of the format PE32+.
fn slots_of(function: &CStr) -> Vec<*mut usize> {
    const OFFSET_OF_HEADER: usize = 0x3c;
    const IMPORTS_IN_HEADER: usize = 144;
    const LIBRARY_BYTES: usize = 20;
    const SLOTS_IN_LIBRARY: usize = 16;
    const IS_BY_NUMBER: usize = 1 << 63;
    const HINT_BYTES: usize = 2;

    let mut found = Vec::new();
    // SAFETY: the handle of the executable is the address of its image, which stays mapped. Each offset comes from the tables that
    // the loader has followed. The list of libraries and each list of names end with zeros, and so does each name.
    unsafe {
        let image = GetModuleHandleW(std::ptr::null()).cast::<u8>();
        let offset_at = |at: usize| image.add(at).cast::<u32>().read_unaligned() as usize;
        let imports = offset_at(offset_at(OFFSET_OF_HEADER) + IMPORTS_IN_HEADER);

        for library in (imports..).step_by(LIBRARY_BYTES).take_while(|library| offset_at(*library) != 0) {
            let names = image.add(offset_at(library)).cast::<usize>();
            let slots = image.add(offset_at(library + SLOTS_IN_LIBRARY)).cast::<usize>();

            let entries = (0..).map(|at| (at, names.add(at).read_unaligned()));
            for (at, name) in entries.take_while(|(_, name)| *name != 0) {
                if name & IS_BY_NUMBER == 0 && CStr::from_ptr(image.add(name + HINT_BYTES).cast()) == function
                {
                    found.push(slots.add(at));
                }
            }
        }
    }
    found
}

/// # Safety
/// `buffer` points to `len` bytes that may be written.
unsafe extern "system" fn process_prng(buffer: *mut u8, len: usize) -> i32 {
    const DONE: i32 = 1;
    if len == 0 {
        return DONE;
    }

    let host_call = if len == HASH_KEYS_BYTES { HostCall::HashKeys } else { HostCall::Entropy };
    let answered = ask(|watcher| {
        // SAFETY: says the caller. The bytes may be uninitialised, so they are set before a slice is made of them.
        let bytes = unsafe {
            buffer.write_bytes(0, len);
            slice::from_raw_parts_mut(buffer, len)
        };
        watcher.entropy(host_call, bytes);
    });
    // SAFETY: the real function has the same contract.
    answered.map_or_else(|| unsafe { REAL.wait()(buffer, len) }, |()| DONE)
}
