//! Decides which system calls of a node the real kernel runs. A call that this file does not list is denied.
//!
//! ```text
//!   UNSUPERVISED ──► the filter lets the call pass
//!   Answer ──Policy::check──► Reply ──► Listener::reply
//!                        └──► Denial
//! ```
//!
//! Invariants: only this file creates a [`Reply`]. Every real descriptor of a node is a granted file or folder that is open for
//! reading, so Linux itself refuses writable shared mappings of it.
//! Not here: which files are granted (`grants`).

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ffi::{c_int, c_long};
use std::io::{self, ErrorKind};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use syscalls::Sysno;

use super::grants::{Grants, is_of_foreign_process};
use super::interpreter::loaded_files;
use super::lookup::{LastLink, Lookup, Target};
use super::seccomp::{Answer, SystemCall};
use crate::kernel::Errno;
use crate::memory::Memory;

/// The arguments with which a call passes the filter.
pub(super) enum Arguments {
    Any,
    /// The `int` argument with this index is in one of the ranges.
    Only(usize, &'static [RangeInclusive<c_int>]),
}

/// Calls that a node makes without the simulation. They affect only its own memory and threads.
pub(super) const UNSUPERVISED: &[(c_long, Arguments)] = &[
    (libc::SYS_brk, Arguments::Any),
    (libc::SYS_munmap, Arguments::Any),
    (libc::SYS_mremap, Arguments::Any),
    (libc::SYS_mprotect, Arguments::Any),
    (libc::SYS_membarrier, Arguments::Any),
    (libc::SYS_rseq, Arguments::Any),
    (libc::SYS_rt_sigaction, Arguments::Any),
    (libc::SYS_rt_sigprocmask, Arguments::Any),
    (libc::SYS_rt_sigreturn, Arguments::Any),
    (libc::SYS_sigaltstack, Arguments::Any),
    (libc::SYS_restart_syscall, Arguments::Any),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_arch_prctl, Arguments::Any),
    // Memory without a file.
    (libc::SYS_mmap, Arguments::Only(4, &[-1..=-1])),
    (libc::SYS_madvise, Arguments::Only(2, MADVISE_ADVICE)),
    (libc::SYS_prctl, Arguments::Only(0, PRCTL_OPTIONS)),
];

/// Without `MADV_HWPOISON` and `MADV_SOFT_OFFLINE`, which take physical pages from the machine.
const MADVISE_ADVICE: &[RangeInclusive<c_int>] = &[
    0..=25,    // MADV_NORMAL to MADV_COLLAPSE
    102..=103, // MADV_GUARD_INSTALL, MADV_GUARD_REMOVE
];

/// Without those that name another process (`PR_SET_PTRACER`, `PR_SCHED_CORE`), replace the executable (`PR_SET_MM`), or detach
/// the node from the simulation (`PR_SET_PDEATHSIG`, `PR_SET_DUMPABLE`).
const PRCTL_OPTIONS: &[RangeInclusive<c_int>] = &[
    2..=3,                     // PR_GET_PDEATHSIG, PR_GET_DUMPABLE
    5..=34,                    // PR_GET_UNALIGN to PR_MCE_KILL_GET
    36..=61,                   // PR_SET_CHILD_SUBREAPER to PR_PAC_GET_ENABLED_KEYS
    63..=66,                   // PR_SME_SET_VL to PR_GET_MDWE
    0x4155_5856..=0x4155_5856, // PR_GET_AUXV
    0x5356_4d41..=0x5356_4d41, // PR_SET_VMA
];

/// The flags of a new thread: no namespace, cgroup or pidfd.
const THREAD_FLAGS: c_int = libc::CLONE_THREAD
    | libc::CLONE_VM
    | libc::CLONE_FS
    | libc::CLONE_FILES
    | libc::CLONE_SIGHAND
    | libc::CLONE_SYSVSEM
    | libc::CLONE_IO
    | libc::CLONE_SETTLS
    | libc::CLONE_PARENT_SETTID
    | libc::CLONE_CHILD_SETTID
    | libc::CLONE_CHILD_CLEARTID
    | libc::CLONE_DETACHED;

/// The kernel's value, which musl passes. glibc defines it as 0.
const O_LARGEFILE: c_int = if cfg!(target_arch = "x86_64") { 0o100_000 } else { 0o400_000 };

/// The flags of `open` that leave an existing file unchanged.
const READING_FLAGS: c_int = libc::O_CLOEXEC
    | libc::O_CREAT
    | libc::O_EXCL
    | libc::O_APPEND
    | libc::O_ASYNC
    | libc::O_DIRECT
    | libc::O_DIRECTORY
    | libc::O_NOATIME
    | libc::O_NOCTTY
    | libc::O_NOFOLLOW
    | libc::O_NONBLOCK
    | libc::O_PATH
    | libc::O_SYNC
    | O_LARGEFILE;

/// The lowest descriptor of a simulated object.
pub(crate) const FIRST_SIMULATED: c_int = 1_000;

/// Whether this number is one of those for real files.
pub(crate) fn is_real(fd: c_int) -> bool {
    (libc::STDERR_FILENO + 1..FIRST_SIMULATED).contains(&fd)
}

/// An answer that the policy has approved for one call.
#[derive(Debug)]
pub(crate) struct Reply {
    call: SystemCall,
    answer: Answer,
}

impl Reply {
    pub(crate) fn error(call: &SystemCall, Errno(number): Errno) -> Self {
        Self { call: *call, answer: Answer::Error(number) }
    }

    /// Skips the policy, to test the second barrier alone.
    #[cfg(test)]
    pub(super) fn unchecked(call: &SystemCall) -> Self {
        Self { call: *call, answer: Answer::Native }
    }

    pub(crate) fn call(&self) -> &SystemCall {
        &self.call
    }

    pub(crate) fn answer(&self) -> Answer {
        self.answer
    }
}

/// Why the real kernel must not run a call.
#[derive(Debug)]
pub(crate) enum Denial {
    /// The call fails as on a read-only file system.
    Fails(Errno),
    /// The call leads to this file, which exists but is not granted.
    Hidden(PathBuf),
    /// The policy has no rule for the call with this description.
    Unlisted(String),
}

impl Denial {
    pub(crate) fn errno(&self) -> Errno {
        match self {
            Self::Fails(errno) => *errno,
            Self::Hidden(_) => Errno(libc::ENOENT),
            Self::Unlisted(_) => Errno(libc::ENOSYS),
        }
    }

    fn not_granted(target: Target) -> Self {
        let can_be_granted = target.kind.is_ok() && !is_of_foreign_process(&target.path);
        if can_be_granted { Self::Hidden(target.path) } else { Self::Fails(Errno(libc::ENOENT)) }
    }
}

impl From<Errno> for Denial {
    fn from(errno: Errno) -> Self {
        Self::Fails(errno)
    }
}

impl From<io::Error> for Denial {
    fn from(error: io::Error) -> Self {
        Self::Fails(error.into())
    }
}

fn require(condition: bool, otherwise: c_int) -> Result<(), Denial> {
    if condition { Ok(()) } else { Err(Errno(otherwise).into()) }
}

/// The policy of one node process.
#[derive(Debug)]
pub(crate) struct Policy {
    memory: Memory,
    lookup: Lookup,
    grants: Rc<Grants>,
    /// Targets of the readable links that the node has followed. To find all links in advance would take a second.
    linked: RefCell<BTreeSet<PathBuf>>,
}

impl Policy {
    pub(crate) fn new(process: c_int, grants: Rc<Grants>) -> Self {
        Self { memory: Memory(process), lookup: Lookup(process), grants, linked: RefCell::default() }
    }

    /// Approves `answer`, from the arguments of `call` alone: it does not rely on any check of the handler.
    pub(crate) fn check(&self, call: &SystemCall, answer: Answer) -> Result<Reply, Denial> {
        match answer {
            Answer::Value(_) | Answer::Error(_) => {}
            Answer::Native => sim_guard::unwatched(|| self.check_native(call))?,
            // The memory of a simulated file. No other call with this descriptor runs natively.
            Answer::NativeWith { number, .. } => {
                let maps_it = call.number == libc::SYS_mmap && call.arguments[4] as c_int == number;
                require(maps_it && number >= FIRST_SIMULATED, libc::EBADF)?;
            }
        }
        Ok(Reply { call: *call, answer })
    }

    fn check_native(&self, call: &SystemCall) -> Result<(), Denial> {
        let [a, b, c, d, e, _] = call.arguments;
        let fd = a as c_int;
        let Some(number) = Sysno::new(call.number as usize) else {
            return Err(Denial::Unlisted(format!("number {}", call.number)));
        };
        match number {
            // The process itself.
            Sysno::exit | Sysno::set_robust_list | Sysno::uname => Ok(()),
            Sysno::clone => check_clone(a & !(libc::CSIGNAL as u64)),
            Sysno::clone3 => check_clone(self.memory.get(a)?),
            Sysno::execve => self.check_execute(a),

            // Descriptors.
            Sysno::read
            | Sysno::readv
            | Sysno::pread64
            | Sysno::preadv
            | Sysno::lseek
            | Sysno::fstat
            | Sysno::fstatfs
            | Sysno::getdents64
            | Sysno::fadvise64
            | Sysno::close => require(is_real(fd), libc::EBADF),
            Sysno::mmap => require(d as c_int & libc::MAP_ANONYMOUS != 0 || is_real(e as c_int), libc::EBADF),
            Sysno::fcntl => check_fcntl(fd, b as c_int),

            // Paths.
            Sysno::openat => self.check_open(fd, b, c as c_int),
            Sysno::statx => self.check_inspect(fd, b, c as c_int),
            Sysno::faccessat => self.check_inspect(fd, b, 0),
            Sysno::faccessat2 => self.check_inspect(fd, b, d as c_int),
            Sysno::readlinkat => self.check_inspect(fd, b, libc::AT_SYMLINK_NOFOLLOW),
            #[cfg(target_arch = "aarch64")]
            Sysno::fstatat => self.check_inspect(fd, b, d as c_int),
            #[cfg(target_arch = "x86_64")]
            Sysno::newfstatat => self.check_inspect(fd, b, d as c_int),
            #[cfg(target_arch = "x86_64")]
            Sysno::open => self.check_open(libc::AT_FDCWD, a, b as c_int),
            #[cfg(target_arch = "x86_64")]
            Sysno::stat | Sysno::access => self.check_inspect(libc::AT_FDCWD, a, 0),
            #[cfg(target_arch = "x86_64")]
            Sysno::lstat | Sysno::readlink => {
                self.check_inspect(libc::AT_FDCWD, a, libc::AT_SYMLINK_NOFOLLOW)
            }

            _ => Err(Denial::Unlisted(number.name().to_owned())),
        }
    }

    /// The target of the path at `address`, if the node may read it.
    fn readable(&self, folder: c_int, address: u64, last: LastLink) -> Result<Target, Denial> {
        let mut path = self.memory.path(address)?;
        if path.is_relative() {
            // The working directory of a node is on its simulated disk.
            require(is_real(folder), libc::ENOENT)?;
            path = self.lookup.open_folder(folder)?.join(path);
        }
        let target = self.lookup.resolve(&path, last);
        if self.may_read(&target) { Ok(target) } else { Err(Denial::not_granted(target)) }
    }

    /// A link in a readable folder makes its target readable, as the certificates in `/etc/ssl` require.
    fn may_read(&self, target: &Target) -> bool {
        let is_granted = |path: &Path| {
            let is_linked = || path.ancestors().any(|folder| self.linked.borrow().contains(folder));
            self.grants.may_read(path) || is_linked() && !is_of_foreign_process(path)
        };
        if is_granted(&target.path) {
            return true;
        }
        // The links in `/proc` are the kernel's, and lead to every file.
        for link in target.links.iter().filter(|link| !link.starts_with("/proc") && is_granted(link)) {
            self.linked.borrow_mut().insert(self.lookup.resolve(link, LastLink::Follow).path);
        }
        is_granted(&target.path) || self.lookup.is_running(&target.path)
    }

    fn check_open(&self, folder: c_int, path: u64, flags: c_int) -> Result<(), Denial> {
        require(flags & !READING_FLAGS == libc::O_RDONLY, libc::EROFS)?;
        let last = if flags & libc::O_NOFOLLOW == 0 { LastLink::Follow } else { LastLink::Keep };
        match self.readable(folder, path, last)?.kind {
            // Pipes, sockets and devices lead to other processes and to hardware.
            Ok(kind) => require(kind.is_file() || kind.is_dir() || kind.is_symlink(), libc::EACCES),
            Err(error) if error.kind() == ErrorKind::NotFound && flags & libc::O_CREAT != 0 => {
                Err(Errno(libc::EROFS).into())
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Calls that read only metadata. `flags` are those of `fstatat`.
    fn check_inspect(&self, folder: c_int, path: u64, flags: c_int) -> Result<(), Denial> {
        if flags & libc::AT_EMPTY_PATH != 0 && (path == 0 || self.memory.get::<u8>(path)? == 0) {
            return require(is_real(folder), libc::EBADF);
        }
        let last = if flags & libc::AT_SYMLINK_NOFOLLOW == 0 { LastLink::Follow } else { LastLink::Keep };
        // Programs probe for many optional files, so a hidden one is not worth a hint.
        self.readable(folder, path, last).map_err(|denial| denial.errno())?.kind?;
        Ok(())
    }

    fn check_execute(&self, path: u64) -> Result<(), Denial> {
        for file in loaded_files(self.lookup, &self.memory.path(path)?) {
            if !self.grants.may_execute(&file.path) && !self.may_read(&file) {
                return Err(Denial::not_granted(file));
            }
            file.kind?;
        }
        Ok(())
    }
}

fn check_clone(flags: u64) -> Result<(), Denial> {
    // Paths are resolved with the descriptors of the process, so all threads must share them.
    const REQUIRED: u64 = (libc::CLONE_THREAD | libc::CLONE_FILES) as u64;
    if flags & REQUIRED == REQUIRED && flags & !u64::from(THREAD_FLAGS.cast_unsigned()) == 0 {
        return Ok(());
    }
    Err(Denial::Unlisted(format!("clone, flags {flags:#x}")))
}

/// The standard streams are the node's own `/dev/null` here. Locks, leases and owners would affect other processes.
fn check_fcntl(fd: c_int, command: c_int) -> Result<(), Denial> {
    require((0..FIRST_SIMULATED).contains(&fd), libc::EBADF)?;
    match command {
        libc::F_GETFD | libc::F_GETFL | libc::F_SETFL | libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => Ok(()),
        libc::F_SETFD if is_real(fd) => Ok(()),
        _ => Err(Denial::Unlisted(format!("fcntl, command {command}"))),
    }
}
