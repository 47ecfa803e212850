//! Which system calls a task node can make: those whose handlers need no real thread, address space or signals.

use std::ffi::{c_int, c_long};

use syscalls::Sysno::{self, *};

use crate::syscalls::table::Row;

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
        | pipe | pipe2 | eventfd | eventfd2 | sendfile | splice | tee
        | epoll_create | epoll_create1 | epoll_ctl | epoll_wait | epoll_pwait | epoll_pwait2 | poll | ppoll

        | read | readv | pread64 | preadv | preadv2 | write | writev | pwrite64 | pwritev | pwritev2
        | lseek | close | dup | fcntl | ioctl | flock

        | open | openat | openat2 | creat | mkdir | mkdirat | mknod | mknodat | rmdir | unlink | unlinkat
        | link | linkat | symlink | symlinkat | readlink | readlinkat | rename | renameat | renameat2
        | chdir | fchdir | getcwd | umask | getdents64 | access | faccessat | faccessat2
        | stat | lstat | fstat | newfstatat | statx | statfs | fstatfs
        | chmod | fchmod | fchmodat | chown | lchown | fchown | fchownat | utimensat
        | truncate | ftruncate | fallocate | copy_file_range | fadvise64 | readahead
        | fsync | fdatasync | sync | syncfs | sync_file_range
        | inotify_init | inotify_init1 | inotify_add_watch | inotify_rm_watch

        | clock_gettime | clock_getres | gettimeofday | time | nanosleep | clock_nanosleep | getrandom
        | uname | getcpu | getpid | gettid | getuid | geteuid | getgid | getegid | getrlimit => Support::Simulated,
        prctl if matches!(arguments[0] as c_int, libc::PR_SET_NAME | libc::PR_GET_NAME) => Support::Simulated,
        prlimit64 if arguments[2] == 0 => Support::Simulated,
        mmap if only_reads(arguments) => Support::Simulated,

        Sysno::clone | clone3 | fork | vfork | execve | execveat | pidfd_open => Support::NeedsProcess("starts a program"),
        rt_sigaction | signalfd | signalfd4 => Support::NeedsProcess("handles a signal"),
        kill | tkill | tgkill => Support::NeedsProcess("sends a signal"),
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

/// Whether the call returns the number of descriptors that are ready.
pub(super) fn is_poll(number: c_long) -> bool {
    matches!(
        number,
        libc::SYS_epoll_wait
            | libc::SYS_epoll_pwait
            | libc::SYS_epoll_pwait2
            | libc::SYS_poll
            | libc::SYS_ppoll
    )
}
