//! Calls that read metadata.

use std::ffi::c_int;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use sim_world::fs::inodes::{Inode, Space};

use super::paths::{LOOKUP_FLAGS, find, find_path, vfs};
use crate::abi::{Fd, NO_ID, Ptr, Result, require};
use crate::native::memory::zeroed;
use crate::objects::fs::{BLOCK_BYTES, Entry, File, FileSystem, Location, Status, owner_for};
use crate::syscalls::{Context, tap};
use crate::vfs::CGROUP;

/// Fills in the owner of a file that has none: the user of the process for a file in `/proc/PID`, and otherwise the caller.
fn with_owner(ctx: &Context, mut stat: libc::stat, path: &Path) -> libc::stat {
    if stat.st_uid == NO_ID {
        let owner = vfs(ctx).owner_in_proc(path).unwrap_or_else(|| owner_for(&ctx.credentials));
        (stat.st_uid, stat.st_gid) = (owner.user, owner.group);
    }
    stat
}

fn status_at(ctx: &Context, folder: Fd, path: Ptr<u8>, flags: c_int) -> Result<Status> {
    require(flags & !(LOOKUP_FLAGS | libc::AT_NO_AUTOMOUNT | libc::AT_STATX_SYNC_TYPE) == 0, libc::EINVAL)?;
    let may_be_empty = flags & libc::AT_EMPTY_PATH != 0;
    let path = if may_be_empty && path.is_null() { PathBuf::new() } else { ctx.memory.path(path)? };
    let found = find_path(ctx, folder, &path, flags)?;
    let mut status = found.status()?;
    status.stat = with_owner(ctx, status.stat, &found.path);
    if path.as_os_str().is_empty()
        && let Ok(file) = ctx.file(folder)
    {
        status.stat = tap::shown_status(&file, status.stat);
    }
    Ok(status)
}

pub(crate) fn fstat(ctx: &Context, fd: Fd, to: Ptr<libc::stat>) -> Result<()> {
    let file = ctx.process.descriptors.get(fd)?;
    let path = file.downcast::<File>().map_or(Path::new(""), |file| &file.location.path);
    ctx.memory.put(to, tap::shown_status(&file, with_owner(ctx, file.object.stat()?, path)))
}

pub(crate) fn fstatat(
    ctx: &Context,
    folder: Fd,
    path: Ptr<u8>,
    to: Ptr<libc::stat>,
    flags: c_int,
) -> Result<()> {
    ctx.memory.put(to, status_at(ctx, folder, path, flags)?.stat)
}

pub(crate) fn statx(
    ctx: &Context,
    folder: Fd,
    path: Ptr<u8>,
    flags: c_int,
    mask: u32,
    to: Ptr<libc::statx>,
) -> Result<()> {
    require(mask >> 31 == 0 && flags & libc::AT_STATX_SYNC_TYPE != libc::AT_STATX_SYNC_TYPE, libc::EINVAL)?;
    let Status { stat, created } = status_at(ctx, folder, path, flags)?;
    let time = |seconds: i64, nanoseconds: i64| {
        let mut stamp: libc::statx_timestamp = zeroed();
        (stamp.tv_sec, stamp.tv_nsec) = (seconds, nanoseconds as u32);
        stamp
    };
    let mut statx: libc::statx = zeroed();
    statx.stx_mask = libc::STATX_BASIC_STATS | libc::STATX_BTIME | libc::STATX_MNT_ID;
    (statx.stx_ino, statx.stx_nlink, statx.stx_mode) = (stat.st_ino, stat.st_nlink as _, stat.st_mode as u16);
    (statx.stx_uid, statx.stx_gid, statx.stx_mnt_id) = (stat.st_uid, stat.st_gid, stat.st_dev);
    (statx.stx_size, statx.stx_blksize, statx.stx_blocks) =
        (stat.st_size as u64, stat.st_blksize as u32, stat.st_blocks as u64);
    statx.stx_atime = time(stat.st_atime, stat.st_atime_nsec);
    statx.stx_mtime = time(stat.st_mtime, stat.st_mtime_nsec);
    statx.stx_ctime = time(stat.st_ctime, stat.st_ctime_nsec);
    statx.stx_btime = time(created.as_secs() as i64, created.subsec_nanos().into());
    (statx.stx_dev_major, statx.stx_dev_minor) = (libc::major(stat.st_dev), libc::minor(stat.st_dev));
    (statx.stx_rdev_major, statx.stx_rdev_minor) = (libc::major(stat.st_rdev), libc::minor(stat.st_rdev));
    let is_disk_file = (stat.st_dev == FileSystem::Disk.device() || FileSystem::is_volume(stat.st_dev))
        && stat.st_mode & libc::S_IFMT == libc::S_IFREG;
    if mask & libc::STATX_DIOALIGN != 0 && is_disk_file {
        statx.stx_mask |= libc::STATX_DIOALIGN;
        [statx.stx_dio_mem_align, statx.stx_dio_offset_align] = [File::DIRECT_ALIGNMENT as u32; 2];
    }
    ctx.memory.put(to, statx)
}

/// The structure of `libc` hides `f_fsid` and `f_flags`, so the result is written as words.
pub(crate) fn statfs(ctx: &Context, file: Location, to: Ptr<[u64; 15]>) -> Result<()> {
    const ST_VALID: u64 = 0x20;
    const PIPEFS_MAGIC: i64 = 0x5049_5045;
    const SOCKFS_MAGIC: i64 = 0x534f_434b;
    const ANON_INODE_FS_MAGIC: i64 = 0x0904_1934;
    let (files, system, none) = (&ctx.machine.files, file.key().0, Space { total_bytes: 0, free_bytes: 0 });
    files.cache.release_unmapped();
    let (magic, space) = match (system, file.kind()) {
        (FileSystem::Disk, _) => (libc::EXT4_SUPER_MAGIC, files.disk.space()),
        (FileSystem::Memory | FileSystem::Dev, _) => (libc::TMPFS_MAGIC, files.memory.space()),
        (FileSystem::Tmpfs(_), _) => (libc::TMPFS_MAGIC, file.stored().map_or(none, Inode::space)),
        (FileSystem::Volume(_), _) => (libc::EXT4_SUPER_MAGIC, file.stored().map_or(none, Inode::space)),
        (FileSystem::Real, _) => {
            (libc::EXT4_SUPER_MAGIC, Space { total_bytes: 1 << 40, free_bytes: 1 << 39 })
        }
        (FileSystem::Proc, _) => (libc::PROC_SUPER_MAGIC, none),
        (FileSystem::Sys, _) if ctx.machine.container.is_in_use.get() && file.path.starts_with(CGROUP) => {
            (libc::CGROUP2_SUPER_MAGIC, none)
        }
        (FileSystem::Sys, _) => (libc::SYSFS_MAGIC, none),
        (FileSystem::Anonymous, libc::S_IFIFO) => (PIPEFS_MAGIC, none),
        (FileSystem::Anonymous, libc::S_IFSOCK) => (SOCKFS_MAGIC, none),
        (FileSystem::Anonymous, _) => (ANON_INODE_FS_MAGIC, none),
    };
    let (total, free) = (space.total_bytes / BLOCK_BYTES, space.free_bytes / BLOCK_BYTES);
    let inodes = if space.total_bytes == 0 { 0 } else { 1 << 26 };
    let flags = ST_VALID | if file.is_read_only() { libc::ST_RDONLY } else { libc::ST_RELATIME };
    ctx.memory.put(
        to,
        [
            magic as u64,
            BLOCK_BYTES,
            total,
            free,
            free,
            inodes,
            inodes / 2,
            system.device(),
            255,
            BLOCK_BYTES,
            flags,
            0,
            0,
            0,
            0,
        ],
    )
}

pub(crate) fn faccessat2(
    ctx: &Context,
    folder: Fd,
    path: Ptr<u8>,
    wanted: c_int,
    flags: c_int,
) -> Result<()> {
    require(wanted & !0o7 == 0 && flags & !(LOOKUP_FLAGS | libc::AT_EACCESS) == 0, libc::EINVAL)?;
    let mut ctx = ctx.clone();
    if flags & libc::AT_EACCESS == 0 {
        ctx.credentials = Rc::new(ctx.credentials.as_real_user());
    }
    find(&ctx, folder, path, flags)?.permit(&ctx.credentials, wanted)
}

pub(crate) fn readlinkat(ctx: &Context, folder: Fd, path: Ptr<u8>, to: Ptr<u8>, len: c_int) -> Result<usize> {
    require(len > 0, libc::EINVAL)?;
    let path = ctx.memory.path(path)?;
    let link = find_path(ctx, folder, &path, LOOKUP_FLAGS)?;
    require(link.kind() == libc::S_IFLNK || !path.as_os_str().is_empty(), libc::ENOENT)?;
    let target = vfs(ctx).read_link(&link)?.into_os_string();
    let count = target.len().min(len as usize);
    ctx.memory.write(to, &target.as_bytes()[..count]).map(|()| count)
}

/// Encodes a `linux_dirent64`, or the older `linux_dirent`, which has its type at the end.
fn encode(entry: &Entry, next: u64, is_old: bool) -> Vec<u8> {
    const HEADER_BYTES: usize = 8 + 8 + 2;
    let size = (HEADER_BYTES + entry.name.len() + 2).next_multiple_of(8);
    let mut bytes = [
        &entry.number.to_ne_bytes()[..],
        &next.to_ne_bytes(),
        &(size as u16).to_ne_bytes(),
        entry.name.as_bytes(),
    ]
    .concat();
    bytes.resize(size - 1, 0);
    bytes.insert(if is_old { size - 1 } else { HEADER_BYTES }, (entry.kind >> 12) as u8);
    bytes
}

pub(crate) fn getdents(ctx: &Context, fd: Fd, to: Ptr<u8>, len: u32, is_old: bool) -> Result<usize> {
    let folder = ctx.object::<File>(fd, libc::ENOTDIR)?;
    require(folder.location.is_folder(), libc::ENOTDIR)?;
    require(!folder.location.is_removed(), libc::ENOENT)?;
    let (mut listing, mut position, mut bytes) =
        (folder.listing.borrow_mut(), folder.position.get(), Vec::new());
    let entries = match &mut *listing {
        Some(entries) if position > 0 => entries,
        listing => listing.insert(vfs(ctx).list(&folder.location)?),
    };
    for entry in entries.iter().skip(position as usize) {
        let encoded = encode(entry, position + 1, is_old);
        if bytes.len() + encoded.len() > len as usize {
            require(!bytes.is_empty(), libc::EINVAL)?;
            break;
        }
        bytes.extend(encoded);
        position += 1;
    }
    ctx.memory.write(to, &bytes)?;
    folder.position.set(position);
    folder.accessed(folder.opened_with);
    Ok(bytes.len())
}
