//! Calls on descriptors of any kind: `close`, `dup`, `fcntl` and `ioctl`.

use std::ffi::c_int;
use std::rc::Rc;

use super::{Context, clone, files, network, process};
use crate::abi::{Errno, Fd, Pid, Result, Signal, Tid, require};
use crate::machine::io_signal::{IoSignal, Receiver};
use crate::objects::{OpenFile, refuse_with};

const F_SETSIG: c_int = 10;
const F_GETSIG: c_int = 11;
const F_SETOWN_EX: c_int = 15;
const F_GETOWN_EX: c_int = 16;
const F_DUPFD_QUERY: c_int = 1_027;
const F_SET_RW_HINT: c_int = 1_036;

pub(super) async fn close(ctx: &Context, fd: Fd) -> Result<()> {
    let file = ctx.process.descriptors.remove(fd)?;
    if Rc::strong_count(&file) == 1
        && let Some(linger) = file.object.linger()
    {
        // The descriptor is closed, also if a signal ends the wait.
        let _ = ctx.interruptible(linger).await;
    }
    Ok(())
}

pub(super) fn close_range(ctx: &Context, first: u32, last: u32, flags: u32) -> Result<()> {
    require(
        first <= last && flags & !(libc::CLOSE_RANGE_UNSHARE | libc::CLOSE_RANGE_CLOEXEC) == 0,
        libc::EINVAL,
    )?;
    if flags & libc::CLOSE_RANGE_UNSHARE != 0 {
        clone::unshare(ctx, libc::CLONE_FILES)?;
    }
    let table = &ctx.process.descriptors;
    table.numbers().into_iter().filter(|fd| (first..=last).contains(&(fd.0 as u32))).try_for_each(|fd| {
        if flags & libc::CLOSE_RANGE_CLOEXEC == 0 {
            table.remove(fd).map(drop)
        } else {
            table.set_closes_on_exec(fd, true)
        }
    })
}

pub(super) fn dup(ctx: &Context, fd: Fd) -> Result<Fd> {
    ctx.install(ctx.process.descriptors.get(fd)?, false)
}

#[cfg(target_arch = "x86_64")]
pub(super) fn dup2(ctx: &Context, old: Fd, new: Fd) -> Result<Fd> {
    if old == new { ctx.process.descriptors.get(old).map(|_| new) } else { dup3(ctx, old, new, 0) }
}

pub(super) fn dup3(ctx: &Context, old: Fd, new: Fd, flags: c_int) -> Result<Fd> {
    require(old != new && flags & !libc::O_CLOEXEC == 0, libc::EINVAL)?;
    require((new.0 as u64) < ctx.process.limits.soft(libc::RLIMIT_NOFILE), libc::EBADF)?;
    ctx.process.descriptors.insert(new, ctx.process.descriptors.get(old)?, flags != 0).map(|()| new)
}

pub(super) async fn fcntl(ctx: &Context, fd: Fd, command: c_int, argument: u64) -> Result<i64> {
    let (table, value) = (&ctx.process.descriptors, argument as c_int);
    let file = table.get(fd)?;
    match command {
        libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => {
            let limit = ctx.process.limits.soft(libc::RLIMIT_NOFILE);
            require((value as u64) < limit, libc::EINVAL)?;
            let new = table.lowest_free(Fd(value), limit)?;
            table.insert(new, file, command == libc::F_DUPFD_CLOEXEC).map(|()| new.0.into())
        }
        F_DUPFD_QUERY => Ok(Rc::ptr_eq(&file, &table.get(Fd(value))?).into()),
        libc::F_GETFD => table.closes_on_exec(fd).map(i64::from),
        libc::F_SETFD => table.set_closes_on_exec(fd, value & libc::FD_CLOEXEC != 0).map(|()| 0),
        libc::F_GETFL => Ok(file.flags.get().into()),
        _ if file.is_path_only() => Err(Errno(libc::EBADF)),
        libc::F_SETFL => set_flags(ctx, fd, &file, value).map(|()| 0),
        libc::F_SETOWN | libc::F_GETOWN | F_SETOWN_EX | F_GETOWN_EX | F_SETSIG | F_GETSIG => {
            control_signal(ctx, &IoSignal::of(&ctx.machine, &file), command, argument).map(i64::from)
        }
        libc::F_GETLK
        | libc::F_SETLK
        | libc::F_SETLKW
        | libc::F_OFD_GETLK
        | libc::F_OFD_SETLK
        | libc::F_OFD_SETLKW
        | libc::F_SETLEASE
        | libc::F_GETLEASE
        | libc::F_NOTIFY
        | libc::F_ADD_SEALS
        | libc::F_GET_SEALS => files::locks::fcntl_of_file(ctx, fd, command, argument).await,
        libc::F_GETPIPE_SZ | libc::F_SETPIPE_SZ => network::pipe::fcntl(ctx, fd, command, argument),
        // The expected lifetime of data, up to `RWH_WRITE_LIFE_EXTREME`, is only a hint.
        F_SET_RW_HINT => require(ctx.memory.get::<u64>(argument)? <= 5, libc::EINVAL).map(|()| 0),
        _ => Err(refuse_with(libc::EINVAL, format!("fcntl({command})"))),
    }
}

fn set_flags(ctx: &Context, fd: Fd, file: &Rc<OpenFile>, flags: c_int) -> Result<()> {
    let mut settable = libc::O_APPEND | libc::O_NONBLOCK | libc::O_DIRECT | libc::O_NOATIME;
    let is_added = |flag| flags & !file.flags.get() & flag != 0;
    if is_added(libc::O_DIRECT) {
        match kind(file)? {
            libc::S_IFREG => {}
            libc::S_IFIFO => return Err(refuse_with(libc::EINVAL, "fcntl(F_SETFL, O_DIRECT) of a pipe")),
            _ => return Err(Errno(libc::EINVAL)),
        }
    }
    // Linux ignores the flag for objects that cannot signal.
    if (flags ^ file.flags.get()) & libc::O_ASYNC != 0
        && matches!(kind(file)?, libc::S_IFIFO | libc::S_IFSOCK)
    {
        settable |= libc::O_ASYNC;
        IoSignal::of(&ctx.machine, file).enabled_as.set(is_added(libc::O_ASYNC).then_some(fd));
    }
    file.flags.set(file.flags.get() & !settable | flags & settable);
    Ok(())
}

fn kind(file: &OpenFile) -> Result<libc::mode_t> {
    Ok(file.object.stat()?.st_mode & libc::S_IFMT)
}

/// The commands of `fcntl` for the receiver and number of SIGIO.
fn control_signal(ctx: &Context, state: &IoSignal, command: c_int, argument: u64) -> Result<c_int> {
    const THREAD: c_int = 0;
    const PROCESS: c_int = 1;
    const GROUP: c_int = 2;
    let value = argument as c_int;
    let current = match state.receiver.get() {
        Receiver::Thread(id) => [THREAD, id.0],
        Receiver::Process(id) => [PROCESS, id.0],
        Receiver::Group(id) => [GROUP, id.0],
    };
    let [kind, id] = match command {
        F_GETSIG => return Ok(state.signal.get().map_or(0, |signal| signal.0)),
        F_SETSIG => {
            state.signal.set((value != 0).then(|| Signal::new(value)).transpose()?);
            return Ok(0);
        }
        libc::F_GETOWN => return Ok(if current[0] == GROUP { -current[1] } else { current[1] }),
        F_GETOWN_EX => return ctx.memory.put(argument, current).map(|()| 0),
        libc::F_SETOWN if value < 0 => [GROUP, value.checked_neg().ok_or(Errno(libc::EINVAL))?],
        libc::F_SETOWN => [PROCESS, value],
        _ => ctx.memory.get(argument)?,
    };
    let receiver = match kind {
        THREAD => Receiver::Thread(Tid(id)),
        PROCESS => Receiver::Process(Pid(id)),
        GROUP => Receiver::Group(Pid(id)),
        _ => return Err(Errno(libc::EINVAL)),
    };
    require(process::find(ctx, Pid(id)).is_ok() || !ctx.machine.group(Pid(id)).is_empty(), libc::ESRCH)?;
    state.receiver.set(receiver);
    Ok(0)
}

pub(super) fn ioctl(ctx: &Context, fd: Fd, request: u32, argument: u64) -> Result<i64> {
    let (file, request) = (ctx.file(fd)?, u64::from(request));
    let switch = |flag: c_int| {
        let flags = file.flags.get() & !flag | if ctx.memory.get::<c_int>(argument)? == 0 { 0 } else { flag };
        set_flags(ctx, fd, &file, flags)?;
        require(file.flags.get() == flags, libc::ENOTTY).map(|()| 0)
    };
    match request {
        libc::FIOCLEX | libc::FIONCLEX => {
            ctx.process.descriptors.set_closes_on_exec(fd, request == libc::FIOCLEX).map(|()| 0)
        }
        libc::FIONBIO => switch(libc::O_NONBLOCK),
        libc::FIOASYNC => switch(libc::O_ASYNC),
        _ => super::tap::ioctl(ctx, fd, &file, request, argument)
            .or_else(|| file.object.ioctl(ctx.memory, request, argument))
            .unwrap_or_else(|| {
                let is_for_terminals = (request >> 8) as u8 == b'T';
                Err(if is_for_terminals {
                    Errno(libc::ENOTTY)
                } else {
                    refuse_with(libc::ENOTTY, format!("ioctl({request:#x})"))
                })
            }),
    }
}
