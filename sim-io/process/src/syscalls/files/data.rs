//! Calls on the length, room and durability of files.

use std::ffi::c_int;

use sim_world::fs::inodes::{Inode, LARGEST_FILE_BYTES, Medium, SyncScope};

use super::paths::{HERE, find, opened, vfs};
use crate::abi::{Errno, Fd, Ptr, Result, require};
use crate::objects::fs::{File, FileSystem, mark_modified};
use crate::objects::{Transfer, refuse_with};
use crate::syscalls::Context;
use crate::syscalls::io::{read_into, write_from};

/// Applies `RLIMIT_FSIZE` to a new length.
fn check_growth(ctx: &Context, inode: &Inode, len: u64) -> Result<()> {
    if len > inode.size() && len > ctx.process.limits.soft(libc::RLIMIT_FSIZE) {
        ctx.raise(libc::SIGXFSZ);
        return Err(Errno(libc::EFBIG));
    }
    Ok(())
}

fn set_len(ctx: &Context, inode: &Inode, len: u64) -> Result<()> {
    check_growth(ctx, inode, len)?;
    ctx.machine.files.set_len(inode, len)
}

fn check_regular(kind: u32) -> Result<()> {
    require(kind == libc::S_IFREG, if kind == libc::S_IFDIR { libc::EISDIR } else { libc::EINVAL })
}

pub(crate) fn truncate(ctx: &Context, path: Ptr<u8>, len: i64) -> Result<()> {
    require(len >= 0, libc::EINVAL)?;
    let file = find(ctx, HERE, path, 0)?;
    check_regular(file.kind())?;
    file.permit(&ctx.credentials, libc::W_OK)?;
    ctx.machine.check_not_running(&file)?;
    set_len(ctx, &vfs(ctx).changeable(&file)?, len as u64)
}

pub(crate) fn ftruncate(ctx: &Context, fd: Fd, len: i64) -> Result<()> {
    require(len >= 0 && ctx.file(fd)?.is_writable(), libc::EINVAL)?;
    let file = ctx.object::<File>(fd, libc::EINVAL)?;
    set_len(ctx, file.location.stored().ok_or(Errno(libc::EINVAL))?, len as u64)
}

pub(crate) fn fallocate(ctx: &Context, fd: Fd, mode: c_int, offset: i64, len: i64) -> Result<()> {
    let (files, file) = (&ctx.machine.files, opened(ctx, fd)?);
    require(offset >= 0 && len > 0, libc::EINVAL)?;
    let (operation, keeps_len) = (mode & !libc::FALLOC_FL_KEEP_SIZE, mode & libc::FALLOC_FL_KEEP_SIZE != 0);
    match (operation, keeps_len) {
        (0 | libc::FALLOC_FL_ZERO_RANGE, _) | (libc::FALLOC_FL_PUNCH_HOLE, true) => {}
        (libc::FALLOC_FL_COLLAPSE_RANGE | libc::FALLOC_FL_INSERT_RANGE, false) => {
            return Err(refuse_with(libc::EOPNOTSUPP, format!("fallocate({mode:#x})")));
        }
        _ => return Err(Errno(libc::EOPNOTSUPP)),
    }
    require(ctx.file(fd)?.is_writable(), libc::EBADF)?;
    require(file.kind() != libc::S_IFIFO, libc::ESPIPE)?;
    let (inode, range) =
        (file.stored().ok_or(Errno(libc::ENODEV))?, offset as u64..offset as u64 + len as u64);
    require(range.end <= LARGEST_FILE_BYTES, libc::EFBIG)?;
    require(operation != libc::FALLOC_FL_ZERO_RANGE || inode.medium() == Medium::Disk, libc::EOPNOTSUPP)?;
    inode.check_faults()?;
    if operation == libc::FALLOC_FL_PUNCH_HOLE {
        return files.zero(inode, &range, true);
    }
    let new_len = if keeps_len { 0 } else { range.end };
    check_growth(ctx, inode, new_len)?;
    files.with_room(inode, || inode.reserve(range.clone()))?;
    mark_modified(inode);
    if operation == libc::FALLOC_FL_ZERO_RANGE {
        files.zero(inode, &range, false)?;
    }
    if new_len > inode.size() { files.set_len(inode, new_len) } else { Ok(()) }
}

pub(crate) async fn fsync(ctx: &Context, fd: Fd) -> Result<()> {
    ctx.object::<File>(fd, libc::EINVAL)?.sync(SyncScope::Inode, true).await
}

pub(crate) async fn fdatasync(ctx: &Context, fd: Fd) -> Result<()> {
    ctx.object::<File>(fd, libc::EINVAL)?.sync(SyncScope::Inode, false).await
}

async fn sync_disk(ctx: &Context, root: &Inode) -> Result<()> {
    ctx.machine.files.sync(root, SyncScope::FileSystem, true).await
}

/// As in Linux, it reports no error.
pub(crate) async fn sync(ctx: &Context) -> Result<()> {
    for root in [ctx.machine.files.disk.clone()].into_iter().chain(ctx.machine.files.mounts.roots()) {
        _ = sync_disk(ctx, &root).await;
    }
    Ok(())
}

pub(crate) async fn syncfs(ctx: &Context, fd: Fd) -> Result<()> {
    let file = opened(ctx, fd)?;
    match (file.key().0, file.stored()) {
        (FileSystem::Disk, _) => sync_disk(ctx, &ctx.machine.files.disk).await,
        (FileSystem::Volume(_), Some(inode)) => sync_disk(ctx, inode).await,
        _ => Ok(()),
    }
}

pub(crate) fn sync_file_range(ctx: &Context, fd: Fd, offset: i64, len: i64, flags: u32) -> Result<()> {
    let file = opened(ctx, fd)?;
    require(
        flags < 2 * libc::SYNC_FILE_RANGE_WAIT_AFTER
            && offset >= 0
            && len >= 0
            && offset.checked_add(len).is_some(),
        libc::EINVAL,
    )?;
    require(matches!(file.kind(), libc::S_IFREG | libc::S_IFDIR), libc::ESPIPE)?;
    let Some(inode) = file.stored().filter(|inode| !inode.is_folder()) else { return Ok(()) };
    if flags & libc::SYNC_FILE_RANGE_WAIT_BEFORE != 0 {
        inode.wait_for_write_back();
    }
    if flags & libc::SYNC_FILE_RANGE_WRITE != 0 {
        let end = if len == 0 { u64::MAX } else { (offset + len) as u64 };
        ctx.machine.files.write_back(inode, &(offset as u64..end));
    }
    if flags & libc::SYNC_FILE_RANGE_WAIT_AFTER != 0 {
        inode.wait_for_write_back();
    }
    Ok(())
}

pub(crate) fn fadvise(ctx: &Context, fd: Fd, _offset: i64, len: i64, advice: c_int) -> Result<()> {
    require(opened(ctx, fd)?.kind() != libc::S_IFIFO, libc::ESPIPE)?;
    require(len >= 0 && (libc::POSIX_FADV_NORMAL..=libc::POSIX_FADV_NOREUSE).contains(&advice), libc::EINVAL)
}

pub(crate) fn readahead(ctx: &Context, fd: Fd) -> Result<()> {
    require(ctx.file(fd)?.is_readable(), libc::EBADF)?;
    require(opened(ctx, fd)?.kind() == libc::S_IFREG, libc::EINVAL)
}

pub(crate) async fn copy_file_range(
    ctx: &Context,
    from: Fd,
    from_at: Ptr<u64>,
    to: Fd,
    to_at: Ptr<u64>,
    len: u64,
    flags: u32,
) -> Result<usize> {
    let (input, output) = (ctx.file(from)?, ctx.file(to)?);
    let (read_at, write_at) = (ctx.memory.get_optional(from_at)?, ctx.memory.get_optional(to_at)?);
    require(flags == 0, libc::EINVAL)?;
    let kinds = [opened(ctx, from)?.kind(), opened(ctx, to)?.kind()];
    require(!kinds.contains(&libc::S_IFDIR), libc::EISDIR)?;
    kinds.into_iter().try_for_each(check_regular)?;
    require(
        input.is_readable() && output.is_writable() && output.flags.get() & libc::O_APPEND == 0,
        libc::EBADF,
    )?;
    let (source, target) = (ctx.object::<File>(from, libc::EINVAL)?, ctx.object::<File>(to, libc::EINVAL)?);
    // A real file would be on the same file system in production.
    require(source.key.0 == target.key.0 || source.key.0 == FileSystem::Real, libc::EXDEV)?;
    let (read_at, write_at) =
        (read_at.unwrap_or(source.position.get()), write_at.unwrap_or(target.position.get()));
    require(read_at.max(write_at).checked_add(len).is_some(), libc::EOVERFLOW)?;
    let len = len.min(source.location.size().saturating_sub(read_at));
    require(
        (read_at | write_at) >> 63 == 0 && (source.key != target.key || read_at.abs_diff(write_at) >= len),
        libc::EINVAL,
    )?;
    let mut reading = Transfer::to_bytes(len as usize);
    reading.offset = Some(read_at);
    read_into(ctx, &input, &mut reading).await?;
    let mut writing = Transfer::from_bytes(reading.into_bytes());
    writing.offset = Some(write_at);
    let count = write_from(ctx, &output, &mut writing).await?;
    for (file, pointer, start) in [(source, from_at, read_at), (target, to_at, write_at)] {
        let end = start + count as u64;
        if pointer.is_null() { file.position.set(end) } else { ctx.memory.put(pointer, end)? }
    }
    Ok(count)
}
