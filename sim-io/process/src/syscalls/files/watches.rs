//! The calls of inotify.

use std::ffi::c_int;

use super::paths::{HERE, find, vfs};
use crate::abi::{Fd, Ptr, Result, require};
use crate::objects::fs::{Inotify, Key};
use crate::syscalls::Context;

pub(crate) fn init(ctx: &Context, flags: c_int) -> Result<Fd> {
    require(flags & !(libc::IN_NONBLOCK | libc::IN_CLOEXEC) == 0, libc::EINVAL)?;
    ctx.open(ctx.machine.files.watches.create()?, libc::O_RDONLY | flags)
}

pub(crate) fn add(ctx: &Context, fd: Fd, path: Ptr<u8>, mask: u32) -> Result<c_int> {
    /// `ALL_INOTIFY_BITS` of Linux.
    const KNOWN: u32 = 0xf700_efff;
    let has = |flags| mask & flags == flags;
    require(mask != 0 && mask & !KNOWN == 0 && !has(libc::IN_MASK_ADD | libc::IN_MASK_CREATE), libc::EINVAL)?;
    let inotify = ctx.object::<Inotify>(fd, libc::EINVAL)?;
    let file = find(ctx, HERE, path, if has(libc::IN_DONT_FOLLOW) { libc::AT_SYMLINK_NOFOLLOW } else { 0 })?;
    require(!has(libc::IN_ONLYDIR) || file.is_folder(), libc::ENOTDIR)?;
    file.permit(&ctx.credentials, libc::R_OK)?;
    let key = vfs(ctx).changeable(&file).map_or(file.key(), |inode| Key::of(&inode));
    ctx.machine.files.watches.add(&inotify, key, mask)
}

pub(crate) fn remove(ctx: &Context, fd: Fd, id: c_int) -> Result<()> {
    ctx.object::<Inotify>(fd, libc::EINVAL)?.remove(id)
}
