//! Calls that change permissions, owners and times. A power loss does not undo them.

use std::ffi::c_int;
use std::time::Duration;

use sim_io::fs::Attributes;
use sim_runtime::time::wall_now;
use sim_world::fs::inodes::{FileOwner, InodeExtras};

use super::paths::{HERE, LOOKUP_FLAGS, find, opened, vfs};
use crate::abi::{Capability, Errno, Fd, NO_ID, Ptr, Result, require};
use crate::objects::fs::{Location, Node, mark_changed, may_set_group_id, seals};
use crate::syscalls::Context;

/// The last second that ext4 can store.
const LATEST_SECOND: i64 = (1 << 34) - (1 << 31) - 1;

fn change(
    ctx: &Context,
    file: &Location,
    event: u32,
    change: impl FnOnce(&mut Attributes, &mut InodeExtras),
) -> Result<()> {
    // Nothing depends on the attributes of a pipe or socket.
    if let Node::Open(_) = file.node {
        return Ok(());
    }
    let inode = vfs(ctx).changeable(file)?;
    inode.metadata(change);
    mark_changed(&inode);
    ctx.machine.files.watches.notify(&inode, event);
    Ok(())
}

/// Fails with EPERM unless the caller `is_permitted`. Linux looks at the file system first.
fn permit_change(file: &Location, is_permitted: bool) -> Result<()> {
    require(!file.is_read_only(), libc::EROFS)?;
    require(is_permitted, libc::EPERM)
}

pub(crate) fn chmod(ctx: &Context, file: Location, mode: u32) -> Result<()> {
    let kind = file.kind();
    require(kind != libc::S_IFLNK, libc::EOPNOTSUPP)?;
    let is_sealed = file.stored().is_some_and(|inode| seals(inode) & libc::F_SEAL_EXEC != 0);
    require(!is_sealed || (file.mode() ^ mode) & 0o111 == 0, libc::EPERM)?;
    permit_change(&file, file.is_owned_by(&ctx.credentials))?;
    let group = file.owner_as_seen_by(&ctx.credentials).group;
    let allowed = if may_set_group_id(&ctx.credentials, group) { 0o7777 } else { 0o7777 & !libc::S_ISGID };
    change(ctx, &file, libc::IN_ATTRIB, |attributes, _| attributes.mode = kind | mode & allowed)
}

pub(crate) fn fchmodat2(ctx: &Context, folder: Fd, path: Ptr<u8>, mode: u32, flags: c_int) -> Result<()> {
    require(flags & !LOOKUP_FLAGS == 0, libc::EINVAL)?;
    chmod(ctx, find(ctx, folder, path, flags)?, mode)
}

/// Without `CAP_CHOWN`, only the owner can change the group, and only to one of its own.
pub(crate) fn chown(ctx: &Context, file: Location, user: u32, group: u32) -> Result<()> {
    let (caller, old) = (&*ctx.credentials, file.owner_as_seen_by(&ctx.credentials));
    let or_old = |new, old| if new == NO_ID { old } else { new };
    let new = FileOwner { user: or_old(user, old.user), group: or_old(group, old.group) };
    let names_owner = user != NO_ID || group != NO_ID;
    let stays_with_caller = [old.user, new.user] == [caller.user.files; 2]
        && (new.group == old.group || caller.is_in_group(new.group));
    permit_change(&file, !names_owner || stays_with_caller || caller.can(Capability::CHOWN))?;
    let cleared = match file.mode() {
        _ if file.is_folder() => 0,
        mode if mode & libc::S_IXGRP == 0 => libc::S_ISUID,
        _ => libc::S_ISUID | libc::S_ISGID,
    };
    permit_change(&file, file.mode() & cleared == 0 || file.is_owned_by(caller))?;
    change(ctx, &file, libc::IN_ATTRIB, |attributes, extras| {
        attributes.mode &= !cleared;
        extras.owner = if names_owner { Some(new) } else { extras.owner };
    })
}

pub(crate) fn fchownat(
    ctx: &Context,
    folder: Fd,
    path: Ptr<u8>,
    user: u32,
    group: u32,
    flags: c_int,
) -> Result<()> {
    require(flags & !LOOKUP_FLAGS == 0, libc::EINVAL)?;
    chown(ctx, find(ctx, folder, path, flags)?, user, group)
}

/// The times of the last access and modification, each as seconds and a fraction.
type Times = [[i64; 2]; 2];

fn set_times(ctx: &Context, folder: Fd, path: Ptr<u8>, times: Option<Times>, flags: c_int) -> Result<()> {
    let times = times.unwrap_or([[0, libc::UTIME_NOW]; 2]);
    let are_both = |special| times.iter().all(|[_, nanoseconds]| *nanoseconds == special);
    if are_both(libc::UTIME_OMIT) {
        return Ok(());
    }
    let is_of_descriptor = path.is_null() && folder != HERE;
    require(flags & if is_of_descriptor { !0 } else { !LOOKUP_FLAGS } == 0, libc::EINVAL)?;
    let file = if is_of_descriptor { opened(ctx, folder) } else { find(ctx, folder, path, flags) }?;
    let new = |[seconds, nanoseconds]: [i64; 2]| match nanoseconds {
        libc::UTIME_NOW => Ok(Some(wall_now())),
        libc::UTIME_OMIT => Ok(None),
        0..1_000_000_000 => {
            Ok(Some(Duration::new(seconds.clamp(0, LATEST_SECOND) as u64, nanoseconds as u32)))
        }
        _ => Err(Errno(libc::EINVAL)),
    };
    let (accessed, modified) = (new(times[0])?, new(times[1])?);
    let (caller, is_touch) = (&*ctx.credentials, are_both(libc::UTIME_NOW));
    // The system's devices keep their times.
    if is_touch && matches!(file.node, Node::Generated(_)) && file.owner().is_some() {
        return file.permit(caller, libc::W_OK);
    }
    match file.is_owned_by(caller) {
        false if is_touch => file.permit(caller, libc::W_OK)?,
        is_owned => permit_change(&file, is_owned)?,
    }
    let event = match (accessed, modified) {
        (_, None) => libc::IN_ACCESS,
        (None, _) => libc::IN_MODIFY,
        _ => libc::IN_ATTRIB,
    };
    change(ctx, &file, event, |attributes, _| {
        attributes.accessed = accessed.unwrap_or(attributes.accessed);
        attributes.modified = modified.unwrap_or(attributes.modified);
    })
}

pub(crate) fn utimensat(
    ctx: &Context,
    folder: Fd,
    path: Ptr<u8>,
    times: Ptr<Times>,
    flags: c_int,
) -> Result<()> {
    set_times(ctx, folder, path, ctx.memory.get_optional(times)?, flags)
}

#[cfg(target_arch = "x86_64")]
pub(crate) fn futimesat(ctx: &Context, folder: Fd, path: Ptr<u8>, times: Ptr<Times>) -> Result<()> {
    let times = ctx.memory.get_optional(times)?;
    require(times.iter().flatten().all(|[_, micros]| (0..1_000_000).contains(micros)), libc::EINVAL)?;
    set_times(
        ctx,
        folder,
        path,
        times.map(|times| times.map(|[seconds, micros]| [seconds, micros * 1_000])),
        0,
    )
}

#[cfg(target_arch = "x86_64")]
pub(crate) fn utime(ctx: &Context, path: Ptr<u8>, times: Ptr<[i64; 2]>) -> Result<()> {
    set_times(
        ctx,
        HERE,
        path,
        ctx.memory.get_optional(times)?.map(|times| times.map(|seconds| [seconds, 0])),
        0,
    )
}
