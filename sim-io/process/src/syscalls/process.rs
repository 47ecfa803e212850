//! Ids, groups, sessions and limits of processes.

use std::ffi::c_int;
use std::rc::Rc;

use super::Context;
use crate::abi::{Errno, Fd, Pid, Ptr, Result, Tid, require};
use crate::machine::pid_fd::PidFd;
use crate::machine::{Process, Thread};
use crate::native::limits;
use crate::objects::refuse_with;

/// Process 1 exists also if no program has taken its place.
pub(super) fn is_unsimulated(ctx: &Context, id: Pid) -> bool {
    id == Pid::INIT && ctx.machine.process(id).is_err()
}

/// The caller for 0. As in Linux, the id of a thread stands for its process.
pub(super) fn find(ctx: &Context, id: Pid) -> Result<Rc<Process>> {
    match id {
        Pid(0) => Ok(ctx.process.clone()),
        _ if is_unsimulated(ctx, id) => Err(Errno(libc::EPERM)),
        _ => ctx.machine.process(id).or_else(|_| Ok(ctx.machine.thread(Tid(id.0))?.process.clone())),
    }
}

pub(super) fn find_thread(ctx: &Context, id: Tid) -> Result<Rc<Thread>> {
    if id == Tid(0) { Ok(ctx.thread.clone()) } else { ctx.machine.thread(id) }
}

pub(super) fn getpgid(ctx: &Context, id: Pid) -> Result<Pid> {
    if is_unsimulated(ctx, id) { Ok(id) } else { Ok(find(ctx, id)?.group.get()) }
}

pub(super) fn getsid(ctx: &Context, id: Pid) -> Result<Pid> {
    if is_unsimulated(ctx, id) { Ok(id) } else { Ok(find(ctx, id)?.session.get()) }
}

pub(super) fn setpgid(ctx: &Context, id: Pid, group: Pid) -> Result<()> {
    let id = if id == Pid(0) { ctx.process.id } else { id };
    let group = if group == Pid(0) { id } else { group };
    require(group.0 > 0, libc::EINVAL)?;
    let process = find(ctx, id).map_err(|_| Errno(libc::ESRCH))?;
    require(process.id == id, libc::EINVAL)?;
    if id != ctx.process.id {
        require(process.parent.get() == ctx.process.id, libc::ESRCH)?;
        require(process.session == ctx.process.session, libc::EPERM)?;
        require(!process.has_executed.get(), libc::EACCES)?;
    }
    require(process.session.get() != id, libc::EPERM)?;
    require(
        group == id || ctx.machine.group(group).iter().any(|member| member.session == process.session),
        libc::EPERM,
    )?;
    process.group.set(group);
    Ok(())
}

pub(super) fn setsid(ctx: &Context) -> Result<Pid> {
    let id = ctx.process.id;
    require(ctx.machine.group(id).is_empty(), libc::EPERM)?;
    ctx.process.group.set(id);
    ctx.process.session.set(id);
    Ok(id)
}

pub(super) fn pidfd_open(ctx: &Context, id: Pid, flags: c_int) -> Result<Fd> {
    require(id.0 > 0 && flags & !(libc::O_NONBLOCK | libc::O_EXCL) == 0, libc::EINVAL)?;
    if flags & libc::O_EXCL != 0 {
        return Err(refuse_with(libc::EINVAL, "pidfd_open(PIDFD_THREAD)"));
    }
    if is_unsimulated(ctx, id) {
        return Err(refuse_with(libc::ESRCH, "pidfd_open of init"));
    }
    let process = find(ctx, id)?;
    require(process.id == id, libc::EINVAL)?;
    ctx.open(Rc::new(PidFd(process)), libc::O_RDWR | libc::O_CLOEXEC | flags)
}

fn permit_inspection(ctx: &Context, target: &Process) -> Result<()> {
    require(target.id == ctx.process.id || ctx.credentials.may_inspect(&target.credentials()), libc::EPERM)
}

pub(super) fn pidfd_getfd(ctx: &Context, pidfd: Fd, fd: Fd, flags: c_int) -> Result<Fd> {
    require(flags == 0, libc::EINVAL)?;
    let process = &ctx.object::<PidFd>(pidfd, libc::EBADF)?.0;
    require(!process.has_ended(), libc::ESRCH)?;
    require(process.id == ctx.process.id || !process.space().is_undumpable.get(), libc::EPERM)?;
    permit_inspection(ctx, process)?;
    ctx.install(process.descriptors.get(fd)?, true)
}

pub(super) fn prlimit(
    ctx: &Context,
    id: Pid,
    resource: u32,
    new: Ptr<libc::rlimit>,
    old: Ptr<libc::rlimit>,
) -> Result<()> {
    let new = ctx.memory.get_optional(new)?;
    let process = find(ctx, id)?;
    permit_inspection(ctx, &process)?;
    let before = process.limits.get(resource)?;
    if let Some(new) = new {
        process.limits.set(resource, new)?;
        process
            .threads()
            .iter()
            .take(1)
            .for_each(|thread| limits::apply(&thread.real, resource, new.rlim_cur));
    }
    ctx.memory.put_optional(old, before)
}

pub(super) fn getrlimit(ctx: &Context, resource: u32, to: Ptr<libc::rlimit>) -> Result<()> {
    ctx.memory.put(to, ctx.process.limits.get(resource)?)
}

pub(super) fn setrlimit(ctx: &Context, resource: u32, new: Ptr<libc::rlimit>) -> Result<()> {
    require(!new.is_null(), libc::EFAULT)?;
    prlimit(ctx, Pid(0), resource, new, Ptr::NULL)
}

pub(super) fn personality(_ctx: &Context, persona: c_int) -> Result<c_int> {
    match persona {
        -1 | 0 | libc::ADDR_NO_RANDOMIZE => Ok(libc::ADDR_NO_RANDOMIZE),
        _ => Err(refuse_with(libc::EINVAL, format!("personality({persona:#x})"))),
    }
}
