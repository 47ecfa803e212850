//! Open files and folders: what programs read, write and sync.
//!
//! ```text
//!   File (cheap, counted) ──► backend: simulated ──► Disks, for the incarnation that opened it
//!                                      real ──► the operating system
//! ```
//!
//! Invariants: a handle acts only while its incarnation lives, else every call is an error and nothing
//! happens; it refers to the file, not to the name, so it outlives rename-over and removal; reads and writes
//! go to the page cache and take no virtual time, only syncs do; no write allocates, but for growth.
//! Not here: the cursor (`cursor.rs`), opening (`options.rs`), paths (`folders.rs`).

use std::cell::Cell;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use sim_runtime::device::DeviceApi;
use sim_runtime::rng::hash_bytes;

use super::attributes::Attributes;
use super::content::Content;
use super::disks::State;
use super::errors;
use super::folders::{DirEntry, Metadata, list, metadata_of};
use super::names::FileId;
use super::options::OpenOptions;
use super::process::{LARGEST_BYTES, NAMES, Process, Syncing};
use super::sparse::LARGEST_WHOLE;
use super::syncs::Target;
use crate::backend::simulated_or_return;
use crate::descriptors::Descriptor;
use crate::moments::MomentKind;
use crate::records::{FileResized, FileWritten};

/// An open file. Clones share the handle and its cursor, as after `dup`.
///
/// # Cancel safety
/// One `read`, `write` or `seek` of `futures::io` is cancel safe: a dropped call has changed neither the file nor the cursor. A
/// dropped `write_all` may have written a part.
#[derive(Clone)]
pub struct File {
    pub(super) backend: Backend,
}

/// Where the bytes are.
#[derive(Clone)]
pub(super) enum Backend {
    Simulated(Rc<Open>),
    #[cfg(feature = "real")]
    Real(Rc<super::real::Open>),
}

/// What a simulated handle is.
pub(super) struct Open {
    pub(super) process: Process,
    id: FileId,
    /// The hash of its path, if it is a folder: that can be synced, and nothing else.
    folder: Option<u64>,
    modes: Modes,
    pub(super) cursor: Cell<u64>,
    /// Of the disk, when this was opened.
    power_losses: u32,
    _descriptor: Descriptor,
}

/// What a handle may be used for.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) struct Modes {
    pub(super) reads: bool,
    pub(super) writes: bool,
    /// Writes go to the end, whatever they ask for.
    pub(super) appends: bool,
}

impl Drop for Open {
    fn drop(&mut self) {
        let mut state = self.process.disks.state();
        let disk = state.current_disk(&self.process.world, self.process.disk());
        // A power loss has closed all handles already.
        if disk.power_losses == self.power_losses {
            disk.close(self.id);
            disk.release(self.id);
        }
    }
}

impl fmt::Debug for File {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let open = simulated_or_return!(self, |real| real.fmt(f));
        f.debug_struct("File")
            .field("id", &open.id)
            .field("owner", &open.process.owner)
            .finish_non_exhaustive()
    }
}

impl Open {
    /// A handle that the disk has counted already.
    pub(super) fn new(
        process: Process,
        id: FileId,
        folder: Option<u64>,
        modes: Modes,
        power_losses: u32,
        descriptor: Descriptor,
    ) -> Self {
        Self { process, id, folder, modes, cursor: Cell::new(0), power_losses, _descriptor: descriptor }
    }

    #[inline]
    fn content<'a>(&self, state: &'a mut State) -> io::Result<&'a mut Content> {
        if self.folder.is_some() {
            return Err(errors::is_a_folder());
        }
        Ok(state.disk(self.process.owner.node).content_mut(self.id))
    }

    /// The whole file as it is now.
    fn read_all(&self) -> io::Result<Vec<u8>> {
        self.process.act(self.id, |state| {
            let bytes = self.content(state)?.visible();
            if bytes.len() > LARGEST_WHOLE { Err(errors::out_of_memory()) } else { Ok(bytes.to_vec()) }
        })
    }

    pub(super) fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        self.process.act(self.id, |state| {
            if !self.modes.reads {
                return Err(errors::wrong_mode());
            }
            Ok(self.content(state)?.visible().read(offset, into))
        })
    }

    /// Writes what fits at `offset`, or at the end (in any case there when the file was opened for that); returns where,
    /// and how much.
    #[inline]
    fn write(&self, bytes: &[u8], offset: Option<u64>) -> io::Result<(u64, usize)> {
        if self.modes.writes && !bytes.is_empty() {
            self.process.pass_write(self.id)?;
        }
        let (at, count) = self.process.act(self.id, |state| {
            if !self.modes.writes {
                return Err(errors::wrong_mode());
            }
            let len = self.content(state)?.len();
            let at = offset.filter(|_| !self.modes.appends).unwrap_or(len);
            if bytes.is_empty() {
                return Ok((at, 0));
            }
            let count = self.process.fitting(state, self.id, at, bytes.len() as u64)? as usize;
            state.disk(self.process.owner.node).write(self.id, at, &bytes[..count]);
            state.counters.writes += 1;
            Ok((at, count))
        })?;
        if count > 0 {
            let (file, len, payload) = (self.id.0, count as u64, hash_bytes(0, &bytes[..count]));
            self.process.note(FileWritten { file, offset: at, len, payload });
            self.process.pass_written(self.id, at..at + len);
        }
        Ok((at, count))
    }

    /// Writes all of it, in as many calls as that takes; returns where it begins.
    #[inline]
    fn write_all(&self, bytes: &[u8], offset: Option<u64>) -> io::Result<u64> {
        let (at, mut written) = self.write(bytes, offset)?;
        while written < bytes.len() {
            let offset = offset.map(|offset| offset + written as u64);
            written += self.write(&bytes[written..], offset)?.1;
        }
        Ok(at)
    }

    /// Writes through the cursor: there, or at the end of a file opened for appending.
    pub(super) fn write_at_cursor(&self, bytes: &[u8]) -> io::Result<usize> {
        let (at, count) = self.write(bytes, Some(self.cursor.get()))?;
        self.cursor.set(at + count as u64);
        Ok(count)
    }

    pub(super) fn set_len(&self, len: u64) -> io::Result<()> {
        let changed = self.process.act(self.id, |state| {
            if !self.modes.writes {
                return Err(errors::not_to_be_cut());
            }
            if len > LARGEST_BYTES {
                return Err(errors::too_large());
            }
            let changed = self.content(state)?.len() != len;
            state.disk(self.process.owner.node).set_len(self.id, len);
            Ok(changed)
        })?;
        if changed {
            self.process.note(FileResized { file: self.id.0, len });
            self.process.pass_file(MomentKind::Truncate, self.id);
        }
        Ok(())
    }

    pub(super) fn len(&self) -> io::Result<u64> {
        self.process.act(self.id, |state| Ok(metadata_of(state.disk(self.process.owner.node), self.id).len()))
    }
}

impl File {
    /// Opens an existing file for reading, or a folder, to sync it.
    ///
    /// # Errors
    /// See [`OpenOptions::open`].
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits.
    pub async fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        OpenOptions::new().read(true).open(path).await
    }

    /// Opens a file for writing, created or cut to nothing.
    ///
    /// # Errors
    /// See [`OpenOptions::open`].
    ///
    /// # Cancel safety
    /// Cancel safe: it can wait only before it acts, so a dropped call has not created or cut the file.
    pub async fn create(path: impl AsRef<Path>) -> io::Result<Self> {
        OpenOptions::new().write(true).create(true).truncate(true).open(path).await
    }

    /// How to open a file otherwise.
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// The whole file as it is now.
    pub(super) fn read_all(&self) -> io::Result<Vec<u8>> {
        simulated_or_return!(self, |real| real.read_all()).read_all()
    }

    /// Reads from byte `offset`; fewer bytes than asked for, or none, at the end. The cursor stays.
    ///
    /// # Errors
    /// EIO; EBADF when not opened for reading; `BrokenPipe` from a handle of an incarnation that has ended
    /// (as every call on it).
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits.
    pub async fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        simulated_or_return!(self, |real| real.read_at(into, offset)).read_at(into, offset)
    }

    /// Fills the buffer from byte `offset`.
    ///
    /// # Errors
    /// As [`File::read_at`], and `UnexpectedEof` when the file ends before.
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits.
    pub async fn read_exact_at(&self, into: &mut [u8], offset: u64) -> io::Result<()> {
        let count =
            simulated_or_return!(self, |real| real.read_exact_at(into, offset)).read_at(into, offset)?;
        if count == into.len() { Ok(()) } else { Err(errors::short_read()) }
    }

    /// Writes at byte `offset`; a gap before it reads zero. Visible at once, durable after a sync that begins
    /// later. As on Linux, a file opened for appending is written at its end all the same, and a write that does not fit
    /// on the disk writes what fits.
    ///
    /// Returns how many bytes were written.
    ///
    /// # Errors
    /// EIO, ENOSPC when nothing fits, EFBIG beyond 16 TiB, EBADF when not opened for writing.
    ///
    /// # Cancel safety
    /// Cancel safe: it can wait only before it acts, so a dropped call has written nothing.
    pub async fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<usize> {
        let open = simulated_or_return!(self, |real| real.write_at(bytes, offset));
        open.process.turn().await;
        open.write(bytes, Some(offset)).map(|(_, count)| count)
    }

    /// Writes all of it at byte `offset`.
    ///
    /// # Errors
    /// As [`File::write_at`]; a part may have been written.
    ///
    /// # Cancel safety
    /// Cancel safe: it can wait only before it acts, so a dropped call has written nothing.
    pub async fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let open = simulated_or_return!(self, |real| real.write_all_at(bytes, offset));
        open.process.turn().await;
        open.write_all(bytes, Some(offset)).map(drop)
    }

    /// Writes all of it at the end; returns the offset of its first byte.
    ///
    /// # Errors
    /// As [`File::write_at`]; a part may have been written.
    ///
    /// # Cancel safety
    /// Cancel safe: it can wait only before it acts, so a dropped call has written nothing.
    pub async fn append(&self, bytes: &[u8]) -> io::Result<u64> {
        let open = simulated_or_return!(self, |real| real.append(bytes));
        open.process.turn().await;
        open.write_all(bytes, None)
    }

    /// Cuts the file, or extends it by a hole, which reads zero and takes no room on the disk.
    ///
    /// Not durable before a sync, and not ordered with writes: after a power loss the old length can be back,
    /// and with it the old bytes behind a write that did land.
    ///
    /// # Errors
    /// EIO, EFBIG beyond 16 TiB, EINVAL when not opened for writing.
    ///
    /// # Cancel safety
    /// Cancel safe: it can wait only before it acts, so a dropped call has not changed the length.
    pub async fn set_len(&self, len: u64) -> io::Result<()> {
        let open = simulated_or_return!(self, |real| real.set_len(len));
        open.process.turn().await;
        open.set_len(len)
    }

    /// The length in bytes.
    ///
    /// # Errors
    /// EIO.
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits.
    pub async fn len(&self) -> io::Result<u64> {
        simulated_or_return!(self, |real| real.len()).len()
    }

    /// Whether there is no byte in it.
    ///
    /// # Errors
    /// EIO.
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits.
    pub async fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len().await? == 0)
    }

    /// Which file it is.
    pub fn id(&self) -> FileId {
        simulated_or_return!(self, |real| real.id()).id
    }

    /// Length and identity.
    ///
    /// # Errors
    /// EIO.
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits.
    pub async fn metadata(&self) -> io::Result<Metadata> {
        let open = simulated_or_return!(self, |real| real.metadata());
        open.process.act_on_names(|disk| Ok(metadata_of(disk, open.id)))
    }

    /// Changes permissions and times. That takes no time, and cannot fail while this incarnation lives.
    ///
    /// # Panics
    /// For a real file, where it could fail.
    pub fn change_attributes(&self, change: impl FnOnce(&mut Attributes)) {
        let open = simulated_or_return!(self, |_real| crate::backend::refuse("`File::change_attributes`"));
        if open.process.world.is_live(open.process.owner) {
            let mut state = open.process.disks.state();
            let disk = state.current_disk(&open.process.world, open.process.disk());
            change(&mut disk.inode_mut(open.id).attributes);
            disk.note_metadata(open.id);
        }
    }

    /// What is in the folder, as from [`read_dir`](super::read_dir), also after it was renamed. The paths are names.
    ///
    /// # Errors
    /// ENOTDIR, EIO.
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits.
    pub async fn read_dir(&self) -> io::Result<Vec<DirEntry>> {
        let open = simulated_or_return!(self, |real| real.read_dir());
        list(&open.process, Path::new(""), |_| Ok(open.id))
    }

    /// Where it is now.
    ///
    /// # Errors
    /// ENOENT when it has no name any more.
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits.
    pub async fn path(&self) -> io::Result<PathBuf> {
        let open = simulated_or_return!(self, |real| real.path());
        open.process.act_on_names(|disk| disk.path_of(open.id).ok_or_else(errors::not_found))
    }

    /// Makes durable what was written and cut before this call's first poll; of a folder, its names, as
    /// [`sync_dir`](super::sync_dir) does.
    ///
    /// # Errors
    /// EIO: nothing that it covered is durable, **and the next sync will not try again**: the kernel has
    /// marked the pages clean. What is in doubt must be written anew.
    ///
    /// # Cancel safety
    /// Not cancel safe: a sync that has begun goes on, but its error is lost. The next sync can then succeed although the data is not
    /// durable.
    pub async fn sync_data(&self) -> io::Result<()> {
        self.sync(Target::Data { all: false }).await
    }

    /// The same: there is no metadata but the length, which both make durable. The file's name is not durable before a
    /// sync of its folder, unless the disk is [journalled](super::DiskConfig::journalled).
    ///
    /// # Errors
    /// As [`File::sync_data`].
    ///
    /// # Cancel safety
    /// Not cancel safe, as [`File::sync_data`].
    pub async fn sync_all(&self) -> io::Result<()> {
        self.sync(Target::Data { all: true }).await
    }

    async fn sync(&self, target: Target) -> io::Result<()> {
        let open =
            simulated_or_return!(self, |real| real.sync(matches!(target, Target::Data { all: true })).await);
        let (id, target) = match open.folder {
            None => (open.id, target),
            Some(path) => (NAMES, Target::Names(path)),
        };
        open.process.turn().await;
        open.process.act(id, |_| Ok(()))?;
        Syncing::start(&open.process, open.id, target).await
    }
}
