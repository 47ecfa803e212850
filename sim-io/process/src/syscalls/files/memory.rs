//! Calls on mappings. Linux makes the mappings; the simulation provides the real file behind them.

use std::ffi::c_int;
use std::ops::Range;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::rc::Rc;

use sim_world::fs::inodes::{Inode, SyncScope};

use crate::abi::{Errno, Fd, Ptr, Result, require};
use crate::native::memory::{MAX_COPY_BYTES, page_bytes};
use crate::native::rdrand::Replacements;
use crate::native::seccomp::Answer;
use crate::objects::fs::{Device, File, Generated, Mapping, Mirror, Node, mappings_of, seals};
use crate::syscalls::Context;

pub(super) fn mirror_of(ctx: &Context, inode: &Inode, expects_stores: bool) -> Result<Rc<Mirror>> {
    let (cache, machine) = (&ctx.machine.files.cache, Rc::downgrade(&ctx.machine));
    cache.processes.get_or_init(|| {
        Box::new(move || machine.upgrade().map(|machine| machine.memories()).unwrap_or_default())
    });
    if expects_stores {
        ctx.machine.files.note_change_of_shared(inode);
    }
    cache.map(inode, expects_stores)
}

pub(crate) fn mmap(
    ctx: &Context,
    address: u64,
    len: u64,
    protection: c_int,
    flags: c_int,
    fd: Fd,
    offset: u64,
) -> Result<Answer> {
    if flags & libc::MAP_ANONYMOUS != 0 {
        return Ok(Answer::Native);
    }
    require(offset.is_multiple_of(page_bytes()), libc::EINVAL)?;
    let open = ctx.file(fd)?;
    require(
        len > 0 && (libc::MAP_SHARED..=libc::MAP_SHARED_VALIDATE).contains(&(flags & libc::MAP_TYPE)),
        libc::EINVAL,
    )?;
    let is_shared = flags & libc::MAP_SHARED != 0;
    let stores = is_shared && protection & libc::PROT_WRITE != 0;
    require(open.is_readable() && (!stores || open.is_writable()), libc::EACCES)?;
    let file =
        open.downcast::<File>().filter(|file| !file.location.is_folder()).ok_or(Errno(libc::ENODEV))?;
    let files = &ctx.machine.files;
    let cached = match () {
        () if !is_shared => files.cached_file(&file.location),
        () if !open.is_writable() => files.cached_file_to_share(&file.location),
        () => None,
    };
    let map = |file: BorrowedFd<'_>| {
        let is_code = !is_shared && protection & libc::PROT_EXEC != 0;
        let code = is_code.then(|| file.try_clone_to_owned().ok()).flatten();
        let replacements =
            code.map(|code| Replacements::in_part(&code.into(), offset..offset.saturating_add(len)));
        let Some(replacements) = replacements.filter(|replacements| !replacements.is_empty()) else {
            return Ok(Answer::NativeWith { descriptor: file.as_raw_fd(), number: fd.0 });
        };
        let start = ctx.native_call(libc::SYS_mmap, ctx.call.arguments, Some((4, file)))?;
        replacements.apply(ctx.memory, start as u64);
        Ok(Answer::from(start))
    };
    if let Some(cached) = cached {
        return map(cached.as_fd());
    }
    match &file.location.node {
        Node::Real(real) => map(files.real.open(real)?.as_fd()),
        Node::Stored(inode) => {
            let is_sealed = seals(inode) & (libc::F_SEAL_WRITE | libc::F_SEAL_FUTURE_WRITE) != 0;
            require(!(stores && is_sealed), libc::EPERM)?;
            map(mirror_of(ctx, inode, stores)?.descriptor(is_shared && open.is_writable() && !is_sealed)?)
        }
        Node::Generated(Generated::Device(Device::Zero)) => {
            let arguments =
                [address, len, protection as u64, (flags | libc::MAP_ANONYMOUS) as u64, u64::MAX, 0];
            ctx.native_call(libc::SYS_mmap, arguments, None).map(Answer::from)
        }
        Node::Generated(_) | Node::Open(_) => Err(Errno(libc::ENODEV)),
    }
}

/// The whole pages that have one of `len` bytes from `address`.
fn pages(address: u64, len: u64) -> Result<Range<u64>> {
    let end = address.checked_add(len).and_then(|end| end.checked_next_multiple_of(page_bytes()));
    Ok(address - address % page_bytes()..end.ok_or(Errno(libc::ENOMEM))?)
}

/// The mappings in `pages`, cut to that range, and ENOMEM if they leave a gap.
fn mappings_in(ctx: &Context, pages: &Range<u64>) -> Result<(Vec<Mapping>, Result<()>)> {
    let mut mappings = mappings_of(ctx.memory)?;
    mappings.retain_mut(|Mapping { addresses, offset, .. }| {
        *offset = offset.saturating_add(pages.start.saturating_sub(addresses.start));
        *addresses = addresses.start.max(pages.start)..addresses.end.min(pages.end);
        addresses.start < addresses.end
    });
    let mapped: u64 = mappings.iter().map(|mapping| mapping.addresses.end - mapping.addresses.start).sum();
    Ok((mappings, require(mapped == pages.end - pages.start, libc::ENOMEM)))
}

/// As in Linux, only `MS_SYNC` has an effect.
pub(crate) async fn msync(ctx: &Context, address: u64, len: u64, flags: c_int) -> Result<()> {
    let kind = flags & !libc::MS_INVALIDATE;
    require(
        matches!(kind, 0 | libc::MS_SYNC | libc::MS_ASYNC) && address.is_multiple_of(page_bytes()),
        libc::EINVAL,
    )?;
    let (files, (mappings, result)) = (&ctx.machine.files, mappings_in(ctx, &pages(address, len)?)?);
    for mapping in mappings.iter().filter(|mapping| kind == libc::MS_SYNC && mapping.is_shared()) {
        if let Some(inode) = files.cache.file_of(mapping) {
            let end = mapping.offset.saturating_add(mapping.addresses.end - mapping.addresses.start);
            files.sync(&inode, SyncScope::Range(mapping.offset..end), false).await?;
        }
    }
    result
}

/// The filter passes all other advice.
pub(crate) fn madvise(_: &Context, _address: u64, _len: u64, advice: c_int) -> Result<()> {
    const MADV_SOFT_OFFLINE: c_int = 101;
    Err(Errno(if matches!(advice, libc::MADV_HWPOISON | MADV_SOFT_OFFLINE) {
        libc::EPERM
    } else {
        libc::EINVAL
    }))
}

pub(crate) fn mincore(ctx: &Context, address: u64, len: u64, to: Ptr<u8>) -> Result<()> {
    require(address.is_multiple_of(page_bytes()), libc::EINVAL)?;
    mappings_in(ctx, &pages(address, len)?)?.1?;
    let count = len.div_ceil(page_bytes()) as usize;
    (0..count)
        .step_by(MAX_COPY_BYTES)
        .try_for_each(|done| ctx.memory.write(to.at(done), &vec![1; MAX_COPY_BYTES.min(count - done)]))
}

pub(crate) fn mlock2(ctx: &Context, address: u64, len: u64, flags: u32) -> Result<()> {
    require(flags & !libc::MLOCK_ONFAULT == 0, libc::EINVAL)?;
    mappings_in(ctx, &pages(address, len)?)?.1
}

pub(crate) fn mlockall(_: &Context, flags: c_int) -> Result<()> {
    require((1..=libc::MCL_CURRENT | libc::MCL_FUTURE).contains(&(flags & !libc::MCL_ONFAULT)), libc::EINVAL)
}
