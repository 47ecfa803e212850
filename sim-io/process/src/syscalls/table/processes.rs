//! Rows of the calls on processes, threads, signals and descriptors.

use super::{Row, call};
use crate::abi::IdChange::{One, Three, Two};
use crate::native::policy::PRCTL_OPTIONS;
use crate::syscalls::{
    Context, aio, clone, credentials, exec, fd, futex, io, prctl, process, semaphores, signal, wait,
};

const CLONE: &str =
    "user namespaces are refused, as are processes that share descriptors, folders or handlers";
const EXECUTE: &str = "other architectures are refused";
const LIMITS: &str = "`RLIMIT_MEMLOCK` is not enforced";
const PRIVILEGED: &str = "fails with EPERM, as in a container";
const VECTORED: &str = "flags newer than `RWF_APPEND` are refused";

#[rustfmt::skip]
pub(super) const PROCESSES: &[Row] = &[
    call!(clone(Hex, Ptr, Ptr, Ptr, Ptr) => async clone::clone).partial(CLONE),
    call!(clone3(Ptr, Size) => async clone::clone3).partial(CLONE),
    #[cfg(target_arch = "x86_64")]
    call!(fork() => async |ctx| clone::fork(ctx, 0)),
    #[cfg(target_arch = "x86_64")]
    call!(vfork() => async |ctx| clone::fork(ctx, libc::CLONE_VM | libc::CLONE_VFORK)),
    call!(unshare(Hex) => clone::unshare).partial("refused for user namespaces and with several threads"),
    call!(execve(Path, Strings, Ptr) => async exec::execve).partial(EXECUTE),
    call!(execveat(Fd, Path, Strings, Ptr, Hex) => async exec::execveat).partial(EXECUTE),
    call!(exit(Int) => async wait::exit),
    call!(exit_group(Int) => wait::exit_group),
    call!(wait4(Int, Ptr, Hex, Ptr) => async wait::wait4).restarts(),
    call!(waitid(Int, Int, Ptr, Hex, Ptr) => async wait::waitid).restarts(),
    call!(pidfd_open(Int, Hex) => process::pidfd_open).partial("refused for threads, and for a process 1 that is no program"),
    call!(pidfd_getfd(Fd, Int, Hex) => process::pidfd_getfd),

    call!(futex(Ptr, Hex, Int, Ptr, Ptr, Hex) => async futex::futex).restarts()
        .partial("`FUTEX_WAIT_REQUEUE_PI` and `FUTEX_CMP_REQUEUE_PI` are refused"),
    call!(set_tid_address(Ptr) => futex::set_tid_address).local(),
    call!(set_robust_list(Ptr, Size) => futex::set_robust_list).local(),
    call!(get_robust_list(Int, Ptr, Ptr) => futex::get_robust_list),
    call!(semget(Hex, Int, Octal) => semaphores::semget),
    call!(semop(Int, Ptr, Int) => async |ctx, id, operations, count| {
        semaphores::semtimedop(ctx, id, operations, count, crate::abi::Ptr::NULL)
    }),
    call!(semtimedop(Int, Ptr, Int, Time) => async semaphores::semtimedop),
    call!(semctl(Int, Int, Int, Hex) => semaphores::semctl).partial("listing all sets is refused"),
    call!(membarrier).native(),
    #[cfg(target_arch = "x86_64")]
    call!(arch_prctl).native(),

    call!(getpid() => |ctx: &Context| Ok(ctx.process.id)),
    call!(gettid() => |ctx: &Context| Ok(ctx.thread.id())),
    call!(getppid() => |ctx: &Context| Ok(ctx.process.parent.get())),
    #[cfg(target_arch = "x86_64")]
    call!(getpgrp() => |ctx: &Context| Ok(ctx.process.group.get())),
    call!(getpgid(Int) => process::getpgid),
    call!(setpgid(Int, Int) => process::setpgid),
    call!(getsid(Int) => process::getsid),
    call!(setsid() => process::setsid),
    call!(prlimit64(Int, Int, Ptr, Ptr) => process::prlimit).partial(LIMITS),
    call!(getrlimit(Int, Ptr) => process::getrlimit),
    call!(setrlimit(Int, Ptr) => process::setrlimit).partial(LIMITS),
    call!(personality(Hex) => process::personality).partial("always `ADDR_NO_RANDOMIZE`; other flags are refused"),
    call!(prctl(Int, Hex, Hex, Hex, Hex) => prctl::prctl).native_if(0, PRCTL_OPTIONS)
        .partial("`PR_SET_SECCOMP`, `PR_SET_TSC`, `PR_SCHED_CORE` and other rare options are refused"),
    call!(ptrace).refused("the simulator traces all threads"),
    call!(seccomp).refused("a second filter could hide calls from the simulator"),

    call!(getuid() => |ctx: &Context| Ok(ctx.credentials.user.real)),
    call!(geteuid() => |ctx: &Context| Ok(ctx.credentials.user.effective)),
    call!(getgid() => |ctx: &Context| Ok(ctx.credentials.group.real)),
    call!(getegid() => |ctx: &Context| Ok(ctx.credentials.group.effective)),
    call!(getresuid(Ptr, Ptr, Ptr) => credentials::getresuid),
    call!(getresgid(Ptr, Ptr, Ptr) => credentials::getresgid),
    call!(getgroups(Int, Ptr) => credentials::getgroups),
    call!(setuid(Int) => |ctx, id| credentials::set_users(ctx, One(id))),
    call!(setgid(Int) => |ctx, id| credentials::set_groups(ctx, One(id))),
    call!(setreuid(Int, Int) => |ctx, a, b| credentials::set_users(ctx, Two(a, b))),
    call!(setregid(Int, Int) => |ctx, a, b| credentials::set_groups(ctx, Two(a, b))),
    call!(setresuid(Int, Int, Int) => |ctx, a, b, c| credentials::set_users(ctx, Three(a, b, c))),
    call!(setresgid(Int, Int, Int) => |ctx, a, b, c| credentials::set_groups(ctx, Three(a, b, c))),
    call!(setfsuid(Int) => credentials::setfsuid),
    call!(setfsgid(Int) => credentials::setfsgid),
    call!(setgroups(Int, Ptr) => credentials::setgroups),
    call!(capget(Ptr, Ptr) => credentials::capget),
    call!(capset(Ptr, Ptr) => credentials::capset),
    call!(acct() => credentials::privileged).stub(PRIVILEGED),
    call!(setns() => credentials::privileged).stub(PRIVILEGED),
];

#[rustfmt::skip]
pub(super) const SIGNALS: &[Row] = &[
    call!(rt_sigaction(Signal, Ptr, Ptr, Size) => signal::sigaction),
    call!(rt_sigprocmask(Int, Ptr, Ptr, Size) => signal::sigprocmask),
    call!(rt_sigreturn() => signal::sigreturn),
    call!(rt_sigpending(Ptr, Size) => signal::sigpending),
    call!(rt_sigsuspend(Ptr, Size) => async signal::sigsuspend),
    call!(rt_sigtimedwait(Ptr, Ptr, Time, Size) => async signal::sigtimedwait),
    #[cfg(target_arch = "x86_64")]
    call!(pause() => async signal::pause),
    #[cfg(target_arch = "x86_64")]
    call!(signalfd(Fd, Ptr, Size) => |ctx, fd, set, size| signal::signalfd(ctx, fd, set, size, 0)),
    call!(signalfd4(Fd, Ptr, Size, Hex) => signal::signalfd),
    call!(kill(Int, Signal) => signal::kill),
    call!(tkill(Int, Signal) => |ctx, thread, number| signal::tgkill(ctx, None, thread, number)),
    call!(tgkill(Int, Int, Signal) => |ctx, id, thread, number| signal::tgkill(ctx, Some(id), thread, number)),
    call!(rt_sigqueueinfo(Int, Signal, Ptr) => signal::sigqueueinfo),
    call!(rt_tgsigqueueinfo(Int, Int, Signal, Ptr) => signal::tgsigqueueinfo),
    call!(pidfd_send_signal(Fd, Signal, Ptr, Hex) => signal::pidfd_send_signal).partial("flags are refused"),
    call!(sigaltstack).native(),
    call!(restart_syscall).native(),
];

#[rustfmt::skip]
pub(super) const DESCRIPTORS: &[Row] = &[
    call!(read(Fd, Out, Size) => async io::read).restarts(),
    call!(pread64(Fd, Out, Size, Long) => async io::pread),
    call!(readv(Fd, Ptr, Size) => async |ctx, fd, to, n| io::readv(ctx, fd, to, n, None, 0)).restarts(),
    call!(preadv(Fd, Ptr, Size, Long) => async |ctx, fd, to, n, at| io::readv(ctx, fd, to, n, Some(at), 0)),
    call!(preadv2(Fd, Ptr, Size, Long, Long, Hex) => async io::preadv2).restarts().partial(VECTORED),
    call!(write(Fd, In, Size) => async io::write).restarts().changes_files(),
    call!(pwrite64(Fd, In, Size, Long) => async io::pwrite).changes_files(),
    call!(writev(Fd, Ptr, Size) => async |ctx, fd, from, n| io::writev(ctx, fd, from, n, None, 0))
        .restarts().changes_files(),
    call!(pwritev(Fd, Ptr, Size, Long) => async |ctx, fd, from, n, at| io::writev(ctx, fd, from, n, Some(at), 0))
        .changes_files(),
    call!(pwritev2(Fd, Ptr, Size, Long, Long, Hex) => async io::pwritev2)
        .restarts().changes_files().partial(VECTORED),
    call!(io_setup(Int, Ptr) => aio::setup).partial("events can only be read by a call, not from the ring"),
    call!(io_submit(Hex, Long, Ptr) => async aio::submit).changes_files()
        .partial("flags newer than `RWF_APPEND` are refused; priorities have no effect"),
    call!(io_getevents(Hex, Long, Long, Ptr, Time) => async |ctx, id, least, most, to, time| {
        aio::pgetevents(ctx, id, least, most, to, time, crate::abi::Ptr::NULL)
    }),
    call!(io_pgetevents(Hex, Long, Long, Ptr, Time, Ptr) => async aio::pgetevents),
    call!(io_cancel(Hex, Ptr) => aio::cancel),
    call!(io_destroy(Hex) => async aio::destroy),
    call!(lseek(Fd, Long, Int) => io::lseek),
    call!(close(Fd) => async fd::close),
    call!(close_range(Int, Int, Hex) => fd::close_range)
        .partial("`CLOSE_RANGE_UNSHARE` is refused with several threads"),
    call!(dup(Fd) => fd::dup),
    #[cfg(target_arch = "x86_64")]
    call!(dup2(Fd, Fd) => fd::dup2),
    call!(dup3(Fd, Fd, Hex) => fd::dup3),
    call!(fcntl(Fd, Int, Hex) => async fd::fcntl).restarts()
        .partial("leases, `F_NOTIFY` and `F_GET_RW_HINT` are refused; `F_SET_RW_HINT` has no effect"),
    call!(ioctl(Fd, Hex, Ptr) => fd::ioctl).partial("no descriptor is a terminal; unknown requests are refused"),
];
