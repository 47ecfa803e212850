//! Readable files of the real machine. The simulator opens them, and only for reading.
//!
//! Invariant: a node sees their names, types, contents, and whether they are executable or private. Inode numbers, owners, times
//! and the order of entries are made up. The exceptions are [`cached_time`], and the times that a test command sees.
//! Not here: which files are visible (`native::grants`).

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ffi::OsStr;
use std::ffi::OsString;
use std::fs::{self, File, Metadata};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use sim_guard::unwatched;
use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::rng::hash_bytes;

use super::node::BLOCK_BYTES;
use crate::abi::{Result, require};
use crate::consulted::{self, Aspect};
use crate::native::grants::Grants;

/// The simulator keeps this many real files open for a machine, however many its programs open.
const MAX_OPEN: usize = 4;
const MAX_HIDDEN: usize = 32;

pub(crate) struct RealFile {
    /// On the real machine.
    pub(crate) path: PathBuf,
    pub(super) number: u64,
    pub(super) mode: u32,
    pub(super) size: u64,
    pub(super) modified: Option<Duration>,
    was_consulted: Cell<bool>,
    was_opened: Cell<bool>,
}

/// A real file that a program has looked for and may not see.
#[derive(Clone, Debug)]
pub(crate) struct HiddenFile {
    /// The argument of `Process::reads` that shows it.
    pub(crate) path: PathBuf,
    /// False if the program has only asked for its status.
    pub(crate) was_opened: bool,
    /// The number of the machine's system call that looked for it last.
    pub(crate) call: u64,
}

#[derive(Default)]
pub(crate) struct RealFiles {
    pub(crate) grants: RefCell<Grants>,
    found: RefCell<OrderedMap<OsString, Rc<RealFile>>>,
    /// The last path that [`RealFiles::find`] has not found. Runtimes search many folders for each module.
    last_absent: RefCell<PathBuf>,
    /// Files are found only for their names and types, which are part of [`Aspect::Names`].
    pub(crate) is_listing: Cell<bool>,
    /// See `CopyRules::modified`.
    pub(crate) has_real_times: Cell<bool>,
    numbers: RefCell<OrderedSet<u64>>,
    /// The targets of links, by inode number.
    targets: RefCell<OrderedMap<u64, PathBuf>>,
    open: RefCell<VecDeque<(OsString, Rc<File>)>>,
    hidden: RefCell<Vec<HiddenFile>>,
}

impl RealFiles {
    pub(super) fn new() -> Self {
        Self { grants: RefCell::new(unwatched(Grants::system)), ..Self::default() }
    }

    /// The file at the real `path`, which the caller has found granted.
    pub(crate) fn find(&self, path: PathBuf) -> Option<Rc<RealFile>> {
        let (known, is_consulted) =
            (self.found.borrow().get(path.as_os_str()).cloned(), !self.is_listing.get());
        if is_consulted && !known.as_ref().is_some_and(|file| file.was_consulted.replace(true)) {
            consulted::note(&path, Aspect::Entry);
        }
        if known.is_some() {
            return known;
        }
        let Ok(real) = unwatched(|| fs::symlink_metadata(&path)) else {
            self.last_absent.replace(path);
            return None;
        };
        let mut file = unwatched(|| describe(path.clone(), &real));
        if self.has_real_times.get() {
            file.modified = Some(since_1970(real.mtime(), real.mtime_nsec()));
        }
        file.was_consulted.set(is_consulted);
        while !self.numbers.borrow_mut().insert(file.number) {
            file.number += 1;
        }
        Some(self.found.borrow_mut().entry(path.into()).or_insert(Rc::new(file)).clone())
    }

    /// The simulator's executable. It stays valid when a build replaces the file.
    pub(crate) fn own_executable(&self) -> Option<Rc<RealFile>> {
        const PATH: &str = "/proc/self/exe";
        unwatched(|| {
            Some(Rc::new(RealFile { number: 1, ..describe(PATH.into(), &fs::metadata(PATH).ok()?) }))
        })
    }

    /// Reads a link, and makes its real target visible if `shows_target`.
    pub(crate) fn read_link(&self, link: &RealFile, shows_target: bool) -> Result<PathBuf> {
        if let Some(target) = self.targets.borrow().get(&link.number) {
            return Ok(target.clone());
        }
        let target = unwatched(|| fs::read_link(&link.path))?;
        if shows_target {
            unwatched(|| self.grants.borrow_mut().add_target_of(&link.path));
        }
        self.targets.borrow_mut().insert(link.number, target.clone());
        Ok(target)
    }

    /// The names in the real folder at `path`, in no fixed order.
    pub(crate) fn names_in(&self, path: &Path) -> Vec<OsString> {
        consulted::note(path, Aspect::Names);
        unwatched(|| {
            fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.file_name()).collect()
        })
    }

    pub(crate) fn open(&self, file: &RealFile) -> Result<Rc<File>> {
        // Pipes, sockets and devices lead to other processes and to hardware.
        require(file.mode & libc::S_IFMT == libc::S_IFREG, libc::EACCES)?;
        if !file.was_opened.replace(true) {
            consulted::note(&file.path, Aspect::Contents);
        }
        self.open_path(&file.path)
    }

    /// `path` is that of a regular file.
    pub(super) fn open_path(&self, path: &Path) -> Result<Rc<File>> {
        let mut open = self.open.borrow_mut();
        if let Some((_, known)) = open.iter().find(|(known, _)| known == path) {
            return Ok(known.clone());
        }
        let opened =
            Rc::new(unwatched(|| File::options().read(true).custom_flags(libc::O_NONBLOCK).open(path))?);
        open.truncate(MAX_OPEN - 1);
        open.push_front((path.into(), opened.clone()));
        Ok(opened)
    }

    /// Notes that a program has not found `path`, if the real machine has it. This has no effect on the run.
    pub(crate) fn note_missing(&self, path: &Path, mut was_opened: bool, call: u64) {
        let is_absent = path.as_os_str() == self.last_absent.borrow().as_os_str();
        if is_for_debuggers(path) || is_absent || !unwatched(|| path.exists()) {
            return;
        }
        let mut hidden = self.hidden.borrow_mut();
        if let Some(known) = hidden.iter().position(|file| file.path == path) {
            was_opened |= hidden.remove(known).was_opened;
        } else if hidden.len() == MAX_HIDDEN {
            hidden.remove(0);
        }
        hidden.push(HiddenFile { path: path.to_owned(), was_opened, call });
    }

    /// The hidden files that programs have looked for, the most recent last.
    pub(crate) fn hidden(&self) -> Vec<HiddenFile> {
        self.hidden.borrow().clone()
    }
}

/// Backtraces look for separate debug information, and do without it.
pub(crate) fn is_for_debuggers(path: &Path) -> bool {
    path.extension().is_some_and(|end| ["dwo", "dwp", "debug"].map(OsStr::new).contains(&end))
}

pub(super) fn describe(path: PathBuf, real: &Metadata) -> RealFile {
    let permissions = match real.mode() {
        _ if real.is_symlink() => 0o777,
        _ if real.is_dir() => 0o755,
        mode if mode & 0o111 != 0 => 0o755,
        // Servers reject a key that others can read.
        mode if mode & 0o044 == 0 => 0o600,
        _ => 0o644,
    };
    let size = if real.is_dir() { BLOCK_BYTES } else { real.len() };
    // Not of the whole path, which depends on where a project is checked out.
    let number = hash_bytes(size, path.file_name().unwrap_or_default().as_bytes()) >> 34 | 1 << 30;
    RealFile {
        number,
        mode: real.mode() & libc::S_IFMT | permissions,
        size,
        modified: cached_time(&path, real),
        was_consulted: Cell::new(false),
        was_opened: Cell::new(false),
        path,
    }
}

/// An earlier time becomes 1970.
pub(super) fn since_1970(seconds: i64, nanoseconds: i64) -> Duration {
    Duration::new(seconds.try_into().unwrap_or(0), nanoseconds as u32)
}

/// The real time of a source file with a bytecode cache. The cache contains this time, and with another one every start would
/// compile every module again.
fn cached_time(path: &Path, real: &Metadata) -> Option<Duration> {
    let cache = (path.extension()? == "py").then(|| path.with_file_name("__pycache__"))?;
    consulted::note(&cache, Aspect::Entry);
    let is_cached = cache.is_dir();
    u64::try_from(real.mtime()).ok().filter(|_| is_cached).map(Duration::from_secs)
}
