//! [`Tap`]: a listener to the files in which the programs of a node write reports, wherever they put them.
//!
//! Not here: the calls that consult it (`syscalls::tap`).

use std::ffi::OsString;
use std::io;
use std::path::Path;

/// The process and thread of a call. A node uses no id twice until it goes down.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Caller {
    /// The id of the process.
    pub process: i32,
    /// The id of the thread.
    pub thread: i32,
}

/// How an open file came to be tapped.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Channel {
    /// A regular file that [`Tap::is_output`] names. It has nothing but reports.
    Dedicated,
    /// A device or pipe that it names, or a file that begins with [`Tap::mark`]. It may have other text, too.
    Shared,
}

/// Receives a copy of the bytes that a program and its descendants write to certain files.
///
/// A file that [`Tap::is_output`] names looks like a terminal to its writers, so that stdio flushes each line. A write to a tapped
/// file takes no time, so that no crash comes between a line and its delivery.
pub trait Tap {
    /// A program starts with `environment`, whose entries have the form `NAME=value`. The tap may change it.
    fn starts(&self, environment: &mut Vec<OsString>);

    /// A program opens `path`, or asks whether it exists.
    fn looks_for(&self, caller: Caller, path: &Path);

    /// Whether reports are written to `path`. Asked for the path as a program gives it, and then as it is resolved.
    fn is_output(&self, path: &Path) -> bool;

    /// A path is an output, too, if a program passes it to `open` as `getenv` has returned it for this variable. So a program may set
    /// the variable while it runs.
    fn variable(&self) -> &str;

    /// A program has tried to open such a path for writing.
    fn opens(&self, caller: Caller, path: &Path, result: io::Result<()>);

    /// Any other open file is tapped if its first write begins with these bytes.
    fn mark(&self) -> &[u8];

    /// A program writes `bytes`. They arrive also if the write then fails.
    fn receives(&self, caller: Caller, channel: Channel, bytes: &[u8]);
}
