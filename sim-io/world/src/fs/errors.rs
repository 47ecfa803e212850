//! The errors of a simulated disk, with the numbers that the operating system gives them.
//!
//! An error without a number has none on Linux either: std makes it, or only a simulation can.
//! Not here: when they occur (`syncs.rs`, `disk.rs`, `process.rs`).

use std::io::{Error, ErrorKind};

use crate::conventions::os_error;

/// Declares a function for each error that the kernel reports.
macro_rules! numbered {
    ($($(#[$doc:meta])* $name:ident = $number:ident),* $(,)?) => {
        $($(#[$doc])* #[cold] pub(super) fn $name() -> Error { os_error(libc::$number) })*
    };
}

numbered! {
    not_found = ENOENT,
    exists = EEXIST,
    not_a_folder = ENOTDIR,
    is_a_folder = EISDIR,
    folder_not_empty = ENOTEMPTY,
    /// The root is to be removed, renamed or replaced.
    root = EBUSY,
    name_too_long = ENAMETOOLONG,
    /// A folder is to get a second name.
    link_to_folder = EPERM,
    /// A folder is to be moved into itself.
    into_itself = EINVAL,
    /// ftruncate(2) of a file that is not open for writing.
    not_to_be_cut = EINVAL,
    bad_options = EINVAL,
    bad_seek = EINVAL,
    too_large = EFBIG,
    full = ENOSPC,
    /// The file is not open for reading, or not for writing.
    wrong_mode = EBADF,
    /// The disk failed.
    io_error = EIO,
}

/// Whether it is [`root`]. Some calls have another error for that.
pub(super) fn is_about_root(error: &Error) -> bool {
    error.kind() == ErrorKind::ResourceBusy
}

/// The handle belongs to an incarnation that has ended.
pub(super) fn process_gone() -> Error {
    Error::new(ErrorKind::BrokenPipe, "the process that opened this file is gone")
}

pub(super) fn bad_path() -> Error {
    Error::new(ErrorKind::InvalidInput, "a path has neither a prefix nor a NUL byte")
}

pub(super) fn not_text() -> Error {
    Error::new(ErrorKind::InvalidData, "the file is not valid UTF-8")
}

pub(super) fn short_read() -> Error {
    Error::new(ErrorKind::UnexpectedEof, "the file ends before the buffer is full")
}

/// A file is to be read as a whole that is too long for that.
pub(super) fn out_of_memory() -> Error {
    Error::from(ErrorKind::OutOfMemory)
}
