//! The real paths in a system call of this process.

use std::ffi::{c_int, c_long};
use std::path::{Path, PathBuf, absolute};

use super::table::{self, Kind};
use crate::native::memory::Memory;

/// The absolute paths that a call names, in the order of its arguments. A call without a path names the file of its first argument.
pub fn named_by(number: c_long, arguments: [u64; 6]) -> Vec<PathBuf> {
    let kinds = table::row(number).map_or(&[][..], |row| row.arguments);
    let places = (0..kinds.len()).filter(|at| kinds[*at] == Kind::Path && arguments[*at] != 0);
    let paths = Vec::from_iter(places.map(|at| {
        let has_folder = at > 0 && kinds[at - 1] == Kind::Fd;
        real_path(if has_folder { arguments[at - 1] } else { libc::AT_FDCWD as u64 }, arguments[at])
    }));

    if paths.is_empty() && kinds.first() == Some(&Kind::Fd) {
        return Vec::from_iter(file_of(arguments[0]));
    }
    paths.into_iter().flatten().collect()
}

/// `folder` is a real descriptor, and `path` the address of a string.
pub(crate) fn real_path(folder: u64, path: u64) -> Option<PathBuf> {
    let path = Memory::OWN.path(path).ok()?;
    if folder as c_int == libc::AT_FDCWD {
        return absolute(path).ok();
    }
    Some(file_of(folder)?.join(path))
}

fn file_of(descriptor: u64) -> Option<PathBuf> {
    Path::new("/proc/self/fd").join((descriptor as c_int).to_string()).read_link().ok()
}
