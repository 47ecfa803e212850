//! Extended attributes, as on an ext4 without access control lists. The user can set those that begin with `user.`.

use std::ffi::c_int;

use sim_ordered::OrderedMap;
use sim_world::fs::inodes::Inode;

use super::paths::vfs;
use crate::abi::{Errno, Ptr, Result, require};
use crate::objects::fs::{BLOCK_BYTES, Location, mark_changed};
use crate::syscalls::Context;

const MAX_NAME_BYTES: usize = 255;
const MAX_VALUE_BYTES: usize = 1 << 16;
/// The room that an attribute takes beside its name and value. All attributes of a file share one block.
const ENTRY_BYTES: usize = 16;

/// Reads the name of an attribute, and checks the permission `wanted` for it.
fn checked_name(ctx: &Context, file: &Location, name: Ptr<u8>, wanted: c_int) -> Result<Vec<u8>> {
    let name = ctx.memory.string(name, MAX_NAME_BYTES + 1)?;
    require((1..=MAX_NAME_BYTES).contains(&name.len()), libc::ERANGE)?;
    let denied = if wanted == libc::W_OK { libc::EPERM } else { libc::ENODATA };
    require(!name.starts_with(b"trusted.") && !name.starts_with(b"security."), denied)?;
    require(name.starts_with(b"user."), libc::EOPNOTSUPP)?;
    require(matches!(file.kind(), libc::S_IFREG | libc::S_IFDIR), denied)?;
    let is_sticky_folder = file.is_folder() && file.mode() & libc::S_ISVTX != 0;
    require(wanted != libc::W_OK || !is_sticky_folder || file.is_owned_by(&ctx.credentials), libc::EPERM)?;
    file.permit(&ctx.credentials, wanted)?;
    require(name != b"user.", libc::EINVAL).map(|()| name)
}

fn attributes(file: &Location) -> OrderedMap<Vec<u8>, Vec<u8>> {
    file.stored().map(|inode| inode.metadata(|_, extras| extras.extended.clone())).unwrap_or_default()
}

fn store(ctx: &Context, inode: &Inode, attributes: OrderedMap<Vec<u8>, Vec<u8>>) {
    inode.metadata(|_, extras| extras.extended = attributes);
    mark_changed(inode);
    ctx.machine.files.watches.notify(inode, libc::IN_ATTRIB);
}

/// A length of 0 asks for the size.
fn answer(ctx: &Context, bytes: &[u8], to: Ptr<u8>, len: usize) -> Result<usize> {
    if len > 0 {
        require(bytes.len() <= len, libc::ERANGE)?;
        ctx.memory.write(to, bytes)?;
    }
    Ok(bytes.len())
}

pub(crate) fn get(ctx: &Context, file: Location, name: Ptr<u8>, to: Ptr<u8>, len: usize) -> Result<usize> {
    let name = checked_name(ctx, &file, name, libc::R_OK)?;
    answer(ctx, attributes(&file).get(&name).ok_or(Errno(libc::ENODATA))?, to, len)
}

pub(crate) fn list(ctx: &Context, file: Location, to: Ptr<u8>, len: usize) -> Result<usize> {
    let names: Vec<u8> = attributes(&file).into_keys().flat_map(|name| name.into_iter().chain([0])).collect();
    answer(ctx, &names, to, len)
}

pub(crate) fn set(
    ctx: &Context,
    file: Location,
    name: Ptr<u8>,
    value: Ptr<u8>,
    len: usize,
    flags: c_int,
) -> Result<()> {
    require(flags & !(libc::XATTR_CREATE | libc::XATTR_REPLACE) == 0, libc::EINVAL)?;
    require(len <= MAX_VALUE_BYTES, libc::E2BIG)?;
    let (name, mut all) = (checked_name(ctx, &file, name, libc::W_OK)?, attributes(&file));
    match all.insert(name, ctx.memory.bytes(value, len)?) {
        Some(_) => require(flags & libc::XATTR_CREATE == 0, libc::EEXIST)?,
        None => require(flags & libc::XATTR_REPLACE == 0, libc::ENODATA)?,
    }
    let bytes = all.iter().map(|(name, value)| (ENTRY_BYTES + name.len() + value.len()) as u64).sum();
    require(bytes <= BLOCK_BYTES, libc::ENOSPC)?;
    let inode = vfs(ctx).changeable(&file)?;
    ctx.machine.files.with_room(&inode, || inode.charge(bytes))?;
    store(ctx, &inode, all);
    Ok(())
}

pub(crate) fn remove(ctx: &Context, file: Location, name: Ptr<u8>) -> Result<()> {
    let (name, mut all) = (checked_name(ctx, &file, name, libc::W_OK)?, attributes(&file));
    all.remove(&name).ok_or(Errno(libc::ENODATA))?;
    store(ctx, &vfs(ctx).changeable(&file)?, all);
    Ok(())
}
