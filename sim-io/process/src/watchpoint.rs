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

/// A function of Python or Java.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InterpretedFunction {
    /// As in a stack.
    pub name: String,
    /// The path of its source.
    pub file: String,
}

/// Returns the function that a thread of one interpreter runs. It gets a reader of that process's memory, and the thread's registers.
pub type FunctionFinder =
    std::rc::Rc<dyn Fn(&dyn Fn(u64, &mut [u8]) -> usize, &[u64]) -> Option<InterpretedFunction>>;
