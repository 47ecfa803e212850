//! System V shared memory.
//!
//! A segment is a file in memory, and its id is the inode number. So it survives a kill, and ends with a power loss.

use std::ffi::{OsString, c_int};

use sim_io::fs::FileId;
use sim_runtime::time::wall_now;
use sim_world::fs::inodes::{FileOwner, Inode, LARGEST_FILE_BYTES};

use super::memory::mirror_of;
use super::open::create_unnamed;
use crate::abi::{Errno, Ptr, Result, require};
use crate::native::memory::{page_bytes, zeroed};
use crate::objects::fs::{Files, Key, mappings_of, mark_changed, mode_grants, owner_for};
use crate::objects::refuse_with;
use crate::syscalls::Context;

/// The bit of the mode that marks a removed segment.
const SHM_DEST: u32 = 0o1000;
const SHM_EXEC: c_int = 0o100_000;

fn folder(ctx: &Context) -> Result<Inode> {
    ctx.machine.files.memory.child(Files::SEGMENTS.as_ref()).ok_or(Errno(libc::ENOSPC))
}

fn creator(inode: &Inode) -> Option<c_int> {
    inode.metadata(|_, extras| extras.creator)
}

/// Its key in decimal, unless it is private.
fn name(segment: &Inode) -> OsString {
    segment.metadata(|_, extras| extras.found_at.clone()).map(|(_, name)| name).unwrap_or_default()
}

fn find(ctx: &Context, id: c_int) -> Result<Inode> {
    // A removed segment ends with its last mapping.
    ctx.machine.files.cache.release_unmapped();
    ctx.machine
        .files
        .memory
        .by_id(FileId(id as u64))
        .filter(|inode| creator(inode).is_some())
        .ok_or(Errno(libc::EINVAL))
}

fn owner(ctx: &Context, segment: &Inode) -> FileOwner {
    segment.metadata(|_, extras| extras.owner).unwrap_or_else(|| owner_for(&ctx.credentials))
}

/// Root has no exception, since a container lacks `CAP_IPC_OWNER`.
fn permit(ctx: &Context, segment: &Inode, wanted: c_int) -> Result<()> {
    let mode = segment.metadata(|file, _| file.mode);
    require(mode_grants(mode, owner(ctx, segment), &ctx.credentials, wanted), libc::EACCES)
}

pub(crate) fn shmget(ctx: &Context, key: c_int, size: u64, flags: c_int) -> Result<u64> {
    const NEW: c_int = libc::IPC_CREAT | libc::IPC_EXCL;
    let folder = folder(ctx)?;
    if let Some(segment) = folder.child(key.to_string().as_ref()) {
        require(flags & NEW != NEW, libc::EEXIST)?;
        require(size <= segment.size(), libc::EINVAL)?;
        return permit(ctx, &segment, flags >> 6 | flags >> 3 | flags).map(|()| segment.id().0);
    }
    require(key == libc::IPC_PRIVATE || flags & libc::IPC_CREAT != 0, libc::ENOENT)?;
    require((1..=LARGEST_FILE_BYTES).contains(&size), libc::EINVAL)?;
    require(flags & libc::SHM_HUGETLB == 0, libc::EPERM)?;
    let segment = create_unnamed(ctx, &folder, libc::S_IFREG | flags as u32 & 0o777)?;
    segment.set_len(size)?;
    segment.metadata(|file, extras| {
        (extras.creator, file.accessed) = (Some(ctx.process.id.0), Default::default())
    });
    let name = if key == libc::IPC_PRIVATE { format!("private {}", segment.id().0) } else { key.to_string() };
    folder.link(name.as_ref(), &segment)?;
    Ok(segment.id().0)
}

pub(crate) fn shmat(ctx: &Context, id: c_int, address: u64, flags: c_int) -> Result<i64> {
    let (segment, has) = (find(ctx, id)?, |flag| flags & flag != 0);
    let address = if has(libc::SHM_RND) { address - address % page_bytes() } else { address };
    let placement = match (address, has(libc::SHM_REMAP)) {
        (0, true) => return Err(Errno(libc::EINVAL)),
        (0, false) => 0,
        (_, true) => libc::MAP_FIXED,
        (_, false) => libc::MAP_FIXED_NOREPLACE,
    };
    let (writes, executes) = (c_int::from(!has(libc::SHM_RDONLY)), c_int::from(has(SHM_EXEC)));
    permit(ctx, &segment, libc::R_OK | (writes * libc::W_OK) | (executes * libc::X_OK))?;
    let protection = libc::PROT_READ | (writes * libc::PROT_WRITE) | (executes * libc::PROT_EXEC);
    let arguments = [address, segment.size(), protection as u64, (libc::MAP_SHARED | placement) as u64, 0, 0];
    let (mirror, now) = (mirror_of(ctx, &segment, false)?, wall_now());
    segment.metadata(|file, _| file.accessed = now);
    match ctx.native_call(libc::SYS_mmap, arguments, Some((4, mirror.descriptor(writes != 0)?))) {
        Err(Errno(libc::EEXIST)) => Err(Errno(libc::EINVAL)),
        result => result,
    }
}

pub(crate) fn shmdt(ctx: &Context, address: u64) -> Result<()> {
    // `mprotect` may have split the mapping.
    let mut parts = mappings_of(ctx.memory)?;
    parts.retain(|part| {
        part.addresses.start.wrapping_sub(part.offset) == address
            && ctx.machine.files.cache.file_of(part).as_ref().and_then(creator).is_some()
    });
    require(!parts.is_empty(), libc::EINVAL)?;
    for part in parts.into_iter().map(|part| part.addresses) {
        ctx.native_call(libc::SYS_munmap, [part.start, part.end - part.start, 0, 0, 0, 0], None)?;
    }
    Ok(())
}

fn status(ctx: &Context, segment: &Inode) -> libc::shmid_ds {
    let (file, changed) = segment.metadata(|file, extras| (*file, extras.changed));
    let mut status: libc::shmid_ds = zeroed();
    let (FileOwner { user, group }, owner) = (owner(ctx, segment), &mut status.shm_perm);
    (owner.uid, owner.cuid, owner.gid, owner.cgid) = (user, user, group, group);
    owner.mode = (file.mode & 0o777 | if segment.is_removed() { SHM_DEST } else { 0 }) as _;
    owner.__key = name(segment).to_string_lossy().parse().ok().filter(|_| !segment.is_removed()).unwrap_or(0);
    (status.shm_segsz, status.shm_cpid) = (segment.size() as usize, creator(segment).unwrap_or(0));
    (status.shm_atime, status.shm_ctime) = (file.accessed.as_secs() as i64, changed.as_secs() as i64);
    let mappings = ctx.machine.files.cache.mappings();
    status.shm_nattch =
        mappings.iter().filter(|mapping| mapping.file() == Some(Key::of(segment).number())).count() as _;
    status
}

pub(crate) fn shmctl(ctx: &Context, id: c_int, command: c_int, at: Ptr<libc::shmid_ds>) -> Result<()> {
    // `SHM_STAT`, `SHM_INFO` and `SHM_STAT_ANY` list all segments.
    if matches!(command, libc::IPC_INFO | 13..=15) {
        return Err(refuse_with(libc::EINVAL, format!("shmctl({command})")));
    }
    let segment = find(ctx, id)?;
    let FileOwner { user, group } = owner(ctx, &segment);
    match command {
        libc::IPC_SET | libc::IPC_RMID if user != ctx.credentials.user.effective => Err(Errno(libc::EPERM)),
        libc::IPC_STAT => {
            permit(ctx, &segment, libc::R_OK).and_then(|()| ctx.memory.put(at, status(ctx, &segment)))
        }
        libc::IPC_SET => {
            let owner = ctx.memory.get(at)?.shm_perm;
            if (owner.uid, owner.gid) != (user, group) {
                return Err(refuse_with(libc::EPERM, "shmctl(IPC_SET) with another owner"));
            }
            segment.metadata(|file, _| file.mode = libc::S_IFREG | u32::from(owner.mode) & 0o777);
            mark_changed(&segment);
            Ok(())
        }
        libc::IPC_RMID if !segment.is_removed() => Ok(folder(ctx)?.remove(&name(&segment))?),
        libc::IPC_RMID | libc::SHM_LOCK | libc::SHM_UNLOCK => Ok(()),
        _ => Err(Errno(libc::EINVAL)),
    }
}
