//! Notes what the programs of a machine try, for [`Attempts`].

use std::cell::Cell;
use std::ffi::{c_int, c_long};
use std::rc::Rc;

use syscalls::Sysno;

use super::Machine;
use super::hidden_files::is_optional;
use crate::abi::{Errno, Result};
use crate::native::seccomp::{Answer, SystemCall};
use crate::syscalls::table::{self, Kind};
use crate::test_environment::Attempts;

#[derive(Default)]
pub(crate) struct AttemptLog {
    has_written: Cell<bool>,
    has_listened: Cell<bool>,
    lacks_server: Cell<bool>,
}

impl AttemptLog {
    pub(crate) fn note_call(&self, call: &SystemCall, result: &Result<Answer>) {
        match (call.number, result) {
            (libc::SYS_listen, _) => self.has_listened.set(true),
            // The result comes later, but a node without a listener of its own is the only one of its test.
            (libc::SYS_connect, Err(Errno(libc::EINPROGRESS))) if self.has_listened.get() => {}
            (libc::SYS_connect, Err(_)) => self.note_lacking_server(),
            (number, _) if changes_named_file(number, call.arguments) => self.has_written.set(true),
            _ => {}
        }
    }

    pub(crate) fn note_lacking_server(&self) {
        self.lacks_server.set(true);
    }
}

/// Whether a call is meant to create, change or remove the file at a path.
pub(crate) fn changes_named_file(number: c_long, arguments: [u64; 6]) -> bool {
    let Some(row) = table::row(number) else { return false };
    let Some(path_at) = row.arguments.iter().position(|kind| *kind == Kind::Path) else { return false };

    // Not every architecture has the older calls, so they are known by their names.
    let name = row.number.name();
    if row.number != Sysno::openat2 && name.starts_with("open") {
        const CHANGES: c_int = libc::O_WRONLY | libc::O_RDWR | libc::O_CREAT | libc::O_TRUNC;
        return arguments[path_at + 1] as c_int & CHANGES != 0;
    }
    row.changes_files
        || ["chmod", "chown", "utime", "setxattr", "removexattr"].iter().any(|it| name.contains(it))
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
            has_written: self.0.attempts.has_written.get(),
            lacks_server: self.0.attempts.lacks_server.get(),
            lacking_files: hidden.filter(|path| !is_optional(path)).collect(),
        }
    }
}
