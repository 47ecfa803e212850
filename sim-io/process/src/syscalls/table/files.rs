//! Rows of the calls on files, paths and memory.

use libc::AT_SYMLINK_NOFOLLOW as NOFOLLOW;

use super::{Row, call};
use crate::abi::{Errno, Result};
use crate::native::policy::{MADVISE_ADVICE, NO_FILE};
use crate::syscalls::Context;
use crate::syscalls::files::paths::{HERE, find, opened, referred};
use crate::syscalls::files::{
    attributes, data, locks, memory, names, open, paths, segments, status, watches, xattr,
};

const OPEN: &str = "pseudoterminals are refused";
const DEVICES: &str = "devices are refused";
const TIMES: &str = "a time before 1970 is stored as 1970";
const XATTR: &str = "the file system has no access control lists";
const NO_SWAP: &str = "the machine has no swap";
const NO_NUMA: &str = "ENOSYS, as in a kernel without NUMA";
const PRIVILEGED: &str = "EPERM, as in a container";

fn fails<const ERROR: i32>(_: &Context) -> Result<()> {
    Err(Errno(ERROR))
}

pub(super) const ROWS: &[Row] = &[
    // Opening.
    call!(openat(Fd, Path, Hex, Octal) => async open::openat).partial(OPEN).restarts().changes_files(),
    call!(openat2(Fd, Path, Ptr, Size) => async open::openat2).partial(OPEN).restarts().changes_files(),
    call!(memfd_create(Path, Hex) => open::memfd_create),
    // Names.
    call!(mkdirat(Fd, Path, Octal) => names::mkdirat).changes_files(),
    call!(mknodat(Fd, Path, Octal) => names::mknodat).partial(DEVICES).changes_files(),
    call!(symlinkat(Path, Fd, Path) => names::symlinkat).changes_files(),
    call!(linkat(Fd, Path, Fd, Path, Hex) => names::linkat).changes_files(),
    call!(unlinkat(Fd, Path, Hex) => names::unlinkat).changes_files(),
    call!(renameat(Fd, Path, Fd, Path) => |ctx, from, old, to, new| {
        names::renameat2(ctx, from, old, to, new, 0)
    })
    .changes_files(),
    call!(renameat2(Fd, Path, Fd, Path, Hex) => names::renameat2)
        .partial("`RENAME_WHITEOUT` is refused")
        .changes_files(),
    call!(chdir(Path) => |ctx, path| paths::chdir(ctx, find(ctx, HERE, path, 0)?)),
    call!(fchdir(Fd) => |ctx, fd| paths::chdir(ctx, referred(ctx, fd)?)),
    call!(getcwd(Out, Size) => paths::getcwd),
    call!(umask(Octal) => paths::umask),
    call!(chroot(Path) => |ctx, path| paths::chroot(ctx, find(ctx, HERE, path, 0)?)),
    call!(mount() => fails::<{ libc::EPERM }>).stub(PRIVILEGED),
    call!(umount2() => fails::<{ libc::EPERM }>).stub(PRIVILEGED),
    // Metadata.
    call!(fstat(Fd, Ptr) => status::fstat),
    #[cfg(target_arch = "x86_64")]
    call!(newfstatat(Fd, Path, Ptr, Hex) => status::fstatat),
    #[cfg(target_arch = "aarch64")]
    call!(fstatat(Fd, Path, Ptr, Hex) => status::fstatat),
    call!(statx(Fd, Path, Hex, Hex, Ptr) => status::statx),
    call!(statfs(Path, Ptr) => |ctx, path, to| status::statfs(ctx, find(ctx, HERE, path, 0)?, to)),
    call!(fstatfs(Fd, Ptr) => |ctx, fd, to| status::statfs(ctx, referred(ctx, fd)?, to)),
    call!(faccessat(Fd, Path, Octal) => |ctx, fd, path, mode| status::faccessat2(ctx, fd, path, mode, 0)),
    call!(faccessat2(Fd, Path, Octal, Hex) => status::faccessat2),
    call!(readlinkat(Fd, Path, Out, Size) => status::readlinkat),
    call!(getdents64(Fd, Ptr, Size) => |ctx, fd, to, len| status::getdents(ctx, fd, to, len, false)),
    call!(fchmod(Fd, Octal) => |ctx, fd, mode| attributes::chmod(ctx, opened(ctx, fd)?, mode))
        .partial("no effect on pipes and sockets"),
    call!(fchmodat(Fd, Path, Octal) => |ctx, fd, path, mode| attributes::fchmodat2(ctx, fd, path, mode, 0)),
    call!(fchmodat2(Fd, Path, Octal, Hex) => attributes::fchmodat2),
    call!(fchown(Fd, Int, Int) => |ctx, fd, user, group| {
        attributes::chown(ctx, opened(ctx, fd)?, user, group)
    })
    .partial("no effect on pipes and sockets"),
    call!(fchownat(Fd, Path, Int, Int, Hex) => attributes::fchownat),
    call!(utimensat(Fd, Path, Ptr, Hex) => attributes::utimensat).partial(TIMES),
    call!(getxattr(Path, Path, Out, Size) => |ctx, path, name, to, len| {
        xattr::get(ctx, find(ctx, HERE, path, 0)?, name, to, len)
    }),
    call!(lgetxattr(Path, Path, Out, Size) => |ctx, path, name, to, len| {
        xattr::get(ctx, find(ctx, HERE, path, NOFOLLOW)?, name, to, len)
    }),
    call!(fgetxattr(Fd, Path, Out, Size) => |ctx, fd, name, to, len| {
        xattr::get(ctx, opened(ctx, fd)?, name, to, len)
    }),
    call!(listxattr(Path, Out, Size) => |ctx, path, to, len| {
        xattr::list(ctx, find(ctx, HERE, path, 0)?, to, len)
    }),
    call!(llistxattr(Path, Out, Size) => |ctx, path, to, len| {
        xattr::list(ctx, find(ctx, HERE, path, NOFOLLOW)?, to, len)
    }),
    call!(flistxattr(Fd, Out, Size) => |ctx, fd, to, len| xattr::list(ctx, opened(ctx, fd)?, to, len)),
    call!(setxattr(Path, Path, In, Size, Hex) => |ctx, path, name, value, len, flags| {
        xattr::set(ctx, find(ctx, HERE, path, 0)?, name, value, len, flags)
    })
    .partial(XATTR),
    call!(lsetxattr(Path, Path, In, Size, Hex) => |ctx, path, name, value, len, flags| {
        xattr::set(ctx, find(ctx, HERE, path, NOFOLLOW)?, name, value, len, flags)
    })
    .partial(XATTR),
    call!(fsetxattr(Fd, Path, In, Size, Hex) => |ctx, fd, name, value, len, flags| {
        xattr::set(ctx, opened(ctx, fd)?, name, value, len, flags)
    })
    .partial(XATTR),
    call!(removexattr(Path, Path) => |ctx, path, name| xattr::remove(ctx, find(ctx, HERE, path, 0)?, name)),
    call!(lremovexattr(Path, Path) => |ctx, path, name| {
        xattr::remove(ctx, find(ctx, HERE, path, NOFOLLOW)?, name)
    }),
    call!(fremovexattr(Fd, Path) => |ctx, fd, name| xattr::remove(ctx, opened(ctx, fd)?, name)),
    call!(inotify_init1(Hex) => watches::init),
    call!(inotify_add_watch(Fd, Path, Hex) => watches::add),
    call!(inotify_rm_watch(Fd, Int) => watches::remove),
    // Data.
    call!(truncate(Path, Long) => data::truncate).changes_files(),
    call!(ftruncate(Fd, Long) => data::ftruncate).changes_files(),
    call!(fallocate(Fd, Hex, Long, Long) => data::fallocate)
        .partial("collapsing and inserting ranges are refused")
        .changes_files(),
    call!(copy_file_range(Fd, Ptr, Fd, Ptr, Size, Hex) => async data::copy_file_range)
        .partial("copies at most 16 MiB in one call")
        .changes_files(),
    call!(fsync(Fd) => async data::fsync),
    call!(fdatasync(Fd) => async data::fdatasync),
    call!(sync() => async data::sync),
    call!(syncfs(Fd) => async data::syncfs),
    call!(sync_file_range(Fd, Long, Long, Hex) => data::sync_file_range)
        .stub("makes nothing durable by itself; on ext4, the next commit stores the pages"),
    call!(fadvise64(Fd, Long, Long, Int) => data::fadvise).stub("reads take no time"),
    call!(readahead(Fd) => data::readahead).stub("reads take no time"),
    call!(flock(Fd, Hex) => async locks::flock)
        .partial("refused on pipes and sockets; a mapping does not keep the lock after `close`")
        .restarts(),
    // Memory.
    call!(brk).native(),
    call!(munmap).native(),
    call!(mremap).native(),
    call!(mprotect).native(),
    call!(mmap(Ptr, Size, Hex, Hex, Fd, Long) => memory::mmap)
        .native_if(4, NO_FILE)
        .partial("a store to a full disk raises no SIGBUS: the next sync fails with ENOSPC"),
    call!(madvise(Ptr, Size, Int) => memory::madvise).native_if(2, MADVISE_ADVICE),
    call!(msync(Ptr, Size, Hex) => async memory::msync),
    call!(mincore(Ptr, Size, Ptr) => memory::mincore).stub("every mapped page is resident"),
    call!(mlock(Ptr, Size) => |ctx, address, len| memory::mlock2(ctx, address, len, 0)).stub(NO_SWAP),
    call!(mlock2(Ptr, Size, Hex) => memory::mlock2).stub(NO_SWAP),
    call!(munlock(Ptr, Size) => |ctx, address, len| memory::mlock2(ctx, address, len, 0)).stub(NO_SWAP),
    call!(mlockall(Hex) => memory::mlockall).stub(NO_SWAP),
    call!(munlockall() => |_| Ok(())).stub(NO_SWAP),
    call!(get_mempolicy() => fails::<{ libc::ENOSYS }>).stub(NO_NUMA),
    call!(set_mempolicy() => fails::<{ libc::ENOSYS }>).stub(NO_NUMA),
    call!(mbind() => fails::<{ libc::ENOSYS }>).stub(NO_NUMA),
    call!(pkey_alloc() => fails::<{ libc::ENOSPC }>)
        .stub("ENOSPC, as on a processor without protection keys"),
    call!(shmget(Hex, Size, Octal) => segments::shmget),
    call!(shmat(Int, Ptr, Octal) => segments::shmat),
    call!(shmdt(Ptr) => segments::shmdt),
    call!(shmctl(Int, Int, Ptr) => segments::shmctl)
        .partial("listing all segments is refused; `shm_lpid` and `shm_dtime` are 0"),
    // Older forms.
    #[cfg(target_arch = "x86_64")]
    call!(open(Path, Hex, Octal) => async |ctx, path, flags, mode| {
        open::openat(ctx, HERE, path, flags, mode)
    })
    .partial(OPEN)
    .restarts()
    .changes_files(),
    #[cfg(target_arch = "x86_64")]
    call!(creat(Path, Octal) => async |ctx, path, mode| {
        open::openat(ctx, HERE, path, libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC, mode)
    })
    .restarts()
    .changes_files(),
    #[cfg(target_arch = "x86_64")]
    call!(mkdir(Path, Octal) => |ctx, path, mode| names::mkdirat(ctx, HERE, path, mode)).changes_files(),
    #[cfg(target_arch = "x86_64")]
    call!(mknod(Path, Octal) => |ctx, path, mode| names::mknodat(ctx, HERE, path, mode))
        .partial(DEVICES)
        .changes_files(),
    #[cfg(target_arch = "x86_64")]
    call!(symlink(Path, Path) => |ctx, target, path| names::symlinkat(ctx, target, HERE, path))
        .changes_files(),
    #[cfg(target_arch = "x86_64")]
    call!(link(Path, Path) => |ctx, old, new| names::linkat(ctx, HERE, old, HERE, new, 0)).changes_files(),
    #[cfg(target_arch = "x86_64")]
    call!(unlink(Path) => |ctx, path| names::unlinkat(ctx, HERE, path, 0)).changes_files(),
    #[cfg(target_arch = "x86_64")]
    call!(rmdir(Path) => |ctx, path| names::unlinkat(ctx, HERE, path, libc::AT_REMOVEDIR)).changes_files(),
    #[cfg(target_arch = "x86_64")]
    call!(rename(Path, Path) => |ctx, old, new| names::renameat2(ctx, HERE, old, HERE, new, 0))
        .changes_files(),
    #[cfg(target_arch = "x86_64")]
    call!(stat(Path, Ptr) => |ctx, path, to| status::fstatat(ctx, HERE, path, to, 0)),
    #[cfg(target_arch = "x86_64")]
    call!(lstat(Path, Ptr) => |ctx, path, to| status::fstatat(ctx, HERE, path, to, NOFOLLOW)),
    #[cfg(target_arch = "x86_64")]
    call!(access(Path, Octal) => |ctx, path, mode| status::faccessat2(ctx, HERE, path, mode, 0)),
    #[cfg(target_arch = "x86_64")]
    call!(readlink(Path, Out, Size) => |ctx, path, to, len| status::readlinkat(ctx, HERE, path, to, len)),
    #[cfg(target_arch = "x86_64")]
    call!(getdents(Fd, Ptr, Size) => |ctx, fd, to, len| status::getdents(ctx, fd, to, len, true)),
    #[cfg(target_arch = "x86_64")]
    call!(chmod(Path, Octal) => |ctx, path, mode| attributes::fchmodat2(ctx, HERE, path, mode, 0)),
    #[cfg(target_arch = "x86_64")]
    call!(chown(Path, Int, Int) => |ctx, path, user, group| {
        attributes::fchownat(ctx, HERE, path, user, group, 0)
    }),
    #[cfg(target_arch = "x86_64")]
    call!(lchown(Path, Int, Int) => |ctx, path, user, group| {
        attributes::fchownat(ctx, HERE, path, user, group, NOFOLLOW)
    }),
    #[cfg(target_arch = "x86_64")]
    call!(utime(Path, Ptr) => attributes::utime).partial(TIMES),
    #[cfg(target_arch = "x86_64")]
    call!(utimes(Path, Ptr) => |ctx, path, times| attributes::futimesat(ctx, HERE, path, times))
        .partial(TIMES),
    #[cfg(target_arch = "x86_64")]
    call!(futimesat(Fd, Path, Ptr) => attributes::futimesat).partial(TIMES),
    #[cfg(target_arch = "x86_64")]
    call!(inotify_init() => |ctx| watches::init(ctx, 0)),
];
