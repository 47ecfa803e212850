//! Calls on paths, and what a path means.
//!
//! | path | |
//! |---|---|
//! | of a file that the test allows with `Process::reads` | the real file, for reading |
//! | of shared libraries and time zones | the same |
//! | `/etc/hosts`, `/dev/null` .. (`system_files`) | made by the simulation |
//! | all others | on the disk of the node |
//!
//! Invariant: whether a real file exists has no effect on a path that is not allowed.
//! Not here: links, flags and kinds of real files (`native::policy`).

use std::ffi::c_int;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::task::Poll;
use std::time::Duration;

use sim_io::fs::{self, File, Metadata};
use sim_runtime::probe::point;
use sim_runtime::time::wall_now;

use super::locks::HeldLocks;
use super::mapping::DiskFile;
use super::now;
use super::open_file::{Body, OpenFile};
use super::status::is_fifo;
use super::system_files;
use crate::METADATA_CHANGED;
use crate::kernel::descriptors::Object;
use crate::kernel::{Answer, Errno, Kernel, Result};
use crate::native::lookup::{Lookup, normal};
use crate::native::policy::is_real;

/// What a path leads to.
pub(super) enum Location {
    /// On the disk of the node, which may have nothing there.
    Disk(PathBuf),
    System(Body),
    /// The process reads it by itself, if the policy approves.
    Real,
}

/// Sets permissions and times of a new file or folder.
fn initialise(file: &File, mode: u32) {
    let now = wall_now();
    file.change_attributes(|attributes| {
        attributes.mode = mode & 0o7777;
        (attributes.created, attributes.accessed, attributes.modified) = (now, now, now);
    });
}

fn is_new(metadata: &Metadata) -> bool {
    metadata.attributes().created == Duration::ZERO
}

impl Kernel {
    /// The folder that relative paths begin at: that of the process, or the one that is open as `fd`.
    fn folder(&self, fd: c_int) -> Result<PathBuf> {
        if fd == libc::AT_FDCWD {
            return Ok(self.files.folder.clone());
        }
        let open = self.open_file(fd).map_err(|_| Errno(libc::ENOTDIR))?;
        let Body::Folder(folder) = &open.body else { return Err(Errno(libc::ENOTDIR)) };
        let is_there = now(fs::metadata(&open.path)).is_ok_and(|there| there.id() == folder.id());
        // It may have been renamed.
        if is_there { Ok(open.path.clone()) } else { now(folder.path()) }
    }

    /// What the path at `address` leads to.
    pub(super) fn locate(&self, folder: c_int, address: u64) -> Result<Location> {
        let path = self.memory.path(address)?;
        if path.as_os_str().is_empty() {
            return Err(Errno(libc::ENOENT));
        }
        // A link may have led to the folder, so its path need not be among the grants.
        let is_in_real_folder = path.is_relative() && is_real(folder) && path.iter().all(|name| name != "..");
        let (path, may_be_real) = if path.is_absolute() {
            (path, true)
        } else if is_real(folder) {
            (sim_guard::unwatched(|| Lookup(self.memory.0).open_folder(folder))?.join(path), true)
        } else {
            (self.folder(folder)?.join(path), false)
        };
        let normal = normal(&path);
        let is_real_file = is_in_real_folder || may_be_real && self.files.grants.is_real(&normal);
        if is_real_file && system_files::device(&normal).is_none() {
            return Ok(Location::Real);
        }
        Ok(match system_files::find(&normal) {
            Some(body) => Location::System(body),
            None => Location::Disk(path),
        })
    }

    /// The path of something that is to be changed: only what is on the disk can be.
    pub(super) fn on_disk(&self, folder: c_int, address: u64) -> Result<PathBuf> {
        match self.locate(folder, address)? {
            Location::Disk(path) => Ok(path),
            Location::System(_) => Err(Errno(libc::EACCES)),
            Location::Real => Err(Errno(libc::EROFS)),
        }
    }

    pub(super) fn open(&mut self, folder: c_int, path: u64, flags: c_int, mode: u32) -> Poll<Result<Answer>> {
        let writes = flags & libc::O_ACCMODE != libc::O_RDONLY;
        let (body, path) = match self.locate(folder, path)? {
            Location::Real if writes => return Poll::Ready(Err(Errno(libc::EROFS))),
            Location::Real => return Poll::Ready(Ok(Answer::Native)),
            Location::System(Body::Text(_)) if writes => return Poll::Ready(Err(Errno(libc::EACCES))),
            Location::System(body) => (body, self.memory.path(path)?),
            Location::Disk(path) => {
                let opened = self.open_on_disk(&path, flags, mode);
                if opened.is_err() && !writes && self.is_executable(&path) {
                    // To name the functions in a backtrace.
                    return Poll::Ready(Ok(Answer::Native));
                }
                if opened.is_err() && !writes && path.exists() {
                    self.hidden_file = Some(path.to_string_lossy().into_owned());
                }
                let body = opened?;
                if let Body::File(DiskFile { file, .. }) = &body {
                    let metadata = now(file.metadata())?;
                    if is_fifo(&metadata) {
                        let end = Object::Fifo(self.open_fifo(metadata.id().0, flags)?);
                        return Poll::Ready(Ok(Answer::Value(self.descriptors.add(end, flags).into())));
                    }
                }
                (body, normal(&path))
            }
        };
        let locks = HeldLocks::new(self.files.unlocked.clone());
        let open = Object::File(OpenFile::new(body, path, flags, locks));
        Poll::Ready(Ok(Answer::Value(self.descriptors.add(open, flags).into())))
    }

    fn open_on_disk(&self, path: &Path, flags: c_int, mode: u32) -> Result<Body> {
        let has = |flag| flags & flag == flag;
        if has(libc::O_TMPFILE) {
            return Err(Errno(libc::EOPNOTSUPP));
        }
        if has(libc::O_CREAT | libc::O_DIRECTORY) {
            return Err(Errno(libc::EINVAL));
        }
        let changes = flags & libc::O_ACCMODE != libc::O_RDONLY || has(libc::O_CREAT) || has(libc::O_TRUNC);
        let mut options = File::options();
        options.read(true).write(changes).truncate(has(libc::O_TRUNC));
        options.create(has(libc::O_CREAT)).create_new(has(libc::O_CREAT | libc::O_EXCL));
        let file = now(options.open(path))?;
        let metadata = now(file.metadata())?;
        if has(libc::O_DIRECTORY) && metadata.is_file() {
            return Err(Errno(libc::ENOTDIR));
        }
        if has(libc::O_CREAT) && is_new(&metadata) {
            initialise(&file, mode & !self.files.umask);
            point(METADATA_CHANGED);
        }
        let mappings = self.files.mappings.clone();
        Ok(if metadata.is_dir() { Body::Folder(file) } else { Body::File(DiskFile { file, mappings }) })
    }

    /// `mknodat`, for named pipes and files.
    pub(super) fn make_node(&self, folder: c_int, path: u64, mode: u32) -> Result<i64> {
        let kind = mode & libc::S_IFMT;
        if !matches!(kind, 0 | libc::S_IFREG | libc::S_IFIFO) {
            return Err(Errno(libc::EPERM));
        }
        let body = self.open_on_disk(&self.on_disk(folder, path)?, libc::O_CREAT | libc::O_EXCL, mode)?;
        if let (Body::File(DiskFile { file, .. }), libc::S_IFIFO) = (body, kind) {
            file.change_attributes(|attributes| attributes.mode |= kind);
        }
        Ok(0)
    }

    /// Puts something at the path of a Unix socket, which stays when the socket is gone.
    pub(in crate::kernel) fn create_socket_file(&self, path: &Path) -> Result<()> {
        const MODE: u32 = 0o777;
        let created = self.open_on_disk(&self.files.folder.join(path), libc::O_CREAT | libc::O_EXCL, MODE);
        created.map(drop).map_err(|error| match error {
            Errno(libc::EEXIST) => Errno(libc::EADDRINUSE),
            error => error,
        })
    }

    /// # Errors
    /// Those of looking up the path, as when nothing is there.
    pub(in crate::kernel) fn find_socket_file(&self, path: &Path) -> Result<()> {
        now(fs::metadata(self.files.folder.join(path))).map(drop)
    }

    /// Whether the process runs the program at `path`.
    fn is_executable(&self, path: &Path) -> bool {
        sim_guard::unwatched(|| Lookup(self.memory.0).is_running(path))
    }

    /// What is known of the file at `path`, if that is on the disk.
    pub(super) fn access(&self, folder: c_int, path: u64, mode: c_int) -> Poll<Result<Answer>> {
        let may = match self.locate(folder, path)? {
            Location::Real if mode & libc::W_OK != 0 => Err(Errno(libc::EROFS)),
            Location::Real => return Poll::Ready(Ok(Answer::Native)),
            Location::System(Body::Text(_)) if mode & (libc::W_OK | libc::X_OK) != 0 => {
                Err(Errno(libc::EACCES))
            }
            Location::System(_) => Ok(()),
            Location::Disk(path) => now(fs::metadata(path)).and_then(|found| {
                let may_run = found.is_dir() || found.attributes().mode & 0o111 != 0;
                if mode & libc::X_OK == 0 || may_run { Ok(()) } else { Err(Errno(libc::EACCES)) }
            }),
        };
        Poll::Ready(may.map(|()| Answer::Value(0)))
    }

    pub(super) fn read_link(&self, folder: c_int, path: u64, to: u64, len: u64) -> Poll<Result<Answer>> {
        if let Some(fd) =
            self.memory.path(path)?.to_str().and_then(|path| path.strip_prefix("/proc/self/fd/"))
        {
            let fd = fd.parse().map_err(|_| Errno(libc::ENOENT))?;
            if !is_real(fd) {
                let open = self.open_file(fd).map_err(|_| Errno(libc::ENOENT))?;
                let path = open.path.as_os_str().as_bytes();
                let count = path.len().min(len as usize);
                self.memory.write(to, &path[..count])?;
                return Poll::Ready(Ok(Answer::Value(count as i64)));
            }
        }
        Poll::Ready(match self.locate(folder, path)? {
            Location::Real => Ok(Answer::Native),
            Location::Disk(path) => now(fs::metadata(path)).and(Err(Errno(libc::EINVAL))),
            Location::System(_) => Err(Errno(libc::EINVAL)),
        })
    }

    pub(super) fn truncate(&self, path: u64, len: i64) -> Result<i64> {
        let path = self.on_disk(libc::AT_FDCWD, path)?;
        let body = self.open_on_disk(&path, libc::O_WRONLY, 0)?;
        let locks = HeldLocks::new(self.files.unlocked.clone());
        OpenFile::new(body, path, libc::O_WRONLY, locks).set_len(len)
    }

    pub(super) fn make_folder(&self, folder: c_int, path: u64, mode: u32) -> Result<i64> {
        let path = self.on_disk(folder, path)?;
        now(fs::create_dir(&path))?;
        initialise(&now(File::open(&path))?, mode & !self.files.umask);
        Ok(0)
    }

    pub(super) fn remove(&self, folder: c_int, path: u64, is_folder: bool) -> Result<i64> {
        let path = self.on_disk(folder, path)?;
        if is_folder { now(fs::remove_dir(path)) } else { now(fs::remove_file(path)) }?;
        point(METADATA_CHANGED);
        Ok(0)
    }

    pub(super) fn rename(&self, from: c_int, old: u64, to: c_int, new: u64, flags: u32) -> Result<i64> {
        let (old, new) = (self.on_disk(from, old)?, self.on_disk(to, new)?);
        match flags {
            0 => {}
            libc::RENAME_NOREPLACE if now(fs::exists(&new))? => return Err(Errno(libc::EEXIST)),
            libc::RENAME_NOREPLACE => {}
            _ => return Err(Errno(libc::EINVAL)),
        }
        now(fs::rename(old, new))?;
        point(METADATA_CHANGED);
        Ok(0)
    }

    pub(super) fn link(&self, from: c_int, original: u64, to: c_int, link: u64) -> Result<i64> {
        let (original, link) = (self.on_disk(from, original)?, self.on_disk(to, link)?);
        now(fs::hard_link(original, link)).map(|()| 0)
    }

    pub(super) fn change_mode(&self, folder: c_int, path: u64, mode: u32) -> Result<i64> {
        let file = now(File::open(self.on_disk(folder, path)?))?;
        file.change_attributes(|attributes| attributes.mode = attributes.mode & !0o7777 | mode & 0o7777);
        Ok(0)
    }

    /// As `utimensat`, where a null pointer stands for the open file itself, or for the current time.
    pub(super) fn set_times(&self, folder: c_int, path: u64, times: u64) -> Result<i64> {
        let file = match path {
            0 => self.open_file(folder)?.on_disk().cloned().ok_or(Errno(libc::EACCES))?,
            _ => now(File::open(self.on_disk(folder, path)?))?,
        };
        let now = wall_now();
        let new = match times {
            0 => [Some(now); 2],
            _ => {
                let times = self.memory.array::<libc::timespec>(times, 2)?;
                let new = |time: &libc::timespec| match time.tv_nsec {
                    libc::UTIME_NOW => Ok(Some(now)),
                    libc::UTIME_OMIT => Ok(None),
                    _ => crate::kernel::clocks::duration_of(*time).map(Some),
                };
                [new(&times[0])?, new(&times[1])?]
            }
        };
        file.change_attributes(|attributes| {
            attributes.accessed = new[0].unwrap_or(attributes.accessed);
            attributes.modified = new[1].unwrap_or(attributes.modified);
        });
        Ok(0)
    }

    pub(super) fn change_folder(&mut self, path: u64) -> Result<i64> {
        let path = self.on_disk(libc::AT_FDCWD, path)?;
        if now(fs::metadata(&path))?.is_file() {
            return Err(Errno(libc::ENOTDIR));
        }
        self.files.folder = normal(&path);
        Ok(0)
    }

    pub(super) fn change_folder_to(&mut self, fd: c_int) -> Result<i64> {
        self.files.folder = self.folder(fd)?;
        Ok(0)
    }

    pub(super) fn current_folder(&self, to: u64, len: u64) -> Result<i64> {
        let mut path = self.files.folder.as_os_str().as_bytes().to_vec();
        path.push(0);
        if path.len() as u64 > len {
            return Err(Errno(libc::ERANGE));
        }
        self.memory.write(to, &path)?;
        Ok(path.len() as i64)
    }
}
