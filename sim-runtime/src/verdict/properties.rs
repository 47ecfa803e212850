//! The properties and shapes of the failures that the simulator reports itself.

/// Begins a note in the evidence of a failure. Notes can depend on the machine, so they enter no digest.
pub const NOTE: &str = "\n  note: ";

/// The property of a run in which a thread outside the simulation woke a task.
pub const FOREIGN_WAKE: &str = "foreign wake";

/// The property of a run in which something on the real machine killed a node process.
pub const KILLED_FROM_OUTSIDE: &str = "a node process was killed from outside";

/// The property of a run in which a node used too much real memory.
pub const MEMORY_LIMIT: &str = "a node exceeds the memory limit";

/// The property of a failed test of a command. Its shape is the name of that test.
pub const FAILED_TEST: &str = "test";
/// The same for a test that does not end.
pub const ENDLESS_TEST: &str = "end of a test";
/// The property of a command that does not end, if no test is known to be the reason.
pub const ENDLESS_COMMAND: &str = "end";

/// The property of a run on a machine that lacks or forbids something that node processes need.
pub const UNFIT_MACHINE: &str = "node processes cannot start";

/// The property of a run in which a task node has tried something that only a process can do.
pub const NEEDS_PROCESS: &str = "a task node needs a process";

/// Its shape if the node calls `abort` or `_exit`.
pub const ENDS_ITS_PROCESS: &str = "ends its process";

/// The property of a run in which a node process holds a copy of a shared value.
pub const COPIED_VALUE: &str = "a node process cannot share a value";

/// The property of a failure that is a panic.
pub const PANIC: &str = "panic";
