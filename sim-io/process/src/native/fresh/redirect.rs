//! Overwrites the first instructions of functions of libc and of the kernel's vDSO, in the memory of a new node process.

use std::ffi::{CStr, c_long};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::LazyLock;

use rustix::fs::{Mode, OFlags};

use super::heap;
use crate::native::confinement::UNCHECKED_MODE;

/// The test process may have the addresses of these functions, which show the real machine.
const VDSO_FUNCTIONS: [(&CStr, c_long); 6] = [
    (c"__vdso_clock_gettime", libc::SYS_clock_gettime),
    (c"__vdso_clock_getres", libc::SYS_clock_getres),
    (c"__vdso_gettimeofday", libc::SYS_gettimeofday),
    (c"__vdso_time", libc::SYS_time),
    (c"__vdso_getcpu", libc::SYS_getcpu),
    (c"__vdso_getrandom", libc::SYS_getrandom),
];

/// Addresses, and the code for each. Functions are aligned to 16 bytes, so there is room for it.
static PATCHES: LazyLock<Vec<(u64, Vec<u8>)>> = LazyLock::new(|| {
    let allocator = heap::replacements().map(|(name, to)| Some((find(c"libc.so.6", name)?, jump(to))));
    // A part of an allocator must not be replaced.
    let mut patches = allocator.into_iter().collect::<Option<Vec<_>>>().unwrap_or_default();
    let vdso =
        VDSO_FUNCTIONS.map(|(name, number)| Some((find(c"linux-vdso.so.1", name)?, system_call(number))));
    patches.extend(vdso.into_iter().flatten());
    patches
});

/// In the simulation, before the first fork.
pub(super) fn find_functions() {
    LazyLock::force(&PATCHES);
}

/// # Safety
/// The process has one thread.
pub(super) unsafe fn apply() -> io::Result<()> {
    // Unlike a store, this needs no writable code.
    let memory = File::from(rustix::fs::open(
        "/proc/self/mem",
        OFlags::WRONLY | OFlags::CLOEXEC,
        Mode::from_bits_retain(UNCHECKED_MODE),
    )?);
    PATCHES.iter().try_for_each(|(address, code)| memory.write_all_at(code, *address))
}

fn find(library: &CStr, name: &CStr) -> Option<u64> {
    // SAFETY: both names end with a zero, and no library is loaded.
    let address = unsafe {
        let library = libc::dlopen(library.as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD);
        if library.is_null() { library } else { libc::dlsym(library, name.as_ptr()) }
    };
    (!address.is_null()).then_some(address as u64)
}

/// `mov rax, to; jmp rax`
fn jump(to: *const ()) -> Vec<u8> {
    [&[0x48, 0xb8][..], &(to as u64).to_le_bytes(), &[0xff, 0xe0]].concat()
}

/// `mov eax, number; syscall; ret`
fn system_call(number: c_long) -> Vec<u8> {
    [&[0xb8][..], &(number as u32).to_le_bytes(), &[0x0f, 0x05, 0xc3]].concat()
}
