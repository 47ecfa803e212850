//! Calls that send, block, handle and await signals.

use std::ffi::c_int;
use std::future::pending;
use std::rc::Rc;

use super::{Context, process};
use crate::abi::{
    Disposition, Errno, Fd, Pid, Ptr, Result, SigAction, SigInfo, SigSet, Signal, Tid, require,
};
use crate::machine::pid_fd::PidFd;
use crate::machine::signal_fd::SignalFd;
use crate::machine::{Pending, Process};
use crate::native::memory::bytes_of;
use crate::native::seccomp::Answer;
use crate::objects::refuse_with;

fn check_size(size: usize) -> Result<()> {
    require(size == size_of::<SigSet>(), libc::EINVAL)
}

/// Linux runs the call too, and stores the old action.
pub(super) fn sigaction(
    ctx: &Context,
    number: c_int,
    new: Ptr<SigAction>,
    _old: u64,
    size: usize,
) -> Result<Answer> {
    check_size(size)?;
    if let Some(action) = ctx.memory.get_optional(new)? {
        let signal = Signal::new(number)?;
        require(!SigSet::UNBLOCKABLE.contains(signal), libc::EINVAL)?;
        ctx.process.actions.set(signal, action);
        if action.disposition(signal) == Disposition::Ignore {
            ctx.process.discard_signals(signal.into());
        }
    }
    Ok(Answer::Native)
}

pub(super) fn sigprocmask(
    ctx: &Context,
    how: c_int,
    set: Ptr<SigSet>,
    old: Ptr<SigSet>,
    size: usize,
) -> Result<()> {
    check_size(size)?;
    let before = ctx.thread.mask();
    if let Some(set) = ctx.memory.get_optional(set)? {
        ctx.thread.set_mask(match how {
            libc::SIG_BLOCK => before | set,
            libc::SIG_UNBLOCK => before & !set,
            libc::SIG_SETMASK => set,
            _ => return Err(Errno(libc::EINVAL)),
        });
    }
    ctx.memory.put_optional(old, before)
}

pub(super) fn sigreturn(ctx: &Context) -> Result<Answer> {
    match ctx.thread.real.leave_handler() {
        Ok(mask) => ctx.thread.set_mask(mask),
        Err(_) => ctx.thread.give_up(Signal(libc::SIGKILL)),
    }
    Ok(Answer::NoReturn)
}

pub(super) fn sigpending(ctx: &Context, to: Ptr<u8>, size: usize) -> Result<()> {
    let set = ctx.thread.pending_signals() & ctx.thread.mask();
    ctx.memory.write(to, bytes_of(&set).get(..size).ok_or(Errno(libc::EINVAL))?)
}

pub(super) async fn pause(ctx: &Context) -> Result<()> {
    ctx.interruptible(pending()).await
}

pub(super) async fn sigsuspend(ctx: &Context, mask: Ptr<SigSet>, size: usize) -> Result<()> {
    check_size(size)?;
    ctx.thread.set_temporary_mask(ctx.memory.get(mask)?);
    pause(ctx).await
}

pub(super) async fn sigtimedwait(
    ctx: &Context,
    set: Ptr<SigSet>,
    to: Ptr<SigInfo>,
    timeout: Ptr<libc::timespec>,
    size: usize,
) -> Result<c_int> {
    check_size(size)?;
    let (set, timeout) =
        (ctx.memory.get(set)? & !SigSet::UNBLOCKABLE, super::futex::read_time(ctx, timeout)?);
    ctx.thread.signals.awaited.set(set);
    let taken = ctx.wait(timeout, ctx.machine.signal_sent.until(|| ctx.thread.take_signal(set))).await;
    ctx.process.retarget_signals(ctx.thread.signals.awaited.take());
    let info = taken?.ok_or(Errno(libc::EAGAIN))?;
    ctx.memory.put_optional(to, info).map(|()| info.number)
}

pub(super) fn signalfd(ctx: &Context, fd: Fd, set: Ptr<SigSet>, size: usize, flags: c_int) -> Result<Fd> {
    check_size(size)?;
    let set = ctx.memory.get(set)? & !SigSet::UNBLOCKABLE;
    require(flags & !(libc::SFD_CLOEXEC | libc::SFD_NONBLOCK) == 0, libc::EINVAL)?;
    if fd == Fd(-1) {
        return ctx.open(Rc::new(SignalFd::new(&ctx.machine, set)), libc::O_RDWR | flags);
    }
    ctx.object::<SignalFd>(fd, libc::EINVAL)?.set_signals(set);
    Ok(fd)
}

pub(super) fn kill(ctx: &Context, id: c_int, number: c_int) -> Result<()> {
    let info = ctx.signal(number, libc::SI_USER);
    let targets = match id {
        1.. => return send_to_process(ctx, Pid(id), info),
        0 => ctx.machine.group(ctx.process.group.get()),
        -1 => {
            let spared = [ctx.process.id, Pid::INIT];
            ctx.machine.processes().into_iter().filter(|process| !spared.contains(&process.id)).collect()
        }
        ..-1 => ctx.machine.group(Pid(id.wrapping_neg())),
    };
    require(!targets.is_empty(), libc::ESRCH)?;
    // One receiver is enough. For all processes, Linux does not even report that none was permitted.
    let results = targets.iter().map(|process| send_to_process(ctx, process.id, info));
    match results.fold(Err(Errno(libc::EPERM)), Result::or) {
        Err(Errno(libc::EPERM)) if id == -1 => Ok(()),
        result => result,
    }
}

/// `tkill` names no process.
pub(super) fn tgkill(ctx: &Context, process: Option<Pid>, thread: Tid, number: c_int) -> Result<()> {
    send_to_thread(ctx, process, thread, ctx.signal(number, libc::SI_TKILL))
}

pub(super) fn sigqueueinfo(ctx: &Context, id: Pid, number: c_int, info: Ptr<SigInfo>) -> Result<()> {
    send_to_process(ctx, id, read_info(ctx, id.0, number, info)?)
}

pub(super) fn tgsigqueueinfo(
    ctx: &Context,
    process: Pid,
    thread: Tid,
    number: c_int,
    info: Ptr<SigInfo>,
) -> Result<()> {
    send_to_thread(ctx, Some(process), thread, read_info(ctx, thread.0, number, info)?)
}

pub(super) fn pidfd_send_signal(
    ctx: &Context,
    fd: Fd,
    number: c_int,
    info: Ptr<SigInfo>,
    flags: u32,
) -> Result<()> {
    if flags != 0 {
        return Err(refuse_with(libc::EINVAL, format!("pidfd_send_signal({flags:#x})")));
    }
    let file = ctx.file(fd)?;
    let id = match (file.downcast::<PidFd>(), file.object.name().strip_prefix("/proc")) {
        (Some(PidFd(process)), _) => process.id,
        (None, Ok(name)) => {
            name.to_str().and_then(|name| name.parse().ok()).map(Pid).ok_or(Errno(libc::EBADF))?
        }
        (None, Err(_)) => return Err(Errno(libc::EBADF)),
    };
    if info.is_null() {
        return kill(ctx, id.0, number);
    }
    require(ctx.memory.get(info)?.number == number, libc::EINVAL)?;
    sigqueueinfo(ctx, id, number, info)
}

/// A thread may imitate the kernel and `kill` only towards itself.
fn read_info(ctx: &Context, target: c_int, number: c_int, info: Ptr<SigInfo>) -> Result<SigInfo> {
    let mut info = ctx.memory.get(info)?.without_padding();
    info.number = number;
    require(info.code < 0 && info.code != libc::SI_TKILL || target == ctx.thread.id().0, libc::EPERM)
        .map(|()| info)
}

fn send_to_process(ctx: &Context, id: Pid, info: SigInfo) -> Result<()> {
    require(id.0 > 0, libc::ESRCH)?;
    let process = process::find(ctx, ctx.machine.behind_init(id))?;
    if is_to_be_sent(ctx, &process, &process.pending, &info)? {
        process.send_signal_near(info, Some(Tid(id.0)));
    }
    Ok(())
}

fn send_to_thread(ctx: &Context, process: Option<Pid>, id: Tid, info: SigInfo) -> Result<()> {
    require(id.0 > 0 && process.is_none_or(|process| process.0 > 0), libc::EINVAL)?;
    let owner = process::find(ctx, Pid(id.0))?;
    require(process.is_none_or(|process| process == owner.id), libc::ESRCH)?;
    // The id of a first thread stays valid after its exit.
    if let Ok(thread) = ctx.machine.thread(id)
        && is_to_be_sent(ctx, &owner, &thread.signals.pending, &info)?
    {
        thread.send_signal(info);
    }
    Ok(())
}

/// Signal 0 only tests the target. At `RLIMIT_SIGPENDING`, `kill` merges real-time signals and other calls fail.
fn is_to_be_sent(ctx: &Context, target: &Process, queue: &Pending, info: &SigInfo) -> Result<bool> {
    let signal = (info.number != 0).then(|| Signal::new(info.number)).transpose()?;
    let is_permitted = target.id == ctx.process.id
        || ctx.credentials.may_signal(&target.credentials())
        || info.number == libc::SIGCONT && target.session == ctx.process.session;
    require(is_permitted, libc::EPERM)?;
    let Some(signal) = signal else { return Ok(false) };
    if !signal.is_realtime() || (queue.count() as u64) < target.limits.soft(libc::RLIMIT_SIGPENDING) {
        return Ok(true);
    }
    require(info.code == libc::SI_USER, libc::EAGAIN).map(|()| !queue.set().contains(signal))
}
