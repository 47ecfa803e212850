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
            written: Vec::new(),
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
    pub(crate) fn note_printed(&self, transfer: Transfer) {
        self.note_output(transfer, |program, bytes| keep_last(&mut program.printed, bytes));
    }

    /// The same for a file, which may be a report of tests.
    pub(crate) fn note_written(&self, transfer: Transfer) {
        self.note_output(transfer, |program, bytes| {
            if !bytes.contains(&0) {
                keep_last(&mut program.written, bytes);
            }
        });
    }

    fn note_output(&self, mut transfer: Transfer, keep: impl FnOnce(&mut StartedProgram, &[u8])) {
        let Some(tree) = &self.launch.program_tree else { return };
        let Some(index) = self.program_index.get().filter(|index| *index > 0) else { return };

        let len = transfer.done();
        transfer.rewind();
        transfer.advance(len.saturating_sub(KEPT_BYTES));
        let bytes = transfer.peek(len.min(KEPT_BYTES)).unwrap_or_default();
        keep(&mut tree.programs.borrow_mut()[index], &bytes);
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

fn keep_last(kept: &mut Vec<u8>, bytes: &[u8]) {
    kept.extend(bytes);
    if kept.len() > 2 * KEPT_BYTES {
        kept.drain(..kept.len() - KEPT_BYTES);
    }
}
