//! Tells whether two paths lead to the same file, also if it does not exist yet.

use std::fs;
#[cfg(unix)]
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

/// Equal for all paths that lead to one file.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Identity {
    #[cfg(unix)]
    File { device: u64, inode: u64 },
    /// Stable Rust cannot read the number of a file on Windows, so hard links count as different files.
    #[cfg(not(unix))]
    File { path: PathBuf },
    /// A folder, or nothing yet.
    Place(PathBuf),
}

impl Identity {
    /// `None` for a device or a pipe, where writing replaces nothing.
    pub(super) fn of(path: &Path) -> Option<Self> {
        match fs::metadata(path) {
            #[cfg(unix)]
            Ok(file) if file.is_file() => Some(Self::File { device: file.dev(), inode: file.ino() }),
            #[cfg(not(unix))]
            Ok(file) if file.is_file() => Some(Self::File { path: resolved(path) }),
            Ok(other) if !other.is_dir() => None,
            _ => Some(Self::Place(resolved(path))),
        }
    }
}

/// The absolute path, without links and `..`, to which `path` will lead once its missing folders are created. Before that,
/// `missing/../old` looks like a path that does not exist.
pub fn resolved(path: &Path) -> PathBuf {
    let mut resolved = fs::canonicalize(".").unwrap_or_default();
    for part in path.components() {
        if part == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(part);
            resolved = fs::canonicalize(&resolved).unwrap_or(resolved);
        }
    }
    resolved
}
