//! Reads and changes of files on the disk and in `/dev/shm`, with their mappings, seals, times and watches.

use std::ffi::c_int;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use sim_runtime::probe::point;
use sim_runtime::time::wall_now;
use sim_world::fs::inodes::{Inode, Medium, SyncScope};

use super::Files;
use crate::METADATA_CHANGED;
use crate::abi::{Errno, Result, require};
use crate::objects::refuse_with;

/// Sets the type, permissions and times of a new inode.
pub(crate) fn initialise(inode: &Inode, mode: u32) {
    let now = wall_now();
    inode.metadata(|file, extras| {
        file.mode = mode;
        [file.created, file.accessed, file.modified, extras.changed] = [now; 4];
    });
}

/// Notes a change of metadata.
pub(crate) fn mark_changed(inode: &Inode) {
    let now = wall_now();
    inode.metadata(|_, extras| extras.changed = now);
    inode.note_changed();
}

/// Notes a change of contents.
pub(crate) fn mark_modified(inode: &Inode) {
    let now = wall_now();
    inode.metadata(|file, extras| [file.modified, extras.changed] = [now; 2]);
}

/// Notes a read, as the mount option `relatime` does.
pub(super) fn mark_accessed(inode: &Inode) {
    const DAY: Duration = Duration::from_secs(86_400);
    let now = wall_now();
    inode.metadata(|file, extras| {
        if file.accessed <= file.modified.max(extras.changed).max(now.saturating_sub(DAY)) {
            file.accessed = now;
        }
    });
}

/// Only `memfd_create` makes files that can be sealed.
pub(crate) fn seals(inode: &Inode) -> c_int {
    inode.metadata(|_, extras| extras.seals).unwrap_or(libc::F_SEAL_SEAL)
}

fn check_seals(inode: &Inode, writes: bool, new_len: u64) -> Result<()> {
    let seal = |applies: bool, seal: c_int| if applies { seal } else { 0 };
    let broken = seal(writes, libc::F_SEAL_WRITE | libc::F_SEAL_FUTURE_WRITE)
        | seal(new_len > inode.size(), libc::F_SEAL_GROW)
        | seal(new_len < inode.size(), libc::F_SEAL_SHRINK);
    require(seals(inode) & broken == 0, libc::EPERM)
}

impl Files {
    /// Runs a change that needs room in the file system of `inode`.
    pub(crate) fn with_room<T>(&self, inode: &Inode, change: impl Fn() -> io::Result<T>) -> Result<T> {
        match change().map_err(Errno::from) {
            Err(Errno(libc::ENOSPC)) if self.cache.release_unmapped() => self.with_room(inode, change),
            Err(Errno(libc::ENOSPC)) if inode.is_at_limit() && !self.mounts.is_sized(inode) => {
                Err(refuse_with(libc::ENOSPC, "a write beyond Process::disk_limit"))
            }
            result => result,
        }
    }

    pub(crate) fn read(&self, inode: &Inode, into: &mut [u8], offset: u64) -> Result<usize> {
        inode.check_read_faults()?;
        match self.cache.get(inode) {
            Some(mirror) => Ok(mirror.memory().read_at(into, offset)?),
            None => Ok(inode.read_at(into, offset)),
        }
    }

    /// Writes as much as fits. The caller then calls [`Files::modified`].
    pub(super) fn write(&self, inode: &Inode, bytes: &[u8], offset: u64) -> Result<usize> {
        let range = offset..offset + bytes.len() as u64;
        check_seals(inode, true, range.end.max(inode.size()))?;
        inode.check_faults()?;
        // No version of a sector has this write without the earlier stores. A full disk is reported at the next sync.
        _ = self.cache.write_back_range(inode, &range);
        let count = self.with_room(inode, || inode.write_at(bytes, offset))?;
        if let Some(mirror) = self.cache.get(inode) {
            mirror.memory().write_all_at(&bytes[..count], offset)?;
        }
        Ok(count)
    }

    pub(crate) fn set_len(&self, inode: &Inode, len: u64) -> Result<()> {
        check_seals(inode, false, len)?;
        inode.check_faults()?;
        self.with_room(inode, || inode.set_len(len))?;
        if let Some(mirror) = self.cache.get(inode) {
            mirror.memory().set_len(len)?;
        }
        self.modified(inode);
        self.metadata_changed(inode);
        Ok(())
    }

    /// Makes `range` read zero. The length stays.
    pub(crate) fn zero(&self, inode: &Inode, range: &Range<u64>, frees_room: bool) -> Result<()> {
        check_seals(inode, true, inode.size())?;
        if frees_room { inode.punch_hole(range) } else { inode.zero(range) }?;
        self.modified(inode);
        self.cache.get(inode).map_or(Ok(()), |mirror| mirror.zero(range))
    }

    pub(super) fn modified(&self, inode: &Inode) {
        mark_modified(inode);
        self.note_change_of_shared(inode);
        inode.metadata(|file, _| {
            file.mode &= !(libc::S_ISUID | if file.mode & libc::S_IXGRP == 0 { 0 } else { libc::S_ISGID });
        });
        self.watches.notify(inode, libc::IN_MODIFY);
    }

    /// Passes the moment at which faults can aim.
    pub(crate) fn metadata_changed(&self, inode: &Inode) {
        if inode.medium() == Medium::Disk {
            point(METADATA_CHANGED);
        }
    }

    /// Sends `range` to the disk, with the stores to its mappings. A full disk is reported at the next sync.
    pub(crate) fn write_back(&self, inode: &Inode, range: &Range<u64>) {
        if inode.medium() == Medium::Disk {
            _ = self.cache.write_back_range(inode, range);
            inode.write_back(range, false);
        }
    }

    /// A sync that has begun goes on when the process is killed.
    pub(crate) async fn sync(&self, inode: &Inode, scope: SyncScope, with_metadata: bool) -> Result<()> {
        let written = match &scope {
            _ if inode.medium() == Medium::Memory => return Ok(()),
            SyncScope::Inode => self.cache.write_back_range(inode, &(0..u64::MAX)),
            SyncScope::Range(range) => self.cache.write_back_range(inode, range),
            SyncScope::FileSystem => self.cache.write_back_all(),
        };
        let synced = inode.sync(scope, with_metadata).await;
        if synced.is_err() && !inode.is_folder() {
            inode.metadata(|_, extras| extras.failed_syncs += 1);
        }
        synced.map_err(Errno::from).and(written)
    }
}
