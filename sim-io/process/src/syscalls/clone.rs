//! New threads and processes.

use std::ffi::c_int;
use std::rc::Rc;

use libc::{CLONE_FILES, CLONE_FS, CLONE_PARENT, CLONE_PIDFD, CLONE_SIGHAND, CLONE_THREAD, CLONE_VM};

use super::Context;
use crate::abi::{Disposition, Errno, Pid, Ptr, ROOT, Result, SigAction, SigSet, Signal, Tid, require};
use crate::machine::limits::{MAX_PROCESSES, MAX_THREADS};
use crate::machine::pid_fd::PidFd;
use crate::machine::{Process, Thread};
use crate::native::tracee::Tracee;
use crate::objects::refuse_with;

/// The threads of a process share all of these, and processes share none.
const SHARING: c_int = CLONE_THREAD | CLONE_SIGHAND | CLONE_FILES | CLONE_FS;
/// The namespaces that need privileges.
const NAMESPACES: c_int = libc::CLONE_NEWNS
    | libc::CLONE_NEWCGROUP
    | libc::CLONE_NEWUTS
    | libc::CLONE_NEWIPC
    | libc::CLONE_NEWPID
    | libc::CLONE_NEWNET
    | libc::CLONE_NEWTIME;

/// The arguments of `clone` and `clone3`. `CLONE_IO`, `CLONE_PTRACE` and `CLONE_UNTRACED` have nothing to act on.
/// Whatever `CLONE_SYSVSEM` says, threads share the adjustments of semaphores, and processes do not.
struct Request {
    flags: c_int,
    exit_signal: Option<Signal>,
    clears_handlers: bool,
    stack: u64,
    /// 0 for `clone`.
    stack_bytes: u64,
    tls: u64,
    parent_id: Ptr<c_int>,
    child_id: Ptr<c_int>,
    pidfd: Ptr<c_int>,
}

impl Request {
    fn has(&self, flags: c_int) -> bool {
        self.flags & flags != 0
    }

    fn check(&self) -> Result<()> {
        require(!self.has(CLONE_THREAD) || self.has(CLONE_SIGHAND), libc::EINVAL)?;
        require(!self.has(CLONE_SIGHAND) || self.has(CLONE_VM) && !self.clears_handlers, libc::EINVAL)?;
        require(!self.has(CLONE_PIDFD) || !self.has(CLONE_THREAD | libc::CLONE_DETACHED), libc::EINVAL)?;
        require(!self.has(CLONE_FS) || !self.has(libc::CLONE_NEWNS | libc::CLONE_NEWUSER), libc::EINVAL)?;
        check_namespaces("clone", self.flags)?;
        match self.flags & (SHARING | libc::CLONE_VFORK) {
            0 | libc::CLONE_VFORK | SHARING => Ok(()),
            flags => Err(refuse_with(libc::EINVAL, format!("clone({flags:#x})"))),
        }
    }
}

fn check_namespaces(call: &str, flags: c_int) -> Result<()> {
    if flags & libc::CLONE_NEWUSER != 0 {
        return Err(refuse_with(libc::EPERM, format!("{call}(CLONE_NEWUSER)")));
    }
    require(flags & NAMESPACES == 0, libc::EPERM)
}

#[cfg(target_arch = "x86_64")]
pub(super) async fn fork(ctx: &Context, flags: c_int) -> Result<Tid> {
    clone(ctx, flags | libc::SIGCHLD, 0, Ptr::NULL, 0, 0).await
}

pub(super) async fn clone(
    ctx: &Context,
    flags: c_int,
    stack: u64,
    parent_id: Ptr<c_int>,
    fourth: u64,
    fifth: u64,
) -> Result<Tid> {
    require(flags & CLONE_PIDFD == 0 || flags & libc::CLONE_PARENT_SETTID == 0, libc::EINVAL)?;
    let (child_id, tls) =
        if cfg!(target_arch = "x86_64") { (fourth.into(), fifth) } else { (fifth.into(), fourth) };
    let (flags, exit_signal) = (flags & !libc::CSIGNAL, Signal::new(flags & libc::CSIGNAL).ok());
    start(
        ctx,
        Request {
            flags,
            exit_signal,
            clears_handlers: false,
            stack,
            stack_bytes: 0,
            tls,
            parent_id,
            child_id,
            pidfd: parent_id,
        },
    )
    .await
}

pub(super) async fn clone3(ctx: &Context, arguments: Ptr<u8>, size: usize) -> Result<Tid> {
    const CLEAR_SIGHAND: u64 = 1 << 32;
    const INTO_CGROUP: u64 = 1 << 33;
    const KNOWN_BYTES: usize = size_of::<libc::clone_args>();
    require(size <= 4_096, libc::E2BIG)?;
    require(size >= 64, libc::EINVAL)?;
    let mut bytes = ctx.memory.bytes(arguments, size)?;
    require(bytes.iter().skip(KNOWN_BYTES).all(|byte| *byte == 0), libc::E2BIG)?;
    bytes.resize(KNOWN_BYTES, 0);
    let [flags, pidfd, child_id, parent_id, signal, stack, stack_size, tls, chosen_ids, chosen_count] =
        std::array::from_fn(|index| u64::from_ne_bytes(bytes.as_chunks().0[index]));
    let obsolete = libc::CLONE_DETACHED | libc::CSIGNAL & !libc::CLONE_NEWTIME;
    require(flags < INTO_CGROUP << 1 && flags as c_int & obsolete == 0, libc::EINVAL)?;
    require((stack == 0) == (stack_size == 0) && (chosen_ids == 0) == (chosen_count == 0), libc::EINVAL)?;
    require(
        signal <= Signal::LAST as u64 && (signal == 0 || flags as c_int & (CLONE_THREAD | CLONE_PARENT) == 0),
        libc::EINVAL,
    )?;
    require(chosen_count == 0, libc::EPERM)?;
    // No descriptor refers to a cgroup.
    require(flags & INTO_CGROUP == 0, libc::EBADF)?;
    let request = Request {
        flags: flags as c_int,
        exit_signal: Signal::new(signal as c_int).ok(),
        clears_handlers: flags & CLEAR_SIGHAND != 0,
        stack: stack.checked_add(stack_size).ok_or(Errno(libc::EINVAL))?,
        stack_bytes: stack_size,
        tls,
        parent_id: parent_id.into(),
        child_id: child_id.into(),
        pidfd: pidfd.into(),
    };
    start(ctx, request).await
}

pub(super) fn unshare(ctx: &Context, flags: c_int) -> Result<()> {
    require(
        flags & !(SHARING | CLONE_VM | libc::CLONE_SYSVSEM | NAMESPACES | libc::CLONE_NEWUSER) == 0,
        libc::EINVAL,
    )?;
    check_namespaces("unshare", flags)?;
    if ctx.process.thread_count() == 1 || flags & (SHARING | CLONE_VM) == 0 {
        return Ok(());
    }
    require(flags & (CLONE_THREAD | CLONE_SIGHAND | CLONE_VM) == 0, libc::EINVAL)?;
    Err(refuse_with(libc::EINVAL, "unshare in a process with several threads"))
}

async fn start(ctx: &Context, request: Request) -> Result<Tid> {
    request.check()?;
    require(!request.has(CLONE_PARENT) || ctx.process.id != Pid::INIT, libc::EINVAL)?;
    check_limits(ctx, request.has(CLONE_THREAD))?;
    if request.has(CLONE_PIDFD) {
        ctx.memory.put(request.pidfd, ctx.free_descriptor()?.0)?;
    }
    let real =
        ctx.thread.real.spawn(request.flags, request.stack, request.tls).map_err(|denial| {
            match ctx.report_denial(&denial) {
                Errno(error @ (libc::EAGAIN | libc::ENOMEM)) => {
                    refuse_with(error, "clone beyond the limits of the real machine")
                }
                error => error,
            }
        })?;
    let process =
        if request.has(CLONE_THREAD) { ctx.process.clone() } else { new_process(ctx, &request, &real) };
    let thread = Thread::new(&process, real, Some(&ctx.thread));
    let id = thread.id();
    thread.stack_bytes.set(request.stack_bytes);
    super::tokio::note_clone(ctx, &thread, request.tls, request.stack);
    // Linux ignores bad addresses here.
    if request.has(libc::CLONE_PARENT_SETTID) {
        let _ = ctx.memory.put(request.parent_id, id.0);
    }
    if request.has(libc::CLONE_CHILD_SETTID) {
        let _ = process.memory.put(request.child_id, id.0);
    }
    if request.has(libc::CLONE_CHILD_CLEARTID) {
        thread.exit_futex.set(request.child_id.cast());
    }
    if request.clears_handlers {
        clear_handlers(&thread)?;
    }
    if request.has(CLONE_PIDFD) {
        ctx.open(Rc::new(PidFd(process.clone())), libc::O_RDWR | libc::O_CLOEXEC)?;
    }
    if request.has(libc::CLONE_VFORK) {
        process.changed.until(|| (process.has_executed.get() || process.is_zombie()).then_some(())).await;
    }
    Ok(id)
}

fn check_limits(ctx: &Context, is_thread: bool) -> Result<()> {
    if ctx.machine.thread_count() >= MAX_THREADS {
        return Err(refuse_with(libc::EAGAIN, format!("more than {MAX_THREADS} threads")));
    }
    let (user, limit) = (ctx.credentials.user.real, ctx.process.limits.soft(libc::RLIMIT_NPROC));
    if user != ROOT && ctx.machine.thread_count() as u64 >= limit {
        let own =
            ctx.machine.processes().into_iter().filter(|process| process.credentials().user.real == user);
        require(own.map(|process| process.thread_count() as u64).sum::<u64>() < limit, libc::EAGAIN)?;
    }
    if is_thread {
        return Ok(());
    }
    if ctx.machine.process_count() >= MAX_PROCESSES {
        return Err(refuse_with(libc::EAGAIN, format!("more than {MAX_PROCESSES} processes")));
    }
    ctx.process.descriptors.check_room_for_copy(libc::ENOMEM)
}

fn new_process(ctx: &Context, request: &Request, real: &Tracee) -> Rc<Process> {
    let caller = &ctx.process;
    let space = if request.has(CLONE_VM) { caller.space() } else { Rc::new(caller.space().fork()) };
    let child = Process::new(&ctx.machine, caller.launch.clone(), real.memory(), space, Some(caller));
    if request.has(CLONE_PARENT) {
        child.set_parent(caller.parent_process().as_deref());
        child.creator.set(caller.creator.get());
        child.exit_signal.set(caller.exit_signal.get());
    } else {
        child.set_parent(Some(caller));
        child.creator.set(Some(ctx.thread.id()));
        child.exit_signal.set(request.exit_signal);
    }
    child
}

/// Resets the handlers of a new process, also in the real kernel. Containers forbid the real `clone3`, which could do it.
fn clear_handlers(thread: &Thread) -> Result<()> {
    /// Below the red zone.
    const UNUSED_STACK: u64 = 256;
    let (actions, default) =
        (&thread.process.actions, thread.real.registers()?.stack_pointer().wrapping_sub(UNUSED_STACK));
    for signal in
        (!SigSet::default()).iter().filter(|signal| actions.disposition(*signal) == Disposition::Handle)
    {
        thread.process.memory.put(default, SigAction::default())?;
        let arguments = [signal.0 as u64, default, 0, size_of::<SigSet>() as u64, 0, 0];
        thread.real.call(libc::SYS_rt_sigaction, arguments, None).map_err(|denial| denial.errno())?;
    }
    actions.reset_handlers();
    Ok(())
}
