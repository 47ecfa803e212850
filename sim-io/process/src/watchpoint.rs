//! Types that the simulator shares with debuggers.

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

/// Returns the source file that a thread of one CPython runs. It gets a reader of that process's memory, and the thread's registers.
pub type PythonFiles = std::rc::Rc<dyn Fn(&dyn Fn(u64, &mut [u8]) -> usize, &[u64]) -> Option<String>>;
