//! The end of threads and processes, and the wait for children.

use std::ffi::c_int;
use std::future::pending;
use std::rc::Rc;

use libc::{__WALL, __WCLONE, __WNOTHREAD, WCONTINUED, WEXITED, WNOHANG, WNOWAIT, WSTOPPED};

use super::Context;
use crate::abi::{Errno, Fd, Pid, Ptr, Result, SigInfo, Signal, require};
use crate::machine::pid_fd::PidFd;
use crate::machine::{Change, Ended, Process};
use crate::native::memory::bytes_of;

const WAIT4_OPTIONS: c_int = WNOHANG | WSTOPPED | WCONTINUED | __WALL | __WCLONE | __WNOTHREAD;

pub(super) fn exit_group(ctx: &Context, status: c_int) -> Result<()> {
    ctx.process.close_aio();
    // The last measurement, for the parent.
    ctx.process.resident_kib();
    ctx.process.end(Ended::Exited(status & 0xff));
    Ok(())
}

pub(super) async fn exit(ctx: &Context, status: c_int) -> Result<()> {
    if ctx.process.thread_count() == 1 {
        return exit_group(ctx, status);
    }
    ctx.thread.release_futexes();
    ctx.thread.remove();
    for child in ctx.process.children().iter().filter(|child| child.creator.get() == Some(ctx.thread.id())) {
        child.creator_ended(&ctx.process);
    }
    ctx.thread.real.exit(&ctx.call);
    pending().await
}

#[derive(Copy, Clone)]
enum Children {
    All,
    One(Pid),
    Group(Pid),
}

pub(super) async fn wait4(
    ctx: &Context,
    id: c_int,
    status: Ptr<c_int>,
    options: c_int,
    usage: Ptr<libc::rusage>,
) -> Result<Pid> {
    require(options & !WAIT4_OPTIONS == 0, libc::EINVAL)?;
    require(id != c_int::MIN, libc::ESRCH)?;
    let children = match id {
        ..-1 => Children::Group(Pid(-id)),
        -1 => Children::All,
        0 => Children::Group(ctx.process.group.get()),
        1.. => Children::One(Pid(id)),
    };
    let Some((child, change)) = wait(ctx, children, options | WEXITED, usage).await? else {
        return Ok(Pid(0));
    };
    ctx.memory.put_optional(status, change.status()).map(|()| child.id)
}

pub(super) async fn waitid(
    ctx: &Context,
    kind: u32,
    id: c_int,
    info: Ptr<u8>,
    options: c_int,
    usage: Ptr<libc::rusage>,
) -> Result<()> {
    /// Linux writes the fields up to `si_status`.
    const INFO_BYTES: usize = 28;
    require(
        options & !(WAIT4_OPTIONS | WEXITED | WNOWAIT) == 0
            && options & (WEXITED | WSTOPPED | WCONTINUED) != 0,
        libc::EINVAL,
    )?;
    let children = match (kind, id) {
        (libc::P_ALL, _) => Children::All,
        (libc::P_PID, 1..) => Children::One(Pid(id)),
        (libc::P_PGID, 0) => Children::Group(ctx.process.group.get()),
        (libc::P_PGID, 1..) => Children::Group(Pid(id)),
        (libc::P_PIDFD, 0..) => Children::One(ctx.object::<PidFd>(Fd(id), libc::EBADF)?.0.id),
        _ => return Err(Errno(libc::EINVAL)),
    };
    let is_nonblocking = kind == libc::P_PIDFD && ctx.file(Fd(id))?.is_nonblocking();
    let found = wait(ctx, children, if is_nonblocking { options | WNOHANG } else { options }, usage).await?;
    require(found.is_some() || options & WNOHANG != 0, libc::EAGAIN)?;
    let found = found.map_or_else(SigInfo::default, |(child, change)| change.info(&child));
    if info.is_null() { Ok(()) } else { ctx.memory.write(info, &bytes_of(&found)[..INFO_BYTES]) }
}

async fn wait(
    ctx: &Context,
    children: Children,
    options: c_int,
    usage: Ptr<libc::rusage>,
) -> Result<Option<(Rc<Process>, Change)>> {
    let attempt = || {
        Some(find(ctx, children, options))
            .filter(|found| !matches!(found, Ok(None)) || options & WNOHANG != 0)
    };
    let Some((child, change)) = ctx.interruptible(ctx.process.child_changed.until(attempt)).await?? else {
        return Ok(None);
    };
    let cpu_time = child.cpu.used() + child.children_cpu.used();
    let peak_kib = child.peak_kib().max(child.usage.children_peak_kib.get());
    match (options & WNOWAIT, child.is_zombie()) {
        (0, true) => {
            ctx.process.children_cpu.add(cpu_time);
            ctx.process.usage.children_peak_kib.update(|before| before.max(peak_kib));
            child.reap();
        }
        (0, false) => child.change.set(None),
        _ => {}
    }
    ctx.memory.put_optional(usage, super::system::usage(cpu_time, peak_kib))?;
    Ok(Some((child, change)))
}

/// The oldest of `children` that has a change to report.
fn find(ctx: &Context, children: Children, options: c_int) -> Result<Option<(Rc<Process>, Change)>> {
    let has = |option| options & option != 0;
    let mut candidates = ctx.process.children();
    candidates.retain(|child| {
        let is_named = match children {
            Children::All => true,
            Children::One(id) => child.id == id,
            Children::Group(id) => child.group.get() == id,
        };
        let is_clone = child.exit_signal.get() != Some(Signal(libc::SIGCHLD));
        let is_own = child.creator.get().is_none_or(|creator| creator == ctx.thread.id());
        is_named
            && (has(__WALL) || is_clone == has(__WCLONE))
            && (is_own || !has(__WNOTHREAD))
            && (has(WEXITED) || !child.is_zombie())
    });
    require(!candidates.is_empty(), libc::ECHILD)?;
    Ok(candidates.into_iter().find_map(|child| {
        let change = child.change.get()?;
        let option = match change {
            Change::Exited(_) | Change::Killed(_) => WEXITED,
            Change::Stopped(_) => WSTOPPED,
            Change::Continued => WCONTINUED,
        };
        has(option).then_some((child, change))
    }))
}
