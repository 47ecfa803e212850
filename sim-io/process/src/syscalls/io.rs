//! `read`, `write` and their variants, on any object.

use std::ffi::c_int;
use std::rc::Rc;

use libc::iovec;

use super::{Context, tap};
use crate::abi::{Errno, Fd, Ptr, Result, require};
use crate::objects::{OpenFile, Transfer, refuse_with};

pub(super) async fn read(ctx: &Context, fd: Fd, to: Ptr<u8>, len: usize) -> Result<usize> {
    read_into(ctx, &*ctx.file(fd)?, &mut Transfer::single(ctx.memory, to, len)?).await
}

pub(super) async fn write(ctx: &Context, fd: Fd, from: Ptr<u8>, len: usize) -> Result<usize> {
    write_to(ctx, fd, &*ctx.file(fd)?, Transfer::single(ctx.memory, from, len)?).await
}

pub(super) async fn pread(ctx: &Context, fd: Fd, to: Ptr<u8>, len: usize, offset: i64) -> Result<usize> {
    let (file, mut transfer) = at_offset(ctx, fd, Transfer::single(ctx.memory, to, len), Some(offset))?;
    read_into(ctx, &file, &mut transfer).await
}

pub(super) async fn pwrite(ctx: &Context, fd: Fd, from: Ptr<u8>, len: usize, offset: i64) -> Result<usize> {
    let (file, mut transfer) = at_offset(ctx, fd, Transfer::single(ctx.memory, from, len), Some(offset))?;
    write_from(ctx, &file, &mut transfer).await
}

pub(super) async fn readv(
    ctx: &Context,
    fd: Fd,
    to: Ptr<iovec>,
    count: usize,
    offset: Option<i64>,
    flags: c_int,
) -> Result<usize> {
    let (file, mut transfer) = at_offset(ctx, fd, Transfer::vectored(ctx.memory, to, count), offset)?;
    if transfer.remaining() == 0 && file.object.has_transfers() {
        return require(file.is_readable(), libc::EBADF).map(|()| 0);
    }
    transfer.flags = as_open_flags("preadv2", flags)?;
    read_into(ctx, &file, &mut transfer).await
}

pub(super) async fn writev(
    ctx: &Context,
    fd: Fd,
    from: Ptr<iovec>,
    count: usize,
    offset: Option<i64>,
    flags: c_int,
) -> Result<usize> {
    let (file, mut transfer) = at_offset(ctx, fd, Transfer::vectored(ctx.memory, from, count), offset)?;
    if transfer.remaining() == 0 && file.object.has_transfers() {
        return require(file.is_writable(), libc::EBADF).map(|()| 0);
    }
    transfer.flags = as_open_flags("pwritev2", flags)?;
    write_to(ctx, fd, &file, transfer).await
}

pub(super) async fn preadv2(
    ctx: &Context,
    fd: Fd,
    to: Ptr<iovec>,
    count: usize,
    offset: i64,
    _: u64,
    flags: c_int,
) -> Result<usize> {
    readv(ctx, fd, to, count, (offset != -1).then_some(offset), flags).await
}

pub(super) async fn pwritev2(
    ctx: &Context,
    fd: Fd,
    from: Ptr<iovec>,
    count: usize,
    offset: i64,
    _: u64,
    flags: c_int,
) -> Result<usize> {
    writev(ctx, fd, from, count, (offset != -1).then_some(offset), flags).await
}

pub(super) fn lseek(ctx: &Context, fd: Fd, offset: i64, whence: c_int) -> Result<u64> {
    let file = ctx.file(fd)?;
    require((libc::SEEK_SET..=libc::SEEK_HOLE).contains(&whence), libc::EINVAL)?;
    file.object.seek(offset, whence)
}

/// Reads from `file` with all the checks and waits of `read`. The flags of the file are added to those of `transfer`.
pub(super) async fn read_into(ctx: &Context, file: &OpenFile, transfer: &mut Transfer) -> Result<usize> {
    prepare(ctx, file, file.is_readable(), transfer)?;
    let outcome = complete(ctx, file, file.object.read(transfer)).await;
    ctx.process.usage.reads.count(transfer.done());
    conclude(ctx, transfer, outcome)
}

/// The same for `write`, with its signals.
pub(super) async fn write_from(ctx: &Context, file: &OpenFile, transfer: &mut Transfer) -> Result<usize> {
    prepare(ctx, file, file.is_writable(), transfer)?;
    tap::before_write(ctx, file, transfer);
    let outcome = complete(ctx, file, file.object.write(transfer)).await;
    ctx.process.usage.writes.count(transfer.done());
    tap::after_write(file, transfer);
    match outcome {
        Err(Errno(libc::EPIPE)) if transfer.raises_sigpipe => ctx.raise(libc::SIGPIPE),
        Err(Errno(libc::EFBIG)) if transfer.done() == 0 && transfer.max_file_bytes != libc::RLIM_INFINITY => {
            ctx.raise(libc::SIGXFSZ)
        }
        _ => {}
    }
    conclude(ctx, transfer, outcome)
}

/// The same for a descriptor that may be a standard stream.
async fn write_to(ctx: &Context, Fd(number): Fd, file: &OpenFile, mut transfer: Transfer) -> Result<usize> {
    let result = write_from(ctx, file, &mut transfer).await;
    if matches!(number, libc::STDOUT_FILENO | libc::STDERR_FILENO) {
        ctx.process.note_printed(transfer);
    } else if file.object.is_seekable() {
        ctx.process.note_written(transfer);
    }
    result
}

/// Reports errors in the order of Linux.
fn at_offset(
    ctx: &Context,
    fd: Fd,
    transfer: Result<Transfer>,
    offset: Option<i64>,
) -> Result<(Rc<OpenFile>, Transfer)> {
    let offset = offset.map(u64::try_from).transpose().map_err(|_| Errno(libc::EINVAL))?;
    let file = ctx.file(fd)?;
    require(offset.is_none() || file.object.is_seekable(), libc::ESPIPE)?;
    let mut transfer = transfer?;
    transfer.offset = offset;
    Ok((file, transfer))
}

fn prepare(ctx: &Context, file: &OpenFile, is_allowed: bool, transfer: &mut Transfer) -> Result<()> {
    require(transfer.offset.is_none() || file.object.is_seekable(), libc::ESPIPE)?;
    require(is_allowed, libc::EBADF)?;
    let end = transfer.offset.unwrap_or(0).saturating_add(transfer.remaining() as u64);
    require(i64::try_from(end).is_ok(), libc::EINVAL)?;
    transfer.flags |= file.flags.get();
    transfer.caller = ctx.real_ids();
    transfer.max_file_bytes = ctx.process.limits.soft(libc::RLIMIT_FSIZE);
    Ok(())
}

/// Signals do not interrupt the wait for a disk.
async fn complete(ctx: &Context, file: &OpenFile, operation: impl Future<Output = Result<()>>) -> Result<()> {
    if file.object.is_seekable() { operation.await } else { ctx.interruptible(operation).await? }
}

fn conclude(ctx: &Context, transfer: &Transfer, outcome: Result<()>) -> Result<usize> {
    if transfer.has_timeout {
        ctx.forbid_restart();
    }
    transfer.result(outcome)
}

pub(super) fn as_open_flags(call: &str, flags: c_int) -> Result<c_int> {
    const FLAGS: [(c_int, c_int); 5] = [
        (libc::RWF_HIPRI, 0), // a hint
        (libc::RWF_DSYNC, libc::O_DSYNC),
        (libc::RWF_SYNC, libc::O_SYNC),
        (libc::RWF_NOWAIT, libc::O_NONBLOCK),
        (libc::RWF_APPEND, libc::O_APPEND),
    ];
    match FLAGS.iter().fold(flags, |rest, (known, _)| rest & !known) {
        0 => Ok(FLAGS.iter().filter(|(flag, _)| flags & flag != 0).fold(0, |all, (_, open)| all | open)),
        unknown => Err(refuse_with(libc::EOPNOTSUPP, format!("{call}({unknown:#x})"))),
    }
}
