//! Finds the calls that try to write a file or to reach a server, for the machine's [`AttemptLog`].

use std::ffi::{c_int, c_long};

use ::syscalls::Sysno;

use super::table::{self, Kind};
use crate::abi::{Errno, Result};
use crate::machine::attempts::AttemptLog;
use crate::native::confinement::changes_metadata;
use crate::native::seccomp::{Answer, SystemCall};

pub(crate) fn note_attempt(log: &AttemptLog, call: &SystemCall, result: &Result<Answer>) {
    match (call.number, result) {
        (libc::SYS_listen, _) => log.has_listened.set(true),
        // The result comes later. Without a listener it is a refusal, since the node of a body is the only one.
        (libc::SYS_connect, Err(Errno(libc::EINPROGRESS))) if log.has_listened.get() => {}
        (libc::SYS_connect, Err(_)) => log.note_lacking_server(),
        (number, _) if changes_named_file(number, call.arguments) => log.has_written.set(true),
        _ => {}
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
    row.changes_files || changes_metadata(row.number)
}
