//! The object that `open` returns for a file, folder or device.

use std::cell::{Cell, RefCell};
use std::ffi::{OsString, c_int};
use std::future::ready;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::rc::Rc;

use futures::future::LocalBoxFuture;
use rand_core::Rng;
use sim_world::fs::inodes::{Inode, LARGEST_FILE_BYTES, Medium, SyncScope};

use super::Files;
use super::locks::LockOwner;
use super::node::{BLOCK_BYTES, Device, FileSystem, Generated, Key, Location, Node};
use super::stored::mark_accessed;
use crate::abi::{Errno, Pid, Result, require};
use crate::native::memory::Memory;
use crate::objects::{Object, Transfer};

/// A larger transfer is made in parts.
const PART_BYTES: usize = 1 << 20;

/// A name in a listing.
pub(crate) struct Entry {
    pub(crate) name: OsString,
    pub(crate) number: u64,
    /// `S_IFREG` and so on.
    pub(crate) kind: u32,
}

pub(crate) struct File {
    files: Rc<Files>,
    pub(crate) location: Location,
    pub(crate) key: Key,
    /// Names it as the owner of locks.
    pub(crate) id: u64,
    /// The flags of its `open`.
    pub(crate) opened_with: c_int,
    /// In a folder, it counts entries.
    pub(crate) position: Cell<u64>,
    /// The entries of a folder, and the bytes of a generated text, as they were when position 0 was read.
    pub(crate) listing: RefCell<Option<Vec<Entry>>>,
    text: RefCell<Vec<u8>>,
    /// The failed syncs of the file that it has reported, or that came before it.
    failed_syncs: Cell<u32>,
}

fn failed_syncs(inode: &Inode) -> u32 {
    inode.metadata(|_, extras| extras.failed_syncs)
}

impl File {
    /// The alignment that `O_DIRECT` requires of buffers, lengths and offsets.
    pub(crate) const DIRECT_ALIGNMENT: usize = 512;

    pub(crate) fn new(files: &Rc<Files>, location: Location, flags: c_int) -> Rc<Self> {
        let file = Self {
            files: files.clone(),
            key: location.key(),
            id: files.locks.of(location.key()).new_id(),
            opened_with: flags,
            position: Cell::new(0),
            listing: RefCell::default(),
            text: RefCell::default(),
            failed_syncs: Cell::new(location.stored().map_or(0, failed_syncs)),
            location,
        };
        file.notify(libc::IN_OPEN);
        Rc::new(file)
    }

    fn notify(&self, event: u32) {
        if let Some(inode) = self.location.stored().filter(|_| self.opened_with & libc::O_PATH == 0) {
            self.files.watches.notify(inode, event);
        }
    }

    /// Notes a read through an open file with these flags.
    pub(crate) fn accessed(&self, flags: c_int) {
        self.location.stored().filter(|_| flags & libc::O_NOATIME == 0).into_iter().for_each(mark_accessed);
        self.notify(libc::IN_ACCESS);
    }

    /// As in Linux, each open file reports a failed sync of its file once.
    pub(crate) async fn sync(&self, scope: SyncScope, with_metadata: bool) -> Result<()> {
        let Some(inode) = self.location.stored() else {
            return require(matches!(self.key.0, FileSystem::Disk | FileSystem::Real), libc::EINVAL);
        };
        let synced = self.files.sync(inode, scope, with_metadata).await;
        let failed = failed_syncs(inode);
        synced.and(require(self.failed_syncs.replace(failed) == failed, libc::EIO))
    }

    fn check_transfer(&self, transfer: &Transfer, offset: u64) -> Result<()> {
        require(offset.saturating_add(transfer.remaining() as u64) <= i64::MAX as u64, libc::EINVAL)?;
        let is_direct = transfer.flags & libc::O_DIRECT != 0
            && transfer.remaining() > 0
            && self.location.stored().is_some_and(|inode| inode.medium() == Medium::Disk);
        let is_aligned = || {
            transfer.is_aligned(Self::DIRECT_ALIGNMENT)
                && offset.is_multiple_of(Self::DIRECT_ALIGNMENT as u64)
        };
        require(!is_direct || is_aligned(), libc::EINVAL)
    }

    /// At most `len` bytes from `offset`.
    fn read_part(&self, offset: u64, len: usize) -> Result<Vec<u8>> {
        let fill = |len: u64, read: &dyn Fn(&mut [u8]) -> Result<usize>| {
            let mut bytes = vec![0; len as usize];
            let count = read(&mut bytes)?;
            bytes.truncate(count);
            Ok(bytes)
        };
        let rest = |size: u64| size.saturating_sub(offset).min(len as u64);
        match &self.location.node {
            Node::Stored(inode) => fill(rest(inode.size()), &|bytes| self.files.read(inode, bytes, offset)),
            Node::Real(file) => {
                fill(len as u64, &|bytes| Ok(self.files.real.open(file)?.read_at(bytes, offset)?))
            }
            Node::Generated(Generated::Text(generate) | Generated::Setting(generate, _)) => {
                if offset == 0 || self.text.borrow().is_empty() {
                    self.text.replace(generate());
                }
                let text = self.text.borrow();
                Ok(text[text.len().min(offset as usize)..][..rest(text.len() as u64) as usize].to_vec())
            }
            Node::Generated(Generated::Device(Device::Zero | Device::Full)) => Ok(vec![0; len]),
            Node::Generated(Generated::Device(Device::Random | Device::Urandom)) => {
                fill(len as u64, &|bytes| {
                    crate::random::fill("urandom", bytes, |bytes| sim_runtime::rng().fill_bytes(bytes));
                    Ok(bytes.len())
                })
            }
            Node::Generated(_) | Node::Open(_) => Ok(Vec::new()),
        }
    }

    /// The first `len` bytes of a file, for the simulator itself. No fault of the disk strikes.
    pub(crate) fn peek(files: &Rc<Files>, location: Location, len: usize) -> Result<Vec<u8>> {
        let Some(inode) = location.stored() else {
            return Self::new(files, location, libc::O_PATH).read_part(0, len);
        };
        let mut bytes = vec![0; len];
        let count = inode.read_at(&mut bytes, 0);
        bytes.truncate(count);
        Ok(bytes)
    }

    fn read_now(&self, transfer: &mut Transfer) -> Result<()> {
        require(!self.location.is_folder(), libc::EISDIR)?;
        let mut offset = transfer.offset.unwrap_or(self.position.get());
        if transfer.flags & libc::O_DIRECT != 0
            && self.location.stored().is_some_and(|inode| offset >= inode.size())
        {
            return Ok(());
        }
        self.check_transfer(transfer, offset)?;
        while transfer.remaining() > 0 {
            let count = transfer.put(&self.read_part(offset, transfer.remaining().min(PART_BYTES))?)?;
            offset += count as u64;
            self.advance(transfer, offset);
            if count < PART_BYTES {
                break;
            }
        }
        if transfer.done() > 0 {
            self.accessed(transfer.flags);
            if matches!(self.location.node, Node::Stored(_) | Node::Real(_)) {
                self.files.read_bytes.update(|bytes| bytes + transfer.done().min(PART_BYTES) as u64);
            }
        }
        Ok(())
    }

    fn advance(&self, transfer: &Transfer, offset: u64) {
        if transfer.offset.is_none() {
            self.position.set(offset);
        }
    }

    /// Advances `offset` by the bytes that it writes, also if it fails.
    fn write_parts(&self, inode: &Inode, transfer: &mut Transfer, offset: &mut u64) -> Result<()> {
        while transfer.remaining() > 0 {
            let allowed = transfer.max_file_bytes.saturating_sub(*offset).min(PART_BYTES as u64);
            require(allowed > 0, libc::EFBIG)?;
            let count = self.files.write(inode, &transfer.peek(allowed as usize)?, *offset)?;
            transfer.advance(count);
            *offset += count as u64;
        }
        Ok(())
    }

    async fn write_stored(&self, inode: &Inode, transfer: &mut Transfer) -> Result<()> {
        if let Some((_, sink)) =
            self.files.sinks.borrow().iter().find(|(path, _)| *path == self.location.path)
        {
            while transfer.remaining() > 0 {
                sink(&transfer.take(PART_BYTES)?);
            }
            return Ok(());
        }
        let appends = transfer.flags & libc::O_APPEND != 0;
        let start = if appends { inode.size() } else { transfer.offset.unwrap_or(self.position.get()) };
        self.check_transfer(transfer, start)?;
        let mut end = start;
        let written = self.write_parts(inode, transfer, &mut end);
        if end == start {
            return written;
        }
        self.advance(transfer, end);
        self.files.modified(inode);
        if transfer.flags & libc::O_DIRECT != 0 {
            inode.write_back(&(start..end), true);
        }
        if transfer.flags & libc::O_DSYNC == 0 {
            return Ok(());
        }
        let synced =
            self.sync(SyncScope::Range(start..end), transfer.flags & libc::O_SYNC == libc::O_SYNC).await;
        if synced.is_err() {
            transfer.rewind();
            if self.position.get() == end {
                self.advance(transfer, start);
            }
        }
        synced
    }

    /// `SEEK_DATA` or `SEEK_HOLE`. A hole consists of whole blocks.
    fn seek_extent(&self, offset: u64, finds_data: bool) -> Result<u64> {
        let size = self.location.size();
        require(offset < size, libc::ENXIO)?;
        let Some(inode) = self.location.stored().filter(|inode| !inode.is_folder()) else {
            return Ok(if finds_data { offset } else { size });
        };
        let block_of = |at: u64| at / BLOCK_BYTES * BLOCK_BYTES;
        self.files.cache.write_back_range(inode, &(offset..size))?;
        let extents = inode.extents(&(block_of(offset)..size));
        if finds_data {
            return extents.first().map(|data| block_of(data.start).max(offset)).ok_or(Errno(libc::ENXIO));
        }
        let mut hole = offset;
        for data in extents {
            if block_of(data.start) <= hole {
                hole = data.end.next_multiple_of(BLOCK_BYTES);
            }
        }
        Ok(hole.min(size))
    }
}

impl Object for File {
    fn name(&self) -> PathBuf {
        self.location.shown_path()
    }

    fn read<'a>(&'a self, transfer: &'a mut Transfer) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async { self.read_now(transfer) })
    }

    fn write<'a>(&'a self, transfer: &'a mut Transfer) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(ready(match &self.location.node {
            Node::Stored(inode) => return Box::pin(self.write_stored(inode, transfer)),
            Node::Generated(Generated::Setting(_, set)) => {
                transfer.take(BLOCK_BYTES as usize).and_then(&**set).inspect_err(|_| transfer.rewind())
            }
            Node::Generated(Generated::Device(Device::Full)) => Err(Errno(libc::ENOSPC)),
            Node::Generated(Generated::Device(_)) => {
                transfer.advance(transfer.remaining());
                Ok(())
            }
            _ => Err(Errno(libc::EBADF)),
        }))
    }

    fn is_seekable(&self) -> bool {
        true
    }

    fn seek(&self, offset: i64, whence: c_int) -> Result<u64> {
        let target = match whence {
            libc::SEEK_SET..=libc::SEEK_HOLE if self.location.kind() == libc::S_IFCHR => Some(0),
            libc::SEEK_SET => u64::try_from(offset).ok(),
            libc::SEEK_CUR => self.position.get().checked_add_signed(offset),
            libc::SEEK_END => self.location.size().checked_add_signed(offset),
            libc::SEEK_DATA | libc::SEEK_HOLE => {
                Some(self.seek_extent(offset as u64, whence == libc::SEEK_DATA)?)
            }
            _ => None,
        };
        let target = target.filter(|target| *target <= LARGEST_FILE_BYTES).ok_or(Errno(libc::EINVAL))?;
        self.position.set(target);
        Ok(target)
    }

    fn stat(&self) -> Result<libc::stat> {
        Ok(self.location.status()?.stat)
    }

    fn ioctl(&self, memory: Memory, request: u64, argument: u64) -> Option<Result<i64>> {
        const FIGETBSZ: libc::Ioctl = 2;
        const RNDGETENTCNT: libc::Ioctl = 0x8004_5200_u32 as _;
        const FS_EXTENT_FL: c_int = 0x8_0000;
        /// The types of the requests for block devices, XFS and Btrfs, with which programs probe what they have opened.
        const OTHER_DRIVERS: [u8; 3] = [0x12, b'X', 0x94];
        let value = match (request as libc::Ioctl, &self.location.node) {
            (libc::FIONREAD, _) if self.location.kind() == libc::S_IFREG => {
                self.location.size().wrapping_sub(self.position.get()) as c_int
            }
            (FIGETBSZ, _) => BLOCK_BYTES as c_int,
            (libc::FS_IOC_GETFLAGS, Node::Stored(_) | Node::Real(_)) => FS_EXTENT_FL,
            (RNDGETENTCNT, Node::Generated(Generated::Device(Device::Random | Device::Urandom))) => 256,
            // ext4 shares no blocks between files.
            (libc::FICLONE | libc::FICLONERANGE, _) => return Some(Err(Errno(libc::EOPNOTSUPP))),
            _ => return OTHER_DRIVERS.contains(&((request >> 8) as u8)).then_some(Err(Errno(libc::ENOTTY))),
        };
        Some(memory.put(argument, value).map(|()| 0))
    }

    fn descriptor_closed(&self, process: Pid) {
        if self.opened_with & libc::O_PATH == 0 {
            self.files.locks.of(self.key).release_all(self.key, LockOwner::Process(self.files.node, process));
        }
    }
}

impl Drop for File {
    fn drop(&mut self) {
        self.files.locks.of(self.key).release_all(self.key, LockOwner::OpenFile(self.id));
        self.files.locks.of(self.key).release_all(self.key, LockOwner::Flock(self.id));
        let only_reads = self.opened_with & libc::O_ACCMODE == libc::O_RDONLY;
        self.notify(if only_reads { libc::IN_CLOSE_NOWRITE } else { libc::IN_CLOSE_WRITE });
        if let Some(inode) = self.location.stored() {
            if self.opened_with & libc::O_PATH == 0 {
                inode.note_closed();
            }
            self.files.watches.notify_if_gone(inode);
        }
    }
}
