//! What is known of files, as C has it: `stat`, `statx`, `statfs`, and the entries of a folder.

use std::ffi::c_int;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::task::Poll;
use std::time::Duration;

use sim_io::fs::{self, Attributes, Metadata};
use sim_runtime::rng::hash_bytes;

use super::now;
use super::open_file::{Body, OpenFile};
use super::paths::Location;
use crate::kernel::clocks::timespec;
use crate::kernel::descriptors::Object;
use crate::kernel::{Answer, Errno, Kernel, Result, USER};
use crate::memory::zeroed;
use crate::native::policy::is_real;

/// What is known of a file, folder or other object.
struct Status {
    number: u64,
    /// `S_IFREG` and its like, and the permissions.
    mode: u32,
    len: u64,
    links: u32,
    attributes: Attributes,
}

/// A name in a folder that is being listed.
pub(super) struct Entry {
    number: u64,
    kind: u8,
    name: Vec<u8>,
}

const BLOCK: u64 = 4_096;

impl Status {
    fn other(number: u64, mode: u32) -> Self {
        Self { number, mode, len: 0, links: 1, attributes: Attributes::default() }
    }

    fn of_system(path: &Path, body: &Body) -> Self {
        let number = hash_bytes(0, path.as_os_str().as_bytes());
        match body {
            Body::Text(text) => Self { len: text.len() as u64, ..Self::other(number, libc::S_IFREG | 0o444) },
            _ => Self::other(number, libc::S_IFCHR | 0o666),
        }
    }

    /// In blocks of 512 bytes.
    fn blocks(&self) -> u64 {
        self.len.div_ceil(BLOCK) * (BLOCK / 512)
    }
}

/// Whether a file stands for a named pipe.
pub(super) fn is_fifo(metadata: &Metadata) -> bool {
    metadata.attributes().mode & libc::S_IFMT == libc::S_IFIFO
}

impl From<Metadata> for Status {
    fn from(metadata: Metadata) -> Self {
        let attributes = metadata.attributes();
        // A folder that was there from the beginning has none.
        let is_set = attributes.created != Duration::ZERO;
        let (kind, default, len) = match metadata.is_dir() {
            true => (libc::S_IFDIR, 0o755, BLOCK),
            false if is_fifo(&metadata) => (libc::S_IFIFO, 0o644, 0),
            false => (libc::S_IFREG, 0o644, metadata.len()),
        };
        let permissions = if is_set { attributes.mode & 0o7777 } else { default };
        // Of a folder, 1 says that this number tells nothing about it.
        let links = if metadata.is_dir() { 1 } else { metadata.links() };
        Self { number: metadata.id().0, mode: kind | permissions, len, links, attributes }
    }
}

impl OpenFile {
    fn status(&self) -> Result<Status> {
        match self.on_disk() {
            Some(file) => now(file.metadata()).map(Status::from),
            None => Ok(Status::of_system(&self.path, &self.body)),
        }
    }
}

impl Kernel {
    fn status_of(&self, fd: c_int) -> Result<Status> {
        if (0..=2).contains(&fd) {
            return Ok(Status::other(0, libc::S_IFIFO | 0o600));
        }
        match &self.descriptors.get(fd)?.object {
            Object::File(open) => open.status(),
            Object::Socket(_) | Object::Unix(_) => Ok(Status::other(0, libc::S_IFSOCK | 0o777)),
            Object::Pipe(_) | Object::Fifo(_) => Ok(Status::other(0, libc::S_IFIFO | 0o600)),
            Object::Epoll(_) | Object::Event(_) | Object::Timer(_) => Ok(Status::other(0, 0o600)),
        }
    }

    /// `None` where the process finds out by itself.
    fn status_at(&self, folder: c_int, path: u64, flags: c_int) -> Result<Option<Status>> {
        if flags & libc::AT_EMPTY_PATH != 0 && (path == 0 || self.memory.get::<u8>(path)? == 0) {
            return if is_real(folder) { Ok(None) } else { self.status_of(folder).map(Some) };
        }
        Ok(match self.locate(folder, path)? {
            Location::Real => None,
            Location::System(body) => Some(Status::of_system(&self.memory.path(path)?, &body)),
            Location::Disk(path) => Some(now(fs::metadata(path))?.into()),
        })
    }

    fn put_status(&self, status: &Status, to: u64) -> Result<i64> {
        let Status { number, mode, len, links, attributes } = status;
        let mut stat: libc::stat = zeroed();
        (stat.st_dev, stat.st_ino, stat.st_nlink) = (1, *number, (*links).into());
        (stat.st_mode, stat.st_uid, stat.st_gid) = (*mode, USER as _, USER as _);
        (stat.st_size, stat.st_blksize, stat.st_blocks) = (*len as _, BLOCK as _, status.blocks() as _);
        let [accessed, modified] = [attributes.accessed, attributes.modified].map(timespec);
        (stat.st_atime, stat.st_atime_nsec) = (accessed.tv_sec, accessed.tv_nsec);
        (stat.st_mtime, stat.st_mtime_nsec) = (modified.tv_sec, modified.tv_nsec);
        (stat.st_ctime, stat.st_ctime_nsec) = (modified.tv_sec, modified.tv_nsec);
        self.memory.put(to, stat).map(|()| 0)
    }

    pub(super) fn file_status(&self, fd: c_int, to: u64) -> Result<i64> {
        self.put_status(&self.status_of(fd)?, to)
    }

    pub(super) fn path_status(
        &self,
        folder: c_int,
        path: u64,
        to: u64,
        flags: c_int,
    ) -> Poll<Result<Answer>> {
        Poll::Ready(match self.status_at(folder, path, flags)? {
            None => Ok(Answer::Native),
            Some(status) => self.put_status(&status, to).map(Answer::Value),
        })
    }

    /// As `statx`.
    pub(super) fn extended_status(
        &self,
        folder: c_int,
        path: u64,
        flags: c_int,
        to: u64,
    ) -> Poll<Result<Answer>> {
        let Some(status) = self.status_at(folder, path, flags)? else {
            return Poll::Ready(Ok(Answer::Native));
        };
        let Status { number, mode, len, links, attributes } = &status;
        let time = |time: Duration| {
            let mut stamp: libc::statx_timestamp = zeroed();
            (stamp.tv_sec, stamp.tv_nsec) = (time.as_secs() as i64, time.subsec_nanos());
            stamp
        };
        let mut statx: libc::statx = zeroed();
        statx.stx_mask = libc::STATX_BASIC_STATS | libc::STATX_BTIME;
        (statx.stx_ino, statx.stx_nlink, statx.stx_mode) = (*number, *links, *mode as u16);
        (statx.stx_uid, statx.stx_gid) = (USER as u32, USER as u32);
        (statx.stx_size, statx.stx_blksize, statx.stx_blocks) = (*len, BLOCK as u32, status.blocks());
        (statx.stx_atime, statx.stx_btime) = (time(attributes.accessed), time(attributes.created));
        (statx.stx_mtime, statx.stx_ctime) = (time(attributes.modified), time(attributes.modified));
        statx.stx_dev_minor = 1;
        Poll::Ready(self.memory.put(to, statx).map(|()| Answer::Value(0)))
    }

    /// A disk of 1 TiB, half empty.
    pub(super) fn file_system_status(&self, to: u64) -> Result<i64> {
        const BLOCKS: u64 = (1 << 40) / BLOCK;
        let mut status: libc::statfs = zeroed();
        (status.f_type, status.f_bsize, status.f_frsize) =
            (libc::EXT4_SUPER_MAGIC as _, BLOCK as _, BLOCK as _);
        (status.f_blocks, status.f_bfree, status.f_bavail) = (BLOCKS, BLOCKS / 2, BLOCKS / 2);
        (status.f_files, status.f_ffree, status.f_namelen) = (1 << 26, 1 << 25, 255);
        self.memory.put(to, status).map(|()| 0)
    }

    /// As `getdents64`. The cursor counts entries.
    pub(super) fn list_folder(&self, fd: c_int, to: u64, len: u64) -> Result<i64> {
        let open = self.open_file(fd).map_err(|_| Errno(libc::ENOTDIR))?;
        let Body::Folder(folder) = &open.body else { return Err(Errno(libc::ENOTDIR)) };
        if open.entries.borrow().is_none() {
            let own = |name: &str| Entry { number: folder.id().0, kind: libc::DT_DIR, name: name.into() };
            let mut entries = vec![own("."), own("..")];
            entries.extend(now(folder.read_dir())?.iter().map(|entry| Entry {
                number: entry.metadata().id().0,
                kind: if entry.metadata().is_dir() { libc::DT_DIR } else { libc::DT_REG },
                name: entry.file_name().as_bytes().to_vec(),
            }));
            open.entries.replace(Some(entries));
        }
        let entries = open.entries.borrow();
        let entries = entries.as_deref().unwrap_or_default();
        let (start, mut bytes) = (open.cursor.get() as usize, Vec::new());
        let mut next = start;
        for entry in &entries[start.min(entries.len())..] {
            // Number, offset of the next one, length, kind, name.
            const HEADER: usize = 8 + 8 + 2 + 1;
            let size = (HEADER + entry.name.len() + 1).next_multiple_of(8);
            if bytes.len() + size > len as usize {
                break;
            }
            next += 1;
            let end = bytes.len() + size;
            bytes.extend(entry.number.to_ne_bytes());
            bytes.extend((next as u64).to_ne_bytes());
            bytes.extend((size as u16).to_ne_bytes());
            bytes.push(entry.kind);
            bytes.extend(&entry.name);
            bytes.resize(end, 0);
        }
        if bytes.is_empty() && start < entries.len() {
            return Err(Errno(libc::EINVAL));
        }
        self.memory.write(to, &bytes)?;
        open.cursor.set(next as u64);
        Ok(bytes.len() as i64)
    }
}
