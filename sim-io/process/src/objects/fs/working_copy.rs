//! A real folder as the origin of a folder on the disk: programs can change it, and an entry costs nothing until it is looked up.
//!
//! Invariant: a node learns no more of these files than of [readable ones](super::real), apart from what its [`CopyRules`] say.

use std::any::Any;
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use std::{fmt, fs};

use rustix::fs::{Access, access};
use sim_guard::unwatched;
use sim_io::fs::Attributes;
use sim_ordered::CompactSort;
use sim_runtime::rng::hash_bytes;
use sim_world::fs::inodes::{Inode, InodeExtras, Origin, SharedBytes};

use super::Files;
use super::node::INSTALLED;
use super::real::{RealFile, describe, since_1970};
use crate::copy_rules::{AddedFile, CopyRules};

struct RealEntry {
    path: PathBuf,
    number: u64,
    mode: u32,
    size: u64,
    modified: Duration,
    changed: Duration,
    created: Duration,
    /// Those of an added file.
    added_bytes: Option<SharedBytes>,
    rules: Arc<CopyRules>,
}

impl fmt::Debug for RealEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.fmt(f)
    }
}

/// `None` unless there is a readable file, a folder or a link at `path`, or the rules add one.
pub(crate) fn real_origin(path: PathBuf, rules: &Arc<CopyRules>) -> Option<Arc<dyn Origin>> {
    if let Some(file) = rules.added.get(&path) {
        return Some(added_entry(path, libc::S_IFREG, file, rules));
    }

    let Ok(real) = unwatched(|| path.symlink_metadata()) else {
        let (_, first) = rules.added_below(&path).next()?;
        return Some(added_entry(path, libc::S_IFDIR | 0o755, first, rules));
    };
    let is_readable = real.is_file() && unwatched(|| access(&path, Access::READ_OK)).is_ok();
    if !is_readable && !real.is_dir() && !real.is_symlink() {
        return None;
    }

    let RealFile { path, number, mode, size, modified, .. } = unwatched(|| describe(path, &real));
    let [modified, changed, created] = match &rules.modified {
        Some(time_of) => {
            let modified = unwatched(|| time_of(&path, since_1970(real.mtime(), real.mtime_nsec())));
            // `uv` notes when a folder was created.
            let created = real.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
            [modified, since_1970(real.ctime(), real.ctime_nsec()), created.unwrap_or(modified)]
        }
        None => [modified.unwrap_or(INSTALLED); 3],
    };
    Some(Arc::new(RealEntry {
        path,
        number,
        mode,
        size,
        modified,
        changed,
        created,
        added_bytes: None,
        rules: rules.clone(),
    }))
}

/// An added file, or a folder that exists only for it.
fn added_entry(path: PathBuf, kind: u32, file: &AddedFile, rules: &Arc<CopyRules>) -> Arc<dyn Origin> {
    Arc::new(RealEntry {
        number: hash_bytes(0, path.file_name().unwrap_or_default().as_bytes()) >> 34 | 1 << 30,
        mode: kind | file.permissions,
        size: 0,
        modified: file.modified,
        changed: file.modified,
        created: file.modified,
        added_bytes: Some(file.bytes.clone()),
        rules: rules.clone(),
        path,
    })
}

/// The real path of an entry of a working copy.
pub(crate) fn copied_from(inode: &Inode) -> Option<PathBuf> {
    let origin = inode.origin()?;
    let entry = (&*origin as &dyn Any).downcast_ref::<RealEntry>()?;
    if entry.added_bytes.is_none() { Some(entry.path.clone()) } else { python_source(&entry.path) }
}

/// An added `__pycache__/pool.cpython-311.pyc` stands for `pool.py`, so that a replay can say that this has changed.
fn python_source(cache: &Path) -> Option<PathBuf> {
    let folder = cache.parent().filter(|folder| folder.ends_with("__pycache__"))?;
    let (module, _) = cache.file_name()?.to_str()?.split_once('.')?;
    Some(folder.with_file_name(format!("{module}.py")))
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
            libc::S_IFREG => {
                self.added_bytes.clone().or_else(|| Some(SharedBytes::of_file(self.path.clone(), self.size)))
            }
            _ => Some(SharedBytes::of(Vec::new())),
        }
    }

    fn describe(&self, file: &mut Attributes, extras: &mut InodeExtras) {
        file.mode = self.mode;
        [file.accessed, file.modified] = [self.modified; 2];
        (file.created, extras.changed) = (self.created, self.changed);
        if self.mode & libc::S_IFMT == libc::S_IFLNK {
            extras.target = unwatched(|| fs::read_link(&self.path)).ok();
        }
    }

    fn child(&self, name: &OsStr) -> Option<Arc<dyn Origin>> {
        real_origin(self.path.join(name), &self.rules)
    }

    fn names(&self) -> Vec<OsString> {
        let mut names: Vec<_> = unwatched(|| {
            let entries = fs::read_dir(&self.path).into_iter().flatten().flatten();
            entries
                .filter(|entry| (self.rules.is_listed)(&entry.path()))
                .map(|entry| entry.file_name())
                .collect()
        });
        let added = self.rules.added_below(&self.path).filter_map(|(within, _)| within.iter().next());
        names.extend(added.map(OsStr::to_owned));
        names.compact_sort();
        names.dedup();
        names
    }
}

impl Files {
    /// There, no readable file takes the place of one that a program has removed.
    pub(crate) fn is_in_working_copy(&self, path: &Path) -> bool {
        self.working_copies.borrow().iter().any(|folder| path.starts_with(folder))
    }
}
