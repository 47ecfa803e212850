//! Enters a process in the tree of programs, if its command has one.

use super::Process;
use crate::objects::Transfer;
use crate::program_tree::StartedProgram;

/// Of the output of one program. A runner lists its failures last.
const KEPT_BYTES: usize = 256 << 10;

impl Process {
    /// The process has started a program with these `words`.
    pub(crate) fn note_program(&self, words: Vec<String>) {
        let Some(tree) = &self.launch.program_tree else { return };
        let mut programs = tree.programs.borrow_mut();

        let parent = self.program_index.replace(Some(programs.len()));
        let folder = self.folder.borrow().current_path();
        programs.push(StartedProgram {
            words,
            folder,
            pid: self.id.0,
            parent,
            status: None,
            printed: Vec::new(),
        });
        self.note_running();
    }

    /// The process runs from now on.
    pub(crate) fn note_running(&self) {
        if let Some(tree) = &self.launch.program_tree {
            tree.running.set(self.program_index.get());
        }
    }

    /// The process has written to a standard stream. It uses up the `transfer`.
    pub(crate) fn note_printed(&self, mut transfer: Transfer) {
        let Some(tree) = &self.launch.program_tree else { return };
        let Some(index) = self.program_index.get().filter(|index| *index > 0) else { return };
        let printed = &mut tree.programs.borrow_mut()[index].printed;

        let len = transfer.done();
        transfer.rewind();
        transfer.advance(len.saturating_sub(KEPT_BYTES));
        printed.extend(transfer.peek(len.min(KEPT_BYTES)).unwrap_or_default());
        if printed.len() > 2 * KEPT_BYTES {
            printed.drain(..printed.len() - KEPT_BYTES);
        }
    }

    /// The process has ended. Its status is that of all programs that it has started by `execve`.
    pub(crate) fn note_status(&self) {
        let Some(tree) = &self.launch.program_tree else { return };
        let mut programs = tree.programs.borrow_mut();

        let mut next = self.program_index.get();
        while let Some(index) = next.filter(|index| programs[*index].pid == self.id.0) {
            programs[index].status = self.shell_status();
            next = programs[index].parent;
        }
    }
}
