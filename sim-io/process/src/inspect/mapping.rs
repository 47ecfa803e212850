//! A range of a process's memory, and its file.

use std::ops::Range;
use std::path::PathBuf;

/// One line of `/proc/PID/maps`.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Mapping {
    /// The addresses.
    pub range: Range<u64>,
    /// The position of the first address in the file.
    pub offset: u64,
    /// `PROT_READ`.
    pub is_readable: bool,
    /// `PROT_WRITE`.
    pub is_writable: bool,
    /// `PROT_EXEC`.
    pub is_executable: bool,
    /// `MAP_SHARED`.
    pub is_shared: bool,
    /// The file, as the node names it. `None` for anonymous memory.
    pub path: Option<PathBuf>,
    /// The name of anonymous memory, such as `[heap]`.
    pub label: Option<String>,
    /// A path from which this process can read the file, until the run goes on.
    pub real: Option<PathBuf>,
}
