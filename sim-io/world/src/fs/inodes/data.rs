//! The bytes of a file, and syncs. Only a sync checks for I/O errors itself: see [`Inode::check_faults`].

use std::io;
use std::ops::Range;
use std::path::Path;

use sim_runtime::rng::hash_bytes;

use super::{Inode, Medium, SharedBytes};
use crate::conventions::join;
use crate::fs::content::{Content, Op};
use crate::fs::disk::Disk;
use crate::fs::errors;
use crate::fs::folders::path_hash;
use crate::fs::process::{LARGEST_BYTES, Syncing};
use crate::fs::sparse::whole_pages;
use crate::fs::syncs::Target;
use crate::moments::MomentKind;
use crate::records::{FileIoFailed, FileResized, FileWritten};

/// The longest file.
pub const LARGEST_FILE_BYTES: u64 = LARGEST_BYTES;

/// The data that a sync makes durable.
#[derive(Clone, Debug)]
pub enum SyncScope {
    /// The bytes and the length of a file, or the names in a folder.
    Inode,
    /// The pages of a file that have one of these bytes, and the length that they need.
    Range(Range<u64>),
    /// All files and names.
    FileSystem,
}

fn pages(bytes: &Range<u64>) -> Range<u64> {
    whole_pages(&(bytes.start..bytes.end.min(LARGEST_BYTES)))
}

impl Inode {
    fn content<T: Default>(&self, look: impl FnOnce(&Content) -> T) -> T {
        self.or_default(|disk| disk.content(self.id).map(look).unwrap_or_default())
    }

    /// Changes the bytes, and counts the memory that this takes.
    fn change(&self, change: impl FnOnce(&mut Disk)) -> io::Result<()> {
        let memory = |content: &Content| content.visible().memory_bytes() + content.pending_bytes();
        self.with(|disk| {
            let before = memory(disk.content(self.id).ok_or_else(errors::is_a_folder)?);
            change(disk);
            let grown = memory(disk.content_mut(self.id)).saturating_sub(before);
            disk.spend(grown.max(size_of::<Op>() as u64));
            Ok(())
        })
    }

    /// The length; 0 for a folder.
    pub fn size(&self) -> u64 {
        self.content(Content::len)
    }

    /// The shared bytes that it was installed with, while it is unchanged.
    pub(crate) fn shared_bytes(&self) -> Option<SharedBytes> {
        self.content(|content| content.visible().unchanged().cloned())
    }

    /// The room that it takes: written and reserved bytes.
    pub fn allocated_bytes(&self) -> u64 {
        self.content(Content::used_bytes)
    }

    /// The parts of `range` that are not holes, in order.
    pub fn extents(&self, range: &Range<u64>) -> Vec<Range<u64>> {
        self.content(|content| content.visible().extents(range))
    }

    /// Reads from `offset`, and returns the count.
    pub fn read_at(&self, into: &mut [u8], offset: u64) -> usize {
        if offset == 0
            && self.medium == Medium::Disk
            && let Some(details) = &mut self.process.disks.state().details
        {
            details.note_read(&self.process.world, self.process.owner.node, self.process.recorded(self.id));
        }
        self.content(|content| content.visible().read(offset, into))
    }

    /// Writes as much as fits, and returns the count.
    pub fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<usize> {
        if bytes.is_empty() {
            return Ok(0);
        }
        let count = (bytes.len() as u64).min(LARGEST_BYTES.saturating_sub(offset));
        if count == 0 {
            return Err(errors::too_large());
        }
        if self.medium == Medium::Disk {
            self.process.pass_write(self.id)?;
        }
        let new = self.content(|content| content.visible().unwritten_in(&(offset..offset + count)));
        self.with(|disk| disk.require(new))?;
        let count = match self.medium {
            Medium::Disk => self.process.fitting(&mut self.process.disks.state(), self.id, offset, count)?,
            Medium::Memory => count,
        };
        let bytes = &bytes[..count as usize];
        if self.medium == Medium::Memory {
            self.change(|disk| disk.content_mut(self.id).visible_mut().write(offset, bytes))?;
        } else {
            self.change(|disk| disk.write(self.id, offset, bytes))?;
            self.process.disks.state().counters.writes += 1;
            self.process.note(FileWritten {
                file: self.process.recorded(self.id).0,
                offset,
                len: count,
                payload: hash_bytes(0, bytes),
            });
            self.process.pass_written(self.id, offset..offset + count);
        }
        Ok(bytes.len())
    }

    /// Cuts the file, or extends it by a hole. A cut frees the reserved room behind it.
    pub fn set_len(&self, len: u64) -> io::Result<()> {
        let before = self.size();
        if len > LARGEST_BYTES {
            return Err(errors::too_large());
        }
        // A short hole is held as zeros.
        self.with(|disk| disk.require(u64::from(len > before)))?;
        self.change(|disk| {
            let content = disk.content_mut(self.id);
            if len <= before {
                content.reserved.remove(&(len..u64::MAX));
            }
            match self.medium {
                Medium::Disk => disk.set_len(self.id, len),
                Medium::Memory if len == before => {}
                Medium::Memory => content.visible_mut().set_len(len),
            }
        })?;
        if len != before && self.medium == Medium::Disk {
            self.process.note(FileResized { file: self.process.recorded(self.id).0, len });
            self.process.pass_file(MomentKind::Truncate, self.id);
        }
        Ok(())
    }

    /// Reserves room, so that no write to `range` finds the disk full. The length stays.
    pub fn reserve(&self, range: Range<u64>) -> io::Result<()> {
        if self.content(|content| content.unallocated_in(&range)) > self.space().free_bytes {
            if self.medium == Medium::Disk {
                self.process.disks.state().counters.full += 1;
                self.process.note(FileIoFailed { file: self.process.recorded(self.id).0, full: 1 });
            }
            return Err(errors::full());
        }
        self.change(|disk| {
            disk.content_mut(self.id).reserved.insert(range);
            disk.note_layout(self.id);
        })
    }

    /// Writes zeros over the data in `range`. A journal stores them with its next commit.
    pub fn zero(&self, range: &Range<u64>) -> io::Result<()> {
        static ZEROS: [u8; 1 << 16] = [0; 1 << 16];
        for Range { mut start, end } in self.extents(range) {
            while start < end {
                start += self.write_at(&ZEROS[..ZEROS.len().min((end - start) as usize)], start)? as u64;
            }
        }
        self.change(|disk| {
            disk.write_back(self.id, pages(range), true);
            disk.note_layout(self.id);
        })
    }

    /// Zeroes `range` and frees its room. The length stays.
    pub fn punch_hole(&self, range: &Range<u64>) -> io::Result<()> {
        self.zero(range)?;
        self.change(|disk| {
            let content = disk.content_mut(self.id);
            let inside = range.start..range.end.min(content.len());
            content.reserved.remove(range);
            content.visible_mut().mark_hole(inside);
        })
    }

    /// Sends the pages of `range` to the disk, without a flush of its cache. A journal stores them with its next commit; unless
    /// the caller `waits`, that commit may overtake them.
    pub fn write_back(&self, range: &Range<u64>, waits: bool) {
        if !self.is_folder {
            self.or_default(|disk| disk.write_back(self.id, pages(range), waits));
        }
    }

    /// Waits for the pages that were sent to the disk. That takes no time.
    pub fn wait_for_write_back(&self) {
        self.or_default(|disk| disk.journal.wait_for_pages(self.id));
    }

    /// Notes that an open file of it was closed.
    pub fn note_closed(&self) {
        self.or_default(|disk| disk.close(self.id));
    }

    /// Waits until `scope` is durable. `with_metadata` tells `fsync` from `fdatasync`.
    pub async fn sync(&self, scope: SyncScope, with_metadata: bool) -> io::Result<()> {
        if self.medium == Medium::Memory {
            return Ok(());
        }
        self.check_faults()?;
        let target = match scope {
            SyncScope::FileSystem => Target::Disk,
            _ if self.is_folder => {
                Target::Names(path_hash(&join(Path::new("/"), self.path().unwrap_or_default())))
            }
            SyncScope::Inode => Target::Data { all: with_metadata },
            SyncScope::Range(bytes) => {
                let Range { start, end } = pages(&bytes);
                Target::Pages { start, end, all: with_metadata }
            }
        };
        Syncing::start(&self.process, self.id, target).await
    }
}
