//! Tells whether two paths lead to the same file, also if it does not exist yet.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

/// Equal for all paths that lead to one file.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Identity {
    File {
        device: u64,
        inode: u64,
    },
    /// A folder, or nothing yet.
    Place(PathBuf),
}

impl Identity {
    /// `None` for a device or a pipe, where writing replaces nothing.
    pub(super) fn of(path: &Path) -> Option<Self> {
        match fs::metadata(path) {
            Ok(file) if file.is_file() => Some(Self::File { device: file.dev(), inode: file.ino() }),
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
