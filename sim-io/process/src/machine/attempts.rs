//! Notes what the programs of a machine try, for [`Attempts`].

use std::cell::Cell;
use std::rc::Rc;

use super::Machine;
use super::hidden_files::is_optional;
use crate::test_environment::Attempts;

#[derive(Default)]
pub(crate) struct AttemptLog {
    pub(crate) has_listened: Cell<bool>,
    lacks_server: Cell<bool>,
}

impl AttemptLog {
    pub(crate) fn note_lacking_server(&self) {
        self.lacks_server.set(true);
    }
}

/// Reads the [`Attempts`] of the current node, also after it has gone down.
pub struct AttemptReader(Rc<Machine>);

impl AttemptReader {
    /// # Panics
    /// Outside a run.
    pub fn of_current_node() -> Self {
        Self(Machine::current())
    }

    /// The attempts so far.
    pub fn read(&self) -> Attempts {
        let hidden = self.0.files.real.hidden().into_iter().map(|file| file.path);
        Attempts {
            lacks_server: self.0.attempts.lacks_server.get(),
            lacking_files: hidden.filter(|path| !is_optional(path)).collect(),
            copied_files: self.0.files.missed.used.borrow().iter().cloned().collect(),
        }
    }
}
