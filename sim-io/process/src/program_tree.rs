//! The programs that a command has started, and how each has ended.
//!
//! Each `execve` adds a program. A process that has only forked still belongs to the program of its parent.

use std::cell::{Cell, Ref, RefCell};
use std::path::PathBuf;

/// One program of a command.
#[derive(Clone, Default, Debug)]
pub struct StartedProgram {
    /// Its arguments. Those of a script begin with its interpreter.
    pub words: Vec<String>,
    /// Its working directory at the start.
    pub folder: PathBuf,
    /// The id of its process.
    pub pid: i32,
    /// The index of the program that has started it. It has the same `pid` if this one has replaced it.
    pub parent: Option<usize>,
    /// The status of its process as a shell reports it. `None` while that runs.
    pub status: Option<u8>,
    /// The last bytes of its standard output and error, wherever those have led. Empty for the first program.
    pub printed: Vec<u8>,
    /// The same for the text that it has written to files through other descriptors.
    pub written: Vec<u8>,
}

/// The programs of a command, in the order of their starts.
#[derive(Default, Debug)]
pub struct ProgramTree {
    pub(crate) programs: RefCell<Vec<StartedProgram>>,
    pub(crate) running: Cell<Option<usize>>,
}

impl ProgramTree {
    /// All programs so far.
    pub fn programs(&self) -> Ref<'_, [StartedProgram]> {
        Ref::map(self.programs.borrow(), Vec::as_slice)
    }

    /// The index of the program that runs now, or has run last. In a listener for lines, that is their writer.
    pub fn running(&self) -> Option<usize> {
        self.running.get()
    }
}
