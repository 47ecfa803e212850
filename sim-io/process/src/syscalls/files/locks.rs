//! `flock`, and the locks and seals of `fcntl`.

use std::ffi::c_int;
use std::ops::Range;
use std::rc::Rc;

use sim_world::fs::inodes::{Inode, Medium};

use super::paths::opened;
use crate::abi::{Errno, Fd, Ptr, Result, require};
use crate::objects::fs::{File, Key, Lock, LockOwner, Mapping, seals};
use crate::objects::refuse_with;
use crate::syscalls::Context;

fn lockable(ctx: &Context, fd: Fd) -> Result<Rc<File>> {
    ctx.file(fd)?.downcast_rc().ok_or_else(|| refuse_with(libc::ENOLCK, "a lock on a pipe or socket"))
}

async fn acquire(ctx: &Context, file: &File, lock: &Lock, waits: bool) -> Result<()> {
    let locks = ctx.machine.files.locks.of(file.key);
    if waits {
        ctx.interruptible(locks.acquire(file.key, lock)).await?
    } else {
        locks.try_acquire(file.key, lock)
    }
}

pub(crate) async fn flock(ctx: &Context, fd: Fd, operation: c_int) -> Result<()> {
    let kind = operation & !libc::LOCK_NB;
    require(matches!(kind, libc::LOCK_SH | libc::LOCK_EX | libc::LOCK_UN), libc::EINVAL)?;
    let file = lockable(ctx, fd)?;
    let lock =
        Lock { owner: LockOwner::Flock(file.id), bytes: 0..Lock::END, is_exclusive: kind == libc::LOCK_EX };
    // A conversion is not atomic: the old lock is gone even if the new one is not granted.
    ctx.machine.files.locks.of(file.key).release_all(file.key, lock.owner);
    if kind == libc::LOCK_UN {
        Ok(())
    } else {
        acquire(ctx, &file, &lock, operation & libc::LOCK_NB == 0).await
    }
}

/// `fcntl` with a command for locks, leases, seals or `F_NOTIFY`.
pub(crate) async fn fcntl_of_file(ctx: &Context, fd: Fd, command: c_int, argument: u64) -> Result<i64> {
    match command {
        libc::F_GETLK..=libc::F_SETLKW | libc::F_OFD_GETLK..=libc::F_OFD_SETLKW => {
            lock_range(ctx, fd, command, Ptr::new(argument)).await?
        }
        libc::F_ADD_SEALS => add_seals(ctx, fd, argument as c_int)?,
        libc::F_GET_SEALS => return Ok(seals(&sealable(ctx, fd)?).into()),
        libc::F_GETLEASE => return Ok(libc::F_UNLCK.into()),
        libc::F_SETLEASE => return Err(refuse_with(libc::EINVAL, "fcntl(F_SETLEASE)")),
        // Without events, it only cancels.
        libc::F_NOTIFY if argument as c_int & c_int::MAX == 0 => {}
        libc::F_NOTIFY => return Err(refuse_with(libc::EINVAL, "fcntl(F_NOTIFY)")),
        _ => return Err(refuse_with(libc::EINVAL, format!("fcntl({command})"))),
    }
    Ok(0)
}

fn range_of(file: &File, request: &libc::flock) -> Result<Range<u64>> {
    let base = match c_int::from(request.l_whence) {
        libc::SEEK_SET => 0,
        libc::SEEK_CUR => file.position.get(),
        libc::SEEK_END => file.location.size(),
        _ => return Err(Errno(libc::EINVAL)),
    };
    let start = (base as i64).checked_add(request.l_start).ok_or(Errno(libc::EOVERFLOW))?;
    let start = u64::try_from(start).map_err(|_| Errno(libc::EINVAL))?;
    let other = match request.l_len {
        0 => Lock::END,
        len => start.checked_add_signed(len).ok_or(Errno(libc::EINVAL))?,
    };
    require(other <= Lock::END, libc::EOVERFLOW).map(|()| start.min(other)..start.max(other))
}

fn lock_type(is_exclusive: bool) -> i16 {
    (if is_exclusive { libc::F_WRLCK } else { libc::F_RDLCK }) as i16
}

async fn lock_range(ctx: &Context, fd: Fd, command: c_int, at: Ptr<libc::flock>) -> Result<()> {
    let (open, mut request) = (ctx.file(fd)?, ctx.memory.get(at)?);
    let only_asks = matches!(command, libc::F_GETLK | libc::F_OFD_GETLK);
    // Programs probe for locks of open files on their standard input.
    if only_asks && open.downcast::<File>().is_none() {
        request.l_type = libc::F_UNLCK as _;
        return ctx.memory.put(at, request);
    }
    let file = lockable(ctx, fd)?;
    let (locks, kind, is_of_process) =
        (ctx.machine.files.locks.of(file.key), c_int::from(request.l_type), command < libc::F_OFD_GETLK);
    let node = ctx.machine.files.node;
    let owner =
        if is_of_process { LockOwner::Process(node, ctx.process.id) } else { LockOwner::OpenFile(file.id) };
    let lock = Lock { owner, bytes: range_of(&file, &request)?, is_exclusive: kind == libc::F_WRLCK };
    require(
        matches!(kind, libc::F_RDLCK | libc::F_WRLCK | libc::F_UNLCK)
            && (is_of_process || request.l_pid == 0),
        libc::EINVAL,
    )?;
    if only_asks {
        require(kind != libc::F_UNLCK, libc::EINVAL)?;
        request.l_type = libc::F_UNLCK as _;
        if let Some(Lock { owner, bytes, is_exclusive }) = locks.conflict(file.key, &lock) {
            (request.l_type, request.l_whence) = (lock_type(is_exclusive), libc::SEEK_SET as _);
            request.l_start = bytes.start as i64;
            request.l_len = if bytes.end == Lock::END { 0 } else { (bytes.end - bytes.start) as i64 };
            request.l_pid = match owner {
                LockOwner::Process(of, id) if of == node => id.0,
                // As for a process in another PID namespace.
                LockOwner::Process(..) => 0,
                LockOwner::OpenFile(_) | LockOwner::Flock(_) => -1,
            };
        }
        return ctx.memory.put(at, request);
    }
    if kind == libc::F_UNLCK {
        locks.release(file.key, owner, lock.bytes);
        return Ok(());
    }
    require(if lock.is_exclusive { open.is_writable() } else { open.is_readable() }, libc::EBADF)?;
    acquire(ctx, &file, &lock, matches!(command, libc::F_SETLKW | libc::F_OFD_SETLKW)).await?;
    // Another thread may have closed the descriptor during the wait, and nothing would release the lock.
    if is_of_process && !ctx.file(fd).is_ok_and(|now| Rc::ptr_eq(&now, &open)) {
        locks.release_all(file.key, owner);
        return Err(Errno(libc::EBADF));
    }
    Ok(())
}

fn sealable(ctx: &Context, fd: Fd) -> Result<Inode> {
    let file = opened(ctx, fd)?;
    file.stored()
        .filter(|inode| inode.medium() == Medium::Memory && !inode.is_folder())
        .cloned()
        .ok_or(Errno(libc::EINVAL))
}

fn add_seals(ctx: &Context, fd: Fd, new: c_int) -> Result<()> {
    require(ctx.file(fd)?.is_writable(), libc::EPERM)?;
    require((0..2 * libc::F_SEAL_EXEC).contains(&new), libc::EINVAL)?;
    let inode = sealable(ctx, fd)?;
    let old = seals(&inode);
    require(old & libc::F_SEAL_SEAL == 0, libc::EPERM)?;
    let shares_it =
        |mapping: &Mapping| mapping.is_shared() && mapping.file() == Some(Key::of(&inode).number());
    require(
        new & !old & libc::F_SEAL_WRITE == 0 || !ctx.machine.files.cache.mappings().iter().any(shares_it),
        libc::EBUSY,
    )?;
    inode.metadata(|_, extras| extras.seals = Some(old | new));
    Ok(())
}
