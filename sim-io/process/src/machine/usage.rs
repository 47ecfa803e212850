//! The resources that a process has used, as `/proc` and `getrusage` report them.
//!
//! Invariant: the size of memory follows from the calls of the program. The pages that are really resident depend on the swapping
//! and the huge pages of the real machine, so a mapping counts as a whole, touched or not.

use std::cell::Cell;

use super::Process;
use super::facts::{FREE_MEMORY_BYTES, MEMORY_BYTES};

/// It stands for code and stacks. A function of the test stays at this size, because the mappings that it inherits differ from run
/// to run.
pub(crate) const LEAST_RESIDENT_KIB: u64 = 32 << 10;
/// All the memory that the node reports as used. A runtime that reserves terabytes must not conclude that it has to shed load.
const MOST_RESIDENT_KIB: u64 = (MEMORY_BYTES - FREE_MEMORY_BYTES) >> 10;

/// The reads or the writes of a process.
#[derive(Default)]
pub(crate) struct Transfers {
    pub(crate) calls: Cell<u64>,
    pub(crate) bytes: Cell<u64>,
}

impl Transfers {
    pub(crate) fn count(&self, bytes: usize) {
        self.calls.update(|calls| calls + 1);
        self.bytes.update(|before| before.wrapping_add(bytes as u64));
    }
}

#[derive(Default)]
pub(crate) struct Usage {
    pub(crate) reads: Transfers,
    pub(crate) writes: Transfers,
    /// The largest size that was measured, and that of the children that it has waited for.
    pub(crate) peak_kib: Cell<u64>,
    pub(crate) children_peak_kib: Cell<u64>,
}

impl Process {
    /// Measures its memory.
    pub(crate) fn resident_kib(&self) -> u64 {
        let is_measured = !self.has_ended() && self.space().image.executable.is_some();
        let data_kib = if is_measured { self.memory.data_kib() } else { 0 };
        let stacks_kib = self
            .threads
            .borrow()
            .values()
            .map(|thread| thread.stack_bytes.get() >> 10)
            .fold(0, u64::saturating_add);
        let kib = data_kib.saturating_sub(stacks_kib).clamp(LEAST_RESIDENT_KIB, MOST_RESIDENT_KIB);
        self.usage.peak_kib.update(|peak| peak.max(kib));
        kib
    }

    pub(crate) fn peak_kib(&self) -> u64 {
        self.resident_kib().max(self.usage.peak_kib.get())
    }
}
