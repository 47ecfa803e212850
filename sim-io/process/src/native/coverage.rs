//! Adds the code coverage of node processes to that of the simulator, in an executable built with `-Cinstrument-coverage`.
//!
//! ```text
//!   fork ──► counters cleared ──► the node runs ──► counters added to the simulator's ──► kill or `execve`
//! ```
//!
//! A node cannot write a profile itself: it is usually killed, and its disk is simulated.
//!
//! Invariant: without instrumentation, nothing here makes a system call.
//! Not here: programs that a node executes, and LLVM's continuous mode, which moves the counters.
#![allow(unsafe_code, reason = "the counters and their symbols are LLVM's")]

use std::arch::global_asm;
use std::cell::RefCell;
use std::ffi::c_int;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{io, slice};

use super::memory::Memory;

// Stable Rust has weak symbols only in assembly. Unlike a search of the symbol table, they work in a stripped executable.
global_asm!(
    ".pushsection .data.rel.ro.sim_process_profiler, \"aw\"",
    ".balign 8",
    ".globl sim_process_profiler",
    "sim_process_profiler:",
    ".irp symbol, __start___llvm_prf_cnts, __stop___llvm_prf_cnts, __llvm_profile_write_file",
    ".weak \\symbol",
    ".hidden \\symbol",
    ".quad \\symbol",
    ".endr",
    ".popsection",
);

/// Addresses, or 0 where the executable has no such symbol.
#[repr(C)]
struct Profiler {
    counters_start: u64,
    counters_end: u64,
    write_file: u64,
}

unsafe extern "C" {
    #[link_name = "sim_process_profiler"]
    safe static PROFILER: Profiler;
}

/// Empty without instrumentation.
fn own_counters() -> &'static [AtomicU64] {
    let start = PROFILER.counters_start as *const AtomicU64;
    if start.is_null() || !start.is_aligned() {
        return &[];
    }

    let count = (PROFILER.counters_end - PROFILER.counters_start) as usize / size_of::<u64>();
    // SAFETY: the section is writable, consists of counters, and is mapped for as long as this code is.
    unsafe { slice::from_raw_parts(start, count) }
}

/// In a new node process: keeps `exit` from writing a profile to the simulated disk.
///
/// `__llvm_profile_set_dumped` would do that too, but `exit` would then print a note as the node's last words.
///
/// # Safety
/// The process has one thread.
pub(super) unsafe fn disable_writing() -> io::Result<()> {
    /// `xor eax, eax; ret`, or `mov w0, 0; ret`
    const RETURN_ZERO: &[u8] =
        if cfg!(target_arch = "x86_64") { b"\x31\xc0\xc3" } else { b"\x00\x00\x80\x52\xc0\x03\x5f\xd6" };

    if PROFILER.write_file == 0 {
        return Ok(());
    }
    File::options().write(true).open("/proc/self/mem")?.write_all_at(RETURN_ZERO, PROFILER.write_file)
}

/// The real processes that have a copy of the counters to themselves.
#[derive(Default, Debug)]
pub(super) struct Coverage(RefCell<Vec<c_int>>);

impl Coverage {
    /// Clears the counters of a new fork, since its parent reports those counts.
    pub(super) fn begin(&self, process: c_int) {
        let zeros = vec![0_u64; own_counters().len()];
        if !zeros.is_empty() && Memory(process).put_all(PROFILER.counters_start, &zeros).is_ok() {
            self.0.borrow_mut().push(process);
        }
    }

    pub(super) fn contains(&self, process: c_int) -> bool {
        self.0.borrow().contains(&process)
    }

    /// Takes the counts of a process that is about to lose its memory. Returns whether it was counting.
    pub(super) fn end(&self, process: c_int) -> bool {
        if !self.contains(process) {
            return false;
        }
        self.0.borrow_mut().retain(|other| *other != process);

        let mut counts = vec![0_u64; own_counters().len()];
        // It fails for a process that was killed from outside.
        if Memory(process).read(PROFILER.counters_start, &mut counts).is_ok() {
            add(&counts);
        }
        true
    }
}

/// In a fork that reports its own [`counts`].
pub(super) fn clear_counts() {
    let counters = own_counters();
    // SAFETY: the counters are writable, and this process has one thread.
    unsafe { counters.as_ptr().cast_mut().write_bytes(0, counters.len()) };
}

/// `None` without instrumentation.
pub(super) fn counts() -> Option<&'static [u8]> {
    let counters = own_counters();
    // SAFETY: the same memory. A count that changes while it is copied is off by that change.
    let bytes = unsafe { slice::from_raw_parts(counters.as_ptr().cast(), size_of_val(counters)) };
    Some(bytes).filter(|bytes| !bytes.is_empty())
}

/// `bytes` are the [`counts`] of a fork.
pub(super) fn add_counts(bytes: &[u8]) {
    let mut counts = vec![0_u64; bytes.len() / size_of::<u64>()];
    // SAFETY: no more bytes are copied than either side has.
    unsafe { counts.as_mut_ptr().cast::<u8>().copy_from(bytes.as_ptr(), size_of_val(&*counts)) };
    add(&counts);
}

fn add(counts: &[u64]) {
    /// Most code never runs in a node. `memcmp` skips its counters quickly even in an unoptimised build.
    const UNUSED: [u64; 64] = [0; 64];

    for (counters, counts) in own_counters().chunks(UNUSED.len()).zip(counts.chunks(UNUSED.len())) {
        if counts != UNUSED {
            for (counter, count) in counters.iter().zip(counts) {
                counter.fetch_add(*count, Ordering::Relaxed);
            }
        }
    }
}
