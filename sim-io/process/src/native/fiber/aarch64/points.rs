//! The code of AArch64 is not decoded, so its atomic operations are no points. A test with threads runs as a process there.

use super::{Caller, Origin, Probe};

/// It always fails.
pub fn install(_probes: &[Probe]) -> Result<(), &'static str> {
    Err("threads in a task node need an x86-64 processor")
}

pub(crate) fn set_gate(_is_open: bool) {}

pub(crate) fn origin_of(_caller: Caller) -> Origin {
    unreachable!("no operation is a point")
}
