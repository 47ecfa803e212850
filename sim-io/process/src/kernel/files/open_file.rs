//! Open files and folders, and the calls on them.
//!
//! Invariant: the disk lets every handle read and write; what the process may do is decided here, by the flags of its `open`.

use std::cell::{Cell, RefCell};
use std::ffi::c_int;
use std::path::PathBuf;
use std::task::{Context, Poll};

use futures::TryFutureExt;
use rand_core::Rng;
use sim_io::fs::{File, FileId};
use sim_runtime::probe::point;
use sim_runtime::time::wall_now;
use syscalls::Sysno;

use super::locks::HeldLocks;
use super::mapping::DiskFile;
use super::now;
use super::status::Entry;
use super::system_files::Device;
use crate::METADATA_CHANGED;
use crate::kernel::descriptors::{Object, Part};
use crate::kernel::{Answer, Errno, Kernel, Result, Wait};
use crate::native::seccomp::SystemCall;

pub(super) enum Body {
    File(DiskFile),
    Folder(File),
    /// It is made when it is opened, and is not written to.
    Text(Vec<u8>),
    Device(Device),
}

/// What `open` makes.
pub(in crate::kernel) struct OpenFile {
    pub(super) body: Body,
    /// Where it was opened.
    pub(super) path: PathBuf,
    /// `O_RDONLY`, `O_WRONLY` or `O_RDWR`, and perhaps `O_APPEND`, `O_DSYNC` or `O_SYNC`.
    flags: Cell<c_int>,
    pub(super) cursor: Cell<u64>,
    /// What a folder had in it when it began to be listed.
    pub(super) entries: RefCell<Option<Vec<Entry>>>,
    pub(super) locks: HeldLocks,
}

/// Flags that stay as long as the file is open.
const FIXED: c_int = libc::O_ACCMODE | libc::O_DSYNC | libc::O_SYNC;

/// The longest file of the disk.
const LARGEST: u64 = 1 << 44;

impl OpenFile {
    pub(super) fn new(body: Body, path: PathBuf, flags: c_int, locks: HeldLocks) -> Self {
        Self {
            body,
            path,
            flags: Cell::new(flags & (FIXED | libc::O_APPEND)),
            cursor: Cell::new(0),
            entries: RefCell::default(),
            locks,
        }
    }

    /// What `F_GETFL` returns.
    pub(in crate::kernel) fn flags(&self) -> c_int {
        self.flags.get()
    }

    pub(in crate::kernel) fn set_flags(&self, flags: c_int) {
        self.flags.set(self.flags.get() & FIXED | flags & libc::O_APPEND);
    }

    /// On the disk.
    pub(super) fn id(&self) -> Option<FileId> {
        self.on_disk().map(File::id)
    }

    /// The file or folder, if it is on the disk.
    pub(super) fn on_disk(&self) -> Option<&File> {
        match &self.body {
            Body::File(DiskFile { file, .. }) | Body::Folder(file) => Some(file),
            Body::Text(_) | Body::Device(_) => None,
        }
    }

    /// EBADF if it was opened with the access mode `forbidden`.
    pub(super) fn may(&self, forbidden: c_int) -> Result<()> {
        if self.flags.get() & libc::O_ACCMODE == forbidden { Err(Errno(libc::EBADF)) } else { Ok(()) }
    }

    pub(super) fn read_at(&self, bytes: &mut [u8], offset: u64) -> Result<usize> {
        self.may(libc::O_WRONLY)?;
        match &self.body {
            Body::File(file) => file.read_at(bytes, offset),
            Body::Folder(_) => Err(Errno(libc::EISDIR)),
            Body::Text(text) => {
                let rest = &text[text.len().min(offset as usize)..];
                let count = rest.len().min(bytes.len());
                bytes[..count].copy_from_slice(&rest[..count]);
                Ok(count)
            }
            Body::Device(Device::Null) => Ok(0),
            Body::Device(Device::Zero) => {
                bytes.fill(0);
                Ok(bytes.len())
            }
            Body::Device(Device::Random) => {
                sim_runtime::rng().fill_bytes(bytes);
                Ok(bytes.len())
            }
        }
    }

    /// Returns where the bytes are, and how many.
    fn write_at(&self, bytes: &[u8], offset: u64) -> Result<(u64, usize)> {
        self.may(libc::O_RDONLY)?;
        match &self.body {
            Body::File(file) => {
                let appends = self.flags.get() & libc::O_APPEND != 0;
                let offset = if appends { self.len()? } else { offset };
                let count = file.write_at(bytes, offset)?;
                self.modified();
                Ok((offset, count))
            }
            Body::Folder(_) => Err(Errno(libc::EISDIR)),
            Body::Text(_) => Err(Errno(libc::EACCES)),
            Body::Device(_) => Ok((offset, bytes.len())),
        }
    }

    fn modified(&self) {
        if let Some(file) = self.on_disk() {
            file.change_attributes(|attributes| attributes.modified = wall_now());
        }
    }

    pub(super) fn set_mode(&self, mode: u32) {
        if let Some(file) = self.on_disk() {
            file.change_attributes(|attributes| attributes.mode = attributes.mode & !0o7777 | mode & 0o7777);
        }
    }

    pub(in crate::kernel) fn read(&self, bytes: &mut [u8]) -> Result<usize> {
        let count = self.read_at(bytes, self.cursor.get())?;
        self.cursor.set(self.cursor.get() + count as u64);
        Ok(count)
    }

    pub(in crate::kernel) fn write(&self, bytes: &[u8]) -> Result<usize> {
        let (offset, count) = self.write_at(bytes, self.cursor.get())?;
        self.cursor.set(offset + count as u64);
        Ok(count)
    }

    pub(super) fn len(&self) -> Result<u64> {
        match &self.body {
            Body::File(DiskFile { file, .. }) => now(file.len()),
            Body::Folder(_) | Body::Device(_) => Ok(0),
            Body::Text(text) => Ok(text.len() as u64),
        }
    }

    /// As `ftruncate`.
    pub(super) fn set_len(&self, len: i64) -> Result<i64> {
        let invalid = Errno(libc::EINVAL);
        let (Ok(len), Body::File(file)) = (u64::try_from(len), &self.body) else { return Err(invalid) };
        self.may(libc::O_RDONLY).map_err(|_| invalid)?;
        file.set_len(len)?;
        self.modified();
        point(METADATA_CHANGED);
        Ok(0)
    }

    fn seek(&self, by: i64, from: c_int) -> Result<i64> {
        let invalid = Errno(libc::EINVAL);
        let len = self.len()?;
        let target = match from {
            libc::SEEK_SET => u64::try_from(by).ok(),
            libc::SEEK_CUR => self.cursor.get().checked_add_signed(by),
            libc::SEEK_END => len.checked_add_signed(by),
            // As of a file system that knows no holes.
            libc::SEEK_DATA | libc::SEEK_HOLE => {
                let offset = u64::try_from(by).ok().filter(|offset| *offset < len);
                let offset = offset.ok_or(Errno(libc::ENXIO))?;
                Some(if from == libc::SEEK_DATA { offset } else { len })
            }
            _ => None,
        };
        let target = target.filter(|target| *target <= LARGEST).ok_or(invalid)?;
        if target == 0 {
            self.entries.take();
        }
        self.cursor.set(target);
        Ok(target as i64)
    }

    fn allocate(&self, mode: c_int, offset: i64, len: i64) -> Result<i64> {
        let end = offset.checked_add(len).filter(|_| offset >= 0 && len > 0).ok_or(Errno(libc::EINVAL))?;
        self.may(libc::O_RDONLY)?;
        let Body::File(file) = &self.body else { return Err(Errno(libc::ENODEV)) };
        let (offset, end, before) = (offset as u64, end as u64, self.len()?);
        let keeps_len = mode & libc::FALLOC_FL_KEEP_SIZE != 0;
        match mode & !libc::FALLOC_FL_KEEP_SIZE {
            0 => {}
            libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_ZERO_RANGE => {
                let zeros = vec![0; end.min(before).saturating_sub(offset) as usize];
                if !zeros.is_empty() {
                    file.write_at(&zeros, offset)?;
                }
            }
            _ => return Err(Errno(libc::EOPNOTSUPP)),
        }
        if end > before && !keeps_len {
            file.set_len(end)?;
        }
        self.modified();
        Ok(0)
    }
}

impl Kernel {
    pub(super) fn open_file(&self, fd: c_int) -> Result<&OpenFile> {
        match &self.descriptors.get(fd)?.object {
            Object::File(open) => Ok(open),
            // What most calls on files say of a pipe or socket.
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    /// A file with a cursor.
    fn seekable(&self, fd: c_int) -> Result<&OpenFile> {
        self.descriptors.get(fd)?;
        self.open_file(fd).map_err(|_| Errno(libc::ESPIPE))
    }

    pub(super) fn read_at(&mut self, fd: c_int, parts: &[Part], offset: u64) -> Result<i64> {
        if (offset as i64) < 0 {
            return Err(Errno(libc::EINVAL));
        }
        let len: u64 = parts.iter().map(|(_, len)| len).sum();
        let mut bytes = self.take_buffer(len as usize);
        let read = self.seekable(fd).and_then(|open| open.read_at(&mut bytes, offset));
        let stored = read.and_then(|count| self.scatter(&bytes[..count], parts));
        self.buffer = bytes;
        stored
    }

    pub(super) fn write_at(&self, fd: c_int, parts: &[Part], offset: u64) -> Result<i64> {
        if (offset as i64) < 0 {
            return Err(Errno(libc::EINVAL));
        }
        self.seekable(fd)?.write_at(&self.gather(parts)?, offset).map(|(_, count)| count as i64)
    }

    pub(super) fn seek(&self, fd: c_int, by: i64, from: c_int) -> Result<i64> {
        self.seekable(fd)?.seek(by, from)
    }

    pub(super) fn set_len(&self, fd: c_int, len: i64) -> Result<i64> {
        self.open_file(fd)?.set_len(len)
    }

    pub(super) fn allocate(&self, fd: c_int, mode: c_int, offset: i64, len: i64) -> Result<i64> {
        self.seekable(fd)?.allocate(mode, offset, len)
    }

    /// A sync that has begun goes on when the process is killed.
    pub(super) fn sync(
        &self,
        fd: c_int,
        only_data: bool,
        wait: &mut Wait,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        match &self.open_file(fd)?.body {
            Body::File(file) => {
                let file = file.clone();
                let sync =
                    async move { if only_data { file.sync_data().await } else { file.sync_all().await } };
                wait.operate(sync.map_ok(|()| 0), cx)
            }
            Body::Folder(folder) => {
                let folder = folder.clone();
                wait.operate(async move { Ok(folder.sync_data().await.map(|()| 0)?) }, cx)
            }
            Body::Text(_) | Body::Device(_) => Poll::Ready(Err(Errno(libc::EINVAL))),
        }
    }

    /// Has a write that is `done` wait until it is durable, if the file was opened for that (`O_DSYNC`, `O_SYNC`) or the call asks
    /// for it (`RWF_DSYNC`, `RWF_SYNC`).
    pub(in crate::kernel) fn make_durable(
        &self,
        call: &SystemCall,
        done: Poll<Result<Answer>>,
        wait: &mut Wait,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Answer>> {
        const WRITES: [Sysno; 5] =
            [Sysno::write, Sysno::pwrite64, Sysno::writev, Sysno::pwritev, Sysno::pwritev2];
        let Poll::Ready(Ok(Answer::Value(written @ 1..))) = done else { return done };
        let number = Sysno::new(call.number as usize);
        let writes = number.is_some_and(|number| WRITES.contains(&number));
        let asks = number == Some(Sysno::pwritev2)
            && call.arguments[5] as c_int & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0;
        match writes.then(|| self.open_file(call.arguments[0] as c_int)) {
            Some(Ok(OpenFile { body: Body::File(file), flags, .. }))
                if asks || flags.get() & libc::O_DSYNC != 0 =>
            {
                let file = file.clone();
                wait.operate(async move { file.sync_data().await.map(|()| written) }, cx)
                    .map_ok(Answer::Value)
            }
            _ => done,
        }
    }

    /// A pointer to an offset that a call uses and advances instead of the cursor.
    fn offset_at(&self, pointer: u64) -> Result<Option<u64>> {
        if pointer == 0 { Ok(None) } else { self.memory.get::<u64>(pointer).map(Some) }
    }

    pub(super) fn copy_file_range(
        &self,
        from: c_int,
        from_at: u64,
        to: c_int,
        to_at: u64,
        len: u64,
    ) -> Result<i64> {
        let (source, target) = (self.open_file(from)?, self.open_file(to)?);
        if !matches!((&source.body, &target.body), (Body::File(_), Body::File(_))) {
            return Err(Errno(libc::EINVAL));
        }
        let (read_at, write_at) = (self.offset_at(from_at)?, self.offset_at(to_at)?);
        let mut bytes = vec![0; len.min(MOST_AT_ONCE) as usize];
        let start = read_at.unwrap_or(source.cursor.get());
        let count = source.read_at(&mut bytes, start)?;
        let (_, count) =
            target.write_at(&bytes[..count], write_at.unwrap_or(target.cursor.get())).map_err(|error| {
                // A file that is open for appending.
                if target.flags() & libc::O_APPEND != 0 { Errno(libc::EBADF) } else { error }
            })?;
        for (open, pointer, offset) in [(source, from_at, read_at), (target, to_at, write_at)] {
            match offset {
                Some(offset) => self.memory.put(pointer, offset + count as u64)?,
                None => open.cursor.set(open.cursor.get() + count as u64),
            }
        }
        Ok(count as i64)
    }

    /// Copies from a file to anything.
    pub(super) fn send_file(
        &self,
        to: c_int,
        from: c_int,
        offset_at: u64,
        len: u64,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        let source = self.open_file(from)?;
        let offset = self.offset_at(offset_at)?;
        let mut bytes = vec![0; len.min(MOST_AT_ONCE) as usize];
        let count = source.read_at(&mut bytes, offset.unwrap_or(source.cursor.get()))?;
        let target = self.descriptors.get(to)?;
        let written = if count == 0 { Poll::Ready(Ok(0)) } else { target.write(&bytes[..count], cx) };
        target.or_again(written, false).map(|count| {
            let count = count?;
            match offset {
                Some(offset) => self.memory.put(offset_at, offset + count as u64)?,
                None => source.cursor.set(source.cursor.get() + count as u64),
            }
            Ok(count as i64)
        })
    }
}

/// Programs copy the rest with further calls.
const MOST_AT_ONCE: u64 = 1 << 20;
