//! The stacks of threads that crash or hang, as the crate `sim-debug` reads them. Without that crate there are none.
//!
//! Not here: where a report shows them (`sim_runtime::stacks`).

use std::ops::Range;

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

/// Where a thread is, for the explanation of a race.
#[derive(Default)]
pub struct Location {
    /// The innermost first.
    pub callers: Vec<Caller>,
    /// The memory that contains the global lock of its interpreter.
    pub interpreter: Option<Range<u64>>,
}

/// One frame. What is unknown is empty.
pub struct Caller {
    /// Its next instruction.
    pub address: u64,
    /// As in a stack.
    pub text: String,
    /// Demangled.
    pub function: String,
    /// The path of its source.
    pub file: String,
    /// The line in it, from 1.
    pub line: u32,
    /// The path of its program or library.
    pub binary: String,
    /// Whether it belongs to Python or Java.
    pub is_interpreted: bool,
    /// In an interpreter, what it works on.
    pub object: Option<Object>,
}

/// An object of an interpreter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Object {
    /// Of its reference count, which each use changes.
    pub address: u64,
    /// As in "`Pool` object".
    pub name: String,
}

/// Reads stacks. It is registered with `inventory`.
pub struct FrameReader {
    /// The frames of a thread, whose latest fault is given.
    pub of_thread: fn(&ProcessView, &ThreadView, Option<Fault>) -> Frames,
    /// The stacks of all threads, as text.
    pub of_process: fn(&ProcessView) -> String,
    /// With `true`, the location of the instruction that the thread has just run.
    pub locate: fn(&ProcessView, &ThreadView, bool) -> Location,
    /// For the CPython or the JVM that has code at an address.
    pub function_finder: fn(&ProcessView, u64) -> Option<super::FunctionFinder>,
}

inventory::collect!(FrameReader);
