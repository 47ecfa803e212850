//! Kernel AIO.
//!
//! As on ext4, only syncs, polls and direct writes within the length of a file run in the background. Other transfers are
//! complete when `io_submit` returns.

use std::ffi::c_int;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use rand_core::Rng;
use sim_runtime::time::sleep;
use sim_world::fs::inodes::{Medium, SyncScope};

use super::Context;
use super::io::{as_open_flags, read_into, write_from};
use crate::abi::{Errno, Fd, Ptr, Result, require};
use crate::native::memory::{MAX_COPY_BYTES, page_bytes};
use crate::objects::aio::{AioContext, Event, MAX_REQUESTS, Ticket};
use crate::objects::eventfd::EventFd;
use crate::objects::fs::{File, FileSystem};
use crate::objects::{Events, OpenFile, Transfer};

// `IOCB_CMD_*` and `IOCB_FLAG_*`.
const PREAD: u16 = 0;
const PWRITE: u16 = 1;
const FSYNC: u16 = 2;
const FDSYNC: u16 = 3;
const POLL: u16 = 5;
const PREADV: u16 = 7;
const PWRITEV: u16 = 8;
const FLAG_RESFD: u64 = 1;

/// The offset of `aio_key`, which is 0 in a submitted request.
const KEY_OFFSET: usize = 8;
/// A direct write reaches the disk within this time, about that of an SSD. Until then, later requests can overtake it.
const DIRECT_WRITE_NS: u64 = 200_000;

type Operation = LocalBoxFuture<'static, Result<usize>>;

/// The operands of an `iocb`.
struct Request {
    command: u16,
    buffer: u64,
    len: u64,
    offset: u64,
    /// `RWF_*`.
    flags: c_int,
}

enum Progress {
    Complete(Result<usize>),
    Background(Operation),
}

/// The id of a context is the address of its ring. The ring stays zero, so libraries find no magic number there and use calls.
pub(super) fn setup(ctx: &Context, count: u32, to: Ptr<u64>) -> Result<()> {
    const EVENT_BYTES: u64 = size_of::<Event>() as u64;
    let slots = 2 * u64::from(count.max(4 * ctx.process.launch.timing.processors));
    require(ctx.memory.get(to)? == 0 && count > 0 && slots * EVENT_BYTES <= 1 << 28, libc::EINVAL)?;
    require(ctx.machine.aio_requests() + count <= MAX_REQUESTS, libc::EAGAIN)?;
    // Linux fills whole pages. The header takes one slot, and one stays empty.
    let capacity = ((slots + 3) * EVENT_BYTES).next_multiple_of(page_bytes()) / EVENT_BYTES - 2;
    let (access, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
    let arguments = [0, page_bytes(), access as u64, flags as u64, u64::MAX, 0];
    let id = ctx.native_call(libc::SYS_mmap, arguments, None)? as u64;
    ctx.memory.put(to, id)?;
    ctx.process.space().aio.0.borrow_mut().insert(id, Rc::new(AioContext::new(count, capacity as usize)));
    Ok(())
}

pub(super) async fn destroy(ctx: &Context, id: u64) -> Result<()> {
    let context = ctx.process.space().aio.0.borrow_mut().remove(&id).ok_or(Errno(libc::EINVAL))?;
    context.close();
    context.changed.until(|| context.is_idle().then_some(())).await;
    ctx.native_call(libc::SYS_munmap, [id, page_bytes(), 0, 0, 0, 0], None).map(drop)
}

pub(super) async fn submit(ctx: &Context, id: u64, count: i64, list: Ptr<u64>) -> Result<usize> {
    let context = ctx.process.space().aio.get(id)?;
    let count = usize::try_from(count).or(Err(Errno(libc::EINVAL)))?;
    for index in 0..count {
        match submit_one(ctx, &context, list.at(index)).await {
            Err(_) if index > 0 => return Ok(index),
            result => result?,
        }
    }
    Ok(count)
}

async fn submit_one(ctx: &Context, context: &Rc<AioContext>, entry: Ptr<u64>) -> Result<()> {
    let address = ctx.memory.get(entry)?;
    let [data, key_and_flags, command_and_fd, buffer, len, offset, reserved, notification]: [u64; 8] =
        ctx.memory.get(address)?;
    let high = |word: u64| (word >> 32) as c_int;
    let request = Request { command: command_and_fd as u16, buffer, len, offset, flags: high(key_and_flags) };
    require(reserved == 0 && len as i64 >= 0 && !context.is_closing.get(), libc::EINVAL)?;
    require(context.has_room(), libc::EAGAIN)?;
    let file = ctx.file(Fd(high(command_and_fd)))?;
    let eventfd = (notification & FLAG_RESFD != 0)
        .then(|| ctx.object::<EventFd>(Fd(high(notification)), libc::EINVAL))
        .transpose()?;
    ctx.memory.put(Ptr::<u8>::new(address).field(KEY_OFFSET), 0_u32)?;
    let progress = match request.command {
        PREAD | PWRITE | PREADV | PWRITEV => transfer(ctx, context, file, &request).await,
        FSYNC | FDSYNC => sync(&file, &request),
        POLL => poll(file, &request),
        _ => Err(Errno(libc::EINVAL)),
    }?;
    let ticket = Ticket { data, address, eventfd, is_poll: request.command == POLL };
    match progress {
        Progress::Complete(result) => context.complete(&ticket, result),
        Progress::Background(operation) => context.start(ticket, operation),
    }
    Ok(())
}

async fn transfer(
    ctx: &Context,
    context: &AioContext,
    file: Rc<OpenFile>,
    request: &Request,
) -> Result<Progress> {
    let &Request { command, buffer, len, offset, flags } = request;
    let (flags, writes) = (as_open_flags("io_submit", flags)?, matches!(command, PWRITE | PWRITEV));
    require(if writes { file.is_writable() } else { file.is_readable() }, libc::EBADF)?;
    let location = file.downcast::<File>().map(|file| &file.location);
    require(file.object.has_transfers() && !location.is_some_and(|it| it.is_folder()), libc::EINVAL)?;
    let mut transfer = match command {
        PREAD | PWRITE => Transfer::single(ctx.memory, buffer.into(), len as usize),
        _ => Transfer::vectored(ctx.memory, buffer.into(), len as usize),
    }?;
    let end = offset.saturating_add(transfer.remaining() as u64);
    require(end as i64 >= 0, libc::EINVAL)?;
    (transfer.offset, transfer.flags) = (file.object.is_seekable().then_some(offset), flags);
    if !writes {
        return Ok(Progress::Complete(read_into(ctx, &file, &mut transfer).await));
    }
    let stored = location.and_then(|it| it.stored()).filter(|inode| inode.medium() == Medium::Disk);
    let is_queued = (flags | file.flags.get()) & (libc::O_DIRECT | libc::O_APPEND) == libc::O_DIRECT
        && stored.is_some_and(|inode| end <= inode.size())
        && transfer.is_aligned(File::DIRECT_ALIGNMENT)
        && transfer.remaining() <= MAX_COPY_BYTES;
    let Some(bytes) = is_queued.then(|| transfer.peek(MAX_COPY_BYTES).ok()).flatten() else {
        return Ok(Progress::Complete(write_from(ctx, &file, &mut transfer).await));
    };
    let mut copy = Transfer::from_bytes(bytes);
    (copy.offset, copy.flags) = (Some(offset), flags);
    let delay = Duration::from_nanos(sim_runtime::rng().next_u64() % DIRECT_WRITE_NS);
    let (ctx, is_closing) = (ctx.clone(), context.is_closing.clone());
    Ok(Progress::Background(Box::pin(async move {
        let mut turn = pin!(sleep(delay));
        poll_fn(|cx| if is_closing.get() { Poll::Ready(()) } else { turn.as_mut().poll(cx) }).await;
        write_from(&ctx, &file, &mut copy).await
    })))
}

fn sync(file: &OpenFile, request: &Request) -> Result<Progress> {
    require(request.buffer | request.len | request.offset == 0 && request.flags == 0, libc::EINVAL)?;
    let can_sync = |file: &Rc<File>| !matches!(file.key.0, FileSystem::Dev | FileSystem::Proc);
    let file = file.downcast_rc::<File>().filter(can_sync).ok_or(Errno(libc::EINVAL))?;
    let with_metadata = request.command == FSYNC;
    Ok(Progress::Background(Box::pin(
        async move { file.sync(SyncScope::Inode, with_metadata).await.map(|()| 0) },
    )))
}

fn poll(file: Rc<OpenFile>, request: &Request) -> Result<Progress> {
    require(request.buffer >> 16 | request.len | request.offset == 0 && request.flags == 0, libc::EINVAL)?;
    let wanted = request.buffer as u32 | (Events::ERR | Events::HUP).bits();
    let ready =
        move |file: &OpenFile| Some((file.object.events().bits() & wanted) as usize).filter(|it| *it != 0);
    if let Some(events) = ready(&file) {
        return Ok(Progress::Complete(Ok(events)));
    }
    require(file.object.wait_queue().is_some(), libc::EINVAL)?;
    Ok(Progress::Background(Box::pin(async move {
        Ok(file.object.wait_queue().expect("it was checked").until(|| ready(&file)).await)
    })))
}

/// As in Linux, success is EINPROGRESS, and the event arrives in the usual way.
pub(super) fn cancel(ctx: &Context, id: u64, request: Ptr<u8>) -> Result<()> {
    require(ctx.memory.get::<u32>(request.field(KEY_OFFSET))? == 0, libc::EINVAL)?;
    let is_cancelled = ctx.process.space().aio.get(id)?.cancel(request.address());
    Err(Errno(if is_cancelled { libc::EINPROGRESS } else { libc::EINVAL }))
}

pub(super) async fn pgetevents(
    ctx: &Context,
    id: u64,
    least: i64,
    most: i64,
    to: Ptr<Event>,
    time: Ptr<[i64; 2]>,
    mask: Ptr<[u64; 2]>,
) -> Result<usize> {
    // Linux does not validate this time.
    let timeout = ctx.memory.get_optional(time)?.map(|[seconds, ns]| {
        Duration::from_nanos(seconds.saturating_mul(1_000_000_000).saturating_add(ns).max(0) as u64)
    });
    let [mask, size] = ctx.memory.get_optional(mask)?.unwrap_or_default();
    ctx.set_temporary_mask(mask.into(), size as usize)?;
    let context = ctx.process.space().aio.get(id)?;
    require((0..=most).contains(&least), libc::EINVAL)?;
    // A wait for more events than fit would never end.
    let least = context.capacity.min(least as usize);
    let has_ended = || (context.events.borrow().len() >= least || context.is_closing.get()).then_some(());
    let waited = ctx.wait(timeout, context.changed.until(has_ended)).await;
    let mut events = context.events.borrow_mut();
    let count = events.len().min(most as usize);
    if count == 0 {
        return require(!context.is_closing.get(), libc::EINVAL).and(waited).map(|_| 0);
    }
    ctx.memory.put_all(to, &events.make_contiguous()[..count])?;
    events.drain(..count);
    Ok(count)
}
