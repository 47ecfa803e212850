//! Calls on users, groups and capabilities. As in Linux, they change one thread; the C library repeats them in the others.
//!
//! Not here: their rules (`abi`).

use std::ffi::c_int;

use sim_ordered::CompactSort;

use super::{Context, process};
use crate::abi::{Capability, Credentials, Errno, IdChange, Ids, NO_ID, Pid, Ptr, Result, Tid, require};
use crate::objects::refuse_with;

/// `NGROUPS_MAX`.
const MAX_GROUPS: u32 = 65_536;

/// Changes the credentials of the calling thread, unless `change` fails.
pub(super) fn change(ctx: &Context, change: impl FnOnce(&mut Credentials) -> Result<()>) -> Result<()> {
    let mut new = Credentials::clone(&ctx.credentials);
    change(&mut new).map(|()| ctx.thread.set_credentials(new))
}

pub(super) fn set_users(ctx: &Context, ids: IdChange) -> Result<()> {
    change(ctx, |credentials| credentials.change_users(ids))
}

pub(super) fn set_groups(ctx: &Context, ids: IdChange) -> Result<()> {
    change(ctx, |credentials| credentials.change_groups(ids))
}

pub(super) fn setfsuid(ctx: &Context, id: u32) -> Result<u32> {
    set_users(ctx, IdChange::Files(id)).map(|()| ctx.credentials.user.files)
}

pub(super) fn setfsgid(ctx: &Context, id: u32) -> Result<u32> {
    set_groups(ctx, IdChange::Files(id)).map(|()| ctx.credentials.group.files)
}

fn put_ids(ctx: &Context, ids: Ids, places: [Ptr<u32>; 3]) -> Result<()> {
    places
        .into_iter()
        .zip([ids.real, ids.effective, ids.saved])
        .try_for_each(|(to, id)| ctx.memory.put(to, id))
}

pub(super) fn getresuid(ctx: &Context, real: Ptr<u32>, effective: Ptr<u32>, saved: Ptr<u32>) -> Result<()> {
    put_ids(ctx, ctx.credentials.user, [real, effective, saved])
}

pub(super) fn getresgid(ctx: &Context, real: Ptr<u32>, effective: Ptr<u32>, saved: Ptr<u32>) -> Result<()> {
    put_ids(ctx, ctx.credentials.group, [real, effective, saved])
}

pub(super) fn getgroups(ctx: &Context, room: c_int, to: Ptr<u32>) -> Result<usize> {
    let groups = &ctx.credentials.groups;
    if room != 0 {
        require(usize::try_from(room).is_ok_and(|room| room >= groups.len()), libc::EINVAL)?;
        ctx.memory.put_all(to, groups)?;
    }
    Ok(groups.len())
}

pub(super) fn setgroups(ctx: &Context, count: u32, from: Ptr<u32>) -> Result<()> {
    require(ctx.credentials.can(Capability::SETGID), libc::EPERM)?;
    require(count <= MAX_GROUPS, libc::EINVAL)?;
    let mut groups = ctx.memory.array(from, count as usize)?;
    require(!groups.contains(&NO_ID), libc::EINVAL)?;
    groups.compact_sort();
    ctx.thread.set_credentials(Credentials { groups, ..Credentials::clone(&ctx.credentials) });
    Ok(())
}

/// A call that needs a capability that a container lacks.
pub(super) fn privileged(_ctx: &Context) -> Result<()> {
    Err(Errno(libc::EPERM))
}

/// The error of a call that needs `capability` and is not simulated. It is reported if Linux would have allowed the call.
pub(super) fn unsupported(ctx: &Context, capability: Capability, call: &str) -> Errno {
    if ctx.credentials.can(capability) { refuse_with(libc::EPERM, call) } else { Errno(libc::EPERM) }
}

/// The number of words in the sets of the version in `header`. An unknown version is replaced by the newest.
fn capability_words(ctx: &Context, header: Ptr<c_int>) -> Result<usize> {
    const NEWEST: c_int = 0x2008_0522;
    match ctx.memory.get(header)? {
        0x1998_0330 => Ok(3),
        0x2007_1026 | NEWEST => Ok(6),
        _ => ctx.memory.put(header, NEWEST).and(Err(Errno(libc::EINVAL))),
    }
}

/// `to` gets the lower halves of the effective, permitted and inheritable sets, and then the upper halves.
pub(super) fn capget(ctx: &Context, header: Ptr<c_int>, to: Ptr<u32>) -> Result<()> {
    let words = match capability_words(ctx, header) {
        Ok(_) | Err(Errno(libc::EINVAL)) if to.is_null() => return Ok(()),
        words => words?,
    };
    let id = ctx.memory.get(header.at(1))?;
    require(id >= 0, libc::EINVAL)?;
    let held = match process::find_thread(ctx, Tid(id)) {
        Ok(thread) => thread.credentials().capabilities,
        Err(_) => process::find(ctx, Pid(id))?.credentials().capabilities,
    };
    let halves = [0, 32].map(|shift| {
        [held.effective, held.permitted, held.inheritable].map(|set| (set.bits() >> shift) as u32)
    });
    ctx.memory.put_all(to, &halves.as_flattened()[..words])
}

pub(super) fn capset(ctx: &Context, header: Ptr<c_int>, from: Ptr<u32>) -> Result<()> {
    let words = capability_words(ctx, header)?;
    require([0, ctx.thread.id().0].contains(&ctx.memory.get(header.at(1))?), libc::EPERM)?;
    let mut halves = ctx.memory.array(from, words)?;
    halves.resize(6, 0);
    let sets = [0, 1, 2].map(|set| {
        Capability::from_bits_retain(u64::from(halves[set + 3]) << 32 | u64::from(halves[set]))
            & Capability::OF_KERNEL
    });
    change(ctx, |credentials| credentials.capabilities.set(sets))
}
