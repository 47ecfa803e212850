//! The stacks of threads that crash or hang, as the crate `sim-debug` reads them. Without that crate there are none.
//!
//! Not here: where a report shows them (`sim_runtime::stacks`).

use super::{ProcessView, ThreadView};

/// A signal that an instruction has raised.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Fault {
    /// Its number.
    pub signal: i32,
    /// The memory that could not be accessed, if the processor tells.
    pub address: Option<u64>,
    /// The address of the instruction.
    pub instruction: u64,
}

/// The frames of a thread, as text.
pub struct Frames {
    /// The innermost first.
    pub lines: Vec<String>,
    /// The thread still handles the given fault, and the frames of that handler are left out.
    pub begin_at_fault: bool,
}

/// Reads stacks. It is registered with `inventory`.
pub struct FrameReader {
    /// The frames of a thread, whose latest fault is given.
    pub of_thread: fn(&ProcessView, &ThreadView, Option<Fault>) -> Frames,
    /// The stacks of all threads, as text.
    pub of_process: fn(&ProcessView) -> String,
}

inventory::collect!(FrameReader);
