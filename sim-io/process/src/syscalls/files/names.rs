//! Calls that add, remove and move names. Errors come in the order in which Linux checks them.

use std::ffi::c_int;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use sim_world::fs::inodes::Inode;

use super::paths::{HERE, find, find_path, place, vfs};
use crate::abi::{Capability, Errno, Fd, Ptr, Result, require};
use crate::objects::fs::{Generated, Key, Location, Node, initialise, mark_changed, mark_modified};
use crate::objects::refuse_with;
use crate::syscalls::{Context, credentials};
use crate::vfs::{LastLink, Place};

/// As ext4.
const MAX_HARD_LINKS: u32 = 65_000;

fn name_at(ctx: &Context, folder: Fd, path: Ptr<u8>) -> Result<Place> {
    place(ctx, folder, &ctx.memory.path(path)?, LastLink::Name)
}

fn check_free(place: &Place, is_for_folder: bool) -> Result<()> {
    require(place.entry.is_none(), libc::EEXIST)?;
    require(place.has_plain_name() && (is_for_folder || !place.has_slash), libc::ENOENT)
}

/// Completes a change of the name `place` in `folder`.
fn changed(ctx: &Context, folder: &Inode, place: &Place, entry: &Inode, event: u32, cookie: u32) {
    mark_modified(folder);
    mark_changed(entry);
    ctx.machine.files.watches.notify_entry(folder, &place.name, entry, event, cookie);
    if event != libc::IN_MOVED_FROM {
        ctx.machine.files.metadata_changed(folder);
    }
}

/// Notes that `entry` has lost a name, and tells its watches.
fn unlinked(ctx: &Context, entry: &Inode) {
    mark_changed(entry);
    // Sockets, named pipes and the mapped files of an image can be in use although nothing holds their inodes.
    let kind = entry.metadata(|file, _| file.mode) & libc::S_IFMT;
    if !matches!(kind, libc::S_IFSOCK | libc::S_IFIFO) && entry.origin().is_none() {
        entry.release_number();
    }
    if !entry.is_folder() {
        ctx.machine.files.watches.notify_self(entry, libc::IN_ATTRIB);
    }
    ctx.machine.files.watches.notify_if_gone(entry);
}

/// Creates an inode with this type and these permissions, to which no umask applies.
pub(super) fn create(ctx: &Context, place: &Place, mode: u32) -> Result<Inode> {
    let is_folder = mode & libc::S_IFMT == libc::S_IFDIR;
    check_free(place, is_folder)?;
    let folder = vfs(ctx).writable_folder(&place.folder)?;
    let inode = ctx.machine.files.with_room(&folder, || folder.create(&place.name, is_folder))?;
    let (owner, mode) = place.folder.new_entry(&ctx.credentials, mode);
    initialise(&inode, mode);
    inode.reuse_number();
    inode.metadata(|_, extras| extras.owner = Some(owner));
    changed(ctx, &folder, place, &inode, libc::IN_CREATE, 0);
    Ok(inode)
}

pub(crate) fn mkdirat(ctx: &Context, folder: Fd, path: Ptr<u8>, mode: u32) -> Result<()> {
    let mut place = name_at(ctx, folder, path)?;
    // Where the executable lies on the real machine must not decide whether a program can create `/app`.
    place.entry.take_if(|entry| {
        matches!(entry.node, Node::Generated(Generated::Ancestor))
            && entry.path.file_name() == Some(&place.name)
            && !ctx.machine.files.real.grants.borrow().is_listed(&entry.path)
    });
    create(ctx, &place, libc::S_IFDIR | mode & 0o1777 & !ctx.process.umask.get()).map(drop)
}

pub(crate) fn mknodat(ctx: &Context, folder: Fd, path: Ptr<u8>, mode: u32) -> Result<()> {
    let kind = match mode & libc::S_IFMT {
        0 => libc::S_IFREG,
        kind @ (libc::S_IFREG | libc::S_IFIFO | libc::S_IFSOCK) => kind,
        libc::S_IFCHR | libc::S_IFBLK => {
            check_free(&name_at(ctx, folder, path)?, false)?;
            return Err(credentials::unsupported(ctx, Capability::MKNOD, "mknod of a device"));
        }
        libc::S_IFDIR => return Err(Errno(libc::EPERM)),
        _ => return Err(Errno(libc::EINVAL)),
    };
    create(ctx, &name_at(ctx, folder, path)?, kind | mode & 0o7777 & !ctx.process.umask.get()).map(drop)
}

/// Creates the file of a Unix socket for `bind`, and returns a number that identifies it.
pub(crate) fn create_socket_file(ctx: &Context, path: &Path) -> Result<u64> {
    let place = place(ctx, HERE, path, LastLink::Name)?;
    require(place.entry.is_none(), libc::EADDRINUSE)?;
    Ok(Key::of(&create(ctx, &place, libc::S_IFSOCK | 0o777 & !ctx.process.umask.get())?).number())
}

/// Finds the file of a Unix socket for `connect`.
pub(crate) fn find_socket_file(ctx: &Context, path: &Path) -> Result<u64> {
    let found = find_path(ctx, HERE, path, 0)?;
    found.permit(&ctx.credentials, libc::W_OK).map_err(|_| Errno(libc::EACCES))?;
    require(found.kind() == libc::S_IFSOCK, libc::ECONNREFUSED).map(|()| found.key().number())
}

pub(crate) fn symlinkat(ctx: &Context, target: Ptr<u8>, folder: Fd, path: Ptr<u8>) -> Result<()> {
    let target = ctx.memory.path(target)?;
    require(!target.as_os_str().is_empty(), libc::ENOENT)?;
    create(ctx, &name_at(ctx, folder, path)?, libc::S_IFLNK | 0o777)?
        .metadata(|_, extras| extras.target = Some(target));
    Ok(())
}

pub(crate) fn linkat(
    ctx: &Context,
    from: Fd,
    old: Ptr<u8>,
    to: Fd,
    new: Ptr<u8>,
    flags: c_int,
) -> Result<()> {
    require(flags & !(libc::AT_SYMLINK_FOLLOW | libc::AT_EMPTY_PATH) == 0, libc::EINVAL)?;
    let last = if flags & libc::AT_SYMLINK_FOLLOW == 0 { libc::AT_SYMLINK_NOFOLLOW } else { 0 };
    let (original, place) = (find(ctx, from, old, flags | last)?, name_at(ctx, to, new)?);
    check_free(&place, false)?;
    check_not_read_only(&place.folder)?;
    require(original.key().0 == place.folder.key().0, libc::EXDEV)?;
    let folder = vfs(ctx).writable_folder(&place.folder)?;
    let inode = original.stored().filter(|inode| !inode.is_folder()).ok_or(Errno(libc::EPERM))?;
    require(!inode.is_removed() || inode.metadata(|_, extras| extras.is_linkable), libc::ENOENT)?;
    require(inode.links() < MAX_HARD_LINKS, libc::EMLINK)?;
    ctx.machine.files.with_room(&folder, || folder.link(&place.name, inode))?;
    inode.metadata(|_, extras| extras.is_linkable = false);
    ctx.machine.files.watches.notify_self(inode, libc::IN_ATTRIB);
    changed(ctx, &folder, &place, inode, libc::IN_CREATE, 0);
    Ok(())
}

fn check_not_read_only(folder: &Location) -> Result<()> {
    require(!folder.is_read_only(), libc::EROFS)
}

/// The inode of an entry that is to lose its name. Other entries in a stored folder behave as mount points.
fn removable(entry: &Location) -> Result<&Inode> {
    match &entry.node {
        Node::Stored(inode) if !inode.is_mount_root() => Ok(inode),
        _ => Err(Errno(libc::EBUSY)),
    }
}

fn check_kind(entry: &Location, expects_folder: bool) -> Result<()> {
    require(entry.is_folder() == expects_folder, if expects_folder { libc::ENOTDIR } else { libc::EISDIR })
}

pub(crate) fn unlinkat(ctx: &Context, folder: Fd, path: Ptr<u8>, flags: c_int) -> Result<()> {
    require(flags & !libc::AT_REMOVEDIR == 0, libc::EINVAL)?;
    let (place, removes_folder) = (name_at(ctx, folder, path)?, flags != 0);
    let error_of_name = match place.name.as_bytes() {
        _ if !removes_folder => libc::EISDIR,
        b"." => libc::EINVAL,
        b".." => libc::ENOTEMPTY,
        _ => libc::EBUSY,
    };
    require(place.has_plain_name(), error_of_name)?;
    check_not_read_only(&place.folder)?;
    let entry = place.entry.as_ref().ok_or(Errno(libc::ENOENT))?;
    require(
        removes_folder || !place.has_slash,
        if entry.is_folder() { libc::EISDIR } else { libc::ENOTDIR },
    )?;
    let folder = vfs(ctx).writable_folder(&place.folder)?;
    place.folder.permit_removal(&ctx.credentials, entry)?;
    check_kind(entry, removes_folder)?;
    let inode = removable(entry)?;
    require(!inode.has_entries(), libc::ENOTEMPTY)?;
    folder.remove(&place.name)?;
    unlinked(ctx, inode);
    changed(ctx, &folder, &place, inode, libc::IN_DELETE, 0);
    Ok(())
}

/// The checks of a rename that come before those of permissions. Returns the entry that moves.
fn check_rename<'a>(source: &'a Place, target: &Place, flags: u32) -> Result<&'a Location> {
    let (exchanges, keeps_target) = (flags == libc::RENAME_EXCHANGE, flags == libc::RENAME_NOREPLACE);
    require(source.folder.key().0 == target.folder.key().0, libc::EXDEV)?;
    require(source.has_plain_name(), libc::EBUSY)?;
    require(target.has_plain_name(), if keeps_target { libc::EEXIST } else { libc::EBUSY })?;
    check_not_read_only(&source.folder).and(check_not_read_only(&target.folder))?;
    let moved = source.entry.as_ref().filter(|_| !target.folder.is_removed()).ok_or(Errno(libc::ENOENT))?;
    require(!keeps_target || target.entry.is_none(), libc::EEXIST)?;
    let named_by_target = if exchanges { target.entry.as_ref().ok_or(Errno(libc::ENOENT))? } else { moved };
    require(!target.folder.path.starts_with(&moved.path), libc::EINVAL)?;
    let contains_source =
        target.entry.as_ref().is_some_and(|entry| source.folder.path.starts_with(&entry.path));
    require(!contains_source, if exchanges { libc::EINVAL } else { libc::ENOTEMPTY })?;
    require(
        (moved.is_folder() || !source.has_slash) && (named_by_target.is_folder() || !target.has_slash),
        libc::ENOTDIR,
    )?;
    Ok(moved)
}

pub(crate) fn renameat2(
    ctx: &Context,
    from: Fd,
    old: Ptr<u8>,
    to: Fd,
    new: Ptr<u8>,
    flags: u32,
) -> Result<()> {
    if flags & !libc::RENAME_NOREPLACE == libc::RENAME_WHITEOUT {
        return Err(refuse_with(libc::EINVAL, "renameat2(RENAME_WHITEOUT)"));
    }
    require(matches!(flags, 0 | libc::RENAME_NOREPLACE | libc::RENAME_EXCHANGE), libc::EINVAL)?;
    let (source, target) = (name_at(ctx, from, old)?, name_at(ctx, to, new)?);
    let moved = check_rename(&source, &target, flags)?;
    if target.entry.as_ref().is_some_and(|entry| entry.key() == moved.key()) {
        return Ok(());
    }
    let (from, to) = (vfs(ctx).writable_folder(&source.folder)?, vfs(ctx).writable_folder(&target.folder)?);
    source.folder.permit_removal(&ctx.credentials, moved)?;
    target.entry.iter().try_for_each(|entry| target.folder.permit_removal(&ctx.credentials, entry))?;
    let (swapped, replaced) = if flags == libc::RENAME_EXCHANGE {
        (target.entry.as_ref(), None)
    } else {
        (None, target.entry.as_ref())
    };
    replaced.map_or(Ok(()), |entry| check_kind(entry, moved.is_folder()))?;
    // The entry `..` of a folder changes with its parent.
    for folder in swapped.into_iter().chain([moved]).filter(|entry| entry.is_folder() && from != to) {
        folder.permit(&ctx.credentials, libc::W_OK)?;
    }
    let (moved, swapped, replaced) =
        (removable(moved)?, swapped.map(removable).transpose()?, replaced.map(removable).transpose()?);
    require(!replaced.is_some_and(Inode::has_entries), libc::ENOTEMPTY)?;
    let change = if swapped.is_some() { Inode::exchange } else { Inode::rename };
    change(&from, &source.name, &to, &target.name)?;
    let report = |entry, (from, source), (to, target)| {
        let cookie = ctx.machine.files.watches.new_cookie();
        changed(ctx, from, source, entry, libc::IN_MOVED_FROM, cookie);
        changed(ctx, to, target, entry, libc::IN_MOVED_TO, cookie);
        ctx.machine.files.watches.notify_self(entry, libc::IN_MOVE_SELF);
    };
    report(moved, (&from, &source), (&to, &target));
    swapped.into_iter().for_each(|entry| report(entry, (&to, &target), (&from, &source)));
    replaced.into_iter().for_each(|entry| unlinked(ctx, entry));
    Ok(())
}
