//! Which system calls a task node can make: those whose handlers need no real thread, address space or signals.

use std::ffi::{c_int, c_long};

use syscalls::Sysno::{self, *};

use crate::native::fiber::generates_untrapped_code;
use crate::syscalls::table::Row;

/// The calls that glibc makes for `epoll_wait` and `poll`.
#[cfg(target_arch = "x86_64")]
const USUAL_WAITS: [c_long; 2] = [libc::SYS_epoll_wait, libc::SYS_poll];
#[cfg(target_arch = "aarch64")]
const USUAL_WAITS: [c_long; 2] = [libc::SYS_epoll_pwait, libc::SYS_ppoll];
pub(super) const EPOLL_WAIT: c_long = USUAL_WAITS[0];

pub(super) enum Support {
    Simulated,
    /// With what the program does, in its author's words.
    NeedsProcess(&'static str),
    /// The same for a rare call.
    Unlisted,
    EndsProcess,
}

#[rustfmt::skip]
pub(super) fn of(row: &Row, arguments: [u64; 6]) -> Support {
    match row.number {
        socket | socketpair | bind | listen | accept | accept4 | connect | shutdown | getsockname | getpeername
        | getsockopt | setsockopt | sendto | sendmsg | sendmmsg | recvfrom | recvmsg | recvmmsg
        | pipe2 | eventfd2 | sendfile | splice | tee
        | epoll_create1 | epoll_ctl | epoll_pwait | epoll_pwait2 | ppoll

        | read | readv | pread64 | preadv | preadv2 | write | writev | pwrite64 | pwritev | pwritev2
        | lseek | close | dup | fcntl | ioctl | flock

        | openat | openat2 | mkdirat | mknodat | unlinkat
        | linkat | symlinkat | readlinkat | renameat | renameat2
        | chdir | fchdir | getcwd | umask | getdents64 | faccessat | faccessat2
        | fstat | statx | statfs | fstatfs
        | fchmod | fchmodat | fchown | fchownat | utimensat
        | truncate | ftruncate | fallocate | copy_file_range | fadvise64 | readahead
        | fsync | fdatasync | sync | syncfs | sync_file_range
        | inotify_init1 | inotify_add_watch | inotify_rm_watch

        | clock_gettime | clock_getres | gettimeofday | nanosleep | clock_nanosleep | getrandom
        | uname | getcpu | getpid | gettid | getuid | geteuid | getgid | getegid | getrlimit => Support::Simulated,
        #[cfg(target_arch = "x86_64")]
        pipe | eventfd | epoll_create | epoll_wait | poll | open | creat | mkdir | mknod | rmdir | unlink | link | symlink
        | readlink | rename | access | stat | lstat | newfstatat | chmod | chown | lchown | inotify_init | time => Support::Simulated,
        #[cfg(target_arch = "aarch64")]
        fstatat => Support::Simulated,
        prctl if matches!(arguments[0] as c_int, libc::PR_SET_NAME | libc::PR_GET_NAME) => Support::Simulated,
        prlimit64 if arguments[2] == 0 => Support::Simulated,
        mmap if only_reads(arguments) => Support::Simulated,

        Sysno::clone | clone3 | execve | execveat | pidfd_open => Support::NeedsProcess("starts a program"),
        #[cfg(target_arch = "x86_64")]
        fork | vfork => Support::NeedsProcess("starts a program"),
        #[cfg(target_arch = "x86_64")]
        signalfd => Support::NeedsProcess("handles a signal"),
        rt_sigaction | signalfd4 => Support::NeedsProcess("handles a signal"),
        kill | tkill | tgkill => Support::NeedsProcess("sends a signal"),
        mprotect | mmap if is_generated_code(row, arguments) => Support::NeedsProcess("generates code"),
        mmap | shmat => Support::NeedsProcess("maps a file to write or execute it"),
        exit_group => Support::EndsProcess,
        _ => Support::Unlisted,
    }
}

/// Whether the arguments of `mmap` leave the file unchanged. Stores would need a process's write-back, and code its patches.
fn only_reads([_, _, protection, flags, ..]: [u64; 6]) -> bool {
    let is_shared = flags as c_int & libc::MAP_SHARED != 0;
    let forbidden = if is_shared { libc::PROT_EXEC | libc::PROT_WRITE } else { libc::PROT_EXEC };
    protection as c_int & forbidden == 0
}

fn is_generated_code(row: &Row, arguments: [u64; 6]) -> bool {
    let is_of_file = row.number == mmap && arguments[3] as c_int & libc::MAP_ANONYMOUS == 0;
    !is_of_file && generates_untrapped_code(row.number.id().into(), arguments)
}

/// Whether the call returns the number of descriptors that are ready.
pub(super) fn is_poll(number: c_long) -> bool {
    matches!(number, libc::SYS_epoll_pwait | libc::SYS_epoll_pwait2 | libc::SYS_ppoll)
        || USUAL_WAITS.contains(&number)
}

/// Whether its first argument is an array of `pollfd`.
pub(super) fn has_list_of_descriptors(number: c_long) -> bool {
    number == libc::SYS_ppoll || number == USUAL_WAITS[1]
}
