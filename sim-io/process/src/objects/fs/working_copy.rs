//! A real folder as the origin of a folder on the disk: programs can change it, and an entry costs nothing until it is looked up.
//!
//! Invariant: a node learns no more of these files than of [readable ones](super::real).

use std::any::Any;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, fs};

use rustix::fs::{Access, access};
use sim_guard::unwatched;
use sim_io::fs::Attributes;
use sim_io::fs::inodes::{Inode, InodeExtras, Origin, SharedBytes};
use sim_ordered::CompactSort;

use super::Files;
use super::node::INSTALLED;
use super::real::{RealFile, describe};
use crate::mounts::ListingFilter;

struct RealEntry {
    path: PathBuf,
    number: u64,
    mode: u32,
    size: u64,
    modified: Duration,
    is_listed: ListingFilter,
}

impl fmt::Debug for RealEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.fmt(f)
    }
}

/// `None` unless there is a readable file, a folder or a link at `path`.
pub(crate) fn real_origin(path: PathBuf, is_listed: &ListingFilter) -> Option<Arc<dyn Origin>> {
    let RealFile { path, number, mode, size, modified, .. } = unwatched(|| {
        let real = path.symlink_metadata().ok()?;
        let is_readable = real.is_file() && access(&path, Access::READ_OK).is_ok();
        (is_readable || real.is_dir() || real.is_symlink()).then(|| describe(path, &real))
    })?;
    let (modified, is_listed) = (modified.unwrap_or(INSTALLED), is_listed.clone());
    Some(Arc::new(RealEntry { path, number, mode, size, modified, is_listed }))
}

/// The real path of an entry of a working copy.
pub(crate) fn copied_from(inode: &Inode) -> Option<PathBuf> {
    (&*inode.origin()? as &dyn Any).downcast_ref::<RealEntry>().map(|entry| entry.path.clone())
}

impl Origin for RealEntry {
    fn number(&self) -> u64 {
        self.number
    }

    fn links(&self) -> u32 {
        1
    }

    fn bytes(&self) -> Option<SharedBytes> {
        match self.mode & libc::S_IFMT {
            libc::S_IFDIR => None,
            libc::S_IFREG => Some(SharedBytes::of_file(self.path.clone(), self.size)),
            _ => Some(SharedBytes::of(Vec::new())),
        }
    }

    fn describe(&self, file: &mut Attributes, extras: &mut InodeExtras) {
        file.mode = self.mode;
        [file.created, file.accessed, file.modified, extras.changed] = [self.modified; 4];
        if self.mode & libc::S_IFMT == libc::S_IFLNK {
            extras.target = unwatched(|| fs::read_link(&self.path)).ok();
        }
    }

    fn child(&self, name: &OsStr) -> Option<Arc<dyn Origin>> {
        real_origin(self.path.join(name), &self.is_listed)
    }

    fn names(&self) -> Vec<OsString> {
        let mut names: Vec<_> = unwatched(|| {
            let entries = fs::read_dir(&self.path).into_iter().flatten().flatten();
            entries.filter(|entry| (self.is_listed)(&entry.path())).map(|entry| entry.file_name()).collect()
        });
        names.compact_sort();
        names
    }
}

impl Files {
    /// There, no readable file takes the place of one that a program has removed.
    pub(crate) fn is_in_working_copy(&self, path: &Path) -> bool {
        self.working_copies.borrow().iter().any(|folder| path.starts_with(folder))
    }
}
