//! Files and folders, on `sim_io::fs`.
//!
//! ```text
//!   path ──Kernel::locate──► the disk of the node, a text or device of the machine, or a real file
//!                                  └──open──► OpenFile ──► read, write, fsync
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `paths` | calls on paths, and what a path means |
//! | `open_file` | open files and folders, and calls on them |
//! | `status` | `stat`, lists of folders and their like, as C has them |
//! | `locks` | `flock` and `fcntl` locks |
//! | `mapping` | files that are mapped into memory |
//! | `system_files` | `/etc/hosts`, `/dev/null`, `/proc/self` .. |
//!
//! Invariants: a call takes no virtual time, but syncs do; the disk outlives the process.
//! Not here: what a power loss leaves (`sim_io::fs`).

mod paths;
mod open_file;
mod status;
mod locks;
mod mapping;
mod system_files;

use std::ffi::c_int;
use std::future::Future;
use std::path::PathBuf;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::{io, mem};

use futures::{FutureExt, TryFutureExt};
use sim_io::fs::{self, Disks};
use sim_runtime::Handle;
use syscalls::Sysno;

use super::pipe::Waiting;
use super::{Answer, Errno, Kernel, Result, Wait};
use crate::HOME;
use crate::native::grants::Grants;
use crate::native::seccomp::SystemCall;
pub(super) use locks::is_about_locks;
use mapping::Mappings;
pub(super) use open_file::OpenFile;

/// Folders that every machine has.
const FOLDERS: [&str; 10] =
    ["/dev", "/dev/shm", "/etc", "/home", HOME, "/run", "/tmp", "/var", "/var/lib", "/var/tmp"];

/// What a process has beside its open files.
pub(super) struct Files {
    /// Where relative paths begin.
    folder: PathBuf,
    /// Permissions that new files do not get.
    umask: u32,
    /// Real files and folders that the process may read.
    grants: Rc<Grants>,
    mappings: Rc<Mappings>,
    /// Woken when a lock is given up.
    unlocked: Rc<Waiting>,
}

impl Files {
    pub(super) fn new(grants: Rc<Grants>) -> Self {
        let world = Handle::current();
        let folders = world.device::<Disks>().create_initial_folders(world.owner().node, &FOLDERS);
        // An earlier process may have put a file where one of them was.
        drop(folders);
        Self {
            folder: PathBuf::from(HOME),
            umask: 0o022,
            grants,
            mappings: Rc::default(),
            unlocked: Rc::default(),
        }
    }
}

/// The result of an operation of `sim_io::fs` that takes no time.
fn now<T>(operation: impl Future<Output = io::Result<T>>) -> Result<T> {
    operation.now_or_never().expect("only syncs take time").map_err(Errno::from)
}

/// The call has two names.
#[cfg(target_arch = "x86_64")]
const STATUS_AT: Sysno = Sysno::newfstatat;
#[cfg(target_arch = "aarch64")]
const STATUS_AT: Sysno = Sysno::fstatat;

impl Kernel {
    /// Answers a call on files. All others are refused.
    pub(super) fn call_on_files(
        &mut self,
        number: Sysno,
        call: &SystemCall,
        wait: &mut Wait,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Answer>> {
        const HERE: c_int = libc::AT_FDCWD;
        let [a, b, c, d, e, _] = call.arguments;
        let (fd, other) = (a as c_int, c as c_int);
        let done = |result: Result<i64>| Poll::Ready(result.map(Answer::Value));
        let after = |result: Poll<Result<i64>>| result.map_ok(Answer::Value);
        match number {
            // Open files.
            Sysno::pread64 => done(self.read_at(fd, &[(b, c)], d)),
            Sysno::pwrite64 => done(self.write_at(fd, &[(b, c)], d)),
            Sysno::preadv | Sysno::preadv2 => {
                let parts = self.parts(b, c)?;
                match d {
                    NO_OFFSET if number == Sysno::preadv2 => after(self.read_parts(fd, &parts, cx)),
                    _ => done(self.read_at(fd, &parts, d)),
                }
            }
            Sysno::pwritev | Sysno::pwritev2 => {
                let parts = self.parts(b, c)?;
                match d {
                    NO_OFFSET if number == Sysno::pwritev2 => after(self.write(fd, &parts, cx)),
                    _ => done(self.write_at(fd, &parts, d)),
                }
            }
            Sysno::lseek => done(self.seek(fd, b as i64, c as c_int)),
            Sysno::sync | Sysno::syncfs => {
                after(wait.operate(fs::sync_dir_all("/").map_ok(|()| 0).err_into(), cx))
            }
            Sysno::fsync | Sysno::fdatasync => after(self.sync(fd, number == Sysno::fdatasync, wait, cx)),
            // It starts writing, and promises nothing.
            Sysno::sync_file_range | Sysno::fadvise64 | Sysno::readahead => {
                done(self.open_file(fd).map(|_| 0))
            }
            Sysno::ftruncate => done(self.set_len(fd, b as i64)),
            Sysno::fallocate => done(self.allocate(fd, b as c_int, c as i64, d as i64)),
            Sysno::getdents64 => done(self.list_folder(fd, b, c)),
            Sysno::copy_file_range => done(self.copy_file_range(fd, b, other, d, e)),
            Sysno::sendfile => after(self.send_file(fd, b as c_int, c, d, cx)),
            Sysno::mmap => Poll::Ready(self.map(c as c_int, d as c_int, e as c_int)),
            Sysno::msync => after(self.sync_mapping(a, b, c as c_int, wait, cx)),
            Sysno::flock => after(self.flock(fd, b as c_int, cx)),
            Sysno::fstat => done(self.file_status(fd, b)),
            Sysno::fstatfs => done(self.open_file(fd).and_then(|_| self.file_system_status(b))),
            Sysno::fchmod => done(self.open_file(fd).map(|open| open.set_mode(b as u32)).map(|()| 0)),
            Sysno::fchown => done(self.open_file(fd).map(|_| 0)),

            // Paths.
            Sysno::openat => self.open(fd, b, c as c_int, d as u32),
            STATUS_AT => self.path_status(fd, b, c, d as c_int),
            Sysno::statx => self.extended_status(fd, b, c as c_int, e),
            Sysno::faccessat => self.access(fd, b, c as c_int),
            Sysno::faccessat2 => self.access(fd, b, c as c_int),
            Sysno::readlinkat => self.read_link(fd, b, c, d),
            Sysno::statfs => done(self.locate(HERE, a).and_then(|_| self.file_system_status(b))),
            Sysno::truncate => done(self.truncate(a, b as i64)),
            Sysno::mknodat => done(self.make_node(fd, b, c as u32)),
            Sysno::mkdirat => done(self.make_folder(fd, b, c as u32)),
            Sysno::unlinkat => done(self.remove(fd, b, c as c_int & libc::AT_REMOVEDIR != 0)),
            Sysno::renameat2 => done(self.rename(fd, b, other, d, e as u32)),
            Sysno::renameat => done(self.rename(fd, b, other, d, 0)),
            Sysno::fchmodat => done(self.change_mode(fd, b, c as u32)),
            Sysno::fchownat => done(self.on_disk(fd, b).map(|_| 0)),
            Sysno::utimensat => done(self.set_times(fd, b, c)),
            Sysno::linkat => done(self.link(fd, b, other, d)),
            // As of a file system that has none.
            Sysno::symlinkat => done(Err(Errno(libc::EPERM))),
            Sysno::chdir => done(self.change_folder(a)),
            Sysno::fchdir => done(self.change_folder_to(fd)),
            Sysno::getcwd => done(self.current_folder(a, b)),
            Sysno::umask => done(Ok(mem::replace(&mut self.files.umask, a as u32 & 0o777).into())),

            // The same, as older programs have them.
            #[cfg(target_arch = "x86_64")]
            Sysno::open => self.open(HERE, a, b as c_int, c as u32),
            #[cfg(target_arch = "x86_64")]
            Sysno::creat => self.open(HERE, a, libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC, b as u32),
            #[cfg(target_arch = "x86_64")]
            Sysno::stat | Sysno::lstat => self.path_status(HERE, a, b, 0),
            #[cfg(target_arch = "x86_64")]
            Sysno::access => self.access(HERE, a, b as c_int),
            #[cfg(target_arch = "x86_64")]
            Sysno::readlink => self.read_link(HERE, a, b, c),
            #[cfg(target_arch = "x86_64")]
            Sysno::mknod => done(self.make_node(HERE, a, b as u32)),
            #[cfg(target_arch = "x86_64")]
            Sysno::mkdir => done(self.make_folder(HERE, a, b as u32)),
            #[cfg(target_arch = "x86_64")]
            Sysno::unlink => done(self.remove(HERE, a, false)),
            #[cfg(target_arch = "x86_64")]
            Sysno::rmdir => done(self.remove(HERE, a, true)),
            #[cfg(target_arch = "x86_64")]
            Sysno::rename => done(self.rename(HERE, a, HERE, b, 0)),
            #[cfg(target_arch = "x86_64")]
            Sysno::chmod => done(self.change_mode(HERE, a, b as u32)),
            #[cfg(target_arch = "x86_64")]
            Sysno::chown | Sysno::lchown => done(self.on_disk(HERE, a).map(|_| 0)),
            #[cfg(target_arch = "x86_64")]
            Sysno::link => done(self.link(HERE, a, HERE, b)),
            #[cfg(target_arch = "x86_64")]
            Sysno::symlink => done(Err(Errno(libc::EPERM))),

            _ => done(self.refuse(number.name())),
        }
    }
}

/// `preadv2` and `pwritev2` use the cursor.
const NO_OFFSET: u64 = u64::MAX;
