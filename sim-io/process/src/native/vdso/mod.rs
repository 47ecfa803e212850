//! Clocks without a system call: two pages at a fixed address in every process of a node.
//!
//! ```text
//!   simulation ──before a thread runs──► Data ◄──reads── our vDSO, or `read_clock` in a closure
//!        ▲                                                    │
//!        └──────── HostCall::Busy, when no reading is free ───┘
//! ```
//!
//! On AArch64 an executable gets no vDSO, and reads clocks with system calls.
#![allow(unsafe_code, reason = "the pages are at a fixed address")]

#[cfg(target_arch = "x86_64")]
mod image;

use std::ffi::c_int;
use std::io;
use std::mem::offset_of;
use std::sync::LazyLock;
use std::time::Duration;

use sim_guard::Clock;

use super::host_call::HostCall;
use super::memory::{Memory, Plain};
use super::seccomp::SystemCall;
use super::tracee::Tracee;
use crate::abi::Result;

const PAGE_BYTES: usize = 4_096;
/// Far from the addresses that Linux, Go and the JVM choose.
const CODE: u64 = if cfg!(target_arch = "x86_64") { 0x6fff_0000_0000 } else { 0x4f_0000_0000 };
const DATA: u64 = CODE + PAGE_BYTES as u64;
/// A copy of the auxiliary vector follows the data.
const VECTOR: u64 = DATA + 256;
const MAX_VECTOR_ENTRIES: usize = 64;

const MAP_FLAGS: c_int = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED_NOREPLACE;
const PROTECTION: c_int = libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC;

/// The value of `AT_SYSINFO_EHDR`.
pub(crate) const ADDRESS: Option<u64> = if cfg!(target_arch = "x86_64") { Some(CODE) } else { None };

#[cfg(target_arch = "x86_64")]
static IMAGE: LazyLock<Vec<u8>> = LazyLock::new(image::build);
#[cfg(not(target_arch = "x86_64"))]
static IMAGE: LazyLock<Vec<u8>> = LazyLock::new(Vec::new);

/// The values that a process reads without a system call.
#[derive(Copy, Clone, Debug)]
#[repr(C)]
pub(crate) struct Data {
    pub(crate) monotonic_ns: u64,
    pub(crate) wall_ns: u64,
    /// A reading adds this to the time, and `reading_ns` to this.
    pub(crate) lead_ns: u64,
    pub(crate) reading_ns: u64,
    /// The phase of the run.
    pub(crate) phase: u64,
    pub(crate) processor: u64,
    /// Each reading of a clock subtracts one.
    pub(crate) free_readings: i64,
    /// A bit for each [`WatchedClock`] whose readings are announced by [`HostCall::Reading`].
    pub(crate) watched_clocks: u64,
}

/// The value of a clock is the number of its bit, and its offset in [`Data`].
#[derive(Copy, Clone)]
pub(crate) enum WatchedClock {
    Monotonic = offset_of!(Data, monotonic_ns) as isize,
    Wall = offset_of!(Data, wall_ns) as isize,
}

/// The clock whose reading `call` announces.
pub(crate) fn clock_of(call: &SystemCall) -> WatchedClock {
    if call.arguments[5] == WatchedClock::Wall as u64 { WatchedClock::Wall } else { WatchedClock::Monotonic }
}

// SAFETY: it consists of integers.
unsafe impl Plain for Data {}

impl Data {
    pub(crate) fn write(self, memory: Memory) -> Result<()> {
        memory.put(DATA, self)
    }
}

/// The lead after the readings that the process has made.
pub(crate) fn lead(memory: Memory) -> Result<Duration> {
    memory.get(DATA + offset_of!(Data, lead_ns) as u64).map(Duration::from_nanos)
}

/// Stops the clocks of a process until they are next shown. With `is_watched`, each reading is announced.
pub(crate) fn freeze(memory: Memory, is_watched: bool) -> Result<()> {
    let watched_clocks = if is_watched { u64::MAX } else { 0 };
    Data { reading_ns: 0, free_readings: i64::MAX, watched_clocks, ..memory.get(DATA)? }.write(memory)
}

/// Maps the pages in a process that has just begun a program.
pub(super) fn map(thread: &Tracee) -> Result<()> {
    map_at(thread, CODE, 2 * PAGE_BYTES as u64)?;
    thread.memory().write(CODE, &IMAGE)
}

/// Maps empty pages for code and its data.
pub(super) fn map_at(thread: &Tracee, address: u64, bytes: u64) -> Result<()> {
    let arguments = [address, bytes, PROTECTION as u64, MAP_FLAGS as u64, u64::MAX, 0];
    thread.call(libc::SYS_mmap, arguments, None).map(drop).map_err(|denial| denial.errno())
}

/// Maps the pages in this process, from which nodes inherit them. `vector` is their auxiliary vector.
pub(super) fn map_here(vector: &[[u64; 2]]) -> io::Result<()> {
    // Task nodes on AArch64 do not run beside executable memory without a file.
    let protection = if IMAGE.is_empty() { PROTECTION & !libc::PROT_EXEC } else { PROTECTION };
    // SAFETY: no mapping is replaced, and both copies fit into the new pages.
    unsafe {
        if libc::mmap(CODE as _, 2 * PAGE_BYTES, protection, MAP_FLAGS, -1, 0) == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        (CODE as *mut u8).copy_from(IMAGE.as_ptr(), IMAGE.len());
        (VECTOR as *mut [u64; 2]).copy_from(vector.as_ptr(), vector.len().min(MAX_VECTOR_ENTRIES));
    }
    Ok(())
}

pub(super) fn save_auxiliary_vector(memory: Memory, vector: &[[u64; 2]]) -> Result<()> {
    memory.put_all(VECTOR, vector)
}

/// The content of `/proc/self/auxv`. Linux's own copy has the real user and the real vDSO.
pub(crate) fn auxiliary_vector(memory: Memory) -> Result<Vec<u8>> {
    let entries = memory.array::<[u64; 2]>(VECTOR, MAX_VECTOR_ENTRIES)?.into_iter();
    let entries = entries.take_while(|[key, _]| *key != libc::AT_NULL).chain([[libc::AT_NULL, 0]]);
    Ok(entries.flatten().flat_map(u64::to_ne_bytes).collect())
}

/// In a node that runs a closure: the clock, in nanoseconds.
pub(super) fn read_clock(clock: Clock) -> u64 {
    let data = DATA as *mut Data;
    // SAFETY: every node has the page, and one thread of it runs at a time.
    unsafe {
        let free_readings = &raw mut (*data).free_readings;
        free_readings.write_volatile(free_readings.read_volatile() - 1);
        if free_readings.read_volatile() < 0 {
            HostCall::Busy.send(&[]);
        }
        let data = data.read_volatile();
        data.lead_ns + if clock == Clock::Wall { data.wall_ns } else { data.monotonic_ns }
    }
}

/// In a node that runs a closure: the phase of the run.
pub(super) fn read_phase() -> u64 {
    // SAFETY: as in `read_clock`.
    unsafe { (DATA as *const Data).read_volatile().phase }
}
