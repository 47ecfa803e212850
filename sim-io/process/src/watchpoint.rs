//! Memory that the processor watches for a debugger.

/// 1, 2, 4 or 8 bytes, at a multiple of their number.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Watchpoint {
    /// The first byte.
    pub address: u64,
    /// The number of bytes.
    pub len: u8,
    /// Without this, only writes count.
    pub includes_reads: bool,
}
