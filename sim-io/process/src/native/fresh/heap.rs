//! `malloc` and `mmap` of a node that runs a closure: the same addresses in every run.
//!
//! glibc's allocator cannot be reset. Its free lists are what earlier seeds have left, and its system calls depend on the number of
//! threads in the campaign. Its functions are redirected in the node only, so the test process is not affected.

use std::ffi::{CStr, c_int, c_long};
use std::ptr::null_mut;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use sim_guard::watch::if_watched;

use super::freed;
use super::size_classes::{Heap, SPAN_BYTES, usable_bytes};
use crate::native::fiber::points::{replace_gate, set_gate};

const PAGE_BYTES: usize = 4_096;

/// Regions below the executable, wherever Linux has put it.
pub(super) const PROGRAM_START: usize = 0x4000_0000_0000;
const INHERITED_START: usize = PROGRAM_START + SPAN_BYTES;
const MAPPINGS_START: usize = INHERITED_START + SPAN_BYTES;

static PROGRAM: Mutex<Heap> = Mutex::new(Heap::at(PROGRAM_START));
/// For allocations that depend on the test process: those before the program begins, inherited blocks that grow, and those of a
/// simulator that shares the process with a task node.
static INHERITED: Mutex<Heap> = Mutex::new(Heap::at(INHERITED_START));
static HAS_BEGUN: AtomicBool = AtomicBool::new(false);

/// Functions of libc, and their replacements.
pub(super) fn replacements() -> [(&'static CStr, *const ()); 9] {
    [
        (c"malloc", malloc as _),
        (c"calloc", calloc as _),
        (c"realloc", realloc as _),
        (c"free", free as _),
        (c"memalign", memalign as _),
        (c"aligned_alloc", memalign as _),
        (c"posix_memalign", posix_memalign as _),
        (c"malloc_usable_size", usable_size as _),
        (c"mmap", mmap as _),
    ]
}

/// All further allocations are the program's.
pub(super) fn begin_program() {
    HAS_BEGUN.store(true, Ordering::Relaxed);
}

/// No fiber is suspended meanwhile.
#[inline(always)]
fn with_heap<R>(heap: &Mutex<Heap>, change: impl FnOnce(&mut Heap) -> R) -> R {
    let has_points = replace_gate(false);
    let result = change(&mut heap.lock().unwrap_or_else(PoisonError::into_inner));
    set_gate(has_points);
    result
}

fn current_heap() -> &'static Mutex<Heap> {
    let has_points = replace_gate(false);
    let is_of_program =
        if has_points { if_watched(|| ()).is_some() } else { HAS_BEGUN.load(Ordering::Relaxed) };
    set_gate(has_points);
    if is_of_program { &PROGRAM } else { &INHERITED }
}

/// `None` for a block of glibc, and for null.
fn heap_of(block: *mut u8) -> Option<&'static Mutex<Heap>> {
    match block as usize {
        PROGRAM_START..INHERITED_START => Some(&PROGRAM),
        INHERITED_START..MAPPINGS_START => Some(&INHERITED),
        _ => None,
    }
}

fn allocate(heap: &Mutex<Heap>, len: usize, is_zeroed: bool) -> *mut u8 {
    let block = with_heap(heap, |heap| heap.allocate(len, is_zeroed));
    if block.is_null() {
        // SAFETY: every thread has its `errno`.
        unsafe { *libc::__errno_location() = libc::ENOMEM };
    }
    if freed::is_on() {
        freed::note_allocation(block);
    }
    block
}

/// As `calloc`, but never from the program's heap.
pub(super) fn zeros_of_simulator(len: usize) -> *mut u8 {
    with_heap(&INHERITED, |heap| heap.allocate(len, true))
}

extern "C" fn malloc(len: usize) -> *mut u8 {
    allocate(current_heap(), len, false)
}

extern "C" fn calloc(count: usize, each: usize) -> *mut u8 {
    allocate(current_heap(), count.saturating_mul(each), true)
}

extern "C" fn memalign(align: usize, len: usize) -> *mut u8 {
    malloc(len.max(align).min(SPAN_BYTES).next_power_of_two())
}

unsafe extern "C" fn posix_memalign(to: *mut *mut u8, align: usize, len: usize) -> c_int {
    if !align.is_power_of_two() || align < size_of::<usize>() {
        return libc::EINVAL;
    }
    let block = memalign(align, len);
    if block.is_null() {
        return libc::ENOMEM;
    }
    // SAFETY: the contract of the C function.
    unsafe { to.write(block) };
    0
}

unsafe extern "C" fn realloc(block: *mut u8, len: usize) -> *mut u8 {
    if block.is_null() {
        return malloc(len);
    }
    // SAFETY: the block is in use, by the contract of the C function. Its address names its heap.
    unsafe {
        if len == 0 {
            free(block);
            return null_mut();
        }
        let (heap, old_len) = (heap_of(block), usable_size(block));
        if heap.is_some() && (old_len / 2..=old_len).contains(&len) {
            return block;
        }
        let moved = allocate(heap.unwrap_or(&INHERITED), len, false);
        if !moved.is_null() {
            moved.copy_from_nonoverlapping(block, old_len.min(len));
            free(block);
        }
        moved
    }
}

/// A block of glibc is never used again.
pub(super) unsafe extern "C" fn free(mut block: *mut u8) {
    if freed::is_on() && matches!(block as usize, PROGRAM_START..INHERITED_START) {
        // No fiber is suspended while a table grows.
        let has_points = replace_gate(false);
        block = freed::exchange(block);
        set_gate(has_points);
    }
    if let Some(heap) = heap_of(block) {
        // SAFETY: as in `realloc`.
        with_heap(heap, |heap| unsafe { heap.free(block) });
    }
}

unsafe extern "C" fn usable_size(block: *mut u8) -> usize {
    const FLAGS: usize = 0b111;
    const IS_MAPPED_BY_GLIBC: usize = 0b010;
    if block.is_null() {
        return 0;
    }
    if heap_of(block).is_some() {
        return usable_bytes(block);
    }
    // SAFETY: glibc stores the size, with its overhead and flags, in the word before a block.
    let header = unsafe { block.cast::<usize>().sub(1).read() };
    let overhead = if header & IS_MAPPED_BY_GLIBC != 0 { 16 } else { 8 };
    (header & !FLAGS) - overhead
}

/// Proposes an address, because Linux would fill the gaps that the test process has left.
unsafe extern "C" fn mmap(
    mut address: usize,
    len: usize,
    protection: c_int,
    flags: c_int,
    fd: c_int,
    offset: i64,
) -> c_long {
    static MAPPED_BYTES: AtomicUsize = AtomicUsize::new(0);
    if address == 0 && len < SPAN_BYTES && flags & (libc::MAP_FIXED | libc::MAP_FIXED_NOREPLACE) == 0 {
        let before = MAPPED_BYTES.fetch_add(len.next_multiple_of(PAGE_BYTES), Ordering::Relaxed);
        address = MAPPINGS_START + before % SPAN_BYTES;
    }
    let [protection, flags, fd] = [protection, flags, fd].map(c_long::from);
    // SAFETY: the contract of the C function. A proposed address replaces nothing.
    unsafe { libc::syscall(libc::SYS_mmap, address, len, protection, flags, fd, offset) }
}
