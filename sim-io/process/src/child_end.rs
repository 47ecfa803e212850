//! The end of a descendant of a program, whose parent may hide it.

/// The pipes that a process has as standard streams, by their inode numbers.
#[derive(Copy, Clone, Default, Debug)]
pub struct StandardPipes {
    /// Its standard input, if that is a pipe.
    pub input: Option<u64>,
    /// Its standard output, if that is a pipe.
    pub output: Option<u64>,
}

/// A descendant that has ended while the program still runs.
#[derive(Clone, Debug)]
pub struct ChildEnd {
    /// The file name of its executable, or of the interpreter of a script.
    pub program: String,
    /// The same for its parent.
    pub parent: String,
    /// Its status as a shell reports it, which adds 128 to a signal.
    pub status: u8,
    /// The pipes with which its program began.
    pub pipes: StandardPipes,
    /// Whether its parent has the same standard output.
    pub shares_output: bool,
}
